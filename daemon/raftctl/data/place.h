/* place.h - the place of a file: its directory, opened, and its name there.
 *
 * root writes here, perhaps in directories that raftd can write. So a path is resolved one name at
 * a time, and a symbolic link is followed by root only if it belongs to root.
 *
 * Threads: one. Errors: 0, or a negative code and the error. */
#ifndef RAFTD_RAFTCTL_DATA_PLACE_H
#define RAFTD_RAFTCTL_DATA_PLACE_H

#include <limits.h>
#include <sys/stat.h>

#include "base/buf.h"
#include "client/error.h"

struct place {
    int dir;      /* O_PATH. If directories are missing, the last one that exists */
    bool has_dir; /* none is missing */
    bool exists;
    struct stat st; /* if it exists; never that of a link */
    char name[NAME_MAX + 1];
    char dir_path[PATH_MAX]; /* of `dir`, without links: empty, or with a / at its end */
};

struct rights {
    uid_t user;
    gid_t group;
    mode_t mode;
};

/* With `make_dirs`, missing directories above the file are made. Call place_close() after 0. */
int place_open(const char *path, bool make_dirs, struct place *out, struct ctl_error *e);
void place_close(struct place *p);

/* Are the paths equal, or do they lead to one file? */
bool place_is_same(const char *a, const char *b);

/* Checks that place_write() can work. Changes nothing. */
int place_check(const char *path, struct ctl_error *e);

/* Opens a regular file for reading. Returns a descriptor. */
int place_read(const char *path, struct ctl_error *e);

/* Gets the path of the complete new file before it replaces the old one. */
typedef int place_judge(const void *arg, const char *draft, struct ctl_error *e);

struct place_content {
    const struct buf *bytes;
    struct rights rights;
    bool keeps_rights; /* of a file that exists */
    bool is_new;       /* a file that exists is an error */
    /* If the bytes were read from the old file: its status. It has to be there still, or they could
     * get the rights of another file. */
    const struct stat *source;
    place_judge *judge; /* may be NULL */
    const void *arg;
};

/* Each of these is atomic, and durable when it returns. */
int place_write(const char *path, const struct place_content *content, struct ctl_error *e);
/* Adds a suffix and the first free number to the name. A missing file is no error. */
int place_set_aside(const char *path, const char *suffix, struct ctl_error *e);
int place_remove(const char *path, struct ctl_error *e);
/* Makes the directory unless it exists. If it belongs to root, it gets the owner in `rights`. */
int place_make_dir(const char *path, struct rights rights, struct ctl_error *e);

#endif
