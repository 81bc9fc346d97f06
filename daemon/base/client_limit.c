#include "base/client_limit.h"

#include "base/log.h"
#include "base/minmax.h"

enum {
    REACHED_MS = 60000,
    DESCRIPTORS_KEPT_MIN = 64, /* raftd uses about 40 without any client */
    DESCRIPTORS_KEPT_MAX = 2048,
};

void client_limit_record_reached(struct client_limit *limit, const char *module, mono_ms now)
{
    if (now >= limit->counts_as_reached_until) {
        log_warning(module, "a limit is reached, so clients are refused",
                    LOG_STR("limit", limit->name), LOG_U64("value", limit->value),
                    LOG_STR("do", limit->advice));
    }
    limit->counts_as_reached_until = now + REACHED_MS;
}

uint64_t client_limit_usable_fds(uint64_t descriptors)
{
    const uint64_t least = min_u64(descriptors / 2, DESCRIPTORS_KEPT_MIN);

    return descriptors - min_u64(max_u64(descriptors / 8, least), DESCRIPTORS_KEPT_MAX);
}
