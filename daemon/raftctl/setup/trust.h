/* trust.h - checks whether the other members are ready for the next step in a change of the CA.
 * Each step on one member needs the previous step on all members. Threads: one. */
#ifndef RAFTD_RAFTCTL_SETUP_TRUST_H
#define RAFTD_RAFTCTL_SETUP_TRUST_H

#include "raftctl/setup/certificate.h"
#include "raftctl/setup/roster.h"

/* Both functions ask the local raftd, and return 0, or a negative code and the error. */
/* Fails if another member does not yet trust any of these issuers. Call this before this member
 * uses a certificate from them. */
int trust_check_all_trust_ca(struct ctl *ctl, const struct issuers *issuers, struct ctl_error *e);
/* Fails if another member has no certificate from the first of these issuers yet. Call this before
 * this member trusts only that CA. */
int trust_check_all_renewed(struct ctl *ctl, const struct issuers *issuers, struct ctl_error *e);

#endif
