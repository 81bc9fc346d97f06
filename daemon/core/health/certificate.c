#include "core/health/certificate.h"

#include <stddef.h>

enum {
    DAY_S = 24 * 60 * 60,
    RENEW_S = 14 * DAY_S,
    CA_WARNING_S = 30 * DAY_S, /* changing the CA takes several steps on each member */
    /* Agents usually renew a certificate when a half or a third of its lifetime is left, so the
     * thresholds are at most these fractions of the lifetime. raftd.rules.yml repeats the first. */
    WARNING_PART = 4,
    CRITICAL_PART = 12,
};

/* Returns true if a certificate has expired, or if its remaining time is below both `limit_s` and
 * its lifetime divided by `part`. */
static bool expires_within(struct certificate_dates dates, int64_t now, int64_t limit_s,
                           int64_t part)
{
    const int64_t left = dates.valid_until - now;

    return left <= 0 || (left < limit_s && left < (dates.valid_until - dates.valid_from) / part);
}

bool certificate_needs_renewal(struct certificate_dates dates, int64_t now)
{
    return expires_within(dates, now, RENEW_S, WARNING_PART);
}

/* Determines which expiry warnings apply to the loaded certificates. A renewal is not advised if a
 * reload is enough, or if the CA has to be changed first. The threshold for loading a new
 * certificate does not scale with the lifetime, so that a one-day certificate is loaded as soon as
 * its agent has written it. */
struct certificate_status certificate_evaluate(const struct certificate_facts *f)
{
    const bool is_last_day = expires_within(f->node_certificate, f->now, DAY_S, CRITICAL_PART) ||
                             expires_within(f->last_expiring_ca, f->now, DAY_S, CRITICAL_PART);

    return (struct certificate_status){
        .expires_soon = certificate_needs_renewal(f->node_certificate, f->now) && !is_last_day &&
                        f->expiry_after_reload <= f->node_certificate.valid_until &&
                        !certificate_needs_renewal(f->first_expiring_ca, f->now),
        .is_last_day = is_last_day,
        .ca_expires_soon = expires_within(f->first_expiring_ca, f->now, CA_WARNING_S, WARNING_PART),
        .should_seek_replacement = f->node_certificate.valid_until - f->now < DAY_S,
    };
}

/* Returns why raftd must not load a new certificate by itself, or NULL. Another CA is refused,
 * because the other members may not trust it yet. Fewer host names are accepted only after the old
 * certificate has expired, because they fail some clients, while an expired certificate fails
 * all. */
const char *certificate_load_obstacle(const struct certificate_facts *f,
                                      const struct certificate_successor *next)
{
    if (!next->has_same_signer) {
        return "is of another CA";
    }
    if (next->valid_until <= f->node_certificate.valid_until) {
        return "lasts no longer";
    }
    return next->lacks_host_names && f->now < f->node_certificate.valid_until
               ? "lacks host names of the old one"
               : NULL;
}
