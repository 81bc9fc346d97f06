/* raft.h - the consensus core: one function, event in, effects out.
 *
 * Pure: no I/O, no clock, no threads. Each call gets the time, and all random numbers come from
 * one seed. The caller (node/) makes saves durable, sends messages and applies committed entries.
 *
 * Threads:   one core, one thread.
 * Ownership: events are borrowed for the call. If the core keeps an entry of a message, it takes
 *            its own reference to the payload (blob_ref). Effects belong to the caller's struct
 *            raft_effects, and are valid until effects_clear().
 * Errors:    raft_step() returns 0, or -RD_EINVALID if the event is not valid. Then nothing has
 *            changed. Everything else is reported as an effect. A broken invariant ends the process
 *            (rd_assert()).
 * Sources:   "thesis" is Ongaro, Consensus: Bridging Theory and Practice (2014). */
#ifndef RAFTD_CORE_RAFT_RAFT_H
#define RAFTD_CORE_RAFT_RAFT_H

#include "base/buf.h"
#include "core/raft/mesh.h"
#include "core/raft/successor.h"
#include "core/raft/types.h"

struct raft;

struct raft_config {
    raft_id id;
    struct uuid store;            /* this node's store id */
    uint64_t seed;                /* all randomness of the core */
    uint32_t heartbeat_ms;        /* leader sends at least this often */
    uint32_t election_timeout_ms; /* T: timeouts lie in [T, 2T), leases last 0.8 T */
    uint32_t append_bytes_max;    /* payload of one AppendEntries (at least one entry goes) */
    uint32_t append_entries_max;  /* entries of one AppendEntries */
    uint32_t inflight_bytes_max;  /* unacknowledged bytes per follower */
    uint32_t inflight_msgs_max;   /* unacknowledged messages per follower */
    uint64_t cache_bytes_max;     /* memory for recent entries, payload and bookkeeping */
    uint8_t announcement;         /* the payload of this node's first entry as leader; 0: none */
};

/* Reads entries that are no longer in memory: up to `count_max` entries and about `bytes_max`
 * bytes, from `first` on, into out[] (one payload reference each for the caller). Returns their
 * number, at least one. The store holds every entry that was reported as persisted and not
 * truncated since. */
typedef uint32_t raft_load_cb(void *arg, raft_index first, uint32_t count_max, uint64_t bytes_max,
                              struct raft_entry *out);

/* ---- Life ---- */

/* A core without data: no cluster, term 0, empty log. */
struct raft *raft_new(const struct raft_config *config, raft_load_cb *load, void *load_arg);
void raft_free(struct raft *r);

/* What the store found, given before raft_start(): the hard state once, then the base if entries
 * were trimmed, then every entry in order. All arguments are borrowed. -RD_ECORRUPT: a
 * membership cannot be decoded. */
void raft_restore_hard(struct raft *r, const struct uuid *cluster, raft_term term, raft_id vote,
                       uint32_t loyal_ms);
int raft_restore_base(struct raft *r, const struct raft_point *base);
int raft_restore_entry(struct raft *r, const struct raft_entry *entry);
/* After the entries: the state that the node starts with is as of this point, so everything up
 * to it is committed. Returns 0, or -RD_ECORRUPT if the log has no such entry. If the state came
 * as a snapshot (`installed`), that is no error: the log then begins after it. */
int raft_restore_applied(struct raft *r, const struct raft_point *at, bool installed);

/* Start to take part. A node that has a term refuses votes from now on for T, because a lease
 * that it granted before the restart may still be valid (trap 52). If T was longer in the
 * earlier run, the longer one counts. */
void raft_start(struct raft *r, mono_ms now);

/* ---- Events ---- */

enum raft_event_type {
    RAFT_EV_TICK = 1,  /* a deadline passed; harmless if none did */
    RAFT_EV_MESSAGE,   /* a decoded message from a peer */
    RAFT_EV_PROPOSE,   /* append `data` as a command, if this node leads */
    RAFT_EV_READ,      /* ask for a read index; effects.reads answers with the token */
    RAFT_EV_PERSISTED, /* the save with these marks is on stable storage */
    RAFT_EV_PAUSED,    /* the process was paused for about T or more: silence counts from now */
    /* the log disk stalled or works again: a leader that stalls hands over or steps down */
    RAFT_EV_DISK,
    RAFT_EV_LINK_DOWN, /* messages to `peer` may be lost */
    RAFT_EV_FOUND,     /* create a cluster: `membership` becomes the first log entry */
    RAFT_EV_ADOPT,     /* a node without data joins `cluster` */
    RAFT_EV_CHANGE,    /* change the membership, if this node leads */
    RAFT_EV_TRANSFER,  /* hand leadership over, if this node leads */
    /* a member of our cluster proved that this node was removed: it stops standing */
    RAFT_EV_REMOVED,
    RAFT_EV_CLAIMS_RELEASED, /* the claims counted by raft_claim_held() have ended */
    /* about to stop: this node no longer stands for election, except to end its own failed
     * hand-over */
    RAFT_EV_RETIRE,
    RAFT_EV_SNAPSHOT_SEND, /* send a piece of a snapshot, if the receiver still needs one */
    RAFT_EV_PIECE_TAKEN,   /* a received piece was stored or refused: answer it */
    RAFT_EV_INSTALLED,     /* a snapshot is durable and is now the state: the log begins after it */
    RAFT_EV_FLUSH,         /* end of the turn: send what was collected */
    RAFT_EV_GONE,          /* a hint, which may be false: the process of `peer` has ended */
    RAFT_EV_COUNT,
};

struct raft_piece { /* a piece of a snapshot */
    raft_id to;
    raft_index index; /* of the entry at which the snapshot was taken */
    raft_term term;   /* of that entry */
    uint64_t chain;
    uint64_t offset;   /* bytes of the snapshot before this piece */
    bool done;         /* the last piece */
    struct blob *data; /* borrowed; the core takes its own reference */
};

struct raft_transfer {
    raft_id target;                 /* 0: the core chooses the voter, */
    raft_id among[RAFT_VOTERS_MAX]; /* from these. 0 ends the list; if it is empty, from all */
    raft_id asker;                  /* the member on which the command was given; 0: none */
    /* The time that the hand-over may take. The leader uses a part of it to wait for the end of its
     * claims, and for its programs to stop. 0: it does not wait. */
    uint32_t patience_ms;
    uint32_t grace_ms; /* further time, only for those programs */
    bool no_pin;       /* the named target may hand over again for its own reasons */
};

struct raft_event {
    enum raft_event_type type;
    union {
        const struct raft_msg *message;
        struct {
            struct blob *data;  /* borrowed; the core takes its own reference */
            raft_id awaited_by; /* a member that gets the commit index without delay; 0: none */
            bool awaited_by_all;
            bool is_noop; /* instead of a command */
        } propose;
        struct {
            uint64_t token; /* chosen by the caller, echoed */
        } read;
        struct {
            raft_index index; /* last entry of the save; 0: none */
            raft_term entry_term;
        } persisted;
        struct {
            bool stalled;
        } disk;
        raft_id peer;
        const struct raft_change *change; /* borrowed */
        struct raft_transfer transfer;
        struct {
            const struct uuid *cluster;
            const struct raft_membership *membership; /* FOUND only; borrowed */
            struct blob *command; /* FOUND only: the second entry, or NULL; borrowed */
        } found;
        const struct raft_piece *piece; /* SNAPSHOT_SEND; borrowed */
        struct {
            const struct raft_msg *message; /* the piece; INSTALLED: the last one */
            uint64_t offset;                /* PIECE_TAKEN: bytes received without a gap */
            uint64_t held; /* PIECE_TAKEN: end of the last piece that came too early */
            bool reject;   /* PIECE_TAKEN: the snapshot cannot be used */
            const struct raft_point *point; /* INSTALLED */
        } snapshot;
    };
};

/* ---- Effects ---- */

struct raft_out { /* a message to send */
    struct raft_msg msg;
    /* Send it only when everything is durable that the core wants to save or has handed out to
     * be saved. If false, send it at once. */
    bool after_save;
};

struct raft_read { /* the answer to a read */
    uint64_t token;
    /* 0: read the state once `index` is applied; else a negative RD_E...: ask again later */
    int code;
    raft_index index;
};

struct raft_effects {
    struct raft_out *msgs; /* the effects own the messages */
    uint32_t msgs_count;
    uint32_t msgs_capacity;
    struct raft_read *reads;
    uint32_t reads_count;
    uint32_t reads_capacity;
    /* Only after PROPOSE: */
    int propose_code;         /* 0: appended; else -RD_ENOT_LEADER or -RD_ETRANSFER */
    raft_index propose_index; /* of the new entry */
    raft_term propose_term;
    /* Only after CHANGE and TRANSFER: */
    int request_code;           /* 0: appended, or begun; else the reason as a code */
    struct raft_reason refusal; /* the reason in words */
    raft_index change_index;    /* CHANGE: of the membership entry */
    bool lacks_trial;           /* CHANGE: nothing but raft_change.trial is in its way */
    raft_id transfer_target;    /* TRANSFER */
    uint64_t snapshot_seq;      /* SNAPSHOT_SEND: seq of the message; 0: it was not sent */
    /* Only after MESSAGE: a piece of a snapshot that this node needs, or the answer of a
     * receiver. The caller handles it. Borrowed from the event; NULL: none. */
    const struct raft_msg *snapshot;
    /* Kept over several steps, until effects_clear(): */
    bool transfer_ended; /* a hand-over has ended, with this result: */
    int transfer_code; /* 0: leadership was given up to the target; else why the hand-over failed */
    struct raft_reason transfer_why;
    /* Raft rules this out: a second leader in our term, or two logs with the same (index, term)
     * and different chains. The caller stops with exit status 79 */
    bool diverged;
    struct raft_reason reason; /* why the role changed; no text if it did not */
};

/* Append the sentence, if there is one. */
void raft_reason_put(const struct raft_reason *reason, struct buf *out);
/* The same, but `put_node` appends each node, because the core knows no names. */
typedef void raft_put_node_fn(const void *arg, raft_id id, struct buf *out);
void raft_reason_put_named(const struct raft_reason *reason, raft_put_node_fn *put_node,
                           const void *arg, struct buf *out);

/* Forget the effects and free their messages. The arrays stay allocated. */
void effects_clear(struct raft_effects *fx);
void effects_done(struct raft_effects *fx);

int raft_step(struct raft *r, mono_ms now, const struct raft_event *event, struct raft_effects *fx);

/* Are the numbers of this message plausible? If not, it is ignored. A node without a term or log
 * accepts any number, because a new member of an old cluster has to, and so does a node that was
 * reset because it was too far behind. */
bool raft_believes(const struct raft *r, const struct raft_msg *m);

/* Has this process asked for that answer? If not, its stamp may be from another clock. */
bool raft_has_asked(const struct raft *r, const struct raft_msg *answer);

/* Earliest time at which a TICK has something to do; UINT64_MAX: none. */
mono_ms raft_deadline(const struct raft *r);

/* ---- What has to become durable ---- */

struct raft_save {
    struct uuid cluster; /* always the current one */
    bool hard_set;       /* cluster, term or vote changed since the last save was taken */
    raft_term term;
    raft_id vote;
    /* the longest T under which this store may have granted a lease that is still valid */
    uint32_t loyal_ms;
    /* of entries[0]; stored entries from here on are replaced. 0: no entries to write */
    raft_index first;
    struct raft_entry *entries; /* owned by the caller, with references: raft_save_done() */
    /* at least 1 if `first` is set: entries are never cut without a replacement */
    uint32_t entries_count;
    raft_index last; /* last entry of the save; 0: none */
    raft_term last_term;
    bool base_set;          /* forget the entries up to `base`, before new ones are added */
    bool reset;             /* also forget all entries after `base` */
    struct raft_point base; /* has a reference: raft_save_done() */
};

bool raft_save_wanted(const struct raft *r);

/* Want a save although nothing has changed, because only a write shows that a disk hangs. */
void raft_save_probe(struct raft *r);

/* Does a message wait for this save? False for a probe, and if it only forgets entries. */
bool raft_save_promises(const struct raft *r);

/* Takes everything that changed since the last call, with at most `bytes_max` bytes of payload
 * (but at least one entry). The caller writes it in one transaction and reports
 * RAFT_EV_PERSISTED. Only then may it take the next save (asserted). False: nothing to save. */
bool raft_save_take(struct raft *r, uint64_t bytes_max, struct raft_save *save);
void raft_save_done(struct raft_save *save);

/* ---- Entries ---- */

/* Entries, committed or not, from memory or from the load callback: up to `count_max`, with
 * about `bytes_max` bytes of payload, from `first` on, which must exist. One payload reference
 * each for the caller. */
uint32_t raft_entries(struct raft *r, raft_index first, uint32_t count_max, uint64_t bytes_max,
                      struct raft_entry *out);

/* ---- Where the log begins, snapshots ---- */

/* The entries up to `index` are committed, and durable in the log and in the state. The log may
 * forget them; the next saves do so, a limited number each. */
void raft_trim(struct raft *r, raft_index index);
/* The same in one save. Each save loads the entry at which it stops, and an earlier one may be damaged. */
void raft_trim_at_once(struct raft *r, raft_index index);

/* The point at `index`, with the membership there (trap 4). The entry must be committed, and in
 * the log or its base (asserted). May load an entry. */
void raft_point_get(struct raft *r, raft_index index, struct raft_point *out);

/* The members that answer and need a snapshot, by number from 0. False: there are no more. */
bool raft_snapshot_wanted(const struct raft *r, uint32_t number, raft_id *id);

/* Does this leader need to send that member a snapshot? Also true if it does not answer. */
bool raft_snapshot_needed(const struct raft *r, raft_id id);

/* Leader: members that answer may still need the entries after this one. UINT64_MAX: no member
 * needs any. */
raft_index raft_needed(const struct raft *r);

/* ---- View: cheap questions, no effects ---- */

enum raft_state {
    RAFT_UNCONFIGURED,
    RAFT_FOLLOWER,
    RAFT_PRE_CANDIDATE,
    RAFT_CANDIDATE,
    RAFT_LEADER
};

/* The phases of a hand-over, in their order. Until HOLD, the leader serves everything. */
enum transfer_phase {
    TRANSFER_NONE,
    TRANSFER_WAIT,     /* until the claims of sidecars are about to end */
    TRANSFER_CATCH_UP, /* until almost all entries are on their way. It follows STOP once more */
    TRANSFER_STOP,     /* until the holders have stopped their programs */
    TRANSFER_HOLD,     /* until the target has all entries. Proposals get -RD_ETRANSFER */
    TRANSFER_SENT,     /* TimeoutNow was sent: no lease, no claim, and it cannot be taken back */
};

static inline bool transfer_is_waiting(enum transfer_phase phase) /* for the applications */
{
    return phase == TRANSFER_WAIT || phase == TRANSFER_STOP;
}

struct raft_view {
    enum raft_state state;
    struct uuid cluster;
    raft_term term;
    raft_id vote;
    raft_id leader; /* known from AppendEntries of this term; 0: not known */
    /* this node knows that the leader has committed an entry of its own term */
    bool leader_committed;
    mono_ms leader_contact; /* when another leader was last heard; 0: never */
    raft_id gone; /* the last leader that a hint called gone, until it is heard again; 0: none */
    raft_index commit;
    raft_index base; /* the log holds the entries after it */
    raft_index last;
    raft_term last_term;
    uint64_t last_chain;
    raft_index saved; /* durable here */
    bool hard_saved;  /* term and vote are durable, too */
    bool disk_stalled;
    bool removed;        /* another member proved it, and no leader has contacted this node since */
    bool change_pending; /* the membership in force is not committed yet */
    raft_id transfer;    /* leader: the target of a hand-over; 0: there is none */
    enum transfer_phase phase;
    bool ends_programs;        /* the hand-over is in STOP, or past it */
    uint32_t transfer_stop_ms; /* STOP: the programs have this time in all */
    /* no claim before this time, because claims of earlier leaders may be valid; 0: none are */
    mono_ms claims_after;
    raft_id claims_from;  /* the former leader that may still shorten this time; 0: none */
    bool votes_are_slow;  /* a vote takes longer than an election timeout, because of these two: */
    uint32_t save_ms;     /* time of a save here, lately */
    uint32_t reply_ms;    /* time of the answers to this node as a candidate, lately */
    uint32_t takeover_ms; /* time that the target of the last hand-over may take to lead */
};
void raft_view_get(const struct raft *r, struct raft_view *out);
struct uuid raft_cluster(const struct raft *r); /* that of the view; each request needs it */

const struct raft_membership *raft_membership(const struct raft *r); /* in force; borrowed */
const struct raft_membership *raft_membership_committed(const struct raft *r); /* borrowed */

/* The shortest election timeout of the members that is known. Leases last 0.8 of it, so that a
 * voter with a shorter T than ours cannot vote while our lease is valid. Learners count: a
 * learner is not promoted while a claim is valid that is longer than its T allows. A value above
 * our own T is ignored. */
void raft_set_lease_base(struct raft *r, uint32_t election_timeout_ms);

/* If nothing is committed for this time, although a majority answers and another voter stores
 * entries, the leader hands over or steps down. 0: it never does. Slow disks and large entries
 * get more time. */
void raft_set_stall_timeout(struct raft *r, uint32_t ms);

/* Milliseconds for which no other node can claim to lead; 0: no lease, or not the leader. The
 * lease ends 0.8 T after the send time of the newest messages that a quorum of voters has
 * acknowledged (thesis 6.4.1 counts from the receipt of the answers). It is no proof that this
 * node still leads: after a hint another one may be elected, and commit. */
uint32_t raft_lease_remaining(const struct raft *r, mono_ms now);

/* The same for the time in which no other node can be elected, so that this one may serve reads:
 * 0.8 R, with R = T/25. */
uint32_t raft_read_lease_remaining(const struct raft *r, mono_ms now);

/* Milliseconds for which this node may claim to lead. It needs a lease, a committed entry of its
 * own term, and the expiry of all claims of earlier leaders. Never longer than the lease. */
uint32_t raft_claim_remaining(const struct raft *r, mono_ms now);
/* The same for a client that does not report back. During a hand-over it may be shorter. */
uint32_t raft_claim_to_tell(const struct raft *r, mono_ms now);

/* A client was told that this node leads. That has ended when the clock shows `until`. After a
 * hand-over the new leader waits for that time. */
void raft_claim_told(struct raft *r, mono_ms until);
/* The same for a client that reports when it stops acting as leader. When all such clients have,
 * the caller sends RAFT_EV_CLAIMS_RELEASED, before or after TimeoutNow. */
void raft_claim_held(struct raft *r, mono_ms until);
/* Leader: the next round of heartbeats begins at most R after the last one. So a client that asks
 * each R gets nearly whole claims. */
void raft_renew_lease(struct raft *r);

/* Leader: the age of the newest message that a majority has answered. */
mono_ms raft_quorum_age(const struct raft *r, mono_ms now);

struct raft_peer_view {
    raft_index match;
    mono_ms contact; /* last reply; 0: never in this term */
};
/* What the leader knows of a member. False: this node does not lead, or there is no such member. */
bool raft_peer_view(const struct raft *r, raft_id id, struct raft_peer_view *out);

/* What a member has said of its disk, this node included: RAFT_SOUND, RAFT_LOW or RAFT_STALLED.
 * Only a leader keeps that of others, for its term. */
void raft_set_disk(struct raft *r, raft_id id, enum raft_ability disk);
/* For a leader: what a voter offers to the applications. It is nothing in a new term. */
void raft_set_damaged(struct raft *r, raft_id id, bool is_damaged); /* see struct successor */
void raft_set_host(struct raft *r, raft_id id, struct successor_host host);
/* For a leader: has it had an application? `grace_ms` is the longest time that a holder with a claim
 * needs to stop; 0: there is no holder that stops when it is asked. */
void raft_set_application(struct raft *r, bool had_one, uint32_t grace_ms);
/* For a leader: the member in maintenance. It counts as down for a change of the voters. 0: none. */
void raft_set_absent(struct raft *r, raft_id id);
/* For a leader: the links that its followers lack. */
void raft_set_mesh(struct raft *r, const struct mesh *mesh);
/* Leader: 0, unless a missing link keeps it from promoting this learner. -RD_ENOT_READY: that link
 * may be back in a moment. */
int raft_check_links_of_learner(const struct raft *r, raft_id id, struct raft_reason *why);
/* Leader: the ability of a member, provided that it answers. */
enum raft_ability raft_ability_to_store(const struct raft *r, raft_id id, mono_ms now);
/* A follower is behind if it needs this long to get what its leader has. */
mono_ms raft_lag_limit(uint32_t election_timeout_ms);

/* The members that were removed and that the leader still informs of it, by number from 0.
 * False: there are no more. The address is borrowed. */
bool raft_leaving(const struct raft *r, uint32_t number, raft_id *id, const char **address);

/* Term of an entry in the log, or of its base; 0 if it was trimmed. `index` is not above the
 * last. */
raft_term raft_term_at(const struct raft *r, raft_index index);

#endif
