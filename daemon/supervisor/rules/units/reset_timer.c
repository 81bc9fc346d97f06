#include "supervisor/rules/units/reset_timer.h"

void reset_timer_arm(struct reset_timer *h)
{
    h->first_kill_at = 0;
    h->is_armed = true;
}

void reset_timer_disarm(struct reset_timer *h)
{
    h->is_armed = false;
}

bool reset_timer_record_kill(struct reset_timer *h, mono_ms now)
{
    const bool is_due = now >= reset_timer_due(h, now);

    if (is_due || !h->first_kill_at) {
        h->first_kill_at = now;
    }
    return is_due;
}

mono_ms reset_timer_due(const struct reset_timer *h, mono_ms kill_at)
{
    const uint64_t after_ms = h->reset_delay_ms; /* a reload may change it meanwhile */

    if (!h->is_armed || !after_ms) {
        return UINT64_MAX;
    }
    return (h->first_kill_at ? h->first_kill_at : kill_at) + after_ms;
}
