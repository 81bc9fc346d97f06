#include "supervisor/rules/lifetime.h"

#include "base/minmax.h"
#include "base/mono.h"

enum {
    LONG_TTL_MS = 5000,
    PUTS_PER_LIFETIME = 4,
    LAST_PUT_MS = 50, /* before lifetime_refresh_deadline() */
    /* An announcement may be lost, so it is repeated, with twice the pause each time. */
    ANNOUNCE_MS_MIN = 50,
    ANNOUNCE_MS_MAX = 10000,
};

/* Returns the initial state of an address, with a kernel lifetime that suits the lock's TTL. A
 * longer lifetime tolerates a longer stall of raftctl, but delays the next holder after a kill. */
struct address_lifetime lifetime_for_ttl(uint64_t ttl_ms)
{
    return (struct address_lifetime){.kernel_lifetime_s =
                                         ttl_ms < LONG_TTL_MS ? 1 : LIFETIME_SECONDS_MAX};
}

static uint64_t kernel_lifetime_ms(const struct address_lifetime *l)
{
    return 1000ULL * l->kernel_lifetime_s;
}

uint32_t lifetime_linger_ms(const struct address_lifetime *l)
{
    return (uint32_t)kernel_lifetime_ms(l) + LIFETIME_LATE_MS;
}

uint64_t lifetime_refresh_deadline(const struct address_lifetime *l, uint64_t ends_at)
{
    return mono_ms_left(l->filter_margin_ms ? 2 * l->filter_margin_ms : lifetime_linger_ms(l),
                        ends_at);
}

uint64_t lifetime_gone_by(const struct address_lifetime *l, uint64_t ends_at)
{
    return mono_later(lifetime_refresh_deadline(l, ends_at), l->last_refresh_at) +
           lifetime_linger_ms(l);
}

/* Returns when to add or refresh the address next, or UINT64_MAX if the lease is too short for
 * that. If the lease is not renewed, one last refresh uses the rest of it. */
static uint64_t next_refresh_at(const struct address_lifetime *l, uint64_t ends_at, uint64_t now)
{
    uint64_t put_by = lifetime_refresh_deadline(l, ends_at),
             last = mono_ms_left(LAST_PUT_MS, put_by);
    uint64_t at = mono_earlier(l->last_refresh_at + kernel_lifetime_ms(l) / PUTS_PER_LIFETIME,
                               l->next_announce_at);

    if (now >= put_by || l->last_refresh_at >= last) {
        return UINT64_MAX;
    }
    return l->last_refresh_at ? mono_earlier(at, last) : now;
}

/* Returns the time at which raftctl removes the address, or UINT64_MAX if it is not set. raftctl
 * does not leave this to the kernel, whose timer stands still while the machine sleeps. */
uint64_t lifetime_remove_at(const struct address_lifetime *l, uint64_t ends_at)
{
    const uint64_t silent_at =
        l->filter_margin_ms ? mono_ms_left(l->filter_margin_ms, ends_at) : UINT64_MAX;

    return l->last_refresh_at ? mono_earlier(l->last_refresh_at + kernel_lifetime_ms(l), silent_at)
                              : UINT64_MAX;
}

enum lifetime_action lifetime_next_action(const struct address_lifetime *l, uint64_t ends_at,
                                          uint64_t now)
{
    if (now >= next_refresh_at(l, ends_at, now)) {
        return LIFETIME_PUT;
    }
    return now >= lifetime_remove_at(l, ends_at) ? LIFETIME_REMOVE : LIFETIME_WAIT;
}

uint64_t lifetime_next_action_at(const struct address_lifetime *l, uint64_t ends_at, uint64_t now)
{
    return mono_earlier(next_refresh_at(l, ends_at, now), lifetime_remove_at(l, ends_at));
}

bool lifetime_record_refresh(struct address_lifetime *l, bool is_new, uint64_t now)
{
    l->last_refresh_at = now;
    if (!is_new && now < l->next_announce_at) {
        return false;
    }
    l->announce_interval_ms =
        is_new ? ANNOUNCE_MS_MIN : min_u64(2 * l->announce_interval_ms, ANNOUNCE_MS_MAX);
    l->next_announce_at = now + l->announce_interval_ms;
    return true;
}
