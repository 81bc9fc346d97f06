/* replay.h - the state of a data directory after all entries of its log, committed or not.
 *
 * Threads: one, in a child (see child.h). */
#ifndef RAFTD_RAFTCTL_DATA_REPLAY_H
#define RAFTD_RAFTCTL_DATA_REPLAY_H

#include "raftctl/client/error.h"
#include "raftctl/data/look.h"
#include "state/state.h"

struct replay {
    struct state *state;
    struct state_rows rows; /* the changes to the rows on disk */
    bool anew;              /* the rows on disk cannot be used, and `rows` has all */
};

/* If the state on disk is bad, the log has to be whole. 0, or a code that `e` or the store's log
 * explains. Call replay_done() in both cases. */
int replay_log(struct replay *r, struct store_offline *o, const struct look *l,
               struct ctl_error *e);
/* Applies the membership of the entry `m->index`. */
void replay_membership(struct replay *r, const struct raft_membership *m);
void replay_done(struct replay *r);

#endif
