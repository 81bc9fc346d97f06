/* cgroup.h - reads control groups of version 2. A group is an open directory, so it is never
 * confused with a later group of the same name. For this directory only. Threads: any. */
#ifndef RAFTD_PORTS_OWNERS_CGROUP_H
#define RAFTD_PORTS_OWNERS_CGROUP_H

#include <stdint.h>
#include <sys/types.h>

#include "base/mono.h"

enum cgroup_state { CGROUP_UNKNOWN, CGROUP_POPULATED, CGROUP_EMPTY };

const char *
cgroup_find_mount_path(void); /* Returns the path at which cgroup2 is mounted, or NULL. */
/* Opens the group at `path`, which begins with a slash, and returns its descriptor or -errno.
 * -EINVAL means that the path has "..", or that the group is the root. -EOPNOTSUPP means that the
 * group is threaded, so it can be empty while its processes run. */
int cgroup_open(const char *mount, const char *path);
/* Returns the id (the inode number) of an open group, or 0 if it is unknown. */
uint64_t cgroup_id(int group);
/* Opens the group's cgroup.events, which signals changes by EPOLLPRI. Returns the descriptor, or
 * -1. */
int cgroup_open_events(int group);
/* Returns whether a group, including those below it, has processes. `events` comes from
 * cgroup_open_events(). */
enum cgroup_state cgroup_state(int events);

enum { CGROUP_REMEMBERED = 16 };
struct cgroup_cache { /* caches the processes of large groups; empty if all zeros */
    struct cgroup_processes {
        uint64_t id;
        mono_ms cached_until;
        pid_t *pids;
        uint32_t count, capacity;
    } process_lists[CGROUP_REMEMBERED];
};
void cgroup_cache_done(struct cgroup_cache *m);

/* Returns true if the process is in the group itself, or was a moment ago. The list of a large
 * group is cached in `m`, because thousands of clients may share a group, and it is too long to be
 * read for each of them. */
bool cgroup_has_process_cached(struct cgroup_cache *m, int group, pid_t pid, mono_ms now);
/* Returns true if the process `pid`, or the group with this `id`, is in `group` or below it.
 * Exactly one of `pid` and `id` must be 0. */
bool cgroup_contains(int group, pid_t pid, uint64_t id);

#endif
