/* Decides whether a member can acknowledge a write now, which is called its ability. Membership
 * changes, the choice of a successor and all reports use this one rule. */
#include "base/minmax.h"
#include "core/raft/internal.h"

/* The limit for a follower's lag. A shorter lag may be just a slow disk or a burst of writes. */
enum { LAG_MS = 2000, LAG_TIMEOUTS = 4 };

mono_ms raft_lag_limit(uint32_t election_timeout_ms)
{
    return max_u64(LAG_MS, LAG_TIMEOUTS * (mono_ms)election_timeout_ms);
}

void raft_set_member_disk(struct raft *r, raft_id id, enum raft_write_ability disk)
{
    struct progress *p = peers_find(r, id);

    if (id == r->config.id) {
        r->disk_ability = disk;
    } else if (p) {
        p->disk_ability = disk;
    }
}

/* Returns true if the follower's current or last catch-up round has taken too long. After a slow
 * round, the follower counts as behind until it completes a round in time. The limit is longer if
 * all disks and links are slow. */
static bool is_behind(const struct raft *r, const struct progress *p, mono_ms now)
{
    mono_ms limit =
        max_u64(raft_lag_limit(r->config.election_timeout_ms), 2 * timing_replication_wait(r));
    mono_ms since = mono_later(p->catch_up_began_at, r->leader_since);

    return p->match < p->catch_up_end_index &&
           (now >= since + limit || p->last_catch_up_ms >= limit);
}

enum raft_write_ability ability_to_store(const struct raft *r, const struct progress *p,
                                         mono_ms now)
{
    if (p->disk_ability == RAFT_STALLED) {
        return RAFT_STALLED;
    }
    if (p->state == PROGRESS_SNAPSHOT) {
        return RAFT_NEEDS_SNAPSHOT;
    }
    return is_behind(r, p, now) ? RAFT_BEHIND : p->disk_ability;
}

enum raft_write_ability raft_ability_to_store(const struct raft *r, raft_id id, mono_ms now)
{
    const struct progress *p = peers_find(r, id);

    if (id == r->config.id) {
        return r->disk_stalled ? RAFT_STALLED : r->disk_ability;
    }
    return p ? ability_to_store(r, p, now) : RAFT_SILENT;
}

enum raft_write_ability ability_of_member(const struct raft *r, raft_id id)
{
    const struct progress *p = peers_find(r, id);

    return p && !progress_heard_within(p, r->config.election_timeout_ms, r->now)
               ? RAFT_SILENT
               : raft_ability_to_store(r, id, r->now);
}

void raft_count_voter(struct raft_voter_counts *t, enum raft_write_ability ability)
{
    t->reachable += ability != RAFT_SILENT;
    t->writable += raft_can_write(ability);
    t->healthy += ability == RAFT_HEALTHY;
}

struct raft_voter_counts ability_count_voters(const struct raft *r, const struct raft_membership *m)
{
    struct raft_voter_counts tally = {0};

    for (uint32_t i = 0; i < m->members_count; i++) {
        if (m->members[i].role == RAFT_VOTER) {
            raft_count_voter(&tally, ability_of_member(r, m->members[i].id));
        }
    }
    return tally;
}

/* ---- Refusals ---- */

/* Returns -RD_EWOULD_LOSE_QUORUM, with a reason that names the voter in the worst condition. Voters
 * whose ability is worse than `worst` are skipped. `count` is the number of usable voters. */
static int refuse_with_worst_voter(const struct raft *r, const struct raft_membership *m,
                                   enum raft_write_ability worst, uint32_t count,
                                   struct raft_reason *why)
{
    static const char *const texts[RAFT_SILENT] = {
        [RAFT_LOW] = "the disk of @ is low, so only # of the # voters that a write needs "
                     "would have space: free space there first",
        [RAFT_BEHIND] = "@ is far behind, so only # of the # voters that a write needs could "
                        "store it: wait until that node has caught up",
        [RAFT_NEEDS_SNAPSHOT] = "@ needs a snapshot, so only # of the # voters that a write "
                                "needs could store it: wait until that node has caught up",
        [RAFT_STALLED] = "the disk of @ is stalled, so only # of the # voters that a write "
                         "needs could store it: repair that disk first",
    };
    enum raft_write_ability named = RAFT_HEALTHY;
    raft_id id = 0;

    for (uint32_t i = 0; i < m->members_count; i++) {
        enum raft_write_ability ability = ability_of_member(r, m->members[i].id);

        if (m->members[i].role == RAFT_VOTER && ability > named && ability <= worst) {
            named = ability;
            id = m->members[i].id;
        }
    }
    return raft_refuse(why, -RD_EWOULD_LOSE_QUORUM, texts[named], id, count, membership_quorum(m));
}

int ability_check_write_quorum(const struct raft *r, const struct raft_membership *m,
                               struct raft_reason *why)
{
    struct raft_voter_counts tally = ability_count_voters(r, m);
    uint32_t need = membership_quorum(m);

    return tally.reachable >= need && tally.writable < need
               ? refuse_with_worst_voter(r, m, RAFT_STALLED, tally.writable, why)
               : 0;
}

static uint32_t healthy_voters_missing(const struct raft *r, const struct raft_membership *m)
{
    uint32_t healthy = ability_count_voters(r, m).healthy, need = membership_quorum(m);

    return healthy < need ? need - healthy : 0;
}

/* Refuses only a membership that depends on more low disks than the current one, because members
 * with low disks have to be replaceable. */
int ability_check_low_disks(const struct raft *r, const struct raft_membership *next,
                            struct raft_reason *why)
{
    return healthy_voters_missing(r, next) > healthy_voters_missing(r, membership_in_force(r))
               ? refuse_with_worst_voter(r, next, RAFT_LOW, ability_count_voters(r, next).healthy,
                                         why)
               : 0;
}
