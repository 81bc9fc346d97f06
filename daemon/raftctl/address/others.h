/* others.h - other hosts that have a floating address of this lock. Threads: one. */
#ifndef RAFTD_RAFTCTL_ADDRESS_OTHERS_H
#define RAFTD_RAFTCTL_ADDRESS_OTHERS_H

#include "raftctl/address/address.h"

/* The probe: a resource of `struct addresses` that is up when no other host answers for any of them. */
extern const struct resource_kind others_probe;

/* In each turn of a holder. It only warns. */
void others_watch(struct address *a, uint64_t now);

#endif
