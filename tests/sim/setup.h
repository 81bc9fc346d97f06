/* setup.h - what the seed decides before a simulation begins. */
#ifndef RAFTD_TESTS_SIM_SETUP_H
#define RAFTD_TESTS_SIM_SETUP_H

#include "sim.h"

void setup_all(struct sim *s); /* with clients and faults */
/* Parts of that, for a story. */
void setup_usual_limits(struct node_config *c);
void setup_knobs(struct sim *s);
void setup_hosts(struct sim *s);

#endif
