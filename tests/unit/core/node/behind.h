/* behind.h - a member that needs a snapshot, for the tests of sending and of installing one. */
#ifndef RAFTD_TESTS_NODE_BEHIND_H
#define RAFTD_TESTS_NODE_BEHIND_H

#include "asking.h"

#include <stdio.h>

enum { KEYS = 60 };

static uint64_t last_token = 5000;

static inline void write_keys(struct rig *g, raft_id via, int count)
{
    char key[16];

    for (int i = 0; i < count; i++) {
        (void)snprintf(key, sizeof key, "key%d", i);
        rig_write(g, via, ++last_token, key, "a value of some forty bytes, all the same", 5000);
        if (i % 10 == 9) {
            rig_run(g, 20);
        }
    }
    rig_run(g, 300);
    assert_code(rig_answer(g, last_token), 0);
}

/* A cluster in which node 1 leads and checkpoints its state. `away` is cut off until the leader's
 * log no longer has the entries that it needs. */
static inline void leave_behind(struct rig *g, raft_id away)
{
    raft_index had = rig_view(g, away).last_index;

    rig_cut(g, away, true);
    write_keys(g, 1, KEYS);
    assert_true(rig_view(g, 1).base_index > had);
}

enum { PART_BYTES = 1500 }; /* the snapshot has about ten parts */

static uint32_t part_bytes; /* of the current group of tests */

static inline void begin(struct rig *g, uint32_t count, uint32_t voters)
{
    rig_keep(8, 1 << 20, 1 << 20, 200);
    rig_stage(part_bytes);
    rig_grow(g, count, voters);
    g->checkpoints = true;
    rig_run(g, 200);
}

static inline void assert_same_state(const struct rig *g, raft_id a, raft_id b)
{
    const struct state *x = node_state(g->nodes[a]);
    const struct state *y = node_state(g->nodes[b]);

    assert_int_equal(state_applied_index(x), state_applied_index(y));
    assert_int_equal(state_revision(x), state_revision(y));
    assert_true(state_digest(x) == state_digest(y));
}

static inline bool is_piece(const struct peer_msg *msg)
{
    return msg->type == PEER_RAFT && msg->raft.type == RAFT_MSG_SNAPSHOT;
}

#endif
