/* leasing.h - requests of level 2 for the nodes of a rig. */
#ifndef RAFTD_TESTS_NODE_LEASING_H
#define RAFTD_TESTS_NODE_LEASING_H

#include "asking.h"

enum { TTL_MS = 2000, PATIENCE_MS = 10000 };

/* A test whose state is a rig. The test calls cluster() first. */
#define rig_test(f) cmocka_unit_test_setup_teardown(f, leasing_setup, leasing_teardown)
int leasing_setup(void **state);
int leasing_teardown(void **state);
/* As rig_grow(), with a large quota and a history. */
struct rig *cluster(void **state, uint32_t count, uint32_t voters);
/* The same, but an earlier raftd has founded it, so it is at level 1. */
struct rig *upgraded_cluster(void **state, uint32_t count, uint32_t voters);

struct blob *grant_of(uint64_t lease); /* for TTL_MS */
struct blob *revocation_of(uint64_t lease);
struct blob *put_of(const char *key, uint64_t lease);

/* These add a request to the node's next turn, and return its token. */
uint64_t submit(struct rig *g, raft_id via, struct blob *txn); /* node_write() */
uint64_t transact(struct rig *g, raft_id via, struct blob *txn);
uint64_t renew(struct rig *g, raft_id via, uint64_t lease);
uint64_t ask_times(struct rig *g, raft_id via, uint32_t count); /* of the leases 1 to count */

const struct node_answer *succeeds(struct rig *g, uint64_t token); /* waits for code 0 */
mono_ms grant(struct rig *g, uint64_t lease); /* returns when node 1 applied it */
/* Through node 1. GRANT: the leases 1 to count. PUT: the keys "k1" and so on. */
void repeat_op(struct rig *g, struct state_op op, uint32_t count);
/* Node 1 writes until the members that are behind need a snapshot. */
void trim_log(struct rig *g);
/* Returns when `to` has applied the first entry of its term. */
mono_ms hand_over(struct rig *g, raft_id to);
const struct state *state_at(const struct rig *g, raft_id id);

#define run_until(g, condition)                                                                    \
    for (int ms_ = 0; !(condition); ms_++) {                                                       \
        assert_true(ms_ < PATIENCE_MS);                                                            \
        rig_run(g, 1);                                                                             \
    }

#endif
