/* Admits connections, and decides which may stay as sidecars (residents) and which are only
 * overflow connections for short commands. */
#include <inttypes.h>
#include <stdio.h>

#include "base/err.h"
#include "base/minmax.h"
#include "ports/admin/internal.h"

enum {
    /* One for the connection, two for its control group, and one for a holder that reconnects. */
    DESCRIPTORS_PER_SIDECAR = 4,
    WATCHES_PER_SIDECAR = 2,
    WATCHES_MIN = 10000,
};

/* ---- Limits ---- */

static uint32_t sidecars_max(const struct admin_config *config)
{
    const uint64_t fit =
        client_limit_usable_fds(config->open_files_limit) / DESCRIPTORS_PER_SIDECAR;

    return (uint32_t)min_u64(config->sidecars_max, max_u64(fit, ADMIN_SIDECARS_MIN));
}

uint32_t admin_watches_max(const struct admin_config *config)
{
    return max_u32(WATCHES_PER_SIDECAR * config->sidecars_max, WATCHES_MIN);
}

void admission_init(struct admin *a, const struct admin_config *config)
{
    static const char raise[] = "raise [admin] max_sidecars";
    struct admin_admission *p = &a->admission;
    const uint32_t most = sidecars_max(config);

    TAILQ_INIT(&p->overflow_conns);
    p->descriptors_max = client_limit_usable_fds(config->open_files_limit);
    p->sidecar_limit_advice = most == config->sidecars_max ? raise : CLIENT_LIMIT_DESCRIPTORS;
    p->limits[ADMIN_LIMIT_SIDECARS] =
        (struct client_limit){"sidecars", p->sidecar_limit_advice, most, 0};
    p->limits[ADMIN_LIMIT_USER] =
        (struct client_limit){"sidecars_of_user", p->sidecar_limit_advice, most - most / 2, 0};
    p->limits[ADMIN_LIMIT_COMMANDS] =
        (struct client_limit){"commands", "find the clients that keep so many connections (ss -xp)",
                              ADMIN_OVERFLOW_MAX, 0};
    p->limits[ADMIN_LIMIT_WATCHES] =
        (struct client_limit){"watches", raise, admin_watches_max(config), 0};
}

const struct client_limit *admin_limits(const struct admin *a)
{
    return a->admission.limits;
}

void admission_report_limit(struct admin *a, enum admin_limit limit)
{
    client_limit_record_reached(&a->admission.limits[limit], "admin", mono_now_ms());
}

/* ---- Counts ---- */

static struct admin_conn_counts *counts_of_user(struct admin_conn *c)
{
    return &c->admin->admission.counts_by_uid[c->credentials.uid % ADMIN_USERS];
}

static void adjust_counts(struct admin_conn *c, uint32_t more)
{
    struct admin_conn_counts *all = &c->admin->admission.total_counts, *own = counts_of_user(c);

    *(c->is_overflow ? &all->overflow : &all->regular) += more;
    *(c->is_overflow ? &own->overflow : &own->regular) += c->is_privileged ? 0 : more;
}

static void count_new_connection(struct admin_conn *c, bool is_overflow)
{
    c->is_overflow = is_overflow;
    adjust_counts(c, 1);
    if (is_overflow) {
        TAILQ_INSERT_TAIL(&c->admin->admission.overflow_conns, c, overflow_link);
    }
}

void admission_remove_conn(struct admin_conn *c)
{
    adjust_counts(c, UINT32_MAX);
    if (c->is_overflow) {
        TAILQ_REMOVE(&c->admin->admission.overflow_conns, c, overflow_link);
    }
}

void admission_set_privileged(struct admin_conn *c, bool may_change)
{
    adjust_counts(c, UINT32_MAX);
    c->is_privileged = may_change;
    adjust_counts(c, 1);
}

/* Returns how much of a limit applies to this connection. An eighth of each limit is reserved for
 * privileged users. */
static uint64_t limit_for_conn(const struct admin_conn *c, enum admin_limit limit)
{
    const uint64_t all = c->admin->admission.limits[limit].value;

    return c->is_privileged ? all : all - all / 8;
}

/* ---- Residents ---- */

/* Returns true if too few descriptors are left for another resident. A new descriptor has the
 * lowest free number, so a high number shows that other clients, such as those of the [api] port,
 * use the rest. */
static bool lacks_descriptors(const struct admin_conn *c)
{
    const struct admin_admission *p = &c->admin->admission;

    return (uint64_t)c->fd >= p->descriptors_max && p->total_counts.regular >= ADMIN_SIDECARS_MIN;
}

static bool user_is_at_sidecar_limit(struct admin_conn *c)
{
    return !c->is_privileged &&
           counts_of_user(c)->regular >= c->admin->admission.limits[ADMIN_LIMIT_USER].value;
}

/* Returns true if there is room for the connection as a resident. The limit is doubled for a client
 * that renews a lease, because after a restart, sidecars that were refused before may connect
 * sooner than the holders. */
static bool has_regular_slot(struct admin_conn *c, bool renews)
{
    const uint64_t most = limit_for_conn(c, ADMIN_LIMIT_SIDECARS) * (renews ? 2 : 1);

    return c->admin->admission.total_counts.regular < most && !user_is_at_sidecar_limit(c) &&
           !lacks_descriptors(c);
}

void admission_record_request(struct admin_conn *c, bool renews)
{
    if (c->is_overflow) {
        admission_remove_conn(c);
        count_new_connection(c, !has_regular_slot(c, renews));
    }
}

void admission_refuse_sidecar(struct admin_conn *c, uint64_t id)
{
    struct admin_admission *p = &c->admin->admission;
    const bool is_user = user_is_at_sidecar_limit(c);
    const enum admin_limit limit = is_user ? ADMIN_LIMIT_USER : ADMIN_LIMIT_SIDECARS;
    const bool has_no_descriptor = !is_user && p->total_counts.regular < limit_for_conn(c, limit);
    char why[ADMIN_REFUSAL_SIZE];

    p->limits[limit].advice =
        has_no_descriptor ? CLIENT_LIMIT_DESCRIPTORS : p->sidecar_limit_advice;
    admission_report_limit(c->admin, limit);
    (void)snprintf(why, sizeof why,
                   "raftd has no room for another sidecar%s, because %" PRIu32
                   " are connected: stop some, or %s and restart raftd",
                   is_user ? " of this user" : "",
                   is_user ? counts_of_user(c)->regular : p->total_counts.regular,
                   p->limits[limit].advice);
    /* the outcome of these calls would be unknown if the connection ended */
    if (c->calls_open > 0) {
        admin_conn_reply(c, id, -RD_ETOO_LARGE, why, "");
    } else {
        admin_conn_dismiss(c, -RD_ETOO_LARGE, why);
    }
}

/* ---- Overflow connections ---- */

static bool is_idle(const struct admin_conn *c)
{
    return !c->awaits_free && !c->is_closing && c->calls_open == 0 && c->in.size == 0 &&
           c->out.size == 0;
}

/* Closes the overflow connection that has been idle for the longest time, and returns false if none
 * is idle. A program may keep a connection open without ever identifying itself as a sidecar. */
static bool dismiss_idle_overflow(struct admin *a)
{
    struct admin_conn *c;

    TAILQ_FOREACH (c, &a->admission.overflow_conns, overflow_link) {
        if (is_idle(c)) {
            admin_conn_dismiss(c, -RD_ETOO_LARGE,
                               "raftd has too many connections, and closed this idle one: connect "
                               "again, or raise [admin] max_sidecars and restart raftd");
            return true;
        }
    }
    return false;
}

/* Returns the value of the limit that forbids this further overflow connection, or 0 if none
 * does. */
static uint64_t overflow_limit_reached(struct admin_conn *c)
{
    const uint64_t most = limit_for_conn(c, ADMIN_LIMIT_COMMANDS);

    if (!c->is_privileged && counts_of_user(c)->overflow >= ADMIN_OVERFLOW_PER_UID) {
        return ADMIN_OVERFLOW_PER_UID;
    }
    return c->admin->admission.total_counts.overflow >= most ? most : 0;
}

bool admission_admit(struct admin_conn *c, char why[ADMIN_REFUSAL_SIZE])
{
    const bool is_overflow = !has_regular_slot(c, false);
    const uint64_t limit = is_overflow ? overflow_limit_reached(c) : 0;

    if (limit) {
        admission_report_limit(c->admin, ADMIN_LIMIT_COMMANDS);
    }
    if (limit && !(c->is_privileged && dismiss_idle_overflow(c->admin))) {
        (void)snprintf(why, ADMIN_REFUSAL_SIZE,
                       "%" PRIu64 " admin connections are open beyond those of sidecars, the "
                       "limit: close some first",
                       limit);
        return false;
    }
    count_new_connection(c, is_overflow);
    return true;
}
