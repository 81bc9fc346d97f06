/* stops.h - a raftd gets SIGTERM, and stops as in raftd/turn.c. Invariant 40. */
#ifndef RAFTD_TESTS_SIM_STOPS_H
#define RAFTD_TESTS_SIM_STOPS_H

#include "core/node/node.h"

struct sim;
struct sim_host;

struct sim_stop {  /* of one process */
    mono_ms limit; /* of the whole stop, on the host's clock; 0: it was not asked to stop */
    bool is_host_shutting_down;
    raft_term let_go_in;   /* the last term whose leader has let it go; 0: none has */
    raft_term accepted_in; /* the term in which it learned of that; 0: it has not */
};

/* Asks `first` to stop within `limit_ms`, and sometimes other hosts at the same moment. */
void stops_request(struct sim *s, struct sim_host *first, uint32_t limit_ms);
void stops_note(struct sim_host *h); /* before node_end_turn() */
void stops_check_turn(struct sim *s, struct sim_host *h, const struct node_out *out);
/* Begins the handover and the exit of a host that may go. Call it after a turn. */
void stops_continue(struct sim *s, struct sim_host *h);

#endif
