/* renewal.h - `join` with a line for a member: it gets a new certificate, or trusts other
 * authorities. Threads: one. */
#ifndef RAFTD_RAFTCTL_SETUP_RENEWAL_H
#define RAFTD_RAFTCTL_SETUP_RENEWAL_H

#include "client/ctl.h"
#include "client/options.h"
#include "raftctl/setup/invitation.h"

/* Writes the files that [tls] names, makes a running raftd read them, and prints the result. 0, or
 * a negative code and the error. */
int renewal_take(struct ctl *ctl, const struct invocation *inv, const struct invitation *in,
                 struct ctl_error *e);
/* The same, but it prints nothing. */
int renewal_apply(struct ctl *ctl, const struct invocation *inv, const struct invitation *in,
                  struct ctl_error *e);

#endif
