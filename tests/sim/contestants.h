/* contestants.h - clients of an election. Their watches have the tokens from SIM_WATCHERS on. */
#ifndef RAFTD_TESTS_SIM_CONTESTANTS_H
#define RAFTD_TESTS_SIM_CONTESTANTS_H

#include "sim.h"

void contestants_setup(struct sim *s);
void contestant_act(struct sim *s, uint64_t lease);
void contestants_entered(struct sim *s, const struct node_answer *answer);
void contestants_ready(struct sim *s, uint64_t token);
void contestants_turn(struct sim *s, const struct sim_host *h); /* after watchers_turn() */
void contestants_host_down(struct sim *s, const struct sim_host *h);
void contestants_check_leave(struct sim *s, const struct sim_op *op); /* it was just committed */
bool contestants_wait(const struct sim *s);                           /* on a member */

#endif
