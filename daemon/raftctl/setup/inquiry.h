/* inquiry.h - asks the members of a cluster whether an invitation is open. It changes nothing,
 * there or here. Threads: one. */
#ifndef RAFTD_RAFTCTL_SETUP_INQUIRY_H
#define RAFTD_RAFTCTL_SETUP_INQUIRY_H

#include "client/ctl.h"
#include "client/error.h"
#include "raftctl/setup/invitation.h"

/* Takes at most ctl->timeout_ms, and shows its progress on stderr. Not for a renewal.
 *
 * 0: the invitation is open. Otherwise the error says what happened and what to do:
 *   -RD_EALREADY_MEMBER  a host has joined with it
 *   -RD_EINVALID         its certificate or key cannot be used
 *   -RD_EREMOVED         it was withdrawn
 *   -RD_EUNREACHABLE     no member gave an answer; the message has the reason for each */
int inquiry_ask(const struct ctl *ctl, const struct invitation *in, struct ctl_error *e);

#endif
