/* service.h - `raftctl lock` as the unit raftd-lock@NAME: its status for systemd, and its record.
 *
 * The record is a command line in the runtime directory. It has what `lock --clean-up` needs to end the
 * resources and release the lock if raftctl was killed (U8), even if the file of the lock has changed.
 * Threads: one. */
#ifndef RAFTD_SUPERVISOR_SERVICE_H
#define RAFTD_SUPERVISOR_SERVICE_H

#include "base/systemd.h"
#include "supervisor/address/address.h"

struct service {
    struct systemd systemd;
    const char *dir; /* the runtime directory (units/gate.h); NULL: this is not the template */
    const struct addresses *addresses;
    uint64_t entered; /* what the record has; 0: there is none */
    bool has_resources;
    enum phase phase;
    bool is_outdated; /* the record, after a reload */
    char remark[700]; /* about the file, for the status; "": none */
};

/* Without a command, raftctl speaks to systemd itself. */
void service_open(struct service *s, const struct invocation *inv,
                  const struct addresses *addresses);
void service_follow(struct service *s,
                    const struct resource_context *c); /* after each step, before its effects */

/* Replaces the invocation by that of the record, which has --lease and --fence. False: there is none. */
bool service_read_record(const struct service *s, struct invocation *inv);

#endif
