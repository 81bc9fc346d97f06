/* golden.h - a small cluster of Raft cores that a script controls step by step.
 *
 * Nothing happens by itself. Messages wait in one queue until the script delivers or drops them.
 * Saves wait until the script makes them durable. Time advances only by commands. Each effect of
 * a core is one line of the trace. Threads: one.
 *
 * In a script, lines that start with # and empty lines are comments. Indented lines are the
 * expected trace of the command above them. The first comment has the form that scripts/rules
 * reads. Commands:
 *
 *   cluster N [key=value]...    N empty cores; members (the first so many), T, heartbeat, entries,
 *                               bytes, msgs, window, cache; hasty=1: no timeout is random
 *   past ID term=T vote=V loyal=MS log=T1,T2,...   a disk with entries of these terms; an entry
 * like
 *                               T:promote4 changes the membership
 *   ... base=N                  the first N entries are in its state and no longer in its log
 *   wipe ID                     a new empty disk, with another store
 *   start ID|all                restart ID     crash ID
 *   form ID                     all start empty, ID founds the cluster and leads it, quietly
 *   adopt ID                    an empty core joins the cluster
 *   autosave on|off             is every save durable at once
 *   persist ID|all              a save is taken and durable    save ID / saved ID: its two halves
 *   wait MS                     time passes, and no core gets a tick
 *   advance MS                  time passes, and each core gets its ticks on time
 *   campaign ID                 its election timer runs out; the others' do not
 *   tick ID     paused ID     disk ID stall|ok     linkdown ID PEER
 *   seed ID N                   its timeouts are random from now on
 *   flush ID                    a turn without an event
 *   gone ID PEER                a hint that the process of this peer has ended
 *   propose ID TEXT [PADDING]   read ID TOKEN
 *   change ID add|take-up|promote|demote|remove ID [auto] [invited] [force] [trial=INDEX]
 *                               [successor=ID]
 *   told ID PEER ok|low|stalled  what it knows of the disk of PEER
 *   transfer ID TARGET|best [among=ID] [asker=ID] [patience=MS] [grace=MS]
 *   host ID PEER [applications=N] [drained=1] [failed=MS]   what it knows of the host of PEER
 *   application ID [grace=MS]   it has had one; its holders need so long to stop, or have stopped
 *   removed ID     retire ID
 *   claimed ID MS               a client gets a claim that is valid for MS
 *   held ID MS     released ID  a registered holder gets one; all holders have stopped
 *   renew ID                    a holder wants a fresh lease
 *   shortest ID MS              the shortest election timeout of a member that it knows of
 *   stuck ID MS                 its stall_timeout
 *   deliver FROM->TO [TYPE] [COUNT]   the messages under way now; * is any core; deliver all
 *   duplicate FROM->TO [TYPE]   the same, and the messages stay under way
 *   drop FROM->TO [TYPE]        drop all
 *   ... TYPE nth=N              for these three: only the Nth of such messages
 *   beat LEADER PEER N          N heartbeats that only this peer receives, quietly
 *   checkpoint ID INDEX         the state up to that entry is on its disk
 *   trim ID INDEX               entries up to that one, which are in the state, may be forgotten
 *   piece FROM->TO OFFSET SIZE [last]   a piece of the state on the sender's disk
 *   taken ID HAS [held=END] [reject]   the receiver has processed the last piece
 *   install ID [untold]         that snapshot is the state on its disk; untold: unknown to the core
 *   needs ID                    the entries still needed, and the members that need a snapshot
 *   settle                      deliver and save until nothing is left to do
 *   quietly COMMAND...          without its trace
 *   inject FROM->TO TYPE key=value...   a message that no core sent
 *   status [ID]   timer ID   log ID   members ID   queue */
#ifndef RAFTD_TESTS_GOLDEN_GOLDEN_H
#define RAFTD_TESTS_GOLDEN_GOLDEN_H

#include "base/buf.h"
#include "core/raft/raft.h"
#include "vdisk.h"

enum { GOLDEN_CORES_MAX = 7, GOLDEN_SAVES_MAX = 1, GOLDEN_PAST_MAX = 64 };

struct golden_parked { /* a message that leaves when `after` saves are durable */
    struct raft_msg msg;
    uint64_t after;
};

struct golden_core {
    raft_id id;
    bool started;
    struct raft *raft;
    struct raft_config config;
    struct vdisk disk;
    struct raft_log_point state; /* the entry up to which the state on its disk goes */
    bool installed;              /* that state came as a snapshot */
    struct raft_msg piece; /* header of the last snapshot piece that the core gave to its caller */
    struct raft_effects fx;
    struct raft_view view;                    /* as last traced */
    struct raft_save saves[GOLDEN_SAVES_MAX]; /* written, not reported yet */
    uint32_t saves_count;
    uint64_t taken, done;
    struct golden_parked *parked;
    uint32_t parked_count, parked_capacity;
    uint64_t lives;
    uint8_t disks; /* how many it has had before: part of its store id */
    uint64_t seq;  /* of its newest request, for injected replies */
    uint64_t told; /* seq of the last TimeoutNow that it got, for injected claims-left messages */
};

struct golden {
    struct buf trace;
    mono_ms now;
    bool autosave; /* every save is durable at once */
    bool quiet;    /* trace nothing */
    bool has_shortest_timers;
    void (*observe)(const struct golden_core *c); /* each step, with its effects; may be NULL */
    uint32_t count;
    struct golden_core cores[GOLDEN_CORES_MAX + 1]; /* by id */
    struct raft_membership membership;              /* for premade logs and found */
    struct raft_msg *queue;
    uint32_t queue_count, queue_capacity;
};

struct golden_filter { /* which messages: 0 matches all */
    raft_id from, to;
    enum raft_msg_type type;
    uint32_t nth; /* of those, from 1 */
};

void golden_done(struct golden *g);
void golden_run(struct golden *g, char *line); /* one command. It changes the line */
void golden_say(struct golden *g, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Make `count` empty cores, with this configuration for each (id and seed are set). The first
 * `members` of them are the voters of the membership. */
void golden_cluster(struct golden *g, uint32_t count, uint32_t members,
                    const struct raft_config *config);

struct golden_entry {
    raft_term term;
    struct raft_change change; /* kind 0: it is a command */
};

struct golden_past { /* contents of a disk; the first entry is the membership */
    raft_term term;
    raft_id vote;
    uint32_t loyal_ms;
    struct golden_entry entries[GOLDEN_PAST_MAX];
    uint32_t count;
    uint32_t base; /* the number of entries that are in the state and no longer in the log */
};

void golden_past(struct golden *g, raft_id id, const struct golden_past *past);
/* Replace the disk by an empty one with another store id. */
void golden_wipe(struct golden *g, raft_id id);
/* The change that adds that core, with its current disk, to a membership. */
struct raft_change golden_addition(const struct golden *g, raft_id id);
void golden_start(struct golden *g, raft_id id);
void golden_crash(struct golden *g, raft_id id);

/* Give the core one event and end the turn. Traces the effects. */
void golden_step(struct golden *g, raft_id id, const struct raft_event *event);
void golden_save(struct golden *g, raft_id id);     /* take and write one save */
void golden_saved(struct golden *g, raft_id id);    /* report the oldest written one */
void golden_advance(struct golden *g, uint64_t ms); /* each core gets its ticks on time */

/* ---- The state on disk, snapshots of it (states.c) ---- */

/* Write the state up to this entry to the core's disk. */
void golden_checkpoint(struct golden *g, raft_id id, raft_index index);
void golden_checkpoint_set(struct golden_core *c, const struct raft_log_point *at, bool installed);
/* The core may forget entries up to this one, which are in the state. */
void golden_trim(struct golden *g, raft_id id, raft_index index);
/* Send a piece of the state on the sender's disk. */
void golden_piece(struct golden *g, const struct golden_filter *f, uint64_t offset, uint32_t size,
                  bool last);
/* The receiver has processed the last piece that arrived. */
void golden_taken(struct golden *g, raft_id id, uint64_t has, uint64_t held, bool reject);
/* Write the last snapshot that arrived as the state on its disk. `told`: the core learns of it. */
void golden_install(struct golden *g, raft_id id, bool told);
void golden_needs(struct golden *g, raft_id id);
/* Trace a piece, or the answer to one, that the core gives to its caller. */
void golden_note_piece(struct golden *g, struct golden_core *c);

/* Deliver what was in the queue when it was called. Returns how many. */
uint32_t golden_deliver(struct golden *g, const struct golden_filter *f, uint32_t count_max,
                        bool keep);
uint32_t golden_drop(struct golden *g, const struct golden_filter *f);
void golden_send(struct golden *g, const struct raft_msg *m);
void golden_settle(struct golden *g);

void golden_status(struct golden *g, raft_id id);
void golden_timer(struct golden *g, raft_id id);
void golden_log(struct golden *g, raft_id id);
void golden_members(struct golden *g, raft_id id);

#endif
