/* owner.h - the user that raftd runs as, for the files that raftctl makes for it. Threads: one. */
#ifndef RAFTD_RAFTCTL_DATA_OWNER_H
#define RAFTD_RAFTCTL_DATA_OWNER_H

#include <sys/types.h>

#include "client/error.h"

struct owner {
    uid_t user;
    gid_t group;
    char name[64]; /* "": it is the caller */
};

struct owner owner_caller(void);

/* For a normal user, that user. For root: the owner of the data directory unless that is root, else
 * the user raftd if there is one, else root. */
struct owner owner_of(const char *data_dir);

/* May it use the path as `mode` of access() says? If the path does not exist: may it enter the last
 * directory on the way that does? */
bool owner_may(const struct owner *o, const char *path, int mode);

/* Makes the data directory unless it exists. If it belongs to root, it is given to the owner. 0, or
 * a negative code and the error. */
int owner_make_data_dir(const struct owner *o, const char *data_dir, struct ctl_error *e);

#endif
