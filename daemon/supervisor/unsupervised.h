/* unsupervised.h - recognizes a program whose work raftctl could not stop, and a check that
 * would not notice its failure. */
#ifndef RAFTD_SUPERVISOR_UNSUPERVISED_H
#define RAFTD_SUPERVISOR_UNSUPERVISED_H

#include "client/options.h"

/* Rejects a program of `exec` or `lock` whose work raftctl could not stop, and a check that would
 * not notice a failure. The rules are stricter for a service than for a job. Returns 0, or an
 * error. */
int unsupervised_check_command(const struct invocation *inv, bool is_service, struct ctl_error *e);

#endif
