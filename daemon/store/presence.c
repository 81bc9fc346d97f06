#include "store/presence.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "base/crc.h"
#include "store/journal.h"
#include "store/pages.h"

bool store_is_same_file(const struct stat *a, const struct stat *b)
{
    return a->st_dev == b->st_dev && a->st_ino == b->st_ino;
}

/* Detects a truncation or a `cp` over the open file, which both keep the inode, and records it in
 * `f->damage_text`. */
static void detect_truncate_or_overwrite(struct store_open_file *f, const struct stat *open)
{
    const uint64_t commit = f->is_lmdb ? store_pages_last_commit(f->fd) : 0;

    if ((uint64_t)open->st_size < f->last_size) {
        f->damage_text = "was cut short or overwritten";
    } else if (commit && commit < f->last_txn_id) {
        f->damage_text = "was overwritten with an older copy";
    }
    f->last_size = (uint64_t)open->st_size;
    f->last_txn_id = commit ? commit : f->last_txn_id;
}

/* Returns a hash of the path that the kernel has for an open file, or 0. The path changes if the
 * file is deleted or moved, and reading it needs no access to the directories. */
static uint64_t path_hash_of(int fd)
{
    char link[32], path[PATH_MAX];

    (void)snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    const ssize_t size = readlink(link, path, sizeof path);
    return size > 0 ? hash64(0, path, (size_t)size) | 1U : 0;
}

static bool has_moved(const struct store_open_file *f)
{
    const uint64_t place = path_hash_of(f->fd);

    return place && f->path_hash && place != f->path_hash;
}

/* Checks that the file's name still refers to the open file, and adds a finding to `out` if not. It
 * resolves the configured path anew, as a start would: through links, and into later mounts. If
 * that fails, for example in a copy that belongs to root, the kernel's path still reveals a
 * loss. */
static void check_path_leads_to_file(const char *directory, struct store_open_file *f,
                                     const struct stat *open, struct store_finding *out)
{
    char path[PATH_MAX];
    struct stat named;

    (void)snprintf(path, sizeof path, "%s/%s", directory, f->name);
    const int error = stat(path, &named) == 0 ? 0 : errno;
    if (error == ENOENT || error == ENOTDIR || (error && has_moved(f))) {
        store_finding_add(out, STORE_LOST, directory, f->name,
                          "was deleted, moved, or hidden by a mount");
    } else if (error) {
        store_finding_add_error(out, directory, f->name, error);
    } else if (store_is_same_file(open, &named)) {
        f->has_stable_inode = true;
        f->device = named.st_dev;
        f->inode = named.st_ino;
        f->path_hash = path_hash_of(f->fd);
    } else if (f->has_stable_inode) {
        store_finding_add(out, STORE_LOST, directory, f->name, "was replaced by another file");
    } else {
        store_finding_add(out, STORE_UNCHECKED, directory, f->name,
                          "cannot be checked: its file system has no stable inode numbers");
    }
}

static void check_file(const char *directory, struct store_open_file *f, bool with_content,
                       struct store_finding *out)
{
    struct stat open;

    if (fstat(f->fd, &open) != 0) {
        store_finding_add_error(out, directory, f->name, errno);
        return;
    }
    if (with_content) {
        detect_truncate_or_overwrite(f, &open);
    }
    if (f->damage_text) {
        store_finding_add(out, STORE_LOST, directory, f->name, "%s", f->damage_text);
    } else {
        check_path_leads_to_file(directory, f, &open, out);
    }
}

/* Returns true if the name leads to the same inode as last time. It asks only for the inode,
 * because after a query of its times, Linux 6.13 and later update them at the next write to the
 * file. */
static bool has_unchanged_inode(const char *directory, const struct store_open_file *f)
{
    char path[PATH_MAX];
    struct statx named;

    (void)snprintf(path, sizeof path, "%s/%s", directory, f->name);
    return statx(AT_FDCWD, path, 0, STATX_INO, &named) == 0 && named.stx_ino == f->inode &&
           makedev(named.stx_dev_major, named.stx_dev_minor) == f->device;
}

void store_presence_check_names(struct store_file_presence *p)
{
    p->name_check_result = (struct store_finding){0};
    for (size_t i = 0; i < sizeof p->files / sizeof *p->files; i++) {
        if (p->files[i].fd >= 0 && !has_unchanged_inode(p->directory, &p->files[i])) {
            check_file(p->directory, &p->files[i], false, &p->name_check_result);
        }
    }
}

struct store_finding store_presence_check(struct store_file_presence *p)
{
    struct store_finding found = {0};

    for (size_t i = 0; i < sizeof p->files / sizeof *p->files; i++) {
        if (p->files[i].fd >= 0) {
            check_file(p->directory, &p->files[i], true, &found);
        }
    }
    return found;
}

void store_presence_init(struct store_file_presence *p, const struct store_files *files,
                         int journal_fd)
{
    *p = (struct store_file_presence){
        .directory = files->dir.path,
        .files = {{.name = STORE_LOG_FILE, .fd = store_env_fd(&files->log), .is_lmdb = true},
                  {.name = STORE_JOURNAL_NAME, .fd = journal_fd},
                  {.name = STORE_STATE_FILE, .fd = store_env_fd(&files->state), .is_lmdb = true}}};
    (void)store_presence_check(p);
}
