#include "core/node/changes/newcomer.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/minmax.h"
#include "core/node/internal.h"

enum { DIAL_MAX_MS = 3500 }; /* for this long, a new server that does not answer is dialled */

bool newcomer_refuse_old_data(struct node *n, struct change_task *t, const char *why)
{
    return task_refuse(n, t, -RD_ENOT_EMPTY,
                       "node %" PRIu32
                       " at %s has the data of a removed member (%s): stop it, empty its "
                       "data directory (raftctl reset), start it",
                       t->change.id, t->change.address, why);
}

static bool refuse_short_timeout(struct node *n, struct change_task *t, uint32_t own_ms,
                                 uint32_t needed_ms)
{
    const struct shared_setting_definition *setting = &shared_settings[SHARED_ELECTION_TIMEOUT];

    return task_refuse(
        n, t, -RD_EINVALID,
        "node %" PRIu32 " has a shorter election timeout (%s) than the members, which "
        "would shorten the leader's claims and stop applications. Write \"%s = %s\" "
        "in [%s] of its raftd.conf, and restart it",
        t->change.id, shared_value_text(SHARED_ELECTION_TIMEOUT, own_ms).text, setting->key,
        shared_value_text(SHARED_ELECTION_TIMEOUT, needed_ms).text, setting->section);
}

bool newcomer_check_hello(struct node *n, struct change_task *t, const struct peer_hello *hello)
{
    const struct raft_tombstone *gone =
        membership_find_tombstone(raft_membership(n->raft), hello->id, &hello->store);
    char why[PEER_WHY_SIZE];
    const struct raft_view view = core_view(n);
    const uint32_t shortest_ms = known_election_timeouts(n).shortest;

    if (gone) { /* its link may still be up, because it is being informed */
        (void)snprintf(why, sizeof why, "it was removed at index %" PRIu64, gone->removal_index);
        return newcomer_refuse_old_data(n, t, why);
    }
    if (uuid_is_set(&hello->cluster) && !uuid_equal(&hello->cluster, &view.cluster)) {
        return task_refuse(n, t, -RD_EWRONG_CLUSTER, "node %" PRIu32 " at %s is in another cluster",
                           t->change.id, t->change.address);
    }
    if (!hello->empty && !uuid_is_set(&hello->cluster)) {
        return task_refuse(
            n, t, -RD_ENOT_EMPTY,
            "node %" PRIu32
            " at %s has data: stop it, empty its data directory (raftctl reset), start it",
            t->change.id, t->change.address);
    }
    if (hello->election_timeout_ms && hello->election_timeout_ms < shortest_ms) {
        return refuse_short_timeout(n, t, hello->election_timeout_ms, shortest_ms);
    }
    return true;
}

/* A slow lookup may use the request's timeout, except for the time that the refusal needs to
 * arrive. */
bool newcomer_await_link(struct node *n, struct change_task *t)
{
    const uint32_t timeout_ms = t->change.timeout_ms;
    const mono_ms until = t->has_slow_lookup ? t->asked_at + timeout_ms -
                                                   min_u32(timeout_ms, n->config.raft.heartbeat_ms)
                                             : t->dial_since + DIAL_MAX_MS;

    if (n->now < until) {
        t->retry_at = mono_earlier(t->retry_at, until);
        return task_send_progress(n, t, PEER_CHANGE_DIALLING, 0, 0);
    }
    if (t->has_slow_lookup) {
        return task_refuse(n, t, -RD_EUNREACHABLE,
                           "node %" PRIu32 " was not reached in time, because the lookup of %.100s "
                           "is slow: repair the name server, or raise --timeout",
                           t->change.id, t->change.address);
    }
    return task_refuse(n, t, -RD_EUNREACHABLE,
                       "node %" PRIu32 " does not answer at %s within %d ms", t->change.id,
                       t->change.address, DIAL_MAX_MS);
}
