/* presence.h - checks that the next start would find the files that raftd writes to.
 *
 * A deleted file takes writes and syncs as before, so nothing else notices the loss.
 *
 * Threads: any, one at a time. It uses no map, so a file that was cut short causes no signal. */
#ifndef RAFTD_STORE_PRESENCE_H
#define RAFTD_STORE_PRESENCE_H

#include <sys/stat.h>

#include "store/files.h"
#include "store/finding.h"

struct store_file_presence {
    const char *directory; /* borrowed */
    struct store_open_file {
        const char *name; /* in the directory */
        int fd;           /* borrowed; -1: there is no such file */
        bool is_lmdb;
        bool
            has_stable_inode; /* its name and its descriptor referred to the same file at the start */
        dev_t device;         /* device and inode when the name last referred to this file */
        ino_t inode;
        uint64_t
            path_hash; /* a hash of the kernel's path for the file at that time; 0 if unknown */
        uint64_t last_size, last_txn_id; /* as last seen. raftd never lowers either */
        const char
            *damage_text; /* describes permanent damage to the content; NULL if there is none */
    } files[3];
    struct store_finding name_check_result; /* the result of store_presence_check_names() */
};

/* Records the initial state of the open data files. The result may be copied, so that another
 * thread has its own. */
void store_presence_init(struct store_file_presence *p, const struct store_files *files,
                         int journal_fd);
/* Checks that no data file was deleted, replaced, truncated or overwritten. The status is
 * STORE_INTACT, STORE_UNCHECKED or STORE_LOST. */
struct store_finding store_presence_check(struct store_file_presence *p);
/* Checks only that each file still has its name, and stores the result in `p->name_check_result`.
 * This is cheap enough for each batch: it takes one system call for each file. */
void store_presence_check_names(struct store_file_presence *p);

/* Returns true if both results of stat() describe the same file. They must be taken at the same
 * moment, because overlayfs may renumber a file when it copies it up. */
bool store_is_same_file(const struct stat *a, const struct stat *b);

#endif
