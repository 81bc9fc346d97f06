/* swaps.h - runs in which [cluster] replace_voter_after is set. Beside all other faults and changes,
 * voters fail in several ways for longer than that time, and a leader may die within a swap. */
#ifndef RAFTD_TESTS_SIM_SWAPS_H
#define RAFTD_TESTS_SIM_SWAPS_H

#include "sim.h"

void swaps_setup(struct sim *s); /* after the knobs, and before the hosts are chosen */
void swaps_host_up(struct sim *s, struct sim_host *h);
void swaps_act(struct sim *s); /* adds a member, or lets a voter fail for long */

struct sim_swap {
    raft_id voter, learner; /* 0: the two memberships do not differ by a swap */
};
struct sim_swap swaps_between(const struct sim_members *a, const struct sim_members *b);
/* Checks invariant 39 after a turn in which the leader `h` has replaced the membership `before`. */
void swaps_check_turn(struct sim *s, struct sim_host *h, const struct sim_members *before);
/* Returns true if the memberships differ by a promotion or demotion that a leader may make unasked. */
bool swaps_may_be_unasked(const struct sim_members *a, const struct sim_members *b);
void swaps_note_turn(struct sim *s, struct sim_host *h); /* after each turn, and that check */
/* Lets a voter fail for good, and checks that the roles come to rest. It has to end the run. */
void swaps_check_rest(struct sim *s);

#endif
