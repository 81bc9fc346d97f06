/* trust.h - is it too early for a step of a change of the authority? Each step on one member needs
 * the step before it on all members. Threads: one. */
#ifndef RAFTD_RAFTCTL_SETUP_TRUST_H
#define RAFTD_RAFTCTL_SETUP_TRUST_H

#include "raftctl/setup/certificate.h"
#include "raftctl/setup/roster.h"

/* These two ask the local raftd. 0, or a negative code and the error. */
/* Before this member shows a certificate with these issuers. */
int trust_check_trusted(struct ctl *ctl, const struct issuers *issuers, struct ctl_error *e);
/* Before it trusts only the first of them. */
int trust_check_renewed(struct ctl *ctl, const struct issuers *issuers, struct ctl_error *e);

#endif
