/* Applies [api] allow: finds the account that owns the client's end of each TCP connection, and
 * reports to the port whether that client may use it.
 *
 * A directory server may be slow, so a background job looks up the name and the groups of an
 * account while its connections wait. Results are cached for a short time, because accounts and
 * groups change while raftd runs. If a lookup fails or hangs, the last result stays in force, so
 * that an outage of the directory does not lock out an application. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/accounts.h"
#include "base/log.h"
#include "ports/owners/tcp.h"
#include "raftd/internal.h"
#include "raftd/server/background_job.h"

enum {
    CACHE_ROWS = 64,
    CACHE_MS = 3000,
    FIRST_LOOKUP_MS = 5000, /* the wait for an account that has no cached result */
    WAITING_MAX = 4096,
};

struct account_lookup { /* the background job */
    struct credentials owner;
    struct account account;
    int code; /* of accounts_user() */
};

struct cached_decision {
    uid_t uid;
    bool is_allowed;
    mono_ms at; /* time of the lookup; 0 if the entry is free */
};

struct waiting_client {
    int fd;
    uid_t uid;
    mono_ms until;
};

struct api_allow {
    struct background_job *job;
    struct account_lookup lookup;
    struct cached_decision cache[CACHE_ROWS];
    struct waiting_client waiting[WAITING_MAX];
    uint32_t waiting_count;
    struct log_limit log_limit;
};

static void resolve_account(void *job)
{
    struct account_lookup *l = job;

    l->code = accounts_user(NULL, l->owner.uid, &l->account);
    if (l->code == 0) {
        l->owner.gid = l->account.group;
        l->owner.groups = accounts_groups_of(&l->account, &l->owner.groups_count);
    }
}

/* Returns true if the account is listed in [api] allow or is privileged. `name` is NULL if only the
 * uid is known. */
static bool is_allowed(const struct server *s, const struct credentials *owner, const char *name)
{
    const struct application_list *listed = &s->config->api_allow;
    struct credentials_policy policy = raftd_group_policy(s);

    for (uint32_t i = 0; i < listed->count; i++) {
        uint64_t number;

        if (units_parse_number(listed->names[i], 0, UINT32_MAX, &number) == 0
                ? number == owner->uid
                : name && strcmp(listed->names[i], name) == 0) {
            return true;
        }
    }
    policy.group_set &= name != NULL;
    return credentials_allow(owner, &policy, ADMIN_CHANGE);
}

/* ---- The cache ---- */

static struct cached_decision *cached(struct api_allow *a, uid_t uid)
{
    for (struct cached_decision *r = a->cache; r < a->cache + CACHE_ROWS; r++) {
        if (r->at && r->uid == uid) {
            return r;
        }
    }
    return NULL;
}

static struct cached_decision *oldest(struct api_allow *a)
{
    struct cached_decision *found = a->cache;

    for (struct cached_decision *r = a->cache; r < a->cache + CACHE_ROWS; r++) {
        found = r->at < found->at ? r : found;
    }
    return found;
}

static void take_lookup(struct server *s)
{
    struct account_lookup *l = &s->allow->lookup;
    struct cached_decision *last = cached(s->allow, l->owner.uid);
    const bool allowed =
        l->code ? last && last->is_allowed : is_allowed(s, &l->owner, l->account.name);

    *(last ? last : oldest(s->allow)) = (struct cached_decision){l->owner.uid, allowed, s->now};
    credentials_done(&l->owner);
}

/* ---- Clients ---- */

/* Rejects the client on `fd` and logs a rate-limited warning. `uid` is NULL if its account is
 * unknown. */
static void deny(struct server *s, int fd, const uid_t *uid)
{
    uint32_t suppressed;

    if (log_limit_allows(&s->allow->log_limit, uid ? *uid + 2ULL : 1, mono_now_ms(), &suppressed)) {
        if (uid) {
            log_warning("api", "the account of a client is not in [api] allow",
                        LOG_U64("uid", *uid), LOG_U64("suppressed", suppressed));
        } else {
            log_warning("api", "the account of a client is unknown, so [api] allow excludes it",
                        LOG_U64("suppressed", suppressed));
        }
    }
    api_accept_client(s->api, fd, false);
}

/* Accepts or rejects a client by the cached result for its account. Returns false if the client has
 * to wait for a lookup instead. */
static bool decide_client(struct server *s, const struct waiting_client *c, mono_ms now)
{
    const struct cached_decision *last = cached(s->allow, c->uid);

    if (now < c->until && !(last && now < last->at + CACHE_MS)) {
        return false;
    }
    if (last && last->is_allowed) {
        api_accept_client(s->api, c->fd, true);
    } else {
        deny(s, c->fd, &c->uid);
    }
    return true;
}

void raftd_allow_screen(void *server, int fd)
{
    struct server *s = server;
    struct api_allow *a = s->allow;
    const mono_ms now = mono_now_ms();
    struct waiting_client c = {.fd = fd};

    if (!tcp_find_client_user(fd, &c.uid)) {
        deny(s, fd, NULL);
    } else if (is_allowed(s, &(struct credentials){.uid = c.uid}, NULL)) {
        api_accept_client(s->api, fd, true);
    } else {
        const mono_ms wait_ms = cached(a, c.uid) ? BACKGROUND_JOB_HANGS_MS : FIRST_LOOKUP_MS;

        c.until = a->waiting_count < WAITING_MAX ? now + wait_ms : now;
        if (!decide_client(s, &c, now)) {
            a->waiting[a->waiting_count++] = c;
        }
    }
}

void raftd_allow_turn(struct server *s)
{
    struct api_allow *a = s->allow;
    uint32_t kept = 0;

    if (!a) {
        return;
    }
    if (background_job_collect(a->job, 0)) {
        take_lookup(s);
    }
    for (uint32_t i = 0; i < a->waiting_count; i++) {
        if (!decide_client(s, &a->waiting[i], s->now)) {
            a->waiting[kept++] = a->waiting[i];
        }
    }
    a->waiting_count = kept;
    if (kept && !background_job_is_busy(a->job)) {
        a->lookup.owner.uid = a->waiting[0].uid;
        background_job_begin(a->job);
    }
}

mono_ms raftd_allow_due(const struct server *s)
{
    mono_ms due = UINT64_MAX;

    for (uint32_t i = 0; s->allow && i < s->allow->waiting_count; i++) {
        due = mono_earlier(due, s->allow->waiting[i].until);
    }
    return due;
}

/* ---- Opening and closing ---- */

void raftd_allow_open(struct server *s)
{
    s->allow = mem_zalloc(sizeof *s->allow);
    s->allow->job = background_job_open(s->base, "raftd-allow", resolve_account, &s->allow->lookup);
}

void raftd_allow_close(struct server *s)
{
    struct api_allow *a = s->allow;

    for (uint32_t i = 0; a && i < a->waiting_count; i++) {
        (void)close(a->waiting[i].fd);
    }
    if (a && background_job_close(a->job, BACKGROUND_JOB_HANGS_MS)) {
        credentials_done(&a->lookup.owner);
        mem_free(a);
    }
    s->allow = NULL;
}

void raftd_allow_advise(const struct config *config, const char *path, struct buf *out)
{
    for (uint32_t i = 0; i < config->api_allow.count; i++) {
        const char *name = config->api_allow.names[i];
        struct account account;
        uint64_t number;

        if (units_parse_number(name, 0, UINT32_MAX, &number) &&
            accounts_user(name, 0, &account) == -ENOENT) {
            config_put_place(config, path, "api", "allow", out);
            buf_printf(out, "warning: this host has no account \"%s\" yet. Check the spelling\n",
                       name);
        }
    }
}
