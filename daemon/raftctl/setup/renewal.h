/* renewal.h - `join` with an invitation for an existing member, which gets a new certificate or
 * trusts other CAs. Threads: one. */
#ifndef RAFTD_RAFTCTL_SETUP_RENEWAL_H
#define RAFTD_RAFTCTL_SETUP_RENEWAL_H

#include "client/ctl.h"
#include "client/options.h"
#include "raftctl/setup/invitation.h"

/* Applies an invitation for an existing member: writes the files that [tls] names, makes a running
 * raftd read them, and prints the result. Returns 0, or a negative code and the error. */
int renewal_apply_and_print(struct ctl *ctl, const struct invocation *inv,
                            const struct invitation *in, struct ctl_error *e);
/* Applies an invitation for an existing member like renewal_apply_and_print(), but prints no
 * result. */
int renewal_apply(struct ctl *ctl, const struct invocation *inv, const struct invitation *in,
                  struct ctl_error *e);

#endif
