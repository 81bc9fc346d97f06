/* Sentences about the application of the leader: where it runs, and where it waits. */
#include "base/human.h"
#include "core/raft/membership.h"
#include "raftd/show/show.h"

static void put_member(const struct report_member *m, struct buf *out)
{
    human_node(out, m->id, m->name);
}

/* Why the leadership does not move to this member; NULL: no reason is known. */
static const char *obstacle_of(const struct report_member *m)
{
    return m->answers == REPORT_NO       ? "does not answer"
           : m->role != RAFT_VOTER       ? "is a learner"
           : m->host.is_drained          ? "is drained"
           : m->ability == RAFT_LOW      ? "is low on disk space"
           : !raft_can_write(m->ability) ? "cannot write"
                                         : NULL;
}

/* Appends the members besides the leader that have an application. True: one of them could lead. */
static bool put_standbys(const struct report_status *s, struct buf *out)
{
    const size_t begin = out->size;
    bool could_lead = false;

    for (uint32_t i = 0; i < s->members.count; i++) {
        const struct report_member *m = &s->members.rows[i];

        if (m->id != s->public.leader && peer_host_count(m->host, APPLICATION_RANKS)) {
            buf_put_str(out, out->size > begin ? ", and on " : ". It waits on ");
            put_member(m, out);
            if (obstacle_of(m)) {
                buf_printf(out, ", which %s", obstacle_of(m));
            } else if (m->host.failures) {
                buf_printf(out, ", where it failed %s ago",
                           human_duration_text(m->host.failed_ms_ago).text);
            }
            could_lead |= !obstacle_of(m) && peer_host_count(m->host, APPLICATION_TIMED);
        }
    }
    return could_lead;
}

static void put_nowhere(const struct report_member *leader, struct buf *out)
{
    if (leader->host.failures) {
        buf_printf(out, "runs nowhere: it failed %s ago on ",
                   human_duration_text(leader->host.failed_ms_ago).text);
    } else if (peer_host_count(leader->host, APPLICATION_TIMED)) {
        buf_put_str(out, "runs only in part: one of several is missing on ");
    } else {
        buf_put_str(out, "runs nowhere: it is missing on ");
    }
    buf_put_str(out, "the leader, ");
}

void show_application(const struct report_status *s, struct buf *out)
{
    static const char *const texts[APPLICATION_STATES] = {[APPLICATION_RUNS] = "runs on ",
                                                          [APPLICATION_DONE] = "has finished on ",
                                                          [APPLICATION_MOVING] = "moves away from ",
                                                          [APPLICATION_FAILING] =
                                                              "keeps failing on "};
    const enum application_state state = s->application.state;
    const struct report_member *leader = s->members.rows, *end = leader + s->members.count;

    while (leader < end && leader->id != s->public.leader) {
        leader++;
    }
    if (leader == end || state <= APPLICATION_NONE) {
        return;
    }
    if (texts[state]) {
        buf_put_str(out, texts[state]);
    } else {
        put_nowhere(leader, out);
    }
    put_member(leader, out);
    const bool could_move = put_standbys(s, out);
    if (state == APPLICATION_NOWHERE) {
        buf_put_str(out, could_move ? ". Start it on the leader, or use raftctl transfer"
                                    : ". Start it on the leader");
    } else if (state == APPLICATION_DONE && could_move) {
        buf_put_str(out, ". If that is no job, use raftctl transfer");
    }
}

struct peer_host show_application_host(const struct server *s)
{
    const struct raft_membership *m = raft_membership(node_raft(s->node));
    struct peer_host host = node_member_host(s->node, s->known_leader);

    for (uint32_t i = 0; i < m->members_count && !peer_host_count(host, APPLICATION_TIMED); i++) {
        const struct peer_host other = node_member_host(s->node, m->members[i].id);

        host = peer_host_count(other, APPLICATION_TIMED) ? other : host;
    }
    return host;
}

/* A member of 0.6.0 does not tell of its sidecars. */
void show_warn_of_successor(const struct server *s, raft_id id, struct peer_host before,
                            struct buf *out)
{
    const struct peer_host host = node_member_host(s->node, id);
    const bool is_known = host.is_counted || (host.is_told && before.has_exec);

    if (!membership_is_voter(raft_membership(node_raft(s->node)), id)) {
        return;
    }
    if (is_known && peer_host_count(before, APPLICATION_RANKS) &&
        !peer_host_count(host, APPLICATION_RANKS)) {
        buf_printf(out, "no %s waits on ", before.has_exec ? "raftctl exec" : "sidecar");
        buf_put_str(out, node_label(s->node, id).text);
        buf_put_str(out, ", so its program runs nowhere while that node leads. Start it there");
    } else if (host.is_drained) {
        buf_put_str(out, node_label(s->node, id).text);
        buf_put_str(out,
                    " is drained, but the applications of the leader run there while it leads. "
                    "Hand over again before you work on that host");
    } else if (host.failures) {
        buf_printf(out, "the application failed %s ago on ",
                   human_duration_text(host.failed_ms_ago).text);
        buf_put_str(out, node_label(s->node, id).text);
        buf_put_str(
            out, ". If it fails there again, it may be down for some seconds. Check its log there");
    }
}
