/* leader_history.h - the history of leadership, as one node saw it.
 *
 * It is only for people: no decision depends on it. Each cause is something that this node has
 * observed, so two nodes may give different causes for one change.
 *
 * Threads: one history, one thread. Ownership: plain data; all zeros is an empty history. */
#ifndef RAFTD_CORE_NODE_LEADERSHIP_LEADER_HISTORY_H
#define RAFTD_CORE_NODE_LEADERSHIP_LEADER_HISTORY_H

#include "base/buf.h"
#include "core/node/leadership/application_table.h"

enum {
    LEADER_HISTORY_MAX = 256,           /* a further change replaces the oldest one */
    LEADER_HISTORY_FILE_MAX = 16 << 10, /* maximum size of the encoded history */
    LEADER_HISTORY_LEAVE_MS =
        3000, /* a disconnection this soon after a handover is recorded with it */
};
#define LEADER_HISTORY_NO_GAP UINT64_MAX

/* The numbers are stored, so a new cause goes to the end. leader_history.c has their sentences. */
enum leader_history_cause {
    LEADER_HISTORY_STARTED,
    LEADER_HISTORY_STARTED_UNCLEAN,
    LEADER_HISTORY_STOPPED,
    LEADER_HISTORY_PAUSED,
    LEADER_HISTORY_REMOVED,
    LEADER_HISTORY_LOST,
    LEADER_HISTORY_SILENT,
    LEADER_HISTORY_EXPIRED,
    LEADER_HISTORY_STALLED,
    LEADER_HISTORY_ELECTING,
    LEADER_HISTORY_NO_QUORUM,
    LEADER_HISTORY_FORMED,
    LEADER_HISTORY_FOUND,
    LEADER_HISTORY_RESUMED,
    LEADER_HISTORY_ELECTED,
    LEADER_HISTORY_REPLACED,
    LEADER_HISTORY_HANDED,
    LEADER_HISTORY_HANDED_TO_STOP,
    LEADER_HISTORY_HANDED_AND_LEFT,
    LEADER_HISTORY_HANDED_LOW,
    LEADER_HISTORY_HANDED_STALLED,
    LEADER_HISTORY_NOT_HANDED,
    LEADER_HISTORY_GONE,
    LEADER_HISTORY_CAUSES,
};

struct leader_history_change {
    uint64_t at_ms;         /* wall clock */
    uint64_t leaderless_ms; /* time without a leader before this one, or LEADER_HISTORY_NO_GAP */
    raft_term term;
    raft_id leader;          /* the leader from then on; 0 if none is known */
    raft_id previous_leader; /* the last known leader before the change; 0 if none */
    enum leader_history_cause cause;
    enum handover_reason reason; /* why the leader handed over */
    uint32_t application_hash;   /* hash of the application's name, until the name is found */
    /* the application that `reason` is about; "" if unknown */
    char application[APPLICATION_NAME_SIZE];
};

struct leader_handover_offer { /* the leader of `term` has asked for the election of `successor` */
    raft_term term;
    raft_id successor;
    enum handover_reason reason;
    uint32_t
        application_hash; /* leader_history_name_hash() of the application that caused the offer */
};

struct leader_history_facts { /* what the node observes at the end of a turn */
    mono_ms now;
    uint64_t wall_ms;
    uint32_t election_timeout_ms; /* the election timeout */
    raft_id self;
    raft_id leader; /* as in struct node_status */
    raft_term term;
    mono_ms leader_heard_at;                     /* time of the last message from another leader */
    struct leader_handover_offer handover_offer; /* the last offer that this node has seen */
    mono_ms turn_delay_ms;                       /* how long after its deadline the turn began */
    bool is_stopping, is_removed;
    bool has_voted; /* in this term, and in this process */
    bool
        has_just_formed_cluster; /* this process has founded the cluster, and this is its first leader */
    bool has_lease_expired;      /* this node is the leader, without a lease */
    bool lacks_quorum;
    /* The link to the node that leader_history_watched_node() returns has been up ever since
     * `leader_heard_at`. */
    bool has_link_to_leader;
    bool is_leader_down;        /* a hint says that this subject node is down */
    enum peer_disk leader_disk; /* the disk of the subject node */
};

struct leader_history {
    struct leader_history_change ring[LEADER_HISTORY_MAX];
    uint32_t oldest_index, count;
    uint64_t edit_count;          /* grows whenever the history changes */
    raft_id leader;               /* the last known leader */
    raft_term term;               /* the term of that leader */
    mono_ms leader_last_seen_at;  /* its last sign of life; 0 if this node was absent since then */
    mono_ms last_turn_at;         /* time of the last turn; 0 before the first */
    mono_ms changed_at;           /* when the last leader, loss or absence was noticed */
    raft_term last_handover_term; /* the last term that ended with an offer */
};

/* Returns the node whose link and disk the caller has to describe in the next struct
 * leader_history_facts, given the time and leader of those facts. */
raft_id leader_history_watched_node(const struct leader_history *c, mono_ms now, raft_id leader);
/* Records any change of leadership that the facts show. Call it after each turn. */
void leader_history_record(struct leader_history *c, const struct leader_history_facts *f);
/* Records in the history that this node has stopped. Call it after the last turn. */
void leader_history_record_stop(struct leader_history *c, uint64_t wall_ms);

/* Returns the hash by which a handover offer identifies an application, or 0 for "". */
uint32_t leader_history_name_hash(const char *name);
/* Replaces the application hashes in recent changes with names from the table. Call it after each
 * turn, because a member may learn a name only from the new leader's report. */
void leader_history_resolve_names(struct leader_history *c, const struct application_table *t);

/* Returns a change by its number, which is below `count`. Number 0 is the oldest change. */
const struct leader_history_change *leader_history_get(const struct leader_history *c,
                                                       uint32_t number);
/* Returns the machine-readable word for the cause of a change. */
const char *leader_history_cause_word(const struct leader_history_change *change);
/* Returns the machine-readable word for the reason of a handover, or NULL if there is none. */
const char *leader_history_reason_word(const struct leader_history_change *change);
/* Appends a sentence that explains a change. `previous` is the name of the previous leader, or ""
 * if it is unknown. */
void leader_history_put_reason(const struct leader_history_change *change, const char *previous,
                               struct buf *out);

/* Appends the history in the format of its cache file. */
void leader_history_encode(const struct leader_history *c, const struct uuid *cluster,
                           struct buf *out);
/* Decodes a cache file into an empty history, and ignores bytes after the encoding. Returns false
 * and leaves the history empty if the bytes are damaged, or belong to another cluster or format. */
bool leader_history_decode(struct leader_history *c, const struct uuid *cluster, const void *data,
                           size_t size);

#endif
