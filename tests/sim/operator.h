/* operator.h - the operator, who changes the members and the leader. */
#ifndef RAFTD_TESTS_SIM_OPERATOR_H
#define RAFTD_TESTS_SIM_OPERATOR_H

#include "sim.h"

void operator_act(struct sim *s);
void operator_hand_over(struct sim *s);
void operator_recover(struct sim *s);
/* One request to `h`, if it is up, with the timeout `t`. An addition gets its address here. */
void operator_ask(struct sim *s, struct sim_host *h, struct peer_change want, sim_us t);
/* Restarts a host whose election timeout the leader would refuse. Returns true if it did. */
bool operator_correct_timeout(struct sim *s, struct sim_host *h);

#endif
