/* leases.h - the commands for key leases. Threads: one. */
#ifndef RAFTD_RAFTCTL_KEYS_LEASES_H
#define RAFTD_RAFTCTL_KEYS_LEASES_H

#include "client/command.h"

/* Parses a lease id as raftctl prints it. Returns 0, or -RD_EUSAGE. */
int lease_id_parse(const char *text, uint64_t *id, struct ctl_error *e);

fill_fn fill_lease;
render_fn render_add_lease, render_renew_lease, render_leases;
call_fn leases_list;

/* Returns true if the key has the form NAME/LEASE of a lock candidate. `lease` is an id as raftd
 * writes it, or "". */
bool is_lock_candidate_key(const void *key, size_t key_size, const char *lease);

#endif
