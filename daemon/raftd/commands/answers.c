/* Answers clients on the admin socket and over HTTP. The slot of a request has the function that
 * answers it. */
#include <string.h>

#include "core/call/calls.h"
#include "raftd/commands/commands.h"

enum { TEXT_KEEP = 256 << 10 }; /* a larger reply buffer is freed */

/* ---- One answer ---- */

void commands_text_reset(struct buf *text)
{
    if (text->capacity > TEXT_KEEP) {
        buf_done(text);
    }
    text->size = 0;
}

void commands_reply(struct server *s, struct command_slot *slot, const struct buf *json)
{
    s->counts.changes.answered += slot->is_change;
    commands_audit_end(s, slot, 0);
    if (slot->web) {
        monitor_answer(slot->web, json->data, json->size);
    } else {
        admin_answer(slot->call, 0, 0, NULL, json->data, json->size);
    }
    commands_slot_close(s, slot);
}

void commands_refuse(struct server *s, struct command_slot *slot, int code, raft_id leader,
                     const char *why, struct peer_dial_failure signs)
{
    const char *facts = signs.lacks_tls    ? "{\"no_tls\":true}"
                        : signs.is_emptied ? "{\"emptied\":true}"
                                           : "";

    s->counts.changes.failed += slot->is_change;
    commands_audit_end(s, slot, code);
    admin_answer(slot->call, code, leader, why, facts, strlen(facts));
    commands_slot_close(s, slot);
}

void commands_reply_error(struct server *s, struct command_slot *slot, int code, const char *why)
{
    commands_refuse(s, slot, code, 0, why, (struct peer_dial_failure){0});
}

static void run_answer(struct server *s, struct command_slot *slot,
                       const struct node_answer *answer)
{
    commands_text_reset(&s->json);
    slot->node_answer = answer;
    slot->answer(s, slot);
}

/* Returns true if a backup should continue although its linearizable read has failed. That is so if
 * the files are lost or damaged, because the memory may then have the last copy of the data. */
static bool backs_up_from_memory(const struct server *s)
{
    return server_files_status(s) && state_index(node_state(s->node)) > 0;
}

/* ---- Requests that the node has finished ---- */

static void answer_one(struct server *s, const struct node_answer *a)
{
    struct command_slot *slot = commands_slot_find(s, a->token);

    if (!slot) {
        return; /* cancelled while the answer was on its way */
    }
    if (a->code && !slot->is_view && !(slot->backup && backs_up_from_memory(s))) {
        char why[NODE_REASON_SIZE];
        refusal_explain(a, why, sizeof why);
        commands_refuse(s, slot, a->code, a->leader, why,
                        (struct peer_dial_failure){.lacks_tls = a->lacks_tls});
        return;
    }
    run_answer(s, slot, a);
}

void commands_answer(struct server *s, struct node_answer *answers, uint32_t answers_count)
{
    for (uint32_t i = 0; i < answers_count; i++) {
        if (calls_owns_token(answers[i].token)) {
            commands_audit_call(s, &answers[i]);
            calls_answer(&s->calls, &answers[i]);
        } else {
            answer_one(s, &answers[i]);
        }
    }
}

/* ---- Queries ---- */

void commands_query(void *server, struct admin_call *call, struct admin_request *r)
{
    struct server *s = server;

    (void)r;
    commands_queue(&s->queries, commands_slot_open(s, ANSWER_OF(call), call));
}

void commands_queries_run(struct server *s)
{
    if (s->queries.count == 0) {
        return;
    }
    node_public_get(s->node, s->now, &s->view);
    for (uint32_t i = 0; i < s->queries.count; i++) {
        struct command_slot *slot = commands_slot_find(s, s->queries.items[i]);

        if (slot) {
            run_answer(s, slot, NULL);
        }
    }
    s->queries.count = 0;
}

/* ---- The end ---- */

void commands_stop(struct server *s)
{
    for (uint32_t i = 0; i < s->slots_count; i++) {
        struct command_slot *slot = &s->slots[i];
        if (slot->web) { /* its connection is about to be closed */
            commands_slot_close(s, slot);
        } else if (slot->answer) {
            const struct call_error *why = calls_stop_error(slot->is_change);

            commands_reply_error(s, slot, why->code, why->why);
        }
    }
}

void commands_free(struct server *s)
{
    mem_free(s->slots);
    mem_free(s->queries.items);
    mem_free(s->views.items);
    holders_done(&s->holders);
    buf_done(&s->watch_seen);
    buf_done(&s->json);
    buf_done(&s->rendered.status[0]);
    buf_done(&s->rendered.status[1]);
    buf_done(&s->rendered.members);
    buf_done(&s->rendered.overview);
    buf_done(&s->rendered.history);
}
