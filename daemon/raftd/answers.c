/* Answers clients on the admin socket and over HTTP. The slot of a request has the function that
 * answers it. */
#include "base/err.h"
#include "native/lock.h"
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
    s->counts.answered[slot->counts_as]++;
    if (slot->web) {
        http_answer(slot->web, json->data, json->size);
    } else {
        admin_answer(slot->call, 0, 0, NULL, json->data, json->size);
    }
    server_slot_close(s, slot);
}

void server_reply_error(struct server *s, struct slot *slot, int code, raft_id leader,
                        const char *why)
{
    s->counts.failed[slot->counts_as]++;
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
    int code = a->code ? a->code : a->result.code;

    if (!slot) {
        return; /* cancelled while the answer was on its way */
    }
    if (code && !slot->is_view) {
        char why[sizeof a->message];
        report_refusal(a, why, sizeof why);
        if (code == -RD_ECONFLICT && slot->locked &&
            !lock_admits(node_state(s->node), slot->locked, why, sizeof why)) {
            code = -RD_ESTALE_FENCE;
        }
        server_reply_error(s, slot, code, a->leader, why);
        return;
    }
    answer(s, slot, a);
}

void server_answer(struct server *s, struct node_answer *answers, uint32_t answers_count)
{
    for (uint32_t i = 0; i < answers_count; i++) {
        if (api_owns(answers[i].token)) {
            api_answer(s->api, &answers[i]);
        } else {
            answer_one(s, &answers[i]);
        }
    }
}

void server_continue(struct server *s, uint64_t token)
{
    struct slot *slot = server_slot_find(s, token);

    if (slot) {
        answer(s, slot, NULL);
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
        server_continue(s, s->queries[i]);
    }
    s->queries_count = 0;
}

/* ---- The end ---- */

void server_answers_stop(struct server *s)
{
    for (uint32_t i = 0; i < s->slots_count; i++) {
        struct slot *slot = &s->slots[i];
        bool is_change = slot->counts_as == METRICS_WRITE || slot->counts_as == METRICS_CHANGE;
        if (slot->web) { /* its connection is about to be closed */
            server_slot_close(s, slot);
        } else if (slot->answer) {
            server_reply_error(s, slot, is_change ? -RD_EUNKNOWN_OUTCOME : -RD_ENOT_READY, 0,
                               is_change ? "this raftd is stopping; the change may still happen"
                                         : "this raftd is stopping: ask another member");
        }
    }
}

void server_answers_free(struct server *s)
{
    server_slots_free(s);
    mem_free(s->queries);
    mem_free(s->key_watches.blocked);
    holders_done(&s->holders);
    buf_done(&s->watch_seen);
    buf_done(&s->txn);
    buf_done(&s->json);
    buf_done(&s->shown.status);
    buf_done(&s->shown.members);
}
