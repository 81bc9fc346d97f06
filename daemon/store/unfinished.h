/* unfinished.h - marks a directory while a command changes all of it, so an interrupted command
 * can be completed.
 *
 * UNFINISHED in the directory is a symbolic link, because a link is created completely or not at
 * all. Its target says which command runs for which node, as in "reset 4". While it exists, only
 * the same command accepts the directory.
 *
 * Threads:   one.
 * Errors:    after one log line -RD_ECONFIG, -RD_EDISK, -RD_EDISK_FULL. */
#ifndef RAFTD_STORE_UNFINISHED_H
#define RAFTD_STORE_UNFINISHED_H

#include "core/raft/types.h"
#include "store/dir.h"

/* Returns the node id for which the command `what` was interrupted in this directory, or 0 if it
 * was not. */
raft_id store_unfinished_read_node_id(const struct store_dir *dir, const char *what);

/* These durably create and remove the UNFINISHED link. store_unfinished_set_flag() replaces an
 * older one. */
int store_unfinished_set_flag(const struct store_dir *dir, const char *what, raft_id node);
int store_unfinished_clear_flag(const struct store_dir *dir);

/* Removes the directory of an environment with all its files. A missing one is no error. */
int store_unfinished_remove_env(const struct store_dir *dir, const char *name);

#endif
