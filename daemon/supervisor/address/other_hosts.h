/* other_hosts.h - detects other hosts that have a virtual IP of this lock. Threads: one. */
#ifndef RAFTD_SUPERVISOR_ADDRESS_OTHER_HOSTS_H
#define RAFTD_SUPERVISOR_ADDRESS_OTHER_HOSTS_H

#include "supervisor/address/address.h"

/* The probe: a resource of `struct addresses` that is up when no other host answers for any of the
 * addresses. Afterwards it only warns. */
extern const struct resource_kind others_probe;

/* Opens the socket that probes for other hosts with the lock's addresses. Call it after the
 * addresses are parsed. Returns 0, or an error. */
int others_open_probe_socket(struct addresses *all, struct ctl_error *e);

#endif
