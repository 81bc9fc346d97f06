/* newcomer.h - the leader's checks of a server that is to be added (change_server.h). As in task.h,
 * each function returns true if the task continues. */
#ifndef RAFTD_CORE_NODE_CHANGES_NEWCOMER_H
#define RAFTD_CORE_NODE_CHANGES_NEWCOMER_H

#include "core/node/changes/task.h"

/* Waits for the link to the server, and refuses when the time is over. */
bool newcomer_await_link(struct node *n, struct change_task *t);
/* Refuses the server if its hello shows that it cannot become a member. */
bool newcomer_check_hello(struct node *n, struct change_task *t, const struct peer_hello *hello);
/* Refuses a server that has the data of a removed member. `why` says how that is known. */
bool newcomer_refuse_old_data(struct node *n, struct change_task *t, const char *why);

#endif
