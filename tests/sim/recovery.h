/* recovery.h - whether the cluster works again after the faults. */
#ifndef RAFTD_TESTS_SIM_RECOVERY_H
#define RAFTD_TESTS_SIM_RECOVERY_H

#include "sim.h"

bool recovery_agreed(struct sim *s, bool complain);
bool recovery_is_done(struct sim *s, bool complain);
/* No member knows the host's address, and the host knows no member's: only an operator can help. */
bool recovery_is_out_of_sight(struct sim *s, const struct sim_host *h);
/* set-address needs a leader. Without one, the operator gives such a host its old address again
 * (docs/recovery.md). false: there is a leader, or no such host. */
bool recovery_moves_back(struct sim *s);
bool recovery_names_ignored(struct sim *s, const struct sim_host *h, raft_id id); /* in `health` */
bool recovery_asks_to_add(struct sim *s, const struct sim_host *h, raft_id id);
/* The remaining work, as the number of entries that still have to be sent. */
uint64_t recovery_left(const struct sim *s);

#endif
