/* raft.h - the consensus core: one function, event in, effects out.
 *
 * Pure: no I/O, no clock, no threads. Each call gets the time, and all random numbers come from one
 * seed. The caller (node/) makes saves durable, sends messages and applies committed entries. T is
 * the election timeout, and R is T/25. A claim is an answer to a client that this node leads.
 *
 * Threads: one core, one thread.
 * Ownership: events are borrowed for the call. If the core keeps an entry of a message, it takes
 * its own reference to the payload (blob_ref). Effects belong to the caller's struct raft_effects,
 * and are valid until effects_clear().
 * Errors: raft_step() returns 0, or -RD_EINVALID if the event is not valid, in which case nothing
 * has changed. Everything else is reported as an effect. A broken invariant ends the process
 * (rd_assert()).
 * Sources: "thesis" is Ongaro, Consensus: Bridging Theory and Practice (2014). */
#ifndef RAFTD_CORE_RAFT_RAFT_H
#define RAFTD_CORE_RAFT_RAFT_H

#include "base/buf.h"
#include "core/raft/mesh.h"
#include "core/raft/successor.h"
#include "core/raft/types.h"

struct raft;

struct raft_config {
    raft_id id;
    struct uuid store_id;         /* this node's store id */
    uint64_t seed;                /* all randomness of the core */
    uint32_t heartbeat_ms;        /* leader sends at least this often */
    uint32_t election_timeout_ms; /* T: timeouts lie in [T, 2T), leases last 0.8 T */
    uint32_t append_bytes_max; /* payload bytes of one AppendEntries; at least one entry is sent */
    uint32_t append_entries_max; /* entries of one AppendEntries */
    uint32_t inflight_bytes_max; /* unacknowledged bytes per follower */
    uint32_t inflight_msgs_max;  /* unacknowledged messages per follower */
    uint64_t cache_bytes_max;    /* memory for recent entries, payload and bookkeeping */
    uint8_t first_noop_payload;  /* the payload of this node's first entry as leader; 0: none */
};

/* Reads entries that are no longer in memory: up to `count_max` entries and about `bytes_max`
 * bytes, from `first` on, into out[] (one payload reference each for the caller). Returns their
 * number, at least one. The store holds every entry that was reported as persisted and not
 * truncated since. */
typedef uint32_t raft_load_cb(void *arg, raft_index first, uint32_t count_max, uint64_t bytes_max,
                              struct raft_entry *out);

/* ---- Creation and restart ---- */

/* Creates a core without data: no cluster, term 0, and an empty log. */
struct raft *raft_new(const struct raft_config *config, raft_load_cb *load, void *load_arg);
void raft_free(struct raft *r);

/* Restores the stored hard state. Before raft_start(), call this once, then
 * raft_restore_log_base() if entries were trimmed, then raft_restore_entry() for every entry in
 * order. All arguments are borrowed. The last two return -RD_ECORRUPT if a membership cannot be
 * decoded. */
void raft_restore_hard_state(struct raft *r, const struct uuid *cluster, raft_term term,
                             raft_id vote, uint32_t loyal_ms);
int raft_restore_log_base(struct raft *r, const struct raft_log_point *base);
int raft_restore_entry(struct raft *r, const struct raft_entry *entry);
/* Declares that the restored state includes everything up to `at`, which is therefore committed.
 * Call it after restoring the entries. Returns 0, or -RD_ECORRUPT if the log has no such entry. If
 * the state came from a snapshot (`installed`), that is no error, and the log then begins after
 * `at`. */
int raft_restore_applied(struct raft *r, const struct raft_log_point *at, bool installed);

/* Starts taking part in the cluster. A node that has a term refuses votes for one election timeout,
 * because a lease that it granted before the restart may still be valid (trap 52). If the timeout
 * was longer in the earlier run, the longer one counts. */
void raft_start(struct raft *r, mono_ms now);

/* ---- Events ---- */

enum raft_event_type {
    RAFT_EV_TICK = 1,  /* a deadline passed; harmless if none did */
    RAFT_EV_MESSAGE,   /* a decoded message from a peer */
    RAFT_EV_PROPOSE,   /* append `data` as a command, if this node leads */
    RAFT_EV_READ,      /* ask for a read index; effects.reads answers with the token */
    RAFT_EV_PERSISTED, /* the save that ends with this entry is on stable storage */
    RAFT_EV_PAUSED,    /* the process was paused for about T or more: silence counts from now */
    /* the log disk stalled or works again: a leader that stalls hands over or steps down */
    RAFT_EV_DISK,
    RAFT_EV_LINK_DOWN, /* messages to `peer` may be lost */
    RAFT_EV_FOUND,     /* create a cluster: `membership` becomes the first log entry */
    RAFT_EV_ADOPT,     /* a node without data joins `cluster` */
    RAFT_EV_CHANGE,    /* change the membership, if this node leads */
    RAFT_EV_TRANSFER,  /* hand leadership over, if this node leads */
    /* a member of our cluster proved that this node was removed, so it no longer stands for
     * election */
    RAFT_EV_REMOVED,
    RAFT_EV_CLAIMS_RELEASED, /* the claims counted by raft_record_holder_claim() have ended */
    /* this node is about to stop, so it no longer stands for election, except to end its own failed
     * handover */
    RAFT_EV_RETIRE,
    RAFT_EV_SNAPSHOT_SEND, /* send a piece of a snapshot, if the receiver still needs one */
    RAFT_EV_PIECE_TAKEN,   /* a received piece was stored or refused: answer it */
    RAFT_EV_INSTALLED,     /* a snapshot is durable and is now the state: the log begins after it */
    RAFT_EV_FLUSH,         /* end of the turn: send what was collected */
    RAFT_EV_GONE,          /* a hint, which may be false: the process of `peer` has ended */
    RAFT_EV_COUNT,
};

struct raft_snapshot_piece { /* a piece of a snapshot */
    raft_id to;
    raft_index index; /* of the entry at which the snapshot was taken */
    raft_term term;   /* of that entry */
    uint64_t chain_hash;
    uint64_t offset;   /* bytes of the snapshot before this piece */
    bool is_last;      /* the last piece */
    struct blob *data; /* borrowed; the core takes its own reference */
};

struct raft_transfer_request {
    raft_id target; /* 0 lets the core choose the voter */
    /* the voters to choose from, ended by 0; all voters if the list is empty */
    raft_id allowed_targets[RAFT_VOTERS_MAX];
    raft_id requester_id; /* the member on which the command was given; 0: none */
    /* The time that the handover may take. The leader uses a part of it to wait for its claims to
     * end and its programs to stop. With 0 it does not wait. */
    uint32_t timeout_ms;
    uint32_t holder_stop_grace_ms; /* additional time, only for those programs to stop */
    bool target_may_hand_over;     /* the named target may hand over again for its own reasons */
};

struct raft_event {
    enum raft_event_type type;
    union {
        const struct raft_msg *message;
        struct {
            struct blob *data; /* borrowed; the core takes its own reference */
            raft_id
                commit_awaited_by; /* a member that gets the commit index without delay; 0: none */
            bool commit_awaited_by_all;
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
        struct raft_transfer_request transfer;
        struct {
            const struct uuid *cluster;
            const struct raft_membership *membership; /* FOUND only; borrowed */
            struct blob *command; /* FOUND only: the second entry, or NULL; borrowed */
        } founding;
        const struct raft_snapshot_piece *piece; /* SNAPSHOT_SEND; borrowed */
        struct {
            const struct raft_msg *message; /* the piece; INSTALLED: the last one */
            uint64_t offset;                /* PIECE_TAKEN: bytes received without a gap */
            uint64_t buffered_end; /* PIECE_TAKEN: end of the last piece that came too early */
            bool reject;           /* PIECE_TAKEN: the snapshot cannot be used */
            const struct raft_log_point *point; /* INSTALLED */
        } snapshot;
    };
};

/* ---- Effects ---- */

struct raft_outgoing_msg { /* a message to send */
    struct raft_msg msg;
    /* If true, hold the message until everything that the core wants to save, or has handed out to
     * be saved, is durable. If false, send it at once. */
    bool after_save;
};

struct raft_read_result { /* the answer to a read */
    uint64_t token;
    /* 0 if the state may be read once `index` is applied, or a negative RD_E... if the caller has
     * to ask again later */
    int code;
    raft_index index;
};

struct raft_effects {
    struct raft_outgoing_msg *msgs; /* the effects own the messages */
    uint32_t msgs_count;
    uint32_t msgs_capacity;
    struct raft_read_result *reads;
    uint32_t reads_count;
    uint32_t reads_capacity;
    /* Only after PROPOSE: */
    int propose_code;         /* 0: appended; else -RD_ENOT_LEADER or -RD_ETRANSFER */
    raft_index propose_index; /* of the new entry */
    raft_term propose_term;
    /* Only after CHANGE and TRANSFER: */
    int request_error;          /* 0: appended, or begun; else the reason as a code */
    struct raft_reason refusal; /* the reason in words */
    raft_index change_index;    /* CHANGE: of the membership entry */
    bool needs_trial_entry;     /* CHANGE: only raft_change.trial still blocks it */
    raft_id transfer_target;    /* TRANSFER */
    uint64_t sent_piece_seq;    /* SNAPSHOT_SEND: seq of the message; 0: it was not sent */
    /* Only after MESSAGE: a piece of a snapshot that this node needs, or the answer of a
     * receiver. The caller handles it. Borrowed from the event; NULL: none. */
    const struct raft_msg *snapshot_msg;
    /* Kept over several steps, until effects_clear(): */
    bool transfer_ended; /* a handover has ended; the next two fields have the result */
    /* 0 if the leadership was given up to the target, or else why the handover failed */
    int transfer_code;
    struct raft_reason transfer_why;
    /* Something happened that Raft rules out: a second leader in our term, or two logs with the
     * same (index, term) and different chains. The caller stops with exit status 79. */
    bool has_log_diverged;
    struct raft_reason role_change_reason; /* why the role changed; no text if it did not */
};

/* Appends the text of the reason to `out`, with its numbers filled in. Appends nothing if it has no
 * text. */
void raft_reason_format(const struct raft_reason *reason, struct buf *out);
/* Appends the name of a node to `out`. raft_reason_format_named() works like raft_reason_format(),
 * but names nodes with this callback, because the core knows only their ids. */
typedef void raft_put_node_fn(const void *arg, raft_id id, struct buf *out);
void raft_reason_format_named(const struct raft_reason *reason, raft_put_node_fn *put_node,
                              const void *arg, struct buf *out);

/* Clears the effects and frees their messages. The arrays stay allocated. */
void effects_clear(struct raft_effects *fx);
void effects_done(struct raft_effects *fx);

int raft_step(struct raft *r, mono_ms now, const struct raft_event *event, struct raft_effects *fx);

/* Returns true if the terms and indexes of `m` are plausible. Other messages are ignored. A node
 * without a term or log accepts any value, because it may be a new member of an old cluster, or may
 * have been reset because it was too far behind. */
bool raft_msg_is_plausible(const struct raft *r, const struct raft_msg *m);

/* Returns true if `answer` replies to a message of this process. If not, its timestamp may come
 * from another clock. */
bool raft_is_reply_to_us(const struct raft *r, const struct raft_msg *answer);

/* Returns the earliest time at which RAFT_EV_TICK has something to do, or UINT64_MAX if there is
 * none. */
mono_ms raft_deadline(const struct raft *r);

/* ---- What has to become durable ---- */

struct raft_save {
    struct uuid cluster;     /* always the current one */
    bool has_new_hard_state; /* cluster, term or vote changed since the last save was taken */
    raft_term term;
    raft_id vote;
    /* the longest T under which this store may have granted a lease that is still valid */
    uint32_t restart_no_vote_ms;
    /* index of entries[0], from which stored entries are replaced; 0 if there are no entries to
     * write */
    raft_index first_index;
    /* owned by the caller, with references; freed by raft_save_done() */
    struct raft_entry *entries;
    /* at least 1 if `first` is set: entries are never cut without a replacement */
    uint32_t entries_count;
    raft_index last_index; /* last entry of the save; 0: none */
    raft_term last_term;
    bool has_new_base;          /* forget the entries up to `base`, before new ones are added */
    bool discards_whole_log;    /* also forget all entries after `base` */
    struct raft_log_point base; /* holds a reference, which raft_save_done() releases */
};

bool raft_save_wanted(const struct raft *r);

/* Requests a save although nothing has changed, because only a write shows that a disk hangs. */
void raft_request_disk_probe(struct raft *r);

/* Returns true if the next save has data that messages may wait for. Returns false if it is only a
 * disk probe, or only trims entries. */
bool raft_save_blocks_messages(const struct raft *r);

/* Fills `save` with everything that changed since the last call, with at most `bytes_max` bytes of
 * payload but at least one entry. Returns false if there is nothing to save. The caller writes it
 * in one transaction, and must report RAFT_EV_PERSISTED before taking the next save (asserted). */
bool raft_take_next_save(struct raft *r, uint64_t bytes_max, struct raft_save *save);
void raft_save_done(struct raft_save *save);

/* ---- Entries ---- */

/* Reads up to `count_max` entries, with about `bytes_max` bytes of payload, and returns their
 * number. They begin at `first`, which must exist, and need not be committed. They come from memory
 * or from the load callback, each with one payload reference for the caller. */
uint32_t raft_read_entries(struct raft *r, raft_index first, uint32_t count_max, uint64_t bytes_max,
                           struct raft_entry *out);

/* ---- Where the log begins, snapshots ---- */

/* Allows the log to discard the entries up to `index`, which must be committed, and durable in the
 * log and in the state. Each of the next saves removes a limited number. */
void raft_trim(struct raft *r, raft_index index);
/* Works like raft_trim(), but removes all the entries in one save. This avoids a damaged earlier
 * entry, because each save loads the entry at which it stops. */
void raft_trim_at_once(struct raft *r, raft_index index);

/* Fills `out` with the point at `index`, including the membership there (trap 4). The entry must be
 * committed, and in the log or its base (asserted). May load an entry. */
void raft_get_log_point(struct raft *r, raft_index index, struct raft_log_point *out);

/* Enumerates the members that answer and need a snapshot: sets `id` to the one at position
 * `number`, counted from 0. Returns false if there are no more. */
bool raft_next_snapshot_receiver(const struct raft *r, uint32_t number, raft_id *id);

/* Returns true if this leader has to send the member a snapshot, whether or not the member
 * answers. */
bool raft_peer_needs_snapshot(const struct raft *r, raft_id id);

/* On the leader, returns the index after which members that answer may still need entries, or
 * UINT64_MAX if no member needs any. */
raft_index raft_entries_needed_after(const struct raft *r);

/* ---- View: cheap queries without effects ---- */

enum raft_state {
    RAFT_UNCONFIGURED,
    RAFT_FOLLOWER,
    RAFT_PRE_CANDIDATE,
    RAFT_CANDIDATE,
    RAFT_LEADER
};

/* The phases of a handover, in their order. Before HOLD, the leader serves all requests. */
enum transfer_phase {
    TRANSFER_NONE,
    TRANSFER_WAIT,     /* until the claims of sidecars are about to end */
    TRANSFER_CATCH_UP, /* until almost all entries have been sent; entered again after STOP */
    TRANSFER_STOP,     /* until the holders have stopped their programs */
    TRANSFER_HOLD,     /* until the target has all entries. Proposals get -RD_ETRANSFER */
    TRANSFER_SENT,     /* TimeoutNow was sent: no lease, no claim, and it cannot be taken back */
};

/* Returns true in the phases in which a handover waits for applications. */
static inline bool transfer_waits_for_apps(enum transfer_phase phase)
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
    bool leader_has_committed;
    mono_ms leader_contact; /* when another leader was last heard; 0: never */
    /* the last leader that a hint reported as gone, until it is heard again; 0 if none */
    raft_id gone_leader;
    raft_index commit;
    raft_index base_index; /* the log holds the entries after it */
    raft_index last_index;
    raft_term last_term;
    uint64_t last_chain_hash;
    raft_index durable_index;   /* durable here */
    bool is_hard_state_durable; /* term and vote are durable, too */
    bool disk_stalled;
    /* another member proved the removal, and no leader has contacted this node since */
    bool removed;
    bool change_pending;     /* the membership in force is not committed yet */
    raft_id transfer_target; /* on the leader: the target of the handover; 0 if there is none */
    enum transfer_phase transfer_phase;
    bool transfer_stops_programs;   /* the handover is in STOP, or past it */
    uint32_t program_stop_limit_ms; /* STOP: the total time that the programs have to stop */
    /* no claim before this time, because claims of earlier leaders may be valid; 0: none are */
    mono_ms claims_allowed_at;
    raft_id claims_handed_over_by; /* the former leader that may still shorten this time; 0: none */
    /* a vote takes longer than an election timeout, because of the next two values */
    bool votes_are_slow;
    uint32_t save_ms; /* recent duration of a save on this node */
    uint32_t
        vote_reply_ms; /* recent time until this node's requests as a candidate were answered */
    uint32_t
        takeover_timeout_ms; /* time that the target of the last handover may take to become leader */
};
void raft_view_get(const struct raft *r, struct raft_view *out);
/* Returns the cluster id, which each request needs, without building a whole view. */
struct uuid raft_cluster(const struct raft *r);

/* Returns the membership in force (borrowed), which may be uncommitted. */
const struct raft_membership *raft_membership(const struct raft *r);
/* Returns the newest committed membership (borrowed). */
const struct raft_membership *raft_membership_committed(const struct raft *r);

/* Sets the shortest known election timeout of the members. Leases last 0.8 of it, so that a voter
 * with a shorter timeout than ours cannot vote while our lease is valid. Learners count too: a
 * learner is not promoted while a claim is valid that is longer than its timeout allows. A value
 * above our own timeout is ignored. */
void raft_set_min_election_timeout(struct raft *r, uint32_t election_timeout_ms);

/* Sets the time after which a leader that commits nothing hands over or steps down, provided that a
 * majority answers and another voter stores entries. 0 disables this. Slow disks and large entries
 * get more time. */
void raft_set_stall_timeout(struct raft *r, uint32_t ms);

/* Returns the milliseconds for which no other node can claim to lead, or 0 if this node is not the
 * leader or has no lease. The lease ends 0.8 election timeouts after the send time of the newest
 * messages that a quorum of voters has acknowledged (thesis 6.4.1 counts from the receipt of the
 * answers). It does not prove that this node still leads: after a hint, another node may be elected
 * and commit. */
uint32_t raft_lease_remaining(const struct raft *r, mono_ms now);

/* Returns the milliseconds for which no other node can be elected, so that this leader may serve
 * reads. This lease lasts 0.8 R, where R is 1/25 of the election timeout. */
uint32_t raft_read_lease_remaining(const struct raft *r, mono_ms now);

/* Returns the milliseconds for which this node may claim to lead, at most the rest of the lease. A
 * claim needs a lease, a committed entry of this term, and the expiry of all claims of earlier
 * leaders. */
uint32_t raft_claim_remaining(const struct raft *r, mono_ms now);
/* Works like raft_claim_remaining(), for a client that does not report when it stops acting as
 * leader. During a handover the result may be shorter. */
uint32_t raft_issuable_claim_ms(const struct raft *r, mono_ms now);

/* Records that a client was promised that this node leads until `until`. After a handover, the new
 * leader waits for that time. */
void raft_record_issued_claim(struct raft *r, mono_ms until);
/* Works like raft_record_issued_claim(), for a client that reports when it stops acting as leader.
 * When all such clients have stopped, the caller sends RAFT_EV_CLAIMS_RELEASED, before or after
 * TimeoutNow. */
void raft_record_holder_claim(struct raft *r, mono_ms until);
/* Makes the leader begin its next round of heartbeats at most R (1/25 of the election timeout)
 * after the last one. So a client that asks at that interval gets claims of nearly full length. */
void raft_renew_lease(struct raft *r);

/* On the leader, returns the age of the newest message that a majority has answered. */
mono_ms raft_quorum_contact_age(const struct raft *r, mono_ms now);

struct raft_peer_view {
    raft_index match;
    mono_ms last_reply_at; /* last reply; 0: never in this term */
};
/* Fills `out` with what the leader knows of a member. Returns false if this node does not lead, or
 * if there is no such member. */
bool raft_get_peer_view(const struct raft *r, raft_id id, struct raft_peer_view *out);

/* Records the condition that a member, or this node, has reported for its disk: RAFT_HEALTHY,
 * RAFT_LOW or RAFT_STALLED. Only a leader keeps the reports of other members, and only for its
 * term. */
void raft_set_member_disk(struct raft *r, raft_id id, enum raft_write_ability disk);
/* On the leader, these two record facts about a voter for the choice of a successor: whether its
 * state on disk is damaged, and what it offers to the applications. A new term clears both. */
void raft_set_member_damaged(struct raft *r, raft_id id, bool is_damaged);
void raft_set_member_host_facts(struct raft *r, raft_id id, struct successor_host host);
/* On the leader, records whether it has had an application. `grace_ms` is the longest time that a
 * holder with a claim needs to stop, or 0 if no holder stops on request. */
void raft_set_application_facts(struct raft *r, bool had_one, uint32_t grace_ms);
/* On the leader, sets the member that is in maintenance, or 0 for none. A change of the voters
 * counts that member as down. */
void raft_set_in_maintenance(struct raft *r, raft_id id);
/* On the leader, records which links its followers lack. */
void raft_set_missing_links(struct raft *r, const struct mesh *mesh);
/* On the leader, returns 0 unless a missing link prevents the promotion of this learner. Returns
 * -RD_ENOT_READY if that link may be back in a moment, and -RD_EWOULD_LOSE_QUORUM otherwise. */
int raft_check_links_of_learner(const struct raft *r, raft_id id, struct raft_reason *why);
/* On the leader, returns a member's ability to store entries, on the assumption that it answers. */
enum raft_write_ability raft_ability_to_store(const struct raft *r, raft_id id, mono_ms now);
/* Returns the replication lag, in milliseconds, from which a follower counts as behind. */
mono_ms raft_lag_limit(uint32_t election_timeout_ms);

/* Enumerates the removed members that the leader is still informing of their removal: sets `id` and
 * `address` (borrowed) for the one at position `number`, counted from 0. Returns false if there are
 * no more. */
bool raft_removed_peer_at(const struct raft *r, uint32_t number, raft_id *id, const char **address);

/* Returns the term of an entry in the log or of its base, or 0 if the entry was trimmed. `index`
 * must not be above the last index. */
raft_term raft_term_at(const struct raft *r, raft_index index);

#endif
