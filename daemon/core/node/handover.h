/* handover.h - hand-overs of this leader: from the request until the successor has committed an
 * entry. A leader also hands over before the process stops, when its disk has no space, when
 * another voter reaches more members, and when only other voters have an exec. */
#ifndef RAFTD_CORE_NODE_HANDOVER_H
#define RAFTD_CORE_NODE_HANDOVER_H

#include "core/node/types.h"
#include "core/raft/raft.h"

struct node;

enum node_handover_phase {
    NODE_HANDOVER_NONE,
    NODE_HANDOVER_UNDER_WAY, /* the core works on it */
    NODE_HANDOVER_GIVEN, /* this node no longer leads, and the successor has not committed yet */
};

struct node_handover {
    enum node_handover_phase phase;
    raft_term term; /* the term of the leadership that ends */
    raft_id target;
    bool had_exec;      /* this node, when the hand-over began */
    mono_ms held_since; /* writes have waited since then; 0: they do not wait yet */
    mono_ms given_until;
};

struct handover_end { /* the result, for the requests that wait for it */
    int code;         /* 0: `to` leads in `term` */
    raft_id to;
    raft_term term;
    uint32_t gap_ms;  /* how long writes waited */
    bool leads_still; /* it failed before leadership was given up */
    char why[PEER_WHY_SIZE];
};

struct handover_links {
    raft_id member; /* another voter reaches it, and this leader does not; 0: none */
    mono_ms since;
    mono_ms look_at, retry_at;
    uint32_t doublings; /* of the pause before `retry_at` */
};

struct handover {
    struct node_handover current;
    struct handover_end end; /* of the last one, until handover_take_end() */
    bool ended;
    bool retiring; /* the process is about to stop */
    mono_ms retire_deadline;
    mono_ms retry_at;
    int refused;             /* why the last attempt did not begin; 0: it did, or there was none */
    char why[PEER_WHY_SIZE]; /* the reason as a sentence */
    mono_ms space_retry_at;  /* a hand-over for lack of disk space may begin at this time */
    struct handover_links links;
    raft_term stays_in;  /* up to this term, the lack of an exec causes no hand-over */
    mono_ms grace_until; /* nor does it before this time */
};

/* Begin a hand-over to `target` (0: the best successor), or join one that is under way. 0, and
 * `target` is set. Else a negative code, with the reason in `why`. The wait for the claims leaves
 * time to finish before the deadline. */
int handover_begin(struct node *n, raft_id *target, mono_ms deadline, char why[PEER_WHY_SIZE]);
/* Should this change wait, because it removes a former leader that may still report the end of its
 * claims? It could not without a link, and the application would wait until they have expired. */
bool handover_delays(const struct node *n, const struct raft_change *c, mono_ms at_most_until);
/* A request has named this node as the leader of that term. */
void handover_note_named(struct node *n, raft_term term);
/* call this when the core may have begun a hand-over itself */
void handover_notice(struct node *n);
/* the core reports the end: 0, or why it failed */
void handover_ended(struct node *n, int code, const struct raft_reason *why);
/* The result of a hand-over that has ended, once. False: there is none. */
bool handover_take_end(struct node *n, struct handover_end *out);
/* Is there nothing left to hand over? */
bool handover_is_idle(const struct node *n);
void handover_retire_turn(struct node *n); /* hands over before the process stops */
void handover_space_turn(struct node *n);  /* hands over when the disk has no space */
void handover_links_turn(struct node *n);  /* hands over to a voter that reaches more members */
void handover_exec_turn(struct node *n);   /* hands over to a voter on which an exec waits */
/* Will a voter with disk space lead soon? Then a write that needs space can wait. */
bool handover_finds_space(const struct node *n);
void handover_turn(struct node *n); /* looks for the successor's first commit */
mono_ms handover_deadline(const struct node *n);

#endif
