/* accounts.h - looks up users and groups, whatever the size of their entries.
 *
 * Each function may wait for a directory server, so raftd's loop thread calls none of them.
 *
 * Threads:   any.
 * Errors:    0, -ENOENT if there is no such entry, or the -errno of the directory. */
#ifndef RAFTD_BASE_ACCOUNTS_H
#define RAFTD_BASE_ACCOUNTS_H

#include <limits.h>
#include <stdint.h>
#include <sys/types.h>

struct account {
    char name[LOGIN_NAME_MAX];
    uid_t uid; /* not set for a group */
    gid_t gid; /* of a user: its primary group */
};

/* These look up a user or a group by `name`, or by `id` if `name` is NULL. */
int accounts_find_user(const char *name, uid_t id, struct account *out);
int accounts_find_group(const char *name, gid_t id, struct account *out);

/* Returns the ids of all groups of a user, and their number in `count`. The caller frees the array
 * with mem_free(). */
gid_t *accounts_list_user_groups(const struct account *user, uint32_t *count);

#endif
