#include "supervisor/rules/lifetime.h"

#include "base/minmax.h"
#include "base/mono.h"

enum {
    LONG_TTL_MS = 5000,
    PUTS_PER_LIFETIME = 4,
    LAST_PUT_MS = 50, /* before lifetime_put_by() */
    /* An announcement may be lost, so it is repeated, with twice the pause each time. */
    ANNOUNCE_MS_MIN = 50,
    ANNOUNCE_MS_MAX = 10000,
};

/* Returns the initial state of an address, with a kernel lifetime that suits the lock's TTL. A
 * longer lifetime tolerates a longer stall of raftctl, but delays the next holder after a kill. */
struct address_lifetime lifetime_of(uint64_t ttl_ms)
{
    return (struct address_lifetime){.seconds = ttl_ms < LONG_TTL_MS ? 1 : LIFETIME_SECONDS_MAX};
}

static uint64_t length_ms(const struct address_lifetime *l)
{
    return 1000ULL * l->seconds;
}

uint32_t lifetime_linger_ms(const struct address_lifetime *l)
{
    return (uint32_t)length_ms(l) + LIFETIME_LATE_MS;
}

uint64_t lifetime_put_by(const struct address_lifetime *l, uint64_t ends_at)
{
    return mono_left(l->margin_ms ? 2 * l->margin_ms : lifetime_linger_ms(l), ends_at);
}

uint64_t lifetime_gone_by(const struct address_lifetime *l, uint64_t ends_at)
{
    return mono_later(lifetime_put_by(l, ends_at), l->put_at) + lifetime_linger_ms(l);
}

/* Returns when to add or refresh the address next, or UINT64_MAX if the lease is too short for
 * that. If the lease is not renewed, one last refresh uses the rest of it. */
static uint64_t next_put(const struct address_lifetime *l, uint64_t ends_at, uint64_t now)
{
    uint64_t put_by = lifetime_put_by(l, ends_at), last = mono_left(LAST_PUT_MS, put_by);
    uint64_t at = mono_earlier(l->put_at + length_ms(l) / PUTS_PER_LIFETIME, l->announce_at);

    if (now >= put_by || l->put_at >= last) {
        return UINT64_MAX;
    }
    return l->put_at ? mono_earlier(at, last) : now;
}

/* Returns the time at which raftctl removes the address, or UINT64_MAX if it is not set. raftctl
 * does not leave this to the kernel, whose timer stands still while the machine sleeps. */
uint64_t lifetime_remove_at(const struct address_lifetime *l, uint64_t ends_at)
{
    const uint64_t silent_at = l->margin_ms ? mono_left(l->margin_ms, ends_at) : UINT64_MAX;

    return l->put_at ? mono_earlier(l->put_at + length_ms(l), silent_at) : UINT64_MAX;
}

enum lifetime_step lifetime_step(const struct address_lifetime *l, uint64_t ends_at, uint64_t now)
{
    if (now >= next_put(l, ends_at, now)) {
        return LIFETIME_PUT;
    }
    return now >= lifetime_remove_at(l, ends_at) ? LIFETIME_REMOVE : LIFETIME_WAIT;
}

uint64_t lifetime_due(const struct address_lifetime *l, uint64_t ends_at, uint64_t now)
{
    return mono_earlier(next_put(l, ends_at, now), lifetime_remove_at(l, ends_at));
}

bool lifetime_record_put(struct address_lifetime *l, bool is_new, uint64_t now)
{
    l->put_at = now;
    if (!is_new && now < l->announce_at) {
        return false;
    }
    l->announce_ms = is_new ? ANNOUNCE_MS_MIN : min_u64(2 * l->announce_ms, ANNOUNCE_MS_MAX);
    l->announce_at = now + l->announce_ms;
    return true;
}
