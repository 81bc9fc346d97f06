/* invitation_input.h - reads an invitation from a pipe, a file or a terminal. Threads: one. */
#ifndef RAFTD_RAFTCTL_SETUP_INVITATION_INPUT_H
#define RAFTD_RAFTCTL_SETUP_INVITATION_INPUT_H

#include "raftctl/setup/invitation.h"

/* Reads an invitation from standard input, on a terminal without echo. Returns 0, or a negative
 * code and the error. `out` has to be zeroed; call invitation_done() in both cases. */
int invitation_input_read(struct invitation *out, struct ctl_error *e);

#endif
