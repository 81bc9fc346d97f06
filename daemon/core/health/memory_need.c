#include "core/health/memory_need.h"

#include <inttypes.h>

enum {
    MIB = 1 << 20,
    BASE_BYTES = 50 * MIB, /* the latest entries, the history and a checkpoint */
    GROUP_PERCENT = 90,
    HOST_PERCENT = 75,      /* the kernel and other programs need memory, too */
    HYSTERESIS_PERCENT = 3, /* so that data near the threshold does not make the warning flap */
};

static bool is_near_limit(const struct memory_facts *f, uint64_t peak, uint64_t limit,
                          unsigned percent)
{
    return limit && peak > limit / 100 * (percent - (f->was_low ? HYSTERESIS_PERCENT : 0));
}

bool memory_is_low(const struct memory_facts *f, struct buf *detail)
{
    const uint64_t peak = f->data_bytes + f->data_bytes / 2 + BASE_BYTES;
    const bool by_group = is_near_limit(f, peak, f->cgroup_limit_bytes, GROUP_PERCENT);

    if (f->data_bytes < MEMORY_DATA_MIN ||
        (!by_group && !is_near_limit(f, peak, f->host_memory_bytes, HOST_PERCENT))) {
        return false;
    }
    buf_printf(detail,
               "its %" PRIu64 " MiB of data may need %" PRIu64 " MiB of memory, and its %s %" PRIu64
               " MiB",
               f->data_bytes / MIB, peak / MIB, by_group ? "control group allows" : "host has",
               (by_group ? f->cgroup_limit_bytes : f->host_memory_bytes) / MIB);
    return true;
}
