/* successor.h - which voter should lead next. Each hand-over without a named target uses this one
 * order, whatever its motive. Safety does not depend on it.
 *
 * Pure: facts in, one voter out. Threads: any. Ownership: plain data. */
#ifndef RAFTD_CORE_RAFT_SUCCESSOR_H
#define RAFTD_CORE_RAFT_SUCCESSOR_H

#include "core/raft/types.h"

struct successor_host {    /* what a voter offers to the applications of the leader */
    uint64_t applications; /* a weight: more is better */
    bool is_full;          /* its disk, so it would hand over again */
    bool is_drained;
    uint32_t suspicions; /* so many of them have failed there */
    bool has_lost;       /* one has ended there lately while it led, */
    uint32_t lost_ms_ago;
    uint64_t strays; /* the weight of those that no other voter has */
    uint32_t priority;
};

struct successor { /* a voter that answers, and can write */
    raft_id id;
    bool can_be_elected; /* it reaches a majority */
    bool has_space;      /* beyond raftd's reserve */
    bool is_damaged;     /* its state on disk, so it could send no snapshot */
    struct successor_host host;
    uint32_t reach;    /* the voters that it could count on */
    bool has_declined; /* it has just failed to take over, so it may be failing itself */
    uint32_t strands;  /* the weight of the members that would have no leader */
    bool has_asked;    /* the command was given there, so that host may be about to restart */
    uint64_t slowness; /* the time until it can lead, in steps */
    raft_index match;
};

/* Returns the best voter, or the first of equal ones; NULL: `count` is 0. `had_application`: this
 * leader had one. It has to go on then, even if only a drained voter can run it. */
const struct successor *successor_choose(const struct successor *voters, uint32_t count,
                                         bool had_application);

#endif
