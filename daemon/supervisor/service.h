/* service.h - `raftctl lock` as the unit raftd-lock@NAME: its status for systemd, and its record.
 *
 * The record is a command line in the runtime directory. It has what `lock --clean-up` needs to end
 * the resources and release the lock if raftctl was killed (U8), even if the file of the lock has
 * changed. Threads: one. */
#ifndef RAFTD_SUPERVISOR_SERVICE_H
#define RAFTD_SUPERVISOR_SERVICE_H

#include "base/systemd.h"
#include "supervisor/address/address.h"

struct service {
    struct systemd systemd;
    const char
        *runtime_dir; /* the runtime directory (units/gate.h); NULL outside raftd-lock@NAME */
    const struct addresses *addresses;
    uint64_t
        recorded_entry_revision; /* the queue entry's revision in the record; 0 if there is no record */
    bool record_lists_resources;
    enum supervisor_phase phase;
    mono_ms stop_ends_at;    /* systemd has to wait for the current stop until then */
    bool is_record_outdated; /* the record has to be rewritten after a reload */
    char status_remark[700]; /* a remark on the lock file for the status; "" if none */
};

/* Detects whether raftctl runs as raftd-lock@NAME, and then kills what an earlier holder has left.
 * If there is no command, raftctl also takes over the notifications to systemd. */
void service_open(struct service *s, const struct invocation *inv,
                  const struct addresses *addresses);
/* Reports the current state to systemd. Call it after each step, before its effects. */
void service_update(struct service *s, const struct resource_context *c);

/* Replaces `inv` by the command line in the clean-up record, which has --lease and --fence. Returns
 * false if there is no valid record. */
bool service_read_clean_up_record(const struct service *s, struct invocation *inv);

#endif
