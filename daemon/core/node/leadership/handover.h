/* handover.h - tracks a handover of this node's leadership, from the request until the successor
 * has committed an entry. A leader also hands over before the process stops, and for reasons of its
 * own (auto_handover.h). */
#ifndef RAFTD_CORE_NODE_LEADERSHIP_HANDOVER_H
#define RAFTD_CORE_NODE_LEADERSHIP_HANDOVER_H

#include "core/node/types.h"
#include "core/raft/raft.h"

struct node;

enum node_handover_phase {
    NODE_HANDOVER_NONE,
    NODE_HANDOVER_UNDER_WAY, /* the Raft core is working on it */
    NODE_HANDOVER_GIVEN, /* this node no longer leads, and the successor has not committed yet */
};

struct node_handover {
    enum node_handover_phase phase;
    raft_term term; /* the term of the leadership that ends */
    raft_id target;
    enum handover_reason reason;
    uint32_t application_hash;              /* as in struct raft_msg */
    uint32_t consecutive_moves;             /* as in struct raft_msg */
    struct peer_host applications_at_start; /* this node's applications when the handover began */
    mono_ms writes_held_since; /* since when writes have waited; 0 if they do not wait yet */
    mono_ms successor_deadline;
    bool has_asked_programs_to_stop; /* the programs were asked to stop */
    bool has_killed_program;         /* a program did not stop in time */
};

struct handover_end { /* the result, for the requests that wait for it */
    int code;         /* 0 if `new_leader` leads in `term` */
    raft_id new_leader;
    raft_term term;
    enum handover_reason reason;
    uint32_t write_pause_ms; /* how long writes waited */
    bool is_still_leader;    /* it failed before leadership was given up */
    char why[PEER_WHY_SIZE];
};

struct handover {
    struct node_handover current;
    struct handover_end last_result; /* result of the last handover, until handover_take_result() */
    bool has_unread_result;
    bool is_shutting_down; /* the process is about to stop */
    mono_ms shutdown_deadline;
    mono_ms retry_at;
    int last_begin_error;           /* error of the last attempt to begin; 0 if there was none */
    char why[PEER_WHY_SIZE];        /* that error as a sentence */
    mono_ms programs_stop_deadline; /* deadline for the programs to stop */
    uint32_t programs_stop_ms;      /* total time that the programs get to stop */
};

/* Begins a handover, or joins one that is under way. Returns 0, with the target in `current`, or a
 * negative code with the explanation in `why`. */
int handover_begin(struct node *n, const struct raft_transfer_request *request,
                   char why[PEER_WHY_SIZE]);
/* Like handover_begin(), for a handover that the leader starts by itself. No client is waiting, so
 * a refusal comes without an explanation. */
int handover_begin_automatic(struct node *n, enum handover_reason reason,
                             const struct raft_transfer_request *request);
/* Returns the milliseconds left until `deadline`, for use as the timeout of a handover. */
uint32_t handover_ms_until_deadline(const struct node *n, mono_ms deadline);
/* Returns true if this node leads, another voter exists, and no handover is under way. */
bool handover_may_begin(const struct node *n);
/* Returns true if a membership change should wait, because it removes a former leader that may
 * still report the end of its claims. After its removal that member has no link, so the application
 * would have to wait until the claims expire. */
bool handover_delays_removal(const struct node *n, const struct raft_change *c,
                             mono_ms at_most_until);
/* Records that `leader`, which leads `term`, is itself handing over. `leader` is 0 if it is
 * unknown. */
void handover_on_successor_transfer(struct node *n, raft_id leader, raft_term term);
/* Starts tracking a handover that the Raft core may have begun by itself. */
void handover_track_raft_transfer(struct node *n);
/* Handles the end of the Raft core's part of a handover. `code` is 0, or the error that `why`
 * explains. */
void handover_on_transfer_ended(struct node *n, int code, const struct raft_reason *why);
/* Takes the result of a handover that has ended. Each result is returned once. Returns false if
 * there is none. */
bool handover_take_result(struct node *n, struct handover_end *out);
/* Returns true if no handover is under way, and this node does not lead any other voter. */
bool handover_is_unneeded(const struct node *n);
/* Tries to hand over the leadership while the process is about to stop. Call it in each turn. */
void handover_try_for_shutdown(struct node *n);
/* Advances the current handover, and checks whether the successor has committed an entry. */
void handover_turn(struct node *n);
/* Returns when the next handover attempt is due, or when the wait for the successor ends. */
mono_ms handover_deadline(const struct node *n);

#endif
