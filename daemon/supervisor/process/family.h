/* family.h - the descendants of this process, in any process group and session. As a subreaper
 * (PR_SET_CHILD_SUBREAPER) it inherits those whose parents end.
 *
 * A signal never reaches an unrelated process. The id of a child is not reused before this process
 * reaps it. Other descendants get the signal through a descriptor, after their parent was checked.
 *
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
    int children_file_fd;
    pid_t pids[FAMILY_MAX];
    uint32_t count;
    bool has_overflowed; /* there are more than FAMILY_MAX */
    pid_t ignored_pids[FAMILY_MAX];
    uint32_t ignored_count;
};

/* Makes this process the subreaper of all its descendants. Returns 0, or -errno: -ENOENT if /proc
 * does not list children (CONFIG_PROC_CHILDREN). A forked child has to call this again. */
int family_open(struct family *f);
void family_close(struct family *f);

/* Makes the other family functions ignore the children that exist now. */
void family_ignore_children(struct family *f);

/* Signals all descendants except those in the process group `except` (0 for no exception). A
 * process that is forked meanwhile may be missed. */
void family_signal(struct family *f, int number, pid_t except);
/* Signals the descendants that are in this process group. Other members of the group get no
 * signal. */
void family_signal_group(struct family *f, int number, pid_t group);

struct family_names { /* process names, separated by commas. Names that do not fit are left out */
    char text[80];
};

struct family_scan {
    struct family_names names;
    struct family_names detached_names; /* of those outside the session */
    uint64_t last_start; /* when the newest descendant started, in clock ticks since the boot */
    uint64_t activity;   /* changes when one starts, ends, or has used another clock tick */
};

/* Describes the descendants, without the process `except`. */
struct family_scan family_scan(struct family *f, pid_t session, pid_t except);
/* Signals the descendants outside `session` that had started by the `last_start` of a scan. */
void family_signal_detached(struct family *f, int number, pid_t session, uint64_t last_start);

/* Writes the path of this process's control group (cgroup2) to `path`. Returns false if it is
 * unknown, or is the root group, which never ends. */
bool family_read_own_cgroup(char *path, size_t size);
/* Returns true if the control group of this process, or a visible one above it, has a CPU quota. */
bool family_has_cpu_quota(void);
/* Returns true if this process and all its descendants are known to be in `cgroup` or below it. */
bool family_is_in_cgroup(struct family *f, const char *cgroup);

/* Reaps the children that have ended, except `kept` (0 for no exception). Returns how many are
 * left, not counting `kept`. */
uint32_t family_reap(struct family *f, pid_t kept);

bool family_has_ancestor(pid_t pid); /* true if `pid` is an ancestor of this process */

#endif
