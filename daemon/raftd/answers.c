/* Answers clients on the admin socket and over HTTP. The slot of a request has the function that
 * answers it. */
#include "base/err.h"
#include "call/refusal.h"
#include "raftd/internal.h"

/* ---- One answer ---- */

void server_text_reset(struct buf *text)
{
    if (text->capacity > SERVER_JSON_KEEP) {
        buf_done(text);
    }
    text->size = 0;
}

void server_reply(struct server *s, struct slot *slot, const struct buf *json)
{
    s->counts.changes.answered += slot->is_change;
    if (slot->web) {
        monitor_answer(slot->web, json->data, json->size);
    } else {
        admin_answer(slot->call, 0, 0, NULL, json->data, json->size);
    }
    server_slot_close(s, slot);
}

void server_reply_error(struct server *s, struct slot *slot, int code, raft_id leader,
                        const char *why)
{
    s->counts.changes.failed += slot->is_change;
    admin_answer(slot->call, code, leader, why, NULL, 0);
    server_slot_close(s, slot);
}

static void answer(struct server *s, struct slot *slot, const struct node_answer *answer)
{
    server_text_reset(&s->json);
    slot->answer(s, slot, answer);
}

/* ---- Requests that the node has finished ---- */

static void answer_one(struct server *s, const struct node_answer *a)
{
    struct slot *slot = server_slot_find(s, a->token);

    if (!slot) {
        return; /* cancelled while the answer was on its way */
    }
    if (a->code && !slot->is_view) {
        char why[sizeof a->message];
        refusal_explain(a, why, sizeof why);
        server_reply_error(s, slot, a->code, a->leader, why);
        return;
    }
    answer(s, slot, a);
}

void server_answer(struct server *s, struct node_answer *answers, uint32_t answers_count)
{
    for (uint32_t i = 0; i < answers_count; i++) {
        if (calls_own(answers[i].token)) {
            calls_answer(&s->calls, &answers[i]);
        } else {
            answer_one(s, &answers[i]);
        }
    }
}

/* ---- Queries ---- */

void server_query(struct server *s, uint64_t token)
{
    if (s->queries_count == s->queries_capacity) {
        s->queries_capacity = s->queries_capacity ? s->queries_capacity * 2 : 64;
        s->queries = mem_realloc(s->queries, s->queries_capacity * sizeof *s->queries);
    }
    s->queries[s->queries_count++] = token;
}

void server_queries_run(struct server *s)
{
    if (s->queries_count == 0) {
        return;
    }
    server_view_now(s);
    for (uint32_t i = 0; i < s->queries_count; i++) {
        struct slot *slot = server_slot_find(s, s->queries[i]);

        if (slot) {
            answer(s, slot, NULL);
        }
    }
    s->queries_count = 0;
}

/* ---- The end ---- */

void server_answers_stop(struct server *s)
{
    for (uint32_t i = 0; i < s->slots_count; i++) {
        struct slot *slot = &s->slots[i];
        if (slot->web) { /* its connection is about to be closed */
            server_slot_close(s, slot);
        } else if (slot->answer) {
            const struct call_error *why = calls_stop_error(slot->is_change);

            server_reply_error(s, slot, why->code, 0, why->why);
        }
    }
}

void server_answers_free(struct server *s)
{
    mem_free(s->slots);
    mem_free(s->queries);
    holders_done(&s->holders);
    buf_done(&s->watch_seen);
    buf_done(&s->json);
    buf_done(&s->shown.status);
    buf_done(&s->shown.members);
}
