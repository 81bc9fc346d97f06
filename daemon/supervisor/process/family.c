#include "supervisor/process/family.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/minmax.h"

int family_open(struct family *f)
{
    f->count = f->ignored_count = 0;
    if (prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) != 0) {
        return -errno;
    }
    /* Opened in advance, because no descriptor may be left when it is needed. */
    f->children_file_fd = open(FAMILY_LIST, O_RDONLY | O_CLOEXEC);
    return f->children_file_fd < 0 ? -errno : 0;
}

void family_close(struct family *f)
{
    (void)close(f->children_file_fd);
}

static bool contains_pid(const pid_t *pids, uint32_t count, pid_t pid)
{
    for (uint32_t i = 0; i < count; i++) {
        if (pids[i] == pid) {
            return true;
        }
    }
    return false;
}

static void add_pid(struct family *f, pid_t pid)
{
    if (contains_pid(f->ignored_pids, f->ignored_count, pid)) {
        return;
    }
    if (f->count == FAMILY_MAX) {
        f->has_overflowed = true;
        return;
    }
    f->pids[f->count++] = pid;
}

/* Adds the pids that it reads from `fd`, a "children" file of /proc, in which a blank follows each
 * number. */
static void add_pids_from_file(struct family *f, int fd)
{
    char text[4096];
    pid_t pid = 0;
    ssize_t n;

    while ((n = read(fd, text, sizeof text)) > 0 || (n < 0 && errno == EINTR)) {
        for (ssize_t i = 0; i < n; i++) {
            if (text[i] >= '0' && text[i] <= '9') {
                pid = pid * 10 + (text[i] - '0');
            } else if (pid) {
                add_pid(f, pid);
                pid = 0;
            }
        }
    }
}

/* Fills `f->pids` with the direct children. No child leaves the list during the read, because only
 * this process reaps them. */
static void list_children(struct family *f)
{
    f->count = 0;
    f->has_overflowed = false;
    (void)lseek(f->children_file_fd, 0, SEEK_SET);
    add_pids_from_file(f, f->children_file_fd);
}

void family_ignore_children(struct family *f)
{
    list_children(f);
    memcpy(f->ignored_pids, f->pids, f->count * sizeof f->pids[0]);
    f->ignored_count = f->count;
}

/* ---- Descendants. `process` is a directory of /proc, which stays bound to its process ---- */

/* Adds the children of `process` to the list. Each of its threads has its own "children" file. */
static void add_children(struct family *f, int process)
{
    struct dirent64 entries[16];
    char path[sizeof entries[0].d_name + sizeof "/children"];
    int threads = openat(process, "task", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    ssize_t n;

    while ((n = getdents64(threads, entries, sizeof entries)) > 0) {
        for (ssize_t at = 0; at < n;) {
            const struct dirent64 *entry = (const void *)((const char *)entries + at);
            (void)snprintf(path, sizeof path, "%s/children", entry->d_name);
            int list = path[0] == '.' ? -1 : openat(threads, path, O_RDONLY | O_CLOEXEC);
            if (list >= 0) {
                add_pids_from_file(f, list);
                (void)close(list);
            }
            at += entry->d_reclen;
        }
    }
    (void)close(threads);
}

struct process_facts {
    char name[16];
    pid_t parent; /* 0 if unknown */
    bool is_zombie;
    uint64_t cpu_ticks;   /* its processor time, with that of the children that it has reaped */
    uint64_t start_ticks; /* since the boot */
};

/* The numbers of fields in proc_pid_stat(5). */
enum { STAT_PPID = 4, STAT_UTIME = 14, STAT_CSTIME = 17, STAT_STARTTIME = 22 };

/* Returns the facts about a process from its file "stat". The line is "PID
 * (NAME) STATE PARENT ...", and NAME may contain anything. */
static struct process_facts read_process_stat(int process)
{
    struct process_facts facts = {.name = "a process"};
    char line[512] = "";
    int fd = openat(process, "stat", O_RDONLY | O_CLOEXEC);

    (void)!read(fd, line, sizeof line - 1);
    (void)close(fd);
    char *name = strchr(line, '('), *end = strrchr(line, ')');
    if (!name || !end || strlen(end) <= strlen(") S ")) {
        return facts;
    }
    if (end > name + 1) {
        (void)snprintf(facts.name, sizeof facts.name, "%.*s", (int)(end - name - 1), name + 1);
    }
    facts.is_zombie = end[strlen(") ")] == 'Z';
    end += strlen(") S ");
    for (int field = STAT_PPID; field <= STAT_STARTTIME; field++) {
        const uint64_t value = strtoull(end, &end, 10);

        if (field == STAT_PPID) {
            facts.parent = (pid_t)value;
        } else if (field >= STAT_UTIME && field <= STAT_CSTIME) {
            facts.cpu_ticks += value;
        } else if (field == STAT_STARTTIME) {
            facts.start_ticks = value;
        }
    }
    return facts;
}

/* Opens the /proc directory of the i-th listed descendant. Returns -1 if the process has ended, or
 * if an unrelated process has its id now. */
static int open_descendant(const struct family *f, uint32_t i)
{
    char path[32];

    (void)snprintf(path, sizeof path, "/proc/%d", f->pids[i]);
    int process = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    pid_t parent = read_process_stat(process).parent;
    if (parent != getpid() && !contains_pid(f->pids, i, parent)) {
        (void)close(process);
        return -1;
    }
    return process;
}

struct selection {
    enum { SELECT_IN_GROUP, SELECT_OUTSIDE_GROUP, SELECT_DETACHED } kind;
    pid_t id;            /* the process group, or the session for SELECT_DETACHED */
    uint64_t last_start; /* SELECT_DETACHED leaves out the processes that started later */
};

static bool is_selected(const struct selection *s, pid_t pid, int process)
{
    if (s->kind == SELECT_DETACHED) {
        return getsid(pid) != s->id && read_process_stat(process).start_ticks <= s->last_start;
    }
    return (getpgid(pid) == s->id) == (s->kind == SELECT_IN_GROUP);
}

/* Signals the selected descendants. Parents come first, so that they start no more processes. Their
 * children are listed before the signal, which may end the parent. Direct children get the signal
 * even if /proc hides them. */
static void signal_each(struct family *f, int number, const struct selection *s)
{
    list_children(f);
    const uint32_t children = f->count;
    for (uint32_t i = 0; i < f->count; i++) {
        int process = open_descendant(f, i);
        if (process >= 0) {
            add_children(f, process);
        }
        if (is_selected(s, f->pids[i], process)) {
            (void)(i < children ? kill(f->pids[i], number)
                                : syscall(SYS_pidfd_send_signal, process, number, NULL, 0));
        }
        (void)close(process);
    }
}

void family_signal(struct family *f, int number, pid_t except)
{
    signal_each(f, number,
                &(struct selection){.kind = SELECT_OUTSIDE_GROUP, .id = except ? except : -1});
}

void family_signal_group(struct family *f, int number, pid_t group)
{
    signal_each(f, number, &(struct selection){.kind = SELECT_IN_GROUP, .id = group});
}

void family_signal_detached(struct family *f, int number, pid_t session, uint64_t last_start)
{
    signal_each(
        f, number,
        &(struct selection){.kind = SELECT_DETACHED, .id = session, .last_start = last_start});
}

static void add_name(struct family_names *names, const char *name)
{
    const size_t used = strlen(names->text), size = strlen(name);

    for (const char *at = names->text; (at = strstr(at, name)); at++) {
        if ((at == names->text || at[-1] == ' ') && (at[size] == 0 || at[size] == ',')) {
            return;
        }
    }
    if (used + strlen(", ") + size < sizeof names->text) {
        (void)snprintf(names->text + used, sizeof names->text - used, "%s%s", used ? ", " : "",
                       name);
    }
}

/* Scans the descendants. A direct child is named until it is reaped, because its own children may
 * have been inherited after the list was read. Other zombies are not named, because their parents
 * may never reap them. */
struct family_scan family_scan(struct family *f, pid_t session, pid_t except)
{
    struct family_scan scan = {0};

    list_children(f);
    const uint32_t children = f->count;
    for (uint32_t i = 0; i < f->count; i++) {
        const int process = open_descendant(f, i);
        const struct process_facts facts = read_process_stat(process);
        const bool exists = i < children || (process >= 0 && !facts.is_zombie);

        scan.activity += ((uint64_t)f->pids[i] << 32) + facts.cpu_ticks;
        scan.last_start = max_u64(scan.last_start, facts.start_ticks);
        if (exists && f->pids[i] != except) {
            add_name(&scan.names, facts.name);
            if (getsid(f->pids[i]) != session) {
                add_name(&scan.detached_names, facts.name);
            }
        }
        if (process >= 0) {
            add_children(f, process);
            (void)close(process);
        }
    }
    return scan;
}

/* ---- Control groups ---- */

#define UNIFIED "\n0::"

/* Reads a "cgroup" file of /proc, and copies the path that follows `prefix`, as in "0::PATH".
 * Returns false if there is none, or if it does not fit. */
static bool read_cgroup(int directory, const char *file, const char *prefix, char *path,
                        size_t size)
{
    char text[4 * PATH_MAX] = "\n";
    int fd = openat(directory, file, O_RDONLY | O_CLOEXEC);
    ssize_t n = read(fd, text + 1, sizeof text - 2);
    const char *line = strstr(text, prefix);

    (void)close(fd);
    if (!line || text[n] != '\n') {
        return false;
    }
    line += strlen(prefix);
    return (size_t)snprintf(path, size, "%.*s", (int)strcspn(line, "\n"), line) < size;
}

bool family_read_own_cgroup(char *path, size_t size)
{
    return read_cgroup(AT_FDCWD, "/proc/self/cgroup", UNIFIED, path, size) &&
           strcmp(path, "/") != 0;
}

/* Returns true if the quota file of this control group, or of one above it, begins with a number.
 * Without a quota it has "max" or "-1". Truncates `group`. */
static bool has_quota(const char *mount, char *group, const char *file)
{
    char path[2 * PATH_MAX], first = 0;

    for (char *end = strchr(group, 0); end && !isdigit((unsigned char)first);
         end = strrchr(group, '/')) {
        *end = 0;
        (void)snprintf(path, sizeof path, "%s%s/%s", mount, group, file);
        const int fd = open(path, O_RDONLY | O_CLOEXEC);
        (void)!read(fd, &first, 1);
        (void)close(fd);
    }
    return isdigit((unsigned char)first);
}

bool family_has_cpu_quota(void)
{
    static const struct {
        const char *prefix, *mount, *file;
    } places[] = {{UNIFIED, "/sys/fs/cgroup", "cpu.max"},
                  {":cpu:", "/sys/fs/cgroup/cpu", "cpu.cfs_quota_us"},
                  {":cpu,cpuacct:", "/sys/fs/cgroup/cpu", "cpu.cfs_quota_us"}};
    char group[PATH_MAX];

    for (size_t i = 0; i < sizeof places / sizeof places[0]; i++) {
        if (read_cgroup(AT_FDCWD, "/proc/self/cgroup", places[i].prefix, group, sizeof group) &&
            has_quota(places[i].mount, group, places[i].file)) {
            return true;
        }
    }
    return false;
}

static bool is_within_cgroup(const char *path, const char *cgroup)
{
    size_t size = strlen(cgroup);

    return strncmp(path, cgroup, size) == 0 && (path[size] == 0 || path[size] == '/');
}

/* Returns true if this process and all its descendants are in `cgroup` or below it. A process that
 * /proc hides, such as another user's, is found with kill(), and counts as outside. */
bool family_is_in_cgroup(struct family *f, const char *cgroup)
{
    char path[PATH_MAX];
    bool is_within = family_read_own_cgroup(path, sizeof path) && is_within_cgroup(path, cgroup);

    list_children(f);
    for (uint32_t i = 0; is_within && i < f->count; i++) {
        int process = open_descendant(f, i);

        if (read_cgroup(process, "cgroup", UNIFIED, path, sizeof path)) {
            is_within = is_within_cgroup(path, cgroup);
            add_children(f, process);
        } else {
            is_within = kill(f->pids[i], 0) != 0 && errno == ESRCH;
        }
        (void)close(process);
    }
    return is_within && !f->has_overflowed;
}

/* ---- Reaping ---- */

uint32_t family_reap(struct family *f, pid_t kept)
{
    uint32_t left;
    bool has_reaped;

    do { /* the children of a reaped process may have been inherited after list_children() */
        left = 0;
        has_reaped = false;
        list_children(f);
        for (uint32_t i = 0; i < f->count; i++) {
            if (f->pids[i] != kept) {
                pid_t ended = waitpid(f->pids[i], NULL, WNOHANG);
                left += ended == 0;
                has_reaped = has_reaped || ended > 0;
            }
        }
    } while (has_reaped);
    return left + f->has_overflowed;
}

bool family_has_ancestor(pid_t pid)
{
    char path[sizeof "/proc/-2147483648"];
    pid_t at = getppid();

    while (at > 0 && at != pid) {
        (void)snprintf(path, sizeof path, "/proc/%d", at);
        const int process = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

        at = read_process_stat(process).parent;
        (void)close(process);
    }
    return at > 0;
}
