/* The commands watch-key and watch-holder. Events are read from the history only while the client's
 * connection has space, so a slow client costs no memory. If it falls behind the history, its watch
 * is cancelled. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/err.h"
#include "native/lock.h"
#include "raftd/internal.h"
#include "raftd/requests.h"

enum {
    UNSENT_BYTES = 64 << 10, /* unread by the client: above it, no more events are sent */
    TURN_BYTES = 1 << 20,    /* of all watches in one turn */
    LOCK_BYTES = 16 << 10,   /* the search for the holder of a lock counts as this many */
    TURN_CHANGES = 100000,   /* that all watches examine in one turn */
};

static struct watch_set *watches(const struct server *s)
{
    return state_watches(node_state(s->node));
}

static bool has_space(const struct slot *slot)
{
    return admin_call_unsent(slot->call) < UNSENT_BYTES;
}

/* ---- Sending ---- */

static void send_reply(struct server *s, struct slot *slot, struct jw *events)
{
    slot->watch.told = watch_revision(slot->watch.open);
    report_events_end(events, slot->watch.told);
    (void)admin_answer_more(slot->call, s->json.data, s->json.size);
}

static void send_progress(struct server *s, struct slot *slot)
{
    server_text_reset(&s->json);
    struct jw none = report_events_begin(&s->json);
    send_reply(s, slot, &none);
}

static void cancel(struct server *s, struct slot *slot)
{
    uint64_t oldest = state_history(node_state(s->node)).oldest;
    char why[NODE_MESSAGE_SIZE];

    (void)snprintf(why, sizeof why,
                   "the watch needs revision %" PRIu64 ", but the history of this node begins at "
                   "%" PRIu64 ": list the keys again, and watch --after the revision of that list",
                   watch_revision(slot->watch.open) + 1, oldest);
    report_compacted(&s->json, oldest);
    s->counts.watches_cancelled++;
    admin_answer(slot->call, -RD_ECOMPACTED, 0, why, s->json.data, s->json.size);
    server_slot_close(s, slot);
}

/* Sends at most one reply. Returns its size. */
static size_t send_events(struct server *s, struct slot *slot, uint64_t *budget)
{
    struct watch_event event;
    enum watch_found found = WATCH_EVENT;

    server_text_reset(&s->json);
    struct jw events = report_events_begin(&s->json);
    while (s->json.size < UNSENT_BYTES &&
           (found = watch_read(slot->watch.open, budget, &event)) == WATCH_EVENT) {
        report_event(&events, &event);
    }
    if (found == WATCH_CANCELLED) {
        s->json.size = 0;
        cancel(s, slot);
        return 0;
    }
    if (found == WATCH_EVENT) {
        watch_put_back(slot->watch.open);
    }
    send_reply(s, slot, &events); /* even without events: it may complete a revision */
    return s->json.size;
}

static void resume_blocked(struct server *s)
{
    struct server_watches *w = &s->key_watches;
    uint32_t kept = 0;

    for (uint32_t i = 0; i < w->blocked_count; i++) {
        struct slot *slot = server_slot_find(s, w->blocked[i]);

        if (slot && has_space(slot)) {
            slot->watch.is_blocked = false;
            w->resumed_at = s->now;
            watch_put_back(slot->watch.open);
        } else if (slot) {
            w->blocked[kept++] = w->blocked[i];
        }
    }
    w->blocked_count = kept;
}

/* A removed node gets no more changes, so its watches would be silent for ever. */
static void end_if_removed(struct server *s)
{
    bool is_over = s->seen.state == NODE_REMOVED && !watch_any_ready(watches(s));

    for (uint32_t i = 0; is_over && s->key_watches.count > 0 && i < s->slots_count; i++) {
        if (s->slots[i].watch.open) {
            server_reply_error(s, &s->slots[i], -RD_EREMOVED, 0,
                               "this node was removed from the cluster: watch on another member");
        }
    }
}

/* Silence would say that the holder is still the same. */
static void end_if_isolated(struct server *s)
{
    mono_ms since = s->health.quorum_missing;
    bool is_over = since && s->now >= since + API_ISOLATED_T * s->config->election_timeout_ms;

    for (uint32_t i = 0; is_over && s->key_watches.count > 0 && i < s->slots_count; i++) {
        if (s->slots[i].watch.open && s->slots[i].watch.is_of_lock) {
            server_reply_error(s, &s->slots[i], -RD_ENO_QUORUM, 0,
                               "this node has no quorum, and does not know the holder");
        }
    }
}

void server_key_watches_turn(struct server *s)
{
    struct server_watches *w = &s->key_watches;
    uint64_t budget = TURN_CHANGES, token;
    size_t sent = 0;

    resume_blocked(s);
    while (budget > 0 && sent < TURN_BYTES && watch_take_ready(watches(s), &token)) {
        struct slot *slot = server_slot_find(s, token);

        if (api_owns(token)) {
            api_wake(s->api, token);
        } else if (has_space(slot) && slot->watch.is_of_lock) {
            server_continue(s, token);
            sent += s->json.size + LOCK_BYTES;
        } else if (has_space(slot)) {
            sent += send_events(s, slot, &budget);
        } else if (!slot->watch.is_blocked) {
            slot->watch.is_blocked = true;
            w->blocked = mem_grow(w->blocked, w->blocked_count, &w->blocked_capacity, sizeof token);
            w->blocked[w->blocked_count++] = token;
        }
    }
    end_if_removed(s);
    end_if_isolated(s);
}

bool server_key_watches_have_work(struct server *s)
{
    resume_blocked(s);
    return watch_any_ready(watches(s));
}

void server_key_watches_tell(struct server *s)
{
    for (uint32_t i = 0; s->key_watches.count > 0 && i < s->slots_count; i++) {
        struct slot *slot = &s->slots[i];

        if (slot->watch.wants_progress && slot->watch.open && has_space(slot) &&
            slot->watch.told < watch_revision(slot->watch.open)) {
            send_progress(s, slot);
        }
    }
}

/* ---- Opening ---- */

static const char too_many[] = "10000 watches of keys are open on this node, the limit: watch a "
                               "prefix instead of many keys, or ask another member";

static void cluster_text(const struct server *s, char text[UUID_TEXT_SIZE])
{
    struct raft_view view;

    raft_view_get(node_raft(s->node), &view);
    uuid_text(&view.cluster, text);
}

static void begin(struct server *s, struct slot *slot, const struct node_answer *answer)
{
    uint8_t end[STATE_KEY_MAX];
    char cluster[UUID_TEXT_SIZE];
    const struct watch_wish wish = {.span = request_span(slot->key, slot->watch.is_prefix, end),
                                    .start = slot->start,
                                    .token = admin_call_get(slot->call)};

    (void)answer;
    slot->watch.open = watch_open(watches(s), &wish);
    if (!slot->watch.open) { /* those of the [api] port count, too */
        server_reply_error(s, slot, -RD_ETOO_LARGE, 0, too_many);
        return;
    }
    slot->watch.told = watch_revision(slot->watch.open);
    cluster_text(s, cluster);
    report_watching(&s->json, cluster, slot->watch.told);
    (void)admin_answer_more(slot->call, s->json.data, s->json.size);
}

/* Several changes of the holder within one turn are sent as one. */
static void tell_holder(struct server *s, struct slot *slot, const struct node_answer *answer)
{
    const struct state_kv holder = lock_holder(node_state(s->node), slot->key);
    struct contest observer;

    (void)answer;
    slot->watch.is_of_lock = true;
    lock_init(&observer, slot->key, 0);
    watch_close(slot->watch.open);
    slot->watch.open = contest_watch(&observer, node_state(s->node), admin_call_get(slot->call));
    if (!slot->watch.open) {
        server_reply_error(s, slot, -RD_ETOO_LARGE, 0, too_many);
    } else if (slot->watch.told != lock_mark(&holder)) {
        slot->watch.told = lock_mark(&holder);
        lock_report(&s->json, slot->key, &holder);
        (void)admin_answer_more(slot->call, s->json.data, s->json.size);
    }
}

/* A watch from a given revision needs no leader. Another one begins after all writes that were
 * acknowledged before it. */
static void open_watch(struct server *s, struct admin_call *call, struct admin_request *r,
                       server_answer_fn *first)
{
    char cluster[UUID_TEXT_SIZE];

    cluster_text(s, cluster);
    if (r->text[0] && strcmp(r->text, cluster) != 0) {
        admin_answer(call, -RD_EWRONG_CLUSTER, 0,
                     "this node is no longer in the cluster in which the watch began: list the "
                     "keys again, and start a new watch",
                     NULL, 0);
        return;
    }
    if (s->key_watches.count == WATCHES_MAX) {
        admin_answer(call, -RD_ETOO_LARGE, 0, too_many, NULL, 0);
        return;
    }
    uint64_t token = server_slot_open(s, METRICS_OTHER, first, call);
    struct slot *slot = server_slot_find(s, token);

    s->key_watches.count++;
    slot->key = blob_take(&r->key);
    slot->start = r->after_set ? r->after + 1 : 0;
    slot->watch = (struct key_watch){
        .is_counted = true, .is_prefix = r->prefix, .wants_progress = r->progress};
    if (state_level(node_state(s->node)) < 2) {
        node_write(s->node, token, state_txn_of(NULL, NULL), s->now + r->timeout_ms);
    } else if (r->after_set) {
        server_query(s, token);
    } else {
        node_read(s->node, token, s->now + r->timeout_ms);
    }
}

static void run_watch(void *server, struct admin_call *call, struct admin_request *r)
{
    open_watch(server, call, r, begin);
}

static void run_watch_holder(void *server, struct admin_call *call, struct admin_request *r)
{
    r->after_set = r->progress = false;
    open_watch(server, call, r, tell_holder);
}

const struct admin_command server_watch_commands[] = {
    {"watch-key", ADMIN_CHANGE, ADMIN_STREAM, request_check_watch, run_watch},
    {"watch-holder", ADMIN_CHANGE, ADMIN_STREAM, request_check_name, run_watch_holder},
    {0},
};
