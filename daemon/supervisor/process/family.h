/* family.h - the descendants of this process, in any process group and session. As a subreaper
 * (PR_SET_CHILD_SUBREAPER) it inherits those whose parents end.
 *
 * A signal cannot reach another process. The id of a child is not reused before this process reaps
 * it. Other descendants get the signal through a descriptor, after their parent was checked.
 * Threads: one, which has to be the only one of the process. Allocates nothing, so it can be used
 * after fork(). */
#ifndef RAFTD_SUPERVISOR_PROCESS_FAMILY_H
#define RAFTD_SUPERVISOR_PROCESS_FAMILY_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#define FAMILY_LIST "/proc/thread-self/children"

enum { FAMILY_MAX = 4096 }; /* processes that are handled at a time */

struct family {
    int fd;
    pid_t pids[FAMILY_MAX];
    uint32_t count;
    bool more; /* there are more than FAMILY_MAX */
    pid_t spared[FAMILY_MAX];
    uint32_t spared_count;
};

/* Become the subreaper of all descendants. 0, or -errno. -ENOENT: /proc does not list children
 * (CONFIG_PROC_CHILDREN). A fork does not inherit this and has to call it again. */
int family_open(struct family *f);
void family_close(struct family *f);

/* From now on, ignore the children that exist now. */
void family_spare(struct family *f);

/* Signal all of them except those in the process group `except` (0: no exception). A process that
 * is forked meanwhile may be missed. */
void family_signal(struct family *f, int number, pid_t except);
/* The same for those in this process group. Its other members get no signal. */
void family_signal_group(struct family *f, int number, pid_t group);

struct family_names { /* of processes, separated by commas. Names that do not fit are left out */
    char text[80];
};

/* Returns the names of the descendants in this session (0: in any session), without the process
 * `except`. The text is empty if there is no such descendant. */
struct family_names family_names(struct family *f, pid_t session, pid_t except);

/* The control group (cgroup2) of this process. False: it is unknown, or the root, which never ends. */
bool family_cgroup(char *path, size_t size);
/* Does the control group of this process, or a visible one above it, have a CPU quota? */
bool family_has_cpu_quota(void);
/* Are this process and all descendants in that control group, or below it? In doubt, no. */
bool family_is_within(struct family *f, const char *cgroup);

/* Reap the children that have ended, except `kept` (0: no exception). Returns how many are left, without
 * `kept`. */
uint32_t family_reap(struct family *f, pid_t kept);

bool family_has_ancestor(pid_t pid); /* does this process descend from it? */

#endif
