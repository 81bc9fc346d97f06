#include "client/wait.h"

#include <poll.h>
#include <stddef.h>

#include "base/minmax.h"
#include "client/interruption.h"

bool wait_before_retry(mono_ms deadline, uint64_t interval_ms)
{
    const mono_ms now = mono_now_ms();

    if (now >= deadline || interruption_caught_signal()) {
        return false;
    }
    (void)poll(NULL, 0, (int)min_u64(interval_ms, deadline - now));
    return true;
}
