/* swaps.h - runs in which [cluster] replace_voter_after is set. Beside all other faults and changes,
 * voters stay down for longer than that time, and a leader may die before the promotion. */
#ifndef RAFTD_TESTS_SIM_SWAPS_H
#define RAFTD_TESTS_SIM_SWAPS_H

#include "sim.h"

void swaps_setup(struct sim *s); /* after the knobs, and before the hosts are chosen */
void swaps_host_up(struct sim *s, struct sim_host *h);
void swaps_act(struct sim *s); /* adds a learner, or takes a voter down for long */

struct sim_swap {
    raft_id voter, learner; /* 0: the two memberships do not differ by a swap */
};
struct sim_swap swaps_between(const struct sim_members *a, const struct sim_members *b);
/* Checks invariant 39 after a turn in which the leader `h` has replaced the membership `before`. */
void swaps_check_turn(struct sim *s, struct sim_host *h, const struct sim_members *before);

#endif
