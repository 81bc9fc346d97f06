/* stall.h - decides when a log commit has taken so long that the disk counts as hanging.
 *
 * The limit is storage.stall_timeout, or more on a disk that is always slow. Otherwise a cluster
 * on slow disks would replace its leader at each commit. Threads: plain data. */
#ifndef RAFTD_RAFTD_SERVER_STALL_H
#define RAFTD_RAFTD_SERVER_STALL_H

#include <stdint.h>

enum { STALL_KEPT = 4 };

struct stall_commit_times {
    uint64_t took_ms[STALL_KEPT]; /* durations of the last commits, plus 1; 0 if unused */
    uint32_t next_index;
};

void stall_record_commit(struct stall_commit_times *s, uint64_t took_ms);
/* Returns after how many ms a commit counts as hanging: `timeout_ms`, or a multiple of the fastest
 * recent commit if that is longer. */
uint64_t stall_limit_ms(const struct stall_commit_times *s, uint64_t timeout_ms);

#endif
