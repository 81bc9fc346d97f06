/* unsupervised.h - recognizes a program whose work raftctl could not stop, and a check that
 * would not notice its failure. */
#ifndef RAFTD_SUPERVISOR_UNSUPERVISED_H
#define RAFTD_SUPERVISOR_UNSUPERVISED_H

#include "client/options.h"

/* Checks the program and the checks of `exec` or `lock` before it starts. A job may do more than a service.
 * Returns 0, or an error. */
int unsupervised_check(const struct invocation *inv, bool is_service, struct ctl_error *e);

#endif
