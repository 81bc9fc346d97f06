/* safe_file.h - reads and atomically writes files without following untrusted links. A *place* is a
 * file's opened directory and its name there.
 *
 * root writes here, perhaps in directories that raftd can write. So a path is resolved one name at
 * a time, and root follows a symbolic link only if it belongs to root.
 *
 * Threads: one. Errors: 0, or a negative code and the error. */
#ifndef RAFTD_RAFTCTL_DATA_SAFE_FILE_H
#define RAFTD_RAFTCTL_DATA_SAFE_FILE_H

#include <limits.h>
#include <sys/stat.h>

#include "base/buf.h"
#include "client/error.h"

struct resolved_path {
    int dir_fd;         /* O_PATH. If directories are missing, the last one that exists */
    bool parent_exists; /* no directory is missing */
    bool exists;
    struct stat st; /* if the file exists; never that of a link */
    char name[NAME_MAX + 1];
    char dir_path[PATH_MAX]; /* of `dir_fd`, without links: empty, or with a / at its end */
};

struct file_permissions {
    uid_t user;
    gid_t group;
    mode_t mode;
};

/* Resolves a path, and opens its directory. With `make_dirs`, missing directories are created. Call
 * place_close() after a success. */
int place_resolve_path(const char *path, bool make_dirs, struct resolved_path *out,
                       struct ctl_error *e);
void place_close(struct resolved_path *p);

/* Returns true if the paths are equal or lead to the same file. */
bool place_is_same_file(const char *a, const char *b);

/* Checks that place_write_atomic() can work. Changes nothing. */
int place_check_writable(const char *path, struct ctl_error *e);

/* Opens a regular file for reading. Returns a descriptor. */
int place_open_for_reading(const char *path, struct ctl_error *e);

/* A callback that checks the complete new file at the path `draft` before it replaces the old
 * file. */
typedef int place_verify_fn(const void *arg, const char *draft, struct ctl_error *e);

struct file_write_request {
    const struct buf *bytes;
    struct file_permissions permissions;
    bool keeps_permissions; /* an existing file keeps its owner and mode */
    bool must_not_exist;    /* an existing file is an error */
    /* The status of the old file, if the bytes were read from it. That file must still be in place,
     * or the bytes could get the permissions of another file. */
    const struct stat *expected_old_file;
    place_verify_fn *verify; /* may be NULL */
    const void *verify_arg;
};

/* Writes a file, and creates missing directories. Like the next two functions, this is atomic, and
 * durable when it returns. */
int place_write_atomic(const char *path, const struct file_write_request *content,
                       struct ctl_error *e);
/* Renames a file by adding the suffix and the first free number, which it stores in `number`. A
 * missing file is no error, and gives the number 0. */
int place_rename_to_backup(const char *path, const char *suffix, unsigned *number,
                           struct ctl_error *e);
int place_remove_file(const char *path, struct ctl_error *e);
/* Creates the directory unless it exists. If it belongs to root, it gets the given owner. */
int place_make_dir(const char *path, struct file_permissions permissions, struct ctl_error *e);

#endif
