#include "core/node/internal.h"

#include <inttypes.h>
#include <stdio.h>

const char requests_not_written[] = "the write was not applied";
const char requests_not_read[] =
    "nothing was read or changed; get and list with --stale read this node's own state";

/* Returns true if this node is joining and has just started, so that a leader should dial it soon.
 * Later, a client had better ask another node. */
static bool expects_leader_dial(const struct node *n)
{
    return node_awaits_entries(n) && n->now < n->started_at + PEER_SLOW_CALL_MS;
}

static void refuse_unconfigured(struct node *n, uint64_t token)
{
    (void)formation_no_cluster_reason(n, output_answer(n, token, -RD_EUNCONFIGURED)->message,
                                      NODE_MESSAGE_SIZE);
}

bool requests_admit(struct node *n, uint64_t token)
{
    const struct raft_view view = core_view(n);

    if (!uuid_is_set(&view.cluster) && !node_is_about_to_form(n) && !expects_leader_dial(n)) {
        refuse_unconfigured(n, token);
        return false;
    }
    if (node_is_removed(n)) {
        output_refuse(n, token, -RD_EREMOVED, node_removed_text);
        return false;
    }
    return true;
}

void requests_refuse_no_leader(struct node *n, uint64_t token, const char *consequence)
{
    const struct raft_view view = core_view(n);
    struct node_health health;

    if (!uuid_is_set(&view.cluster) && !n->config.founders_count) {
        refuse_unconfigured(n, token);
        return;
    }
    if (node_is_cut_off(n, n->now)) {
        (void)snprintf(output_answer(n, token, -RD_ENO_LEADER)->message, NODE_MESSAGE_SIZE,
                       "%s; %s", consequence, node_cut_off_text);
        return;
    }
    if (node_is_behind(n, n->now)) {
        output_refuse(n, token, -RD_ENO_LEADER, node_behind_text);
        return;
    }
    node_health_get(n, n->now, &health);
    if (health.quorum_size == 0) {
        char text[NODE_MESSAGE_SIZE];
        (void)snprintf(text, sizeof text,
                       "this node is joining and has not got the cluster's log yet: %s",
                       consequence);
        output_refuse(n, token, -RD_ENO_LEADER, text);
        return;
    }
    if (node_is_unwritable(n, n->now)) {
        (void)snprintf(output_answer(n, token, -RD_ENO_LEADER)->message, NODE_MESSAGE_SIZE,
                       "no leader by the deadline: %s; %s", consequence, node_unwritable_text);
        return;
    }
    bool quorum = health.voter_counts.reachable >= health.quorum_size;
    struct node_answer *a = output_answer(n, token, quorum ? -RD_ENO_LEADER : -RD_ENO_QUORUM);

    (void)snprintf(
        a->message, sizeof a->message,
        "no leader by the deadline, %" PRIu32 " of %" PRIu32 " voters reachable, %" PRIu32
        " needed: %s%s%s",
        health.voter_counts.reachable, health.voters, health.quorum_size, consequence,
        quorum ? "" : "; ",
        quorum ? "" : node_quorum_advice(n, "if voters are lost for good: " NODE_RECOVERY_PAGE));
}

void requests_time_out(struct node *n, uint64_t token, const char *consequence)
{
    if (self_known_leader(n, n->now) == 0) {
        requests_refuse_no_leader(n, token, consequence);
    } else {
        output_refuse(n, token, -RD_ETIMEOUT,
                      node_is_behind(n, n->now) ? node_behind_text
                      : node_is_unwritable(n, n->now)
                          ? node_unwritable_text
                          : "no answer from the leader by the deadline");
    }
}

void node_refuse_leaderless(struct node *n, uint64_t token, bool is_write)
{
    if (requests_admit(n, token)) {
        requests_refuse_no_leader(n, token, is_write ? requests_not_written : requests_not_read);
    }
}
