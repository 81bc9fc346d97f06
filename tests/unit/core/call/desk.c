#include "desk.h"

#include <inttypes.h>
#include <stdio.h>

struct desk desk;

static mono_ms rig_clock(void)
{
    return desk.rig->now;
}

static uint64_t draw_lease(void *arg)
{
    (void)arg;
    return ++desk.last_lease;
}

void desk_open_engine(void **state, uint32_t voters, raft_id id)
{
    struct rig *g = cluster(state, voters, voters);

    succeeds(g, submit(g, 1, state_txn_encode_single(NULL, NULL)));
    rig_run(g, 200);
    desk = (struct desk){.rig = g, .id = id};
    calls_init(&desk.calls, &(struct calls_config){.node = g->nodes[id],
                                                   .id = id,
                                                   .election_timeout_ms =
                                                       rig_config(id, 0).raft.election_timeout_ms,
                                                   .clock = rig_clock,
                                                   .random_lease_id = draw_lease});
}

void desk_open(void **state, uint32_t voters, raft_id id)
{
    desk_open_engine(state, voters, id);
    struct frontend model = {.long_call_slots.max = DESK_HELD_MAX,
                             .watch_slots.max = DESK_WATCHES_MAX,
                             .limit_error_text = "too many"};
    desk.port = calls_add_frontend(&desk.calls, &model);
    model.keeps_call_order = true;
    desk.socket = calls_add_frontend(&desk.calls, &model);
    desk_run(1);
}

int desk_teardown(void **state)
{
    for (uint32_t i = 0; i < desk.calls.slots_count; i++) {
        if (desk.calls.slots[i].call) {
            desk.calls.slots[i].call->client = NULL; /* it was on the stack of the test */
        }
    }
    calls_done(&desk.calls);
    return leasing_teardown(state);
}

static void begin_turn(void)
{
    node_begin_turn(desk.rig->nodes[desk.id], desk.rig->now, 0);
    calls_begin_turn(&desk.calls, desk.rig->now);
}

void desk_run(mono_ms duration)
{
    struct rig *g = desk.rig;
    uint64_t token;

    for (mono_ms end = g->now + duration; g->now < end;) {
        begin_turn();
        if (desk.take) {
            desk.take();
        }
        calls_submit_requests(&desk.calls);
        rig_run(g, 1);
        for (uint32_t i = 0; i < g->answers_count; i++) {
            if (calls_owns_token(g->answers[i].token)) {
                calls_deliver_answer(&desk.calls, &g->answers[i]);
            }
        }
        rig_forget_answers(g);
        while (watch_take_ready(state_watches(state_at(g, desk.id)), &token)) {
            calls_wake_for_watch(&desk.calls, token);
        }
        calls_run_ready_steps(&desk.calls);
        if (desk.turn) {
            desk.turn();
        }
    }
}

/* ---- Clients ---- */

static void (*noting)(struct client *c, const void *message, bool is_answer);

void desk_note(struct client *c, const char *text)
{
    size_t size = strlen(c->text);

    (void)snprintf(c->text + size, sizeof c->text - size, "%s", text);
}

static void note_native(struct client *c, const void *message, bool is_answer)
{
    const struct native_stream_update *news = message;
    struct buf text = BUF_INIT;

    if (is_answer || news->holder_json) {
        const struct buf *json = is_answer ? message : news->holder_json;

        buf_put(&text, json->data, json->size);
    } else {
        for (uint32_t i = 0; i < news->events_count; i++) {
            buf_printf(&text, "%.*s ", news->events[i].kv.key_size,
                       (const char *)news->events[i].kv.key);
        }
        buf_printf(&text, "@%" PRIu64 " ", news->revision);
    }
    desk_note(c, buf_str(&text));
    buf_done(&text);
}

static void note(struct client *c, const void *message, bool is_answer)
{
    const struct method *m = c->call->method;
    bool is_native = false;

    for (enum native_op op = 0; op < NATIVE_OPS; op++) {
        is_native = is_native || m == &native_methods[op];
    }
    (is_native ? note_native : noting)(c, message, is_answer);
}

static void message(void *client, const void *message)
{
    struct client *c = client;

    assert_false(c->is_full);
    c->messages++;
    note(c, message, false);
}

static void end(void *client, const void *answer, const struct call_error *error)
{
    struct client *c = client;

    assert_non_null(c->call);
    if (answer) {
        note(c, answer, true);
    }
    if (error) {
        c->code = error->code;
        c->detail = error->protocol_error_code;
        (void)snprintf(c->why, sizeof c->why, "%s", error->why ? error->why : "");
        desk_note(c, error->json ? error->json : "");
    }
    c->call = NULL;
    c->order = ++desk.ends;
}

static void cut(void *client, const struct call_error *why)
{
    ((struct client *)client)->is_cut = true;
    end(client, NULL, why);
}

static void hold(void *client)
{
    (void)client;
}

static bool has_room(void *client)
{
    return !((const struct client *)client)->is_full;
}

static bool fits(void *client, size_t size)
{
    ((struct client *)client)->announced = size;
    return has_room(client);
}

static const struct call_transport sink = {message, end, cut, hold, has_room, fits};

const struct call_transport *desk_sink(void (*note_message)(struct client *c, const void *message,
                                                            bool is_answer))
{
    noting = note_message;
    return &sink;
}

void desk_start(struct client *c, struct call *call)
{
    *c = (struct client){.call = call};
    begin_turn();
    calls_start_call(call);
}

int desk_failure(struct client *c)
{
    desk_until(!c->call);
    return c->code;
}

const char *desk_answer(struct client *c)
{
    (void)desk_failure(c);
    assert_string_equal(c->why, "");
    assert_false(c->code || c->is_cut);
    return c->text;
}

void desk_native(struct client *c, struct frontend *e, enum native_op op, const char *key,
                 const char *value, struct admin_request request, uint64_t wait_ms)
{
    request.key = key ? blob_copy(key, strlen(key)) : NULL;
    request.value = value ? blob_copy(value, strlen(value)) : NULL;
    desk_start(c, native_call_new(e, &native_methods[op], &request,
                                  &(struct native_options){.lock_wait_ms = wait_ms}, &sink, c));
}

void desk_put(const char *key, uint64_t lease)
{
    struct client c;

    desk_native(&c, desk.port, NATIVE_PUT, key, "v", (struct admin_request){.lease = lease}, 0);
    (void)desk_answer(&c);
}
