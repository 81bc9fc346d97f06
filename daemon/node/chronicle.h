/* chronicle.h - the history of leadership, as one node saw it.
 *
 * It is only for people: no decision depends on it. Each cause is something that this node has
 * observed, so two nodes may give different causes for one change.
 *
 * Threads: one chronicle, one thread. Ownership: plain data; all zeros is an empty chronicle. */
#ifndef RAFTD_NODE_CHRONICLE_H
#define RAFTD_NODE_CHRONICLE_H

#include "base/buf.h"
#include "node/types.h"

enum {
    CHRONICLE_MAX = 256,       /* a further change replaces the oldest one */
    CHRONICLE_LEAVE_MS = 3000, /* a disconnection this soon after a hand-over is noted with it */
};
#define CHRONICLE_NO_GAP UINT64_MAX

/* The numbers are stored, so a new cause goes to the end. chronicle.c has their sentences. */
enum chronicle_cause {
    CHRONICLE_STARTED,
    CHRONICLE_STARTED_UNCLEAN,
    CHRONICLE_STOPPED,
    CHRONICLE_PAUSED,
    CHRONICLE_REMOVED,
    CHRONICLE_LOST,
    CHRONICLE_SILENT,
    CHRONICLE_EXPIRED,
    CHRONICLE_STALLED,
    CHRONICLE_ELECTING,
    CHRONICLE_NO_QUORUM,
    CHRONICLE_FORMED,
    CHRONICLE_FOUND,
    CHRONICLE_RESUMED,
    CHRONICLE_ELECTED,
    CHRONICLE_REPLACED,
    CHRONICLE_HANDED,
    CHRONICLE_HANDED_TO_STOP,
    CHRONICLE_HANDED_AND_LEFT,
    CHRONICLE_HANDED_LOW,
    CHRONICLE_HANDED_STALLED,
    CHRONICLE_NOT_HANDED,
    CHRONICLE_CAUSES,
};

struct chronicle_change {
    uint64_t at_ms;  /* wall clock */
    uint64_t gap_ms; /* how long this node had no leader before this one, or CHRONICLE_NO_GAP */
    raft_term term;
    raft_id leader;   /* from then on; 0: none is known */
    raft_id previous; /* the last leader that was known before; 0: none */
    enum chronicle_cause cause;
};

struct chronicle_offer { /* the leader of `term` has asked for the election of `to` */
    raft_term term;
    raft_id to;
};

struct chronicle_facts { /* at the end of a turn */
    mono_ms now;
    uint64_t wall_ms;
    uint32_t timeout_ms; /* T */
    raft_id self;
    raft_id leader; /* as in struct node_public */
    raft_term term;
    mono_ms heard;                /* the last message of another leader */
    struct chronicle_offer offer; /* the last one that this node has seen */
    mono_ms late_ms;              /* how long after its deadline the turn began */
    bool is_stopping, is_removed;
    bool has_voted;    /* in this term, and in this process */
    bool is_formation; /* this process has founded the cluster, and this is its first leader */
    bool has_expired;  /* this node is the leader, without a lease */
    bool lacks_quorum;
    bool is_linked; /* without a break since `heard`, to the node that chronicle_subject() names, */
    enum peer_disk disk; /* and that node's disk */
};

struct chronicle {
    struct chronicle_change ring[CHRONICLE_MAX];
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
raft_id chronicle_subject(const struct chronicle *c, mono_ms now, raft_id leader);
void chronicle_note(struct chronicle *c, const struct chronicle_facts *f); /* after each turn */
void chronicle_stop(struct chronicle *c, uint64_t wall_ms);                /* after the last turn */

/* By number below `count`, the oldest first. */
const struct chronicle_change *chronicle_get(const struct chronicle *c, uint32_t number);
const char *chronicle_word(const struct chronicle_change *change); /* for programs */
void chronicle_put_reason(const struct chronicle_change *change, struct buf *out);

void chronicle_encode(const struct chronicle *c, const struct uuid *cluster, struct buf *out);
/* Into an empty chronicle. Bytes after the encoding are ignored. False: the bytes are damaged, or
 * of another cluster or format; the chronicle stays empty. */
bool chronicle_decode(struct chronicle *c, const struct uuid *cluster, const void *data,
                      size_t size);

#endif
