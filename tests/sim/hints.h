/* hints.h - hints that a process is gone, true and false ones, and the early elections after
 * them. */
#ifndef RAFTD_TESTS_SIM_HINTS_H
#define RAFTD_TESTS_SIM_HINTS_H

#include "sim.h"

/* Host `to` is told soon that the process of host `gone` has ended. Both are indexes. */
void hints_give(struct sim *s, uint32_t to, uint32_t gone);

/* A simulation of its own, in which only the clocks take time. */
void hints_setup(struct sim *s);
void hints_run(struct sim *s);
void mesh_run(struct sim *s); /* another one, after the same setup */

/* A cluster without faults and clients, whose messages and disks take microseconds. */
void hints_setup_calm(struct sim *s, uint32_t hosts, uint32_t timeout);
/* Runs until the leader may claim, and no refusal after a restart or after leading is left. */
struct sim_host *hints_settle(struct sim *s);
struct sim_host *hints_leader_after(struct sim *s, raft_term term); /* NULL: there is none */

#endif
