#include "store/presence.h"

#include <errno.h>

#include "store/journal.h"
#include "store/pages.h"

bool store_is_same_file(const struct stat *a, const struct stat *b)
{
    return a->st_dev == b->st_dev && a->st_ino == b->st_ino;
}

/* Notes a truncation, or a `cp` over the open file. Both keep the inode. */
static void look_at_content(struct store_open_file *f, const struct stat *open)
{
    const uint64_t commit = f->is_lmdb ? store_pages_last_commit(f->fd) : 0;

    if ((uint64_t)open->st_size < f->size) {
        f->harm = "was cut short or overwritten";
    } else if (commit && commit < f->commit) {
        f->harm = "was overwritten with an older copy";
    }
    f->size = (uint64_t)open->st_size;
    f->commit = commit ? commit : f->commit;
}

/* Follows the configured path anew, as a start would: through links, and into later mounts. */
static void look_at(const char *directory, struct store_open_file *f, struct store_finding *out)
{
    struct buf path = BUF_INIT;
    struct stat open, named;

    if (fstat(f->fd, &open) != 0) {
        store_finding_add_error(out, directory, f->name, errno);
        return;
    }
    look_at_content(f, &open);
    buf_printf(&path, "%s/%s", directory, f->name);
    const int error = stat(buf_str(&path), &named) == 0 ? 0 : errno;
    buf_done(&path);
    if (f->harm) {
        store_finding_add(out, STORE_LOST, directory, f->name, "%s", f->harm);
    } else if (error == ENOENT || error == ENOTDIR) {
        store_finding_add(out, STORE_LOST, directory, f->name,
                          "was deleted, moved, or hidden by a mount");
    } else if (error) {
        store_finding_add_error(out, directory, f->name, error);
    } else if (store_is_same_file(&open, &named)) {
        f->is_comparable = true;
    } else if (f->is_comparable) {
        store_finding_add(out, STORE_LOST, directory, f->name, "was replaced by another file");
    } else {
        store_finding_add(out, STORE_UNCHECKED, directory, f->name,
                          "cannot be checked: its file system has no stable inode numbers");
    }
}

struct store_finding store_presence_look(struct store_presence *p)
{
    struct store_finding found = {0};

    for (size_t i = 0; i < sizeof p->files / sizeof *p->files; i++) {
        if (p->files[i].fd >= 0) {
            look_at(p->directory, &p->files[i], &found);
        }
    }
    return found;
}

void store_presence_init(struct store_presence *p, const struct store_files *files, int journal_fd)
{
    *p = (struct store_presence){
        files->dir.path,
        {{.name = STORE_LOG_FILE, .fd = store_env_fd(&files->log), .is_lmdb = true},
         {.name = STORE_JOURNAL_NAME, .fd = journal_fd},
         {.name = STORE_STATE_FILE, .fd = store_env_fd(&files->state), .is_lmdb = true}}};
    (void)store_presence_look(p);
}
