#include "supervisor/process/spawn.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/mono.h"
#include "supervisor/process/relay.h"

void spawn_set_title(const struct spawn *s, const char *name)
{
    (void)prctl(PR_SET_NAME, name, 0, 0, 0);
    if (s->title) {
        memset(s->title, 0, s->title_size);
        (void)snprintf(s->title, s->title_size, "%s", name);
    }
}

void spawn_close_fds_from(int first)
{
    struct dirent64 entries[16];
    ssize_t n;

    if (close_range((unsigned)first, ~0U, 0) == 0) {
        return;
    }
    (void)close(first); /* so that a descriptor is free */
    int list = open("/proc/self/fd", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    while ((n = getdents64(list, entries, sizeof entries)) > 0) {
        for (ssize_t at = 0; at < n;) {
            const struct dirent64 *entry = (const void *)((const char *)entries + at);
            const int fd = entry->d_name[0] == '.' ? -1 : (int)strtol(entry->d_name, NULL, 10);
            if (fd >= first && fd != list) {
                (void)close(fd);
            }
            at += entry->d_reclen;
        }
    }
    (void)close(list);
}

/* Stands in for a program as `exec-idle`: waits for a signal that ends raftctl, and exits with 0.
 * The signals are still blocked. One that is ignored, as under nohup, must not end the wait. */
[[noreturn]] static void idle_until_signal(const struct spawn *s)
{
    const sigset_t ending = relay_terminating_signals();

    spawn_set_title(s, "exec-idle");
    spawn_close_fds_from(0);
    while (sigwaitinfo(&ending, NULL) < 0) {
    }
    _exit(0);
}

bool spawn_die_with_parent(pid_t parent)
{
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0);
    return getppid() == parent;
}

int spawn_exec(const struct spawn *s, pid_t parent, uint64_t deadline)
{
    if (!spawn_die_with_parent(parent)) {
        _exit(spawn_errno_to_exit_status(ESRCH));
    }
    if (!s->argv[0]) {
        idle_until_signal(s);
    }
    (void)pthread_sigmask(SIG_SETMASK, &s->signal_mask, NULL);
    if (mono_now_ms() >= deadline) {
        return ETIME;
    }
    (void)execvp(s->argv[0], s->argv);
    return errno;
}

static int check_executable(const char *file)
{
    struct stat found;

    if (stat(file, &found)) {
        return errno;
    }
    return S_ISREG(found.st_mode) && faccessat(AT_FDCWD, file, X_OK, AT_EACCESS) == 0 ? 0 : EACCES;
}

int spawn_find_program(const char *name)
{
    const char *path = getenv("PATH"); /* NOLINT(concurrency-mt-unsafe): one thread */
    char file[PATH_MAX];
    int error = ENOENT;

    if (!name[0] || strchr(name, '/')) {
        return check_executable(name);
    }
    for (path = path ? path : "/bin:/usr/bin"; error && path; path = path[0] ? path + 1 : NULL) {
        size_t size = strcspn(path, ":");
        (void)snprintf(file, sizeof file, "%.*s%s%s", (int)size, path, size ? "/" : "", name);
        int found = check_executable(file);
        error = found == 0 || found == EACCES ? found : error;
        path += size;
    }
    return error;
}

int spawn_errno_to_exit_status(int error)
{
    return error == ENOENT || error == ENOTDIR ? SPAWN_NOT_FOUND : SPAWN_NOT_RUNNABLE;
}
