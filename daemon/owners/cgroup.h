/* cgroup.h - reads control groups of version 2. A group is an open directory, so it is never
 * confused with a later group of the same name. For this directory only. Threads: any. */
#ifndef RAFTD_OWNERS_CGROUP_H
#define RAFTD_OWNERS_CGROUP_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

enum cgroup_state { CGROUP_UNKNOWN, CGROUP_POPULATED, CGROUP_EMPTY };

const char *cgroup_mount(void); /* NULL: there is none */
/* `path` begins with a slash. A descriptor, or -errno. -EINVAL: the path has "..", or the group is
 * the root. -EOPNOTSUPP: it is threaded, so it can be empty while its processes run. */
int cgroup_open(const char *mount, const char *path);
uint64_t cgroup_id(int group); /* 0: unknown */
/* A descriptor that signals changes by EPOLLPRI, or -1. */
int cgroup_open_events(int group);
enum cgroup_state cgroup_state(int events); /* with the groups below it */

bool cgroup_lists(int group, pid_t pid); /* without the groups below it */
/* Is the process, or the group with this id, in the group or below it? Exactly one is 0. */
bool cgroup_contains(int group, pid_t pid, uint64_t id);

#endif
