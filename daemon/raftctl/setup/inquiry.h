/* inquiry.h - asks the members of a cluster whether an invitation is open. It changes nothing,
 * there or here. Threads: one. */
#ifndef RAFTD_RAFTCTL_SETUP_INQUIRY_H
#define RAFTD_RAFTCTL_SETUP_INQUIRY_H

#include "client/ctl.h"
#include "client/error.h"
#include "raftctl/setup/invitation.h"

/* Asks the members whether an invitation for a new host is still open. Takes at most
 * ctl->timeout_ms, and shows its progress on stderr.
 *
 * Returns 0 if it is open. Otherwise the error says what happened and what to do:
 * -RD_EALREADY_MEMBER: a host has joined with it
 * -RD_EINVALID: its certificate or key cannot be used
 * -RD_EREMOVED: it was withdrawn
 * -RD_EUNREACHABLE: no member answered; the message has the reason for each */
int inquiry_check_invitation(const struct ctl *ctl, const struct invitation *in,
                             struct ctl_error *e);

#endif
