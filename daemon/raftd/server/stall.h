/* stall.h - decides when a log commit has taken so long that the disk counts as hanging.
 *
 * The limit is storage.stall_timeout, or more on a disk that is always slow. Otherwise a cluster
 * on slow disks would replace its leader at each commit. Threads: plain data. */
#ifndef RAFTD_RAFTD_SERVER_STALL_H
#define RAFTD_RAFTD_SERVER_STALL_H

#include <stdint.h>

enum { STALL_KEPT = 4 };

struct stall {
    uint64_t took_ms[STALL_KEPT]; /* + 1, of the last commits; 0: none yet */
    uint32_t next;
};

void stall_committed(struct stall *s, uint64_t took_ms);
/* A commit that takes longer than this hangs. The fastest of the last commits sets the limit. */
uint64_t stall_after(const struct stall *s, uint64_t timeout_ms);

#endif
