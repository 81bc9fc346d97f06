/* Members remember each other's promises, to detect a data directory that was put back to an
 * earlier state, or a disk that lost confirmed data.
 *
 * When a process starts, its store must hold at least what earlier processes of this store have
 * reported to others. Terms never go back. Within one term an acknowledged entry is never removed.
 * A later term may remove it, so only the entries of the highest term are remembered. What others
 * remember is therefore compared with what the store held at the start of the process, and promises
 * of the process itself do not count.
 *
 * The promises are kept only in memory, so a node that restarts forgets them. */
#include <inttypes.h>
#include <stdio.h>

#include "base/minmax.h"
#include "core/node/internal.h"

/* ---- Remembering promises of others ---- */

bool promises_is_from_old_process(const struct node *n, raft_id from, const struct peer_msg *msg)
{
    const struct node_peer *peer = known_find_peer(n, from);

    return peer && msg->sender_process && msg->sender_process != peer->hello.process;
}

/* Returns true if the term in `m` is durable on its sender. Pre-votes and granted pre-votes name a
 * term that no node has entered yet. */
static bool has_durable_term(const struct raft_msg *m)
{
    return m->type != RAFT_MSG_PRE_VOTE && (m->type != RAFT_MSG_PRE_VOTE_REPLY || m->reject);
}

/* Returns the index up to which `m` shows that its sender has this term's log durably, or 0 if `m`
 * does not say. */
static raft_index durable_index(const struct raft_msg *m)
{
    bool is_acknowledged =
        m->type == RAFT_MSG_APPEND_REPLY || (m->type == RAFT_MSG_SNAPSHOT_REPLY && m->done);

    if (m->type == RAFT_MSG_APPEND) {
        return m->hint;
    }
    return is_acknowledged && !m->reject ? m->index : 0;
}

/* Returns the term of the uncommitted entry that `m` acknowledges to this leader, or else 0. The
 * term of a committed entry is not needed. */
static raft_term acknowledged_term(const struct node *n, const struct raft_view *view,
                                   const struct raft_msg *m)
{
    bool ours = m->type == RAFT_MSG_APPEND_REPLY && !m->reject && view->state == RAFT_LEADER &&
                m->term == view->term;

    return ours && m->index > view->commit && m->index <= view->last_index
               ? raft_term_at(n->raft, m->index)
               : 0;
}

void promises_record(struct node *n, const struct raft_msg *m)
{
    struct node_peer *peer = known_find_peer(n, m->from);
    raft_index index = durable_index(m);
    const struct raft_view view = core_view(n);

    if (!peer || !has_durable_term(m) || m->term < peer->promises.term ||
        !uuid_is_set(&view.cluster) || !uuid_equal(&m->cluster, &view.cluster) ||
        m->to != n->config.raft.id) {
        return;
    }
    if (m->type != RAFT_MSG_APPEND && index > view.last_index) {
        index = 0; /* ignore it: we have not sent that entry */
    }
    struct peer_promises *seen = &peer->promises;
    if (m->term > seen->term) {
        *seen = (struct peer_promises){.term = m->term};
    }
    raft_term log_term = acknowledged_term(n, &view, m);
    seen->process_nonce = peer->hello.process;
    seen->acked_index = max_u64(index, seen->acked_index);
    seen->acked_log_term = max_u64(log_term, seen->acked_log_term);
    seen->voted_for_us = seen->voted_for_us || (m->type == RAFT_MSG_VOTE_REPLY && !m->reject);
}

void promises_peer_restarted(struct node *n, struct node_peer *peer, const struct peer_hello *hello)
{
    if (peer->hello.id != hello->id || !uuid_equal(&peer->hello.store, &hello->store)) {
        peer->promises = (struct peer_promises){0};
    } else if (peer->promises.term > 0) {
        n->peer_promises.restarts_seen++;
        n->out.sends_hello_first = true;
    }
}

void promises_fill_hello_binding(const struct node *n, struct peer_store_binding *binding)
{
    const struct node_peer *peer = known_find_peer(n, binding->id);

    if (peer && uuid_equal(&peer->hello.store, &binding->store)) {
        binding->promises = peer->promises;
    }
}

/* ---- Checking this node's own promises ---- */

static bool promise_was_lost(const struct raft_view *found, const struct peer_promises *seen,
                             raft_id by)
{
    if (found->term != seen->term) {
        return found->term < seen->term;
    }
    return found->last_index < seen->acked_index || found->last_term < seen->acked_log_term ||
           (seen->voted_for_us && found->vote != by);
}

/* Returns true if the remembered promises are further ahead than any store can be. Then the other
 * node's memory is wrong, and not our data (raft_msg_is_plausible()). */
static bool is_implausible(const struct raft_view *found, const struct peer_promises *seen)
{
    return seen->term > found->term + RAFT_AHEAD_MAX ||
           seen->acked_log_term > found->term + RAFT_AHEAD_MAX ||
           seen->acked_index > found->last_index + RAFT_AHEAD_MAX;
}

/* Returns true if the sender is in our cluster, or in a cluster that this node would join now. */
static bool is_in_our_cluster(const struct node *n, const struct peer_hello *hello)
{
    const struct raft_view view = core_view(n);

    bool is_free = !uuid_is_set(&view.cluster) || view.term == 0;
    return uuid_is_set(&hello->cluster) && (is_free || uuid_equal(&view.cluster, &hello->cluster));
}

void promises_stop_if_own_broken(struct node *n, const struct peer_hello *hello)
{
    const struct peer_store_binding *ours = known_find_store_binding(hello, n->config.raft.id);
    const struct raft_view *found = &n->view_at_start;
    char why[NODE_FATAL_SIZE];

    if (!ours || !uuid_equal(&ours->store, &n->config.raft.store_id) ||
        !is_in_our_cluster(n, hello) || ours->promises.process_nonce == n->config.process_nonce ||
        is_implausible(found, &ours->promises) ||
        !promise_was_lost(found, &ours->promises, hello->id)) {
        return;
    }
    (void)snprintf(
        why, sizeof why,
        "node %" PRIu32 " remembers this store in term %" PRIu64 "%s, with the log up to "
        "index %" PRIu64 "; it began this time in term %" PRIu64 " (vote %" PRIu32
        "), with the log up to index %" PRIu64 " of term %" PRIu64
        ": data_dir is an older copy, or its disk lost confirmed data. It must not take "
        "part: put the newest data back, or empty data_dir and replace this member with "
        "a new one (raftctl replace-server, or remove-server and "
        "add-server). If all members have gone back, as to snapshots of virtual "
        "machines, replace none: see " NODE_RECOVERY_PAGE,
        hello->id, ours->promises.term, ours->promises.voted_for_us ? ", voting for it" : "",
        ours->promises.acked_index, found->term, found->vote, found->last_index, found->last_term);
    output_fatal_error(n, -RD_ECORRUPT, why);
}
