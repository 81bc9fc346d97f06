/* applications.h - the applications on this host, what has become of them while this node leads,
 * and whether they run anywhere. An application is a client of `hold`, such as `raftctl exec`, or
 * a sidecar that has announced itself. */
#ifndef RAFTD_CORE_NODE_LEADERSHIP_APPLICATIONS_H
#define RAFTD_CORE_NODE_LEADERSHIP_APPLICATIONS_H

#include "core/node/types.h"

struct node;

struct applications_tenure { /* since another node last led */
    bool had_one, had_timed;
    uint32_t missing; /* were stopped or have failed, and are not back */
    mono_ms lost_at;  /* the first of the losses that followed each other closely; 0: none */
    enum handover_motive motive;    /* for the last of those; MOTIVE_NONE: there was none */
    bool has_finished;              /* a program has, and none was lost since */
    enum application_rank finished; /* the best rank of such a program */
};

struct applications {
    uint32_t counts[APPLICATION_RANKS];
    uint32_t execs;
    bool is_drained;
    bool is_told;      /* node_set_drained() was called */
    bool has_news;     /* no turn has seen the last change */
    uint32_t grace_ms; /* node_set_grace() */

    mono_ms claims_since; /* this node has had a claim to give since then; 0: it has none */

    uint32_t failures; /* the number of terms with one, until they are forgotten */
    raft_term failed_in;
    mono_ms failed_at;
    mono_ms crashed_at[2]; /* the last two failures while this node led; 0: none */
    bool has_crashed;      /* an exec has, and no application has come since */

    struct applications_tenure tenure;
    raft_term named_in; /* a request has named this node as the leader of this term; 0: none */
};

struct peer_host applications_of_host(const struct node *n); /* as this node tells it */
bool applications_take_news(struct node *n); /* has that changed since the last call? */
void applications_turn(struct node *n);
/* A request has named this node as the leader of that term. */
void applications_note_named(struct node *n, raft_term term);
mono_ms applications_deadline(const struct node *n);

#endif
