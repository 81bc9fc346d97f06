/* placement.h - where the leadership should be, for the sake of the applications.
 *
 * No such move gives up an application that works, other than a stray. Each one gains an application,
 * or leaves a drained member. So the leadership comes to rest, unless nothing works anywhere.
 * docs/design/applications.md has the rules with their reasons.
 *
 * Pure: a table with a leader in, voters out. Threads: any. Ownership: plain data. */
#ifndef RAFTD_CORE_NODE_LEADERSHIP_PLACEMENT_H
#define RAFTD_CORE_NODE_LEADERSHIP_PLACEMENT_H

#include "core/node/leadership/table.h"
#include "core/raft/successor.h"

enum { PLACEMENT_STAY_MS_MAX = 60000 };

struct placement_facts {
    uint32_t voters; /* a bit for each member of the table to which the leader could hand over */
    mono_ms led_ms;
    bool was_drawn; /* it has got the leadership for an application */
};

struct placement {
    uint32_t voters; /* each of these is better than the leader; 0: it stays */
    enum handover_motive motive;
    const struct table_column *application; /* one that the move is for; may be NULL */
    bool is_a_try;                          /* that has failed on these voters, too */
};

struct placement placement_decide(const struct application_table *t, struct placement_facts f);
/* The application because of which `gain` does not move to that member; NULL: there is none. */
const struct table_column *placement_obstacle(const struct application_table *t,
                                              const struct table_column *gain, raft_id id);
/* Would all that is on the leader run on that member, too? */
bool placement_keeps_all(const struct application_table *t, uint32_t member);
/* For the choice of each successor: */
bool placement_had_one(const struct application_table *t); /* the leader has had an application */
struct successor_host placement_offer(const struct application_table *t, uint32_t member);

#endif
