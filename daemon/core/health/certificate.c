#include "core/health/certificate.h"

#include <stddef.h>

enum {
    DAY_S = 24 * 60 * 60,
    RENEW_S = 14 * DAY_S,
    AUTHORITY_S = 30 * DAY_S, /* its change takes several steps on each member */
    LAST_PART = 4,
};

/* An agent may issue certificates for one day, and renew them when a third of that is left. So only
 * the last quarter of a short life is critical. */
static bool is_last_day(const struct certificate_facts *f)
{
    const int64_t left = f->until - f->now;

    return left <= 0 || (left < DAY_S && left < (f->until - f->from) / LAST_PART) ||
           f->last_authority_until - f->now < DAY_S;
}

/* A renewal is not advised if a reload is enough, or if the authority has to be changed first. */
struct certificate_verdict certificate_judge(const struct certificate_facts *f)
{
    const int64_t soon = f->now + RENEW_S;

    return (struct certificate_verdict){
        .expires = f->until < soon && !is_last_day(f) && f->reloaded_until <= f->until &&
                   f->first_authority_until >= soon,
        .is_last_day = is_last_day(f),
        .authority_expires = f->first_authority_until < f->now + AUTHORITY_S,
        .wants_successor = f->until - f->now < DAY_S,
    };
}

/* The other members may not trust another authority yet. A certificate with fewer host names fails
 * some clients, but one that has expired fails all of them. */
const char *certificate_obstacle(const struct certificate_facts *f,
                                 const struct certificate_successor *next)
{
    if (!next->has_same_signer) {
        return "is of another authority";
    }
    if (next->until <= f->until) {
        return "lasts no longer";
    }
    return next->lacks_hosts && f->now < f->until ? "lacks host names of the old one" : NULL;
}
