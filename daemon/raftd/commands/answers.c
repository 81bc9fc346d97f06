/* Answers clients on the admin socket and over HTTP. The slot of a request has the function that
 * answers it. */
#include <string.h>

#include "core/call/calls.h"
#include "raftd/commands/commands.h"

enum { TEXT_KEEP = 256 << 10 }; /* a larger reply buffer is freed */

/* ---- One answer ---- */

void commands_reset_buffer(struct buf *text)
{
    if (text->capacity > TEXT_KEEP) {
        buf_done(text);
    }
    text->size = 0;
}

void commands_reply(struct server *s, struct command_slot *slot, const struct buf *json)
{
    s->counts.cluster_changes.answered += slot->is_cluster_change;
    commands_audit_end(s, slot, 0);
    if (slot->http_call) {
        monitor_answer(slot->http_call, json->data, json->size);
    } else {
        admin_answer(slot->admin_call, 0, 0, NULL, json->data, json->size);
    }
    commands_slot_close(s, slot);
}

void commands_refuse(struct server *s, struct command_slot *slot, int code, raft_id leader,
                     const char *why, struct peer_dial_failure signs)
{
    const char *facts = signs.lacks_tls            ? "{\"no_tls\":true}"
                        : signs.peer_lost_its_data ? "{\"emptied\":true}"
                                                   : "";

    s->counts.cluster_changes.failed += slot->is_cluster_change;
    commands_audit_end(s, slot, code);
    admin_answer(slot->admin_call, code, leader, why, facts, strlen(facts));
    commands_slot_close(s, slot);
}

void commands_reply_error(struct server *s, struct command_slot *slot, int code, const char *why)
{
    commands_refuse(s, slot, code, 0, why, (struct peer_dial_failure){0});
}

static void call_answer_function(struct server *s, struct command_slot *slot,
                                 const struct node_answer *answer)
{
    commands_reset_buffer(&s->reply_json);
    slot->node_answer = answer;
    slot->answer_fn(s, slot);
}

/* Returns true if a backup should continue although its linearizable read has failed. That is so if
 * the files are lost or damaged, because the memory may then have the last copy of the data. */
static bool backs_up_from_memory(const struct server *s)
{
    return server_files_status(s) && state_applied_index(node_state(s->node)) > 0;
}

/* ---- Requests that the node has finished ---- */

static void handle_node_answer(struct server *s, const struct node_answer *a)
{
    struct command_slot *slot = commands_slot_find(s, a->token);

    if (!slot) {
        return; /* cancelled while the answer was on its way */
    }
    if (a->code && !slot->is_status_query && !(slot->backup && backs_up_from_memory(s))) {
        char why[NODE_REASON_SIZE];
        refusal_explain(a, why, sizeof why);
        commands_refuse(s, slot, a->code, a->leader, why,
                        (struct peer_dial_failure){.lacks_tls = a->lacks_tls});
        return;
    }
    call_answer_function(s, slot, a);
}

void commands_handle_answers(struct server *s, struct node_answer *answers, uint32_t answers_count)
{
    for (uint32_t i = 0; i < answers_count; i++) {
        if (calls_owns_token(answers[i].token)) {
            commands_audit_move_leader(s, &answers[i]);
            calls_deliver_answer(&s->calls, &answers[i]);
        } else {
            handle_node_answer(s, &answers[i]);
        }
    }
}

/* ---- Queries ---- */

void commands_queue_query(void *server, struct admin_call *call, struct admin_request *r)
{
    struct server *s = server;

    (void)r;
    commands_enqueue_token(&s->pending_queries, commands_slot_open(s, ANSWER_OF(call), call));
}

void commands_answer_queries(struct server *s)
{
    if (s->pending_queries.count == 0) {
        return;
    }
    node_status_get(s->node, s->now, &s->node_status);
    for (uint32_t i = 0; i < s->pending_queries.count; i++) {
        struct command_slot *slot = commands_slot_find(s, s->pending_queries.items[i]);

        if (slot) {
            call_answer_function(s, slot, NULL);
        }
    }
    s->pending_queries.count = 0;
}

/* ---- The end ---- */

void commands_refuse_all_open(struct server *s)
{
    for (uint32_t i = 0; i < s->slots_count; i++) {
        struct command_slot *slot = &s->command_slots[i];
        if (slot->http_call) { /* its connection is about to be closed */
            commands_slot_close(s, slot);
        } else if (slot->answer_fn) {
            const struct call_error *why = calls_shutdown_error(slot->is_cluster_change);

            commands_reply_error(s, slot, why->code, why->why);
        }
    }
}

void commands_free(struct server *s)
{
    mem_free(s->command_slots);
    mem_free(s->pending_queries.items);
    mem_free(s->pending_status.items);
    holders_done(&s->holders);
    buf_done(&s->last_watch_json);
    buf_done(&s->reply_json);
    buf_done(&s->cached_answers.status[0]);
    buf_done(&s->cached_answers.status[1]);
    buf_done(&s->cached_answers.members);
    buf_done(&s->cached_answers.overview);
    buf_done(&s->cached_answers.history);
}
