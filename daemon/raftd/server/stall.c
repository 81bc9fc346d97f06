#include "raftd/server/stall.h"

enum { TIMES_USUAL = 3 };

void stall_record_commit(struct stall_commit_times *s, uint64_t took_ms)
{
    s->took_ms[s->next_index] = took_ms + 1;
    s->next_index = (s->next_index + 1) % STALL_KEPT;
}

uint64_t stall_limit_ms(const struct stall_commit_times *s, uint64_t timeout_ms)
{
    uint64_t usual = UINT64_MAX;

    for (uint32_t i = 0; i < STALL_KEPT; i++) {
        if (s->took_ms[i] > 0 && s->took_ms[i] < usual) {
            usual = s->took_ms[i];
        }
    }
    return usual < UINT64_MAX && usual * TIMES_USUAL > timeout_ms ? usual * TIMES_USUAL
                                                                  : timeout_ms;
}
