/* lock_changes.h - writes the history of a lock (core/node/locks/lock_history.h) as JSON. Threads:
 * the node's thread. */
#ifndef RAFTD_RAFTD_SHOW_LOCK_CHANGES_H
#define RAFTD_RAFTD_SHOW_LOCK_CHANGES_H

#include "base/jw.h"
#include "core/node/leadership/leader_history.h"
#include "core/node/locks/lock_history.h"
#include "core/node/node.h"

/* Writes a member's id, or null if it is 0. */
void lock_changes_put_member_id(struct jw *j, const char *key, raft_id member);
/* Writes the field "ID": "NAME" of an object that maps member ids to names. Writes nothing if the
 * name is empty. */
void lock_changes_put_member_name(struct jw *j, raft_id id, const char *name);
/* Writes the object `member_names`, which maps ids to names, and `former_names` for the removed
 * members. */
void lock_changes_put_member_names(struct jw *j, const struct node *node);
void lock_changes_put_former_names(struct jw *j, const struct node_former_list *former);
/* Adds to a lock's entry in a list whether the lock flaps, and a short form of its last `most`
 * changes. `r` may be NULL. */
void lock_changes_put_recent(struct jw *j, const struct lock_record *r, uint32_t most,
                             const struct leader_history *leaders, uint64_t now_ms);
/* Appends the whole history of the lock `name` as a JSON object. The output of scripts is included
 * only for a privileged user. */
void lock_changes_put_history(struct buf *out, const struct node *node,
                              const struct leader_history *leaders, struct cursor name,
                              uint64_t now_ms, bool is_privileged);

#endif
