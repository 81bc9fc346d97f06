/* fixture.h - several nodes in one process, with virtual time, a disk that always works, and links
 * that behave like those of net/. A loop runs the turn of a node when it has input, or when its
 * deadline has come. */
#ifndef RAFTD_TESTS_NODE_FIXTURE_H
#define RAFTD_TESTS_NODE_FIXTURE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/err.h"
#include "core/node/node.h"
#include "core/raft/membership.h"
#include "disk.h"

enum { RIG_NODES_MAX = 9, RIG_ANSWERS_MAX = 1024, RIG_QUEUE_MAX = 4096 };
enum { RIG_FIRST_REVISION = 1 }; /* of a new cluster, before any write */

struct rig_flight {
    raft_id from, to;
    struct peer_msg msg;
};

struct rig_link { /* a connection from one node to another */
    bool up;
    bool held; /* its messages wait */
    char address[RAFT_ADDRESS_SIZE];
    mono_ms dial_at; /* no attempt before this time */
};

struct rig {
    uint32_t count;
    mono_ms now;
    uint64_t epoch_ms; /* the wall clock when `now` was 0; 0: there is no wall clock */
    struct node *nodes[RIG_NODES_MAX + 1]; /* by id, from 1 */
    uint64_t lives[RIG_NODES_MAX + 1];     /* number of process starts */
    uint8_t stores[RIG_NODES_MAX + 1];     /* number of data directories so far */
    struct rig_disk disks[RIG_NODES_MAX + 1];
    bool cut[RIG_NODES_MAX + 1];     /* no connection to or from it; attempts time out */
    bool stopped[RIG_NODES_MAX + 1]; /* it gets no turns; its links stay up */
    bool dead[RIG_NODES_MAX + 1];    /* its process has ended: connections are refused */
    bool woken[RIG_NODES_MAX + 1];   /* it has input */
    uint32_t timeout_ms[RIG_NODES_MAX +
                        1]; /* the election timeout after its next start; 0: the default */
    bool disk_held[RIG_NODES_MAX + 1];                   /* its batches are not completed */
    const struct node_batch *batches[RIG_NODES_MAX + 1]; /* being written */
    bool checkpoints;                                    /* its state is checkpointed every 50 ms */
    bool checkpoint_held[RIG_NODES_MAX + 1];             /* its checkpoint is not completed */
    bool checkpoint_fails[RIG_NODES_MAX + 1];            /* its checkpoint fails */
    const struct node_checkpoint *checkpointing[RIG_NODES_MAX + 1];
    mono_ms checkpoint_at[RIG_NODES_MAX + 1];
    struct rig_link links[RIG_NODES_MAX + 1][RIG_NODES_MAX + 1]; /* from one node to another */
    struct node_link_target targets[RIG_NODES_MAX + 1][NODE_TARGETS_MAX];
    uint32_t targets_count[RIG_NODES_MAX + 1];
    struct node_answer answers[RIG_ANSWERS_MAX]; /* in the order of arrival */
    raft_id answered_by[RIG_ANSWERS_MAX];
    mono_ms answered_at[RIG_ANSWERS_MAX];
    uint32_t answers_count;
    struct rig_flight queue[RIG_QUEUE_MAX];
    uint32_t queue_count;
    struct {
        uint32_t done, failed;
        raft_id successor;          /* of the last hand-over that succeeded; 0: unknown */
        char why[PEER_WHY_SIZE];    /* the last hand-over that failed */
    } handovers[RIG_NODES_MAX + 1]; /* hand-overs that this node reported */
    uint32_t forwards_dropped;      /* number of FORWARD_REPLYs to drop */
    /* Called for each message. True: the message is dropped. */
    bool (*drop)(struct rig *g, raft_id from, raft_id to, const struct peer_msg *msg);
    uint32_t dropped; /* messages that it dropped */
    /* Called where raftd takes the requests of its clients: after the input, before the end. */
    void (*within_turn)(struct rig *g, raft_id id);
    /* Which node is at that address? 0: none. NULL: "hN" with any port is node N. */
    raft_id (*place)(const char *address);
    /* Does this node reach that address? If not, the connection is refused at once. NULL: each node
     * reaches all. */
    bool (*reaches)(raft_id from, const char *address);
    void (*configure)(
        raft_id id,
        struct node_config *c); /* changes of the configuration, from the next start on */
};

static inline uint64_t rig_wall_ms(const struct rig *g)
{
    return g->epoch_ms ? g->epoch_ms + g->now : 0;
}

/* founders: the first `founders` nodes list each other; 0: no node has a list. */
void rig_init(struct rig *g, uint32_t count, uint32_t founders);
void rig_done(struct rig *g);
void rig_forget_answers(struct rig *g); /* the test needs the earlier answers no longer */
struct node_config rig_config(raft_id id, uint32_t founders);
/* Changes the node's configuration: it keeps few log entries, and sends snapshots in small
 * pieces. */
void rig_keep(uint64_t entries, uint64_t bytes, uint64_t hold_bytes, uint32_t piece_bytes);
void rig_keep_for_away(uint64_t entries); /* after rig_keep() */
void rig_stage(uint32_t part_bytes);      /* after rig_keep() */
raft_load_cb rig_no_load;                 /* these nodes store nothing on a disk */
/* Runs turns, delivers all messages, and lets the time pass. */
void rig_run(struct rig *g, mono_ms duration);
void rig_step(struct rig *g); /* one millisecond, with turns only for input and deadlines */
/* Advances the time, so that the next rig_step() has a turn of some node, or reaches `end`. */
void rig_skip_idle_steps(struct rig *g, mono_ms end);
/* Runs until all running members follow one leader, and returns it. Fails the test after 10 s. */
raft_id rig_leader(struct rig *g);
struct blob *rig_put(const char *key, const char *value);
/* Calls one node within a turn of its own. */
void rig_write(struct rig *g, raft_id id, uint64_t token, const char *key, const char *value,
               mono_ms timeout);
void rig_read(struct rig *g, raft_id id, uint64_t token, mono_ms timeout);
/* The final answer to a token, or NULL. Fails the test if there are two. */
const struct node_answer *rig_answer(const struct rig *g, uint64_t token);
void rig_close_link(struct rig *g, raft_id from, raft_id to);
void rig_cut(struct rig *g, raft_id id, bool cut);

/* ---- Starts and ends of processes ---- */

void rig_kill(struct rig *g, raft_id id);
void rig_restart(struct rig *g, raft_id id); /* with the data on its disk */
void rig_empty(struct rig *g, raft_id id);   /* with an empty data directory, in no cluster */
uint64_t rig_process(const struct rig *g,
                     raft_id id); /* the random number of the node's current process */
/* The same, with another configuration. */
void rig_replace(struct rig *g, raft_id id, const struct node_config *config);

/* The node is asked to stop. */
void rig_retire(struct rig *g, raft_id id, mono_ms timeout);

/* ---- Changes ---- */

/* A cluster of the first `voters` nodes, made with bootstrap and add-server. The others are in no
 * cluster. Node 1 leads. */
void rig_grow(struct rig *g, uint32_t count, uint32_t voters);
/* The same, with `configure` at each start of a node. */
void rig_grow_with(struct rig *g, uint32_t count, uint32_t voters,
                   void (*configure)(raft_id id, struct node_config *c));
/* The same, but founded by an earlier raftd. */
void rig_grow_at_level_1(struct rig *g, uint32_t count, uint32_t voters);
void rig_change(struct rig *g, raft_id via, uint64_t token, const struct peer_change *change,
                mono_ms timeout);
struct peer_change rig_add(raft_id id); /* at its address */
/* Runs until the request is answered. Fails the test after 20 s. */
const struct node_answer *rig_wait(struct rig *g, uint64_t token);
/* Runs until node `via` has reported this step for its change. Fails the test after 20 s. */
const struct node_answer *rig_wait_step(struct rig *g, uint64_t token, enum peer_change_step step);
/* The number of progress reports with this step (0: with any). */
uint32_t rig_told(const struct rig *g, uint64_t token, enum peer_change_step step);
/* rig_change() and rig_wait(), with a new token. Returns the answer. */
const struct node_answer *rig_do(struct rig *g, raft_id via, const struct peer_change *change);

/* ---- Reads and writes ---- */

const struct raft_member *rig_member(const struct rig *g, raft_id at, raft_id id);
struct node_status rig_public(const struct rig *g, raft_id id);
struct raft_view rig_view(const struct rig *g, raft_id id);
#define assert_code(answer, expected)                                                              \
    do {                                                                                           \
        const struct node_answer *answer_ = (answer);                                              \
        assert_non_null(answer_);                                                                  \
        if (answer_->code != (expected)) {                                                         \
            print_error("%s: %s\n", err_name(answer_->code), answer_->message);                    \
        }                                                                                          \
        assert_int_equal(answer_->code, expected);                                                 \
    } while (0)
#define assert_says(answer, words)                                                                 \
    do {                                                                                           \
        const struct node_answer *answer_ = (answer);                                              \
        assert_non_null(answer_);                                                                  \
        if (!strstr(answer_->message, words)) {                                                    \
            print_error("'%s' is not in '%s'\n", words, answer_->message);                         \
        }                                                                                          \
        assert_non_null(strstr(answer_->message, words));                                          \
    } while (0)

#endif
