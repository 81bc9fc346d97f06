/* lock_changes.h - the history of a lock (core/node/locks/lock_history.h) as JSON. Threads: that of
 * the node. */
#ifndef RAFTD_RAFTD_SHOW_LOCK_CHANGES_H
#define RAFTD_RAFTD_SHOW_LOCK_CHANGES_H

#include "base/jw.h"
#include "core/node/leadership/leader_history.h"
#include "core/node/locks/lock_history.h"
#include "core/node/node.h"

void lock_changes_put_member(struct jw *j, const char *key, raft_id member); /* 0: null */
/* One entry of such an object of names, unless the name is empty. */
void lock_changes_put_name(struct jw *j, raft_id id, const char *name);
/* `member_names`, and `former_names` for the removed members. */
void lock_changes_put_names(struct jw *j, const struct node *node);
void lock_changes_put_former_names(struct jw *j, const struct node_formers *former);
/* Fields for a row of a list: whether the lock flaps, and the last `most` changes in short. `r` may
 * be NULL. */
void lock_changes_put_recent(struct jw *j, const struct lock_record *r, uint32_t most,
                             const struct leader_history *leaders, uint64_t now_ms);
/* Only a privileged user gets the output of a script. */
void lock_changes_report(struct buf *out, const struct node *node,
                         const struct leader_history *leaders, struct cursor name, uint64_t now_ms,
                         bool is_privileged);

#endif
