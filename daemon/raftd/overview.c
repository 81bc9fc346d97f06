/* `overview` and `history`, on the admin socket and over HTTP. They answer from what this node
 * knows, and have no claim: a successor never waits because of them. */
#include "base/crc.h"
#include "raftd/internal.h"

/* Any client may ask at any rate. So a lock list is reused for a time that grows with its cost. */
enum { LOCK_LIST_FREE_STEPS = 200, LOCK_LIST_STEPS_PER_MS = 8 };

static const struct buf *lock_list(struct server *s, enum lock_list_access access)
{
    const struct state *state = node_state(s->node);
    struct server_lock_list *c = &s->lock_lists[access];

    if (c->json.size == 0 || (c->index != state_index(state) && s->now >= c->until)) {
        c->json.size = 0;
        uint32_t steps = lock_list_put(&c->json, state, access);
        c->index = state_index(state);
        c->until = s->now + (steps > LOCK_LIST_FREE_STEPS ? steps / LOCK_LIST_STEPS_PER_MS : 0);
    }
    return &c->json;
}

static void put_overview(struct server *s, enum lock_list_access access, struct buf *out)
{
    struct report_status status;

    server_view_status(s, &status);
    status.public.is_leader = false;
    status.public.lease_remaining_ms = 0;
    uint32_t lease_ms = raft_lease_remaining(node_raft(s->node), s->now);
    report_overview(out, &(struct report_overview){.status = &status,
                                                   .now_ms = mono_wall_ms(),
                                                   .lease_ms = lease_ms ? lease_ms : REPORT_UNKNOWN,
                                                   .reads = s->calls.counts[CALL_READ].answered,
                                                   .lock_list = lock_list(s, access),
                                                   .leader_history = &s->history.leaders});
}

void server_overview_put(void *server, struct buf *out)
{
    struct server *s = server;

    put_overview(s, s->config->http_show_locks ? LOCK_LIST_LOCKS : LOCK_LIST_NOTHING, out);
}

void server_overview_put_history(void *server, struct buf *out)
{
    const struct server *s = server;

    report_history(out, &s->history.leaders, mono_wall_ms());
}

uint64_t server_overview_mark(void *server)
{
    const struct server *s = server;
    const uint64_t own[] = {s->history.leaders.edits, s->seen.state, s->seen.leader,
                            s->seen.is_leader, s->seen_membership};
    struct node_health health;

    node_health_get(s->node, s->now, &health);
    uint64_t mark = hash64(health.by, own, sizeof own);
    for (uint32_t i = 0; i < health.count; i++) {
        const struct node_member_health *m = &health.members[i];
        const uint64_t row[] = {m->answers, m->disk, net_is_connected(s->net, m->id)};

        mark = hash64(mark, row, sizeof row);
    }
    return mark;
}

void server_overview_free(struct server *s)
{
    for (size_t i = 0; i < LOCK_LIST_ACCESSES; i++) {
        buf_done(&s->lock_lists[i].json);
    }
    buf_done(&s->shown.overview);
    buf_done(&s->shown.history);
}

/* ---- Admin socket ---- */

static void answer_shared(struct server *s, struct slot *slot, struct buf *shown,
                          void (*put)(void *server, struct buf *out))
{
    if (shown->size == 0) {
        put(s, shown);
    }
    server_reply(s, slot, shown);
}

static void answer_overview(struct server *s, struct slot *slot, const struct node_answer *answer)
{
    (void)answer;
    if (admin_call_may(slot->call, ADMIN_CHANGE)) {
        put_overview(s, LOCK_LIST_ALL, &s->json);
        server_reply(s, slot, &s->json);
    } else {
        answer_shared(s, slot, &s->shown.overview, server_overview_put);
    }
}

static void answer_history(struct server *s, struct slot *slot, const struct node_answer *answer)
{
    (void)answer;
    answer_shared(s, slot, &s->shown.history, server_overview_put_history);
}

static void run_overview(void *server, struct admin_call *call, struct admin_request *r)
{
    (void)r;
    server_query(server, server_slot_open(server, answer_overview, call));
}

static void run_history(void *server, struct admin_call *call, struct admin_request *r)
{
    (void)r;
    server_query(server, server_slot_open(server, answer_history, call));
}

const struct admin_command server_overview_commands[] = {
    {"overview", ADMIN_ASK, ADMIN_ONCE, NULL, run_overview, NULL},
    {"history", ADMIN_ASK, ADMIN_ONCE, NULL, run_history, NULL},
    {0},
};
