/* cgroup.h - reads control groups of version 2. A group is an open directory, so it is never
 * confused with a later group of the same name. For this directory only. Threads: any. */
#ifndef RAFTD_PORTS_OWNERS_CGROUP_H
#define RAFTD_PORTS_OWNERS_CGROUP_H

#include <stdint.h>
#include <sys/types.h>

#include "base/mono.h"

enum cgroup_state { CGROUP_UNKNOWN, CGROUP_POPULATED, CGROUP_EMPTY };

const char *cgroup_mount(void); /* NULL: there is none */
/* `path` begins with a slash. A descriptor, or -errno. -EINVAL: the path has "..", or the group is
 * the root. -EOPNOTSUPP: it is threaded, so it can be empty while its processes run. */
int cgroup_open(const char *mount, const char *path);
uint64_t cgroup_id(int group); /* 0: unknown */
/* A descriptor that signals changes by EPOLLPRI, or -1. */
int cgroup_open_events(int group);
enum cgroup_state cgroup_state(int events); /* with the groups below it */

enum { CGROUP_REMEMBERED = 16 };
struct cgroup_memory { /* the processes of large groups. All zeros: none */
    struct cgroup_processes {
        uint64_t id;
        mono_ms until;
        pid_t *pids;
        uint32_t count, capacity;
    } lists[CGROUP_REMEMBERED];
};
void cgroup_memory_done(struct cgroup_memory *m);

/* Is the process in the group itself, or was it a moment ago? Thousands of clients may share a
 * group, and its list is too long to be read for each of them. */
bool cgroup_lists_lately(struct cgroup_memory *m, int group, pid_t pid, mono_ms now);
/* Is the process, or the group with this id, in the group or below it? Exactly one is 0. */
bool cgroup_contains(int group, pid_t pid, uint64_t id);

#endif
