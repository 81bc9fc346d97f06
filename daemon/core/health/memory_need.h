/* memory_need.h - whether a member's data comes close to the memory that the member may use.
 *
 * Pure. Sizes are bytes. Threads: any. */
#ifndef RAFTD_CORE_HEALTH_MEMORY_NEED_H
#define RAFTD_CORE_HEALTH_MEMORY_NEED_H

#include <stdint.h>

#include "base/buf.h"

/* Less data is never a problem, because raftd then needs little more memory than without data. */
enum { MEMORY_DATA_MIN = 8 << 20 };

struct memory_facts {
    uint64_t data_bytes; /* size of the data, as the quota counts it */
    uint64_t host_memory_bytes,
        cgroup_limit_bytes; /* the host's memory, and the limit of raftd's cgroup; 0 if unknown */
    bool was_low;           /* the previous result */
};

/* Returns true if the peak memory use during a start or a snapshot comes close to a limit. In that
 * case it appends the figures to `detail`. */
bool memory_is_low(const struct memory_facts *f, struct buf *detail);

#endif
