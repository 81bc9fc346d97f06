#include "supervisor/units/mount_users.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/utf8.h"

enum { NAMES_MAX = 3 };

struct mount {
    const char *mount_point;
    struct statx root_stat;
};

/* Calls statx() from the cache only, because the server of a network file system may be gone.
 * Returns true on success. */
static bool stat_cached(int dir, const char *path, struct statx *out)
{
    return statx(dir, path, AT_STATX_DONT_SYNC | AT_NO_AUTOMOUNT, 0, out) == 0;
}

/* Returns true if a link in /proc points into the mount. Both path and device have to match: the
 * device alone would also match the origin of a bind mount, and the path alone a file in a
 * container. */
static bool link_points_into_mount(int dir, const char *link, const struct mount *m)
{
    const size_t size = strlen(m->mount_point);
    char path[PATH_MAX] = "";
    struct statx file;

    return readlinkat(dir, link, path, sizeof path - 1) > 0 &&
           strncmp(path, m->mount_point, size) == 0 && (path[size] == '/' || !path[size]) &&
           stat_cached(dir, link, &file) && file.stx_dev_major == m->root_stat.stx_dev_major &&
           file.stx_dev_minor == m->root_stat.stx_dev_minor;
}

static const char *next_directory_entry(DIR *dir)
{
    const struct dirent *entry = dir ? readdir(dir) : NULL; /* NOLINT(concurrency-mt-unsafe) */

    return entry ? entry->d_name : NULL;
}

static bool any_link_points_into_mount(int process, const char *folder, const struct mount *m)
{
    const int fd = openat(process, folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *dir = fd < 0 ? NULL : fdopendir(fd);
    const char *name;

    while ((name = next_directory_entry(dir)) && !link_points_into_mount(fd, name, m)) {
    }
    (void)(dir ? closedir(dir) : close(fd));
    return name != NULL;
}

static bool process_uses_mount(int process, const struct mount *m)
{
    return link_points_into_mount(process, "cwd", m) ||
           link_points_into_mount(process, "root", m) ||
           any_link_points_into_mount(process, "fd", m) ||
           any_link_points_into_mount(process, "map_files", m);
}

/* Appends a process's id and name. The name is in quotes, because unprivileged clients do not see
 * what follows a quote. */
static void put_process_name(int process, const char *pid, struct buf *out)
{
    const int fd = openat(process, "comm", O_RDONLY | O_CLOEXEC);
    char name[32] = "";

    (void)!read(fd, name, sizeof name - 1);
    (void)close(fd);
    name[strcspn(name, "\n")] = 0;
    utf8_make_printable(name, strlen(name));
    buf_printf(out, "%sprocess %s \"%s\"", out->size ? ", " : "", pid, name);
}

/* Signals and names the processes that use a mount. The signal goes through the process's directory
 * in /proc, so it cannot reach another process that has reused the id. */
void mount_signal_users(const char *where, int number, struct buf *names)
{
    struct mount m = {.mount_point = where};
    DIR *all = stat_cached(AT_FDCWD, where, &m.root_stat) ? opendir("/proc") : NULL;
    uint32_t count = 0;

    for (const char *pid; (pid = next_directory_entry(all));) {
        const int process = strtol(pid, NULL, 10) > 1
                                ? openat(dirfd(all), pid, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
                                : -1;

        if (process >= 0 && process_uses_mount(process, &m)) {
            if (count++ < NAMES_MAX) {
                put_process_name(process, pid, names);
            }
            (void)syscall(SYS_pidfd_send_signal, process, number, NULL, 0);
        }
        (void)close(process);
    }
    if (count > NAMES_MAX) {
        buf_printf(names, " and %u more", count - NAMES_MAX);
    }
    if (all) {
        (void)closedir(all);
    }
}
