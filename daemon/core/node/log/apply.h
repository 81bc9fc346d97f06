/* apply.h - applies committed entries to the state, at most config.apply_entries_max in a turn. */
#ifndef RAFTD_CORE_NODE_LOG_APPLY_H
#define RAFTD_CORE_NODE_LOG_APPLY_H

struct node;

bool apply_has_pending_entries(const struct node *n);
void apply_turn(struct node *n);
void apply_free(struct node *n);

#endif
