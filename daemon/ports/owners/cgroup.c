#include "ports/owners/cgroup.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/mem.h"

enum { SEARCHED_MAX = 256 }; /* groups that one search visits */
/* size from which a list is cached, and for how long */
enum { LARGE_GROUP = 64, REMEMBERED_MS = 250 };
#define DIRECTORY (O_RDONLY | O_DIRECTORY | O_CLOEXEC)

const char *cgroup_find_mount_path(void)
{
    static const char *const mounts[] = {"/sys/fs/cgroup", "/sys/fs/cgroup/unified"};
    struct statfs fs;

    for (size_t i = 0; i < sizeof mounts / sizeof *mounts; i++) {
        if (statfs(mounts[i], &fs) == 0 && fs.f_type == CGROUP2_SUPER_MAGIC) {
            return mounts[i];
        }
    }
    return NULL;
}

/* Returns 0 if the group is a domain, -EOPNOTSUPP if it is threaded, -EINVAL if it is the root
 * group, which has no type, or another -errno. */
static int check_domain_type(int group)
{
    char type[16] = "";
    int fd = openat(group, "cgroup.type", O_RDONLY | O_CLOEXEC);

    if (fd < 0) {
        return errno == ENOENT ? -EINVAL : -errno;
    }
    int code = read(fd, type, sizeof type - 1) < 0 ? -errno : 0;
    (void)close(fd);
    return code || strncmp(type, "domain", strlen("domain")) == 0 ? code : -EOPNOTSUPP;
}

int cgroup_open(const char *mount, const char *path)
{
    struct buf whole = BUF_INIT;

    buf_printf(&whole, "%s%s/", mount, path);
    bool is_below = path[0] == '/' && path[1] && !strstr(buf_str(&whole), "/../");
    int group = is_below ? open(buf_str(&whole), DIRECTORY) : -1;
    int code = is_below ? -errno : -EINVAL;

    buf_done(&whole);
    if (group < 0) {
        return code;
    }
    code = check_domain_type(group);
    if (code) {
        (void)close(group);
    }
    return code ? code : group;
}

uint64_t cgroup_id(int group)
{
    struct stat st;

    return fstat(group, &st) == 0 ? st.st_ino : 0;
}

int cgroup_open_events(int group)
{
    return openat(group, "cgroup.events", O_RDONLY | O_CLOEXEC);
}

/* Reads whether the group has processes. A removed group counts as empty: only an empty group can
 * be removed, and systemd removes it at once. */
enum cgroup_state cgroup_state(int events)
{
    char text[128] = "";

    if (pread(events, text, sizeof text - 1, 0) < 0) {
        return errno == ENODEV ? CGROUP_EMPTY : CGROUP_UNKNOWN;
    }
    if (strstr(text, "populated 0\n")) {
        return CGROUP_EMPTY;
    }
    return strstr(text, "populated 1\n") ? CGROUP_POPULATED : CGROUP_UNKNOWN;
}

static void read_processes(int group, struct cgroup_processes *out)
{
    int fd = openat(group, "cgroup.procs", O_RDONLY | O_CLOEXEC);
    char piece[4096];
    pid_t number = 0;
    ssize_t size;

    if (fd < 0) {
        return;
    }
    while ((size = read(fd, piece, sizeof piece)) > 0) {
        for (ssize_t i = 0; i < size; i++) {
            if (piece[i] == '\n') {
                out->pids = mem_grow(out->pids, out->count, &out->capacity, sizeof *out->pids);
                out->pids[out->count++] = number;
            }
            number = piece[i] == '\n' ? 0 : number * 10 + (piece[i] - '0');
        }
    }
    (void)close(fd);
}

static bool has_process(const struct cgroup_processes *list, pid_t pid)
{
    for (uint32_t i = 0; i < list->count; i++) {
        if (list->pids[i] == pid) {
            return true;
        }
    }
    return false;
}

static bool cgroup_has_process(int group, pid_t pid)
{
    struct cgroup_processes list = {0};

    read_processes(group, &list);
    const bool is_listed = has_process(&list, pid);
    mem_free(list.pids);
    return is_listed;
}

/* Returns the cache entry of the group with this id, or else the oldest entry. */
static struct cgroup_processes *cache_entry_for(struct cgroup_cache *m, uint64_t id)
{
    struct cgroup_processes *oldest = m->process_lists;

    for (struct cgroup_processes *list = m->process_lists;
         list < m->process_lists + CGROUP_REMEMBERED; list++) {
        if (list->id == id) {
            return list;
        }
        oldest = list->cached_until < oldest->cached_until ? list : oldest;
    }
    return oldest;
}

bool cgroup_has_process_cached(struct cgroup_cache *m, int group, pid_t pid, mono_ms now)
{
    struct cgroup_processes list = {.id = cgroup_id(group), .cached_until = now + REMEMBERED_MS};
    struct cgroup_processes *known = cache_entry_for(m, list.id);

    if (known->id == list.id && now < known->cached_until && has_process(known, pid)) {
        return true;
    }
    read_processes(group, &list);
    const bool is_listed = has_process(&list, pid);
    if (list.count >= LARGE_GROUP) {
        mem_free(known->pids);
        *known = list;
    } else {
        mem_free(list.pids);
    }
    return is_listed;
}

void cgroup_cache_done(struct cgroup_cache *m)
{
    for (uint32_t i = 0; i < CGROUP_REMEMBERED; i++) {
        mem_free(m->process_lists[i].pids);
    }
}

/* Opens the groups right below `group` and appends them to `groups`, as far as there is space.
 * Closes `group`, and returns the new count. */
static uint32_t open_child_groups(int group, int groups[SEARCHED_MAX], uint32_t count)
{
    DIR *dir = fdopendir(group);
    const struct dirent *entry;

    if (!dir) {
        (void)close(group);
        return count;
    }
    /* NOLINTNEXTLINE(concurrency-mt-unsafe): the stream is not shared */
    while (count < SEARCHED_MAX && (entry = readdir(dir)) != NULL) {
        if (entry->d_type == DT_DIR && entry->d_name[0] != '.') {
            groups[count] = openat(group, entry->d_name, DIRECTORY);
            count += groups[count] >= 0;
        }
    }
    (void)closedir(dir);
    return count;
}

bool cgroup_contains(int group, pid_t pid, uint64_t id)
{
    int groups[SEARCHED_MAX] = {openat(group, ".", DIRECTORY)};
    uint32_t count = groups[0] >= 0;
    bool is_found = false;

    for (uint32_t i = 0; i < count; i++) {
        is_found =
            is_found || (pid ? cgroup_has_process(groups[i], pid) : cgroup_id(groups[i]) == id);
        if (is_found) {
            (void)close(groups[i]);
        } else {
            count = open_child_groups(groups[i], groups, count);
        }
    }
    return is_found;
}
