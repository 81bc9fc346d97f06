/* rig.h - a single core with id 1. The test plays the other nodes.
 *
 * Threads: one. Include cmocka's headers first. */
#ifndef RAFTD_TESTS_UNIT_RAFT_RIG_H
#define RAFTD_TESTS_UNIT_RAFT_RIG_H

#include "core/raft/raft.h"

struct rig {
    struct raft *r;
    struct raft_effects fx; /* of the last event only */
    mono_ms now;
};

extern const struct uuid rig_cluster;

/* T is 500 ms, a heartbeat 100 ms. */
struct raft *rig_core(raft_id id);
void rig_done(struct rig *g);

void rig_step(struct rig *g, const struct raft_event *e); /* a valid event */
void rig_save(struct rig *g);                             /* everything waiting becomes durable */
void rig_hear(struct rig *g, struct raft_msg m);          /* a message of our cluster to node 1 */

/* A membership with the voters 1 to `count`. Free it with mem_free(). */
struct raft_membership *rig_voters(uint32_t count);
void rig_found(struct rig *g, uint32_t count);
void rig_lead_alone(struct rig *g);
/* Node 1 of 3 leads in term 2, and node 2 has acknowledged it. */
void rig_lead(struct rig *g);

#endif
