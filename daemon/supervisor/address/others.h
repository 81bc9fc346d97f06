/* others.h - other hosts that have a floating address of this lock. Threads: one. */
#ifndef RAFTD_SUPERVISOR_ADDRESS_OTHERS_H
#define RAFTD_SUPERVISOR_ADDRESS_OTHERS_H

#include "supervisor/address/address.h"

/* The probe: a resource of `struct addresses` that is up when no other host answers for any of them.
 * Afterwards it only warns. */
extern const struct resource_kind others_probe;

/* After the addresses are read. 0, or the error. */
int others_open(struct addresses *all, struct ctl_error *e);

#endif
