/* standby.h - the one rule for whether a waiting candidate can take over its lock. Planned moves,
 * releases and the views all use it. Each of them selects the obstacles that count for it.
 *
 * Pure. Threads: that of the node. */
#ifndef RAFTD_CORE_CALL_STANDBY_H
#define RAFTD_CORE_CALL_STANDBY_H

#include "core/node/node.h"
#include "core/state/state.h"

enum { LOCK_WAITING_MAX = 100 }; /* candidates behind the holder that are considered */

enum standby_obstacle {
    STANDBY_EVICTED = 1 << 0,
    STANDBY_NOT_RENEWING = 1 << 1,
    STANDBY_FAILS_CHECK = 1 << 2,
    STANDBY_CANNOT_RUN = 1 << 3,
    STANDBY_MEMBER_LEAVES = 1 << 4,
    STANDBY_MEMBER_SILENT = 1 << 5,
    STANDBY_MEMBER_STALLED = 1 << 6,
    STANDBY_MEMBER_BEHIND = 1 << 7,
    /* Only a suspicion: this node has just lost its link to the member, and the leader has not
     * reported that yet. */
    STANDBY_MEMBER_UNLINKED = 1 << 8,
    /* The candidate has other addresses or units than the holder, so it is only the last resort. */
    STANDBY_DIFFERS = 1 << 9,

    STANDBY_UNFIT = STANDBY_FAILS_CHECK | STANDBY_CANNOT_RUN,
    STANDBY_MEMBER_FAULTS = STANDBY_MEMBER_SILENT | STANDBY_MEMBER_STALLED | STANDBY_MEMBER_BEHIND,
    STANDBY_UNAVAILABLE = STANDBY_MEMBER_LEAVES | STANDBY_MEMBER_FAULTS,
    STANDBY_KNOWN = STANDBY_EVICTED | STANDBY_NOT_RENEWING | STANDBY_UNFIT | STANDBY_UNAVAILABLE,
};

struct standby_facts { /* about the members and one lock; borrowed until the node changes */
    const struct node *node;
    mono_ms now;
    struct node_health health;
    /* False if this node is cut off, so that other members seem to have faults that they do not
     * have. */
    bool has_quorum_contact;
    bool is_check_result_cached,
        check_passes_on_standby; /* proof that the lock's check can pass on a standby */
};

struct standby_facts standby_collect_facts(const struct node *node, mono_ms now);

/* Returns the flags of enum standby_obstacle that keep a candidate from taking over its lock, or 0.
 * `unrenewed_ms` is the time since its last renewal. Only the leader knows that, so a caller that
 * has not asked the leader passes 0. */
uint32_t standby_obstacles(struct standby_facts *facts, const struct state_kv *candidate,
                           uint64_t unrenewed_ms);
/* Returns the flags of enum standby_obstacle that apply to all lock candidates on this member. */
uint32_t standby_member_obstacles(const struct standby_facts *facts, raft_id member);

/* Returns true if the candidate's client has promised to step down when asked, and to rejoin the
 * queue when skipped. */
bool standby_yields_when_asked(const struct state *state, const struct state_kv *candidate);

/* Returns the revision at which a planned move last chose this candidate, or 0 if none has. */
uint64_t standby_chosen_revision(const struct state *state, const struct state_kv *candidate);

struct standby_obstacle_texts {
    uint32_t obstacle;
    const char *refusal; /* continues a sentence whose subject is the waiting candidate */
    const char *state;   /* a host's state in the views, also for programs */
    const char *why;     /* follows that state; NULL if the candidate gives its own reason */
};

/* Returns the texts for the first of these obstacles that is in STANDBY_KNOWN. All texts are NULL
 * if there is none. */
struct standby_obstacle_texts standby_describe_obstacle(uint32_t obstacles);

#endif
