/* standby.h - the one rule for whether a waiting contestant can take over its lock. Planned moves,
 * releases and the views all use it. Each of them names the obstacles that count for it.
 *
 * Pure. Threads: that of the node. */
#ifndef RAFTD_CORE_CALL_STANDBY_H
#define RAFTD_CORE_CALL_STANDBY_H

#include "core/node/node.h"
#include "core/state/state.h"

enum { LOCK_WAITING_MAX = 100 }; /* contestants behind the holder that a choice looks at */

enum standby_obstacle {
    STANDBY_EVICTED = 1 << 0,
    STANDBY_NOT_RENEWING = 1 << 1,
    STANDBY_FAILS_CHECK = 1 << 2,
    STANDBY_CANNOT_RUN = 1 << 3,
    STANDBY_MEMBER_LEAVES = 1 << 4,
    STANDBY_MEMBER_SILENT = 1 << 5,
    STANDBY_MEMBER_STALLED = 1 << 6,
    STANDBY_MEMBER_BEHIND = 1 << 7,
    /* Only a suspicion: this node has just lost its link, and the leader has not judged yet. */
    STANDBY_MEMBER_UNLINKED = 1 << 8,
    /* It has other addresses or units than the holder, so it is only the last resort. */
    STANDBY_DIFFERS = 1 << 9,

    STANDBY_UNFIT = STANDBY_FAILS_CHECK | STANDBY_CANNOT_RUN,
    STANDBY_MEMBER_FAULTS = STANDBY_MEMBER_SILENT | STANDBY_MEMBER_STALLED | STANDBY_MEMBER_BEHIND,
    STANDBY_UNAVAILABLE = STANDBY_MEMBER_LEAVES | STANDBY_MEMBER_FAULTS,
    STANDBY_KNOWN = STANDBY_EVICTED | STANDBY_NOT_RENEWING | STANDBY_UNFIT | STANDBY_UNAVAILABLE,
};

struct standby_facts { /* about the members and one lock. Borrowed until the node changes */
    const struct node *node;
    mono_ms now;
    struct node_health health;
    /* False: this node is cut off, so other members seem to have faults that they do not have. */
    bool is_in_touch;
    bool has_sought_proof, has_proof; /* that the lock's check can pass on a standby */
};

struct standby_facts standby_facts_of(const struct node *node, mono_ms now);

/* The obstacles of a contestant, as flags. 0: it can take over. `unrenewed_ms` is the time since
 * its last renewal. Only the leader knows that, so a caller that has not asked the leader gives
 * 0. */
uint32_t standby_obstacles(struct standby_facts *facts, const struct state_kv *contestant,
                           uint64_t unrenewed_ms);
/* The obstacles that a member puts in the way of its contestants. */
uint32_t standby_member_obstacles(const struct standby_facts *facts, raft_id member);

/* Has its client promised to step down if it is asked, and to enter again if it is skipped? */
bool standby_yields(const struct state *state, const struct state_kv *contestant);

/* The revision at which a planned move has last chosen it. 0: none has. */
uint64_t standby_choice(const struct state *state, const struct state_kv *contestant);

struct standby_words {
    uint32_t obstacle;
    const char *refusal; /* continues "the waiting contestant" */
    const char *state;   /* of a host in the views, also for programs */
    const char *why;     /* follows that state. NULL: the contestant gives its own reason */
};

/* For the first of these obstacles in STANDBY_KNOWN. All NULL: there is none. */
struct standby_words standby_words_of(uint32_t obstacles);

#endif
