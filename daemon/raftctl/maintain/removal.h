/* removal.h - the steps that take a voter out. Threads: one. */
#ifndef RAFTD_RAFTCTL_MAINTAIN_REMOVAL_H
#define RAFTD_RAFTCTL_MAINTAIN_REMOVAL_H

#include "raftctl/maintain/maintain_look.h"

/* Finds the set of obstacles for the command line of the look, appends its other warnings to the
 * array, and changes nothing. 0, or a negative code and the error. */
int removal_preview(struct look *l, uint32_t *obstacles, json_t *warnings, struct ctl_error *e);

#endif
