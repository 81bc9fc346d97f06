/* moves.h - the commands that move a lock and wait for its next holder: `evict`, and `step-down` and
 * `transfer`, which move the leadership without --lock. Threads: one. */
#ifndef RAFTD_RAFTCTL_CLIENT_MOVES_H
#define RAFTD_RAFTCTL_CLIENT_MOVES_H

#include "raftctl/client/command.h"

call_fn moves_evict, moves_hand_over;
render_fn render_evict, render_move;

#endif
