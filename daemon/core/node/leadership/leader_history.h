/* leader_history.h - the history of leadership, as one node saw it.
 *
 * It is only for people: no decision depends on it. Each cause is something that this node has
 * observed, so two nodes may give different causes for one change.
 *
 * Threads: one history, one thread. Ownership: plain data; all zeros is an empty history. */
#ifndef RAFTD_CORE_NODE_LEADERSHIP_LEADER_HISTORY_H
#define RAFTD_CORE_NODE_LEADERSHIP_LEADER_HISTORY_H

#include "base/buf.h"
#include "core/node/leadership/table.h"

enum {
    LEADER_HISTORY_MAX = 256,           /* a further change replaces the oldest one */
    LEADER_HISTORY_FILE_MAX = 16 << 10, /* bytes of its encoding */
    LEADER_HISTORY_LEAVE_MS =
        3000, /* a disconnection this soon after a hand-over is noted with it */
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
    uint64_t at_ms; /* wall clock */
    uint64_t
        gap_ms; /* how long this node had no leader before this one, or LEADER_HISTORY_NO_GAP */
    raft_term term;
    raft_id leader;   /* from then on; 0: none is known */
    raft_id previous; /* the last leader that was known before; 0: none */
    enum leader_history_cause cause;
    enum handover_motive motive;             /* of a hand-over */
    uint32_t subject;                        /* as in the offer, until the name is found */
    char application[APPLICATION_NAME_SIZE]; /* of that motive; "": no name is known */
};

struct leader_history_offer { /* the leader of `term` has asked for the election of `to` */
    raft_term term;
    raft_id to;
    enum handover_motive motive;
    uint32_t subject; /* leader_history_hash() of the application that it is for */
};

struct leader_history_facts { /* at the end of a turn */
    mono_ms now;
    uint64_t wall_ms;
    uint32_t timeout_ms; /* T */
    raft_id self;
    raft_id leader; /* as in struct node_public */
    raft_term term;
    mono_ms heard;                     /* the last message of another leader */
    struct leader_history_offer offer; /* the last one that this node has seen */
    mono_ms late_ms;                   /* how long after its deadline the turn began */
    bool is_stopping, is_removed;
    bool has_voted;    /* in this term, and in this process */
    bool is_formation; /* this process has founded the cluster, and this is its first leader */
    bool has_expired;  /* this node is the leader, without a lease */
    bool lacks_quorum;
    /* Without a break since `heard`, to the node that leader_history_subject() names. */
    bool is_linked;
    bool is_gone;        /* a hint says so of that node */
    enum peer_disk disk; /* of that node */
};

struct leader_history {
    struct leader_history_change ring[LEADER_HISTORY_MAX];
    uint32_t first, count;
    uint64_t edits;     /* grows whenever the changes differ */
    raft_id leader;     /* the last one that was known, */
    raft_term term;     /* its term, */
    mono_ms led_at;     /* and its last sign of life; 0: this node was absent since */
    mono_ms seen_at;    /* the last turn; 0: none yet */
    mono_ms changed_at; /* when the last leader, loss or absence was noticed */
    raft_term offered;  /* the last term that ended with an offer */
};

/* The node whose link and disk the next facts describe, if they have this time and leader. */
raft_id leader_history_subject(const struct leader_history *c, mono_ms now, raft_id leader);
void leader_history_note(struct leader_history *c,
                         const struct leader_history_facts *f);       /* after each turn */
void leader_history_stop(struct leader_history *c, uint64_t wall_ms); /* after the last turn */

/* Returns the hash by which an offer names an application; 0 for "". */
uint32_t leader_history_hash(const char *name);
/* After each turn, because a member may learn a name only from the report of the new leader. */
void leader_history_find_names(struct leader_history *c, const struct application_table *t);

/* By number below `count`, the oldest first. */
const struct leader_history_change *leader_history_get(const struct leader_history *c,
                                                       uint32_t number);
const char *leader_history_word(const struct leader_history_change *change);   /* for programs */
const char *leader_history_motive(const struct leader_history_change *change); /* NULL: none */
/* `name` is that of the previous leader; "": not known. */
void leader_history_put_reason(const struct leader_history_change *change, const char *previous,
                               struct buf *out);

/* Appends the history as the bytes of its memo. */
void leader_history_encode(const struct leader_history *c, const struct uuid *cluster,
                           struct buf *out);
/* Into an empty history. Bytes after the encoding are ignored. False: the bytes are damaged, or
 * of another cluster or format; the history stays empty. */
bool leader_history_decode(struct leader_history *c, const struct uuid *cluster, const void *data,
                           size_t size);

#endif
