/* dir.h - the data directory: checks what is in it, and lets only one raftd use it.
 *
 * Threads:   loop thread.
 * Errors:    after one log line -RD_ECONFIG (not usable: another process uses it, a network file
 *            system, files that are not raftd's, no permission), -RD_EDISK, -RD_EDISK_FULL. */
#ifndef RAFTD_STORE_DIR_H
#define RAFTD_STORE_DIR_H

#define STORE_LOCK_NAME "LOCK"
#define STORE_UNFINISHED_NAME "UNFINISHED"

struct store_dir {
    char *path;  /* as configured; owned */
    int fd;      /* of the directory */
    int lock_fd; /* of LOCK, locked with flock() */
};

/* Creates the directory if it is missing (0700, durable; its parent must exist), refuses what
 * cannot be a data directory, and takes the lock. If it refuses, nothing on disk has changed. */
int store_dir_open(const char *path, struct store_dir *out);
/* Like store_dir_open(), but also accepts a directory that an interrupted raftctl command left
 * unfinished (unfinished.h), so that the command can complete it. */
int store_dir_open_unfinished(const char *path, struct store_dir *out);
/* Opens and locks an existing data directory for reading. Creates and writes nothing. */
int store_dir_open_read_only(const char *path, struct store_dir *out);
/* Returns an error if the directory is on a network file system, or has foreign files and no
 * store. */
int store_dir_check_usable(const struct store_dir *dir);
void store_dir_close(struct store_dir *dir); /* releases the lock */

/* Returns true if the LMDB environment `name` ("log" or "state") has a data file. */
bool store_dir_has_env(const struct store_dir *dir, const char *name);
/* Returns true if the LMDB environment `name` has a data file that is not empty. */
bool store_dir_has_data(const struct store_dir *dir, const char *name);

/* Creates the directory of an environment if it is missing, and makes its name durable. */
int store_dir_make_env(const struct store_dir *dir, const char *name);

/* Syncs the directory of the environment `name`, so that its file names are durable. LMDB does not
 * do that. */
int store_dir_sync_env(const struct store_dir *dir, const char *name);

/* Returns the name of the network file system with this statfs(2) magic number, or NULL for any
 * other file system. */
const char *store_dir_network_fs_name(unsigned long magic);

/* Calls cb for every name in the directory, "." and ".." included, until cb returns a code.
 * Returns that code, or after one log line the reason why the directory cannot be read. */
typedef int store_name_cb(const struct store_dir *dir, const char *name);
int store_dir_each_name(const struct store_dir *dir, store_name_cb *cb);

#endif
