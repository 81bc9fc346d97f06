/* order.h - tells raftd which user has given a command that changes the cluster, and how that
 * command has ended. If raftd does not take that, the command runs all the same. Threads: one. */
#ifndef RAFTD_CLIENT_ORDER_H
#define RAFTD_CLIENT_ORDER_H

#include "client/command.h"

/* Returns the request for order_end(). */
struct admin_request order_begin(const struct ctl *ctl, const struct invocation *inv);
/* Frees the request. `status` and `e` are the result of the command, as of a run_fn. */
void order_end(const struct ctl *ctl, struct admin_request *order, int status,
               const struct ctl_error *e);

#endif
