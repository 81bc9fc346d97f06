#include "store/unfinished.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/fd.h"
#include "base/units.h"
#include "store/fault.h"

enum { TEXT_SIZE = 64 };

raft_id store_unfinished_read_node_id(const struct store_dir *dir, const char *what)
{
    char text[TEXT_SIZE];
    size_t what_size = strlen(what);
    uint64_t node = 0;
    ssize_t size = readlinkat(dir->fd, STORE_UNFINISHED_NAME, text, sizeof text - 1);

    if (size <= 0) {
        return 0;
    }
    text[size] = 0;
    if (strncmp(text, what, what_size) != 0 || text[what_size] != ' ' ||
        units_parse_number(text + what_size + 1, 1, UINT32_MAX, &node)) {
        return 0;
    }
    return (raft_id)node;
}

/* Syncs the data directory after a change of its names, unless that change failed with the errno
 * `error`. Returns 0, or a negative code after logging either failure. */
static int sync_after_change(const struct store_dir *dir, int error)
{
    if (!error && fsync(dir->fd) != 0) {
        error = errno;
    }
    return error ? store_fault_report("the data directory cannot be changed", dir->path, error) : 0;
}

int store_unfinished_set_flag(const struct store_dir *dir, const char *what, raft_id node)
{
    char text[TEXT_SIZE];

    (void)snprintf(text, sizeof text, "%s %" PRIu32, what, node);
    if (unlinkat(dir->fd, STORE_UNFINISHED_NAME, 0) != 0 && errno != ENOENT) {
        return sync_after_change(dir, errno);
    }
    if (symlinkat(text, dir->fd, STORE_UNFINISHED_NAME) != 0) {
        /* Here EPERM means that the file system has no symbolic links. */
        return store_fault_report("a symbolic link cannot be made in the data directory", dir->path,
                                  errno == EPERM ? EOPNOTSUPP : errno);
    }
    return sync_after_change(dir, 0);
}

int store_unfinished_clear_flag(const struct store_dir *dir)
{
    return sync_after_change(dir, unlinkat(dir->fd, STORE_UNFINISHED_NAME, 0) == 0 ? 0 : errno);
}

static int remove_files(DIR *stream)
{
    /* NOLINTNEXTLINE(concurrency-mt-unsafe): the stream is ours alone */
    for (struct dirent *entry = readdir(stream); entry; entry = readdir(stream)) {
        bool is_dot = strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0;
        if (!is_dot && unlinkat(dirfd(stream), entry->d_name, 0) != 0) {
            return errno;
        }
    }
    return 0;
}

static int remove_dir_and_files(const struct store_dir *dir, const char *name)
{
    int fd = openat(dir->fd, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *stream = fd < 0 ? NULL : fdopendir(fd);

    if (!stream) {
        int error = errno;
        fd_close(fd);
        return error == ENOENT ? 0 : error;
    }
    int error = remove_files(stream);
    (void)closedir(stream);
    if (!error && unlinkat(dir->fd, name, AT_REMOVEDIR) != 0) {
        error = errno;
    }
    return error;
}

int store_unfinished_remove_env(const struct store_dir *dir, const char *name)
{
    return sync_after_change(dir, remove_dir_and_files(dir, name));
}
