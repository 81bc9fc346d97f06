/* handover.h - hand-overs of this leader: from the request until the successor has committed an
 * entry. A leader also hands over before the process stops, and for its own motives (motives.h). */
#ifndef RAFTD_CORE_NODE_LEADERSHIP_HANDOVER_H
#define RAFTD_CORE_NODE_LEADERSHIP_HANDOVER_H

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
    enum handover_motive motive;
    uint32_t subject;      /* as in struct raft_msg */
    uint32_t moves;        /* the same */
    struct peer_host host; /* of this node, when the hand-over began */
    mono_ms held_since;    /* writes have waited since then; 0: they do not wait yet */
    mono_ms given_until;
    bool has_asked_programs; /* to stop */
    bool has_killed;         /* one of them did not stop in time */
};

struct handover_end { /* the result, for the requests that wait for it */
    int code;         /* 0: `to` leads in `term` */
    raft_id to;
    raft_term term;
    enum handover_motive motive;
    uint32_t gap_ms;  /* how long writes waited */
    bool leads_still; /* it failed before leadership was given up */
    char why[PEER_WHY_SIZE];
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
    mono_ms stop_by;         /* the programs may stop until then, */
    uint32_t stop_ms;        /* which is this time in all */
};

/* Begins a hand-over, or joins one that is under way. 0, and `current` has its target. Else a
 * negative code, with the reason in `why`. */
int handover_begin(struct node *n, const struct raft_transfer *request, char why[PEER_WHY_SIZE]);
/* The same for a motive of this leader, so no client waits for a reason. */
int handover_try(struct node *n, enum handover_motive motive, const struct raft_transfer *request);
uint32_t handover_time_until(const struct node *n, mono_ms deadline); /* as its patience */
bool handover_may_begin(const struct node *n); /* it leads other voters, and none is under way */
/* Should this change wait, because it removes a former leader that may still report the end of its
 * claims? It could not without a link, and the application would wait until they have expired. */
bool handover_delays(const struct node *n, const struct raft_change *c, mono_ms at_most_until);
/* The leader of that term hands over, too. 0: it is not known. */
void handover_note_next(struct node *n, raft_id leader, raft_term term);
/* call this when the core may have begun a hand-over itself */
void handover_notice(struct node *n);
/* the core reports the end: 0, or why it failed */
void handover_ended(struct node *n, int code, const struct raft_reason *why);
/* The result of a hand-over that has ended, once. False: there is none. */
bool handover_take_end(struct node *n, struct handover_end *out);
/* Is there nothing left to hand over? */
bool handover_is_idle(const struct node *n);
void handover_retire_turn(struct node *n);       /* hands over before the process stops */
void handover_turn(struct node *n);              /* looks for the successor's first commit */
mono_ms handover_deadline(const struct node *n); /* of the next attempt, or of the successor */

#endif
