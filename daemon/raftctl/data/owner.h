/* owner.h - the user that raftd runs as, for the files that raftctl makes for it. Threads: one. */
#ifndef RAFTD_RAFTCTL_DATA_OWNER_H
#define RAFTD_RAFTCTL_DATA_OWNER_H

#include <sys/types.h>

#include "client/error.h"

struct data_owner {
    uid_t user;
    gid_t group;
    char name[64]; /* "" if the user is the caller */
};

struct data_owner owner_current_user(void);

/* Returns the user that raftd will run as. For a normal caller, that is the caller. For root, it is
 * the owner of the data directory unless that is root, else the user raftd if it exists, else
 * root. */
struct data_owner owner_for_data_dir(const char *data_dir);

/* Returns true if the user may access the path with `mode`, as in access(). For a path that does
 * not exist, it returns whether the user may enter its last existing directory. */
bool owner_may_access(const struct data_owner *o, const char *path, int mode);

/* Creates the data directory unless it exists. If it belongs to root, it is given to the user `o`.
 * Returns 0, or a negative code and the error. */
int owner_make_data_dir(const struct data_owner *o, const char *data_dir, struct ctl_error *e);

#endif
