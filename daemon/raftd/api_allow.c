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
    struct credentials credentials;
    struct account account;
    int code; /* of accounts_find_user() */
};

struct cached_allow_decision {
    uid_t uid;
    bool is_allowed;
    mono_ms decided_at; /* time of the lookup; 0 if the entry is free */
};

struct waiting_client {
    int fd;
    uid_t uid;
    mono_ms lookup_deadline;
};

struct api_allow {
    struct background_job *lookup_job;
    struct account_lookup lookup;
    struct cached_allow_decision decision_cache[CACHE_ROWS];
    struct waiting_client waiting_clients[WAITING_MAX];
    uint32_t waiting_count;
    struct log_limit log_limit;
};

static void resolve_account(void *job)
{
    struct account_lookup *l = job;

    l->code = accounts_find_user(NULL, l->credentials.uid, &l->account);
    if (l->code == 0) {
        l->credentials.gid = l->account.gid;
        l->credentials.groups =
            accounts_list_user_groups(&l->account, &l->credentials.groups_count);
    }
}

/* Returns true if the account is listed in [api] allow or is privileged. `name` is NULL if only the
 * uid is known. */
static bool is_account_allowed(const struct server *s, const struct credentials *owner,
                               const char *name)
{
    const struct application_list *listed = &s->config->api_allowed_accounts;
    struct credentials_policy policy = raftd_privilege_policy(s);

    for (uint32_t i = 0; i < listed->count; i++) {
        uint64_t number;

        if (units_parse_number(listed->names[i], 0, UINT32_MAX, &number) == 0
                ? number == owner->uid
                : name && strcmp(listed->names[i], name) == 0) {
            return true;
        }
    }
    policy.has_admin_group &= name != NULL;
    return credentials_allow(owner, &policy, ADMIN_CHANGE);
}

/* ---- The cache ---- */

static struct cached_allow_decision *find_cached_decision(struct api_allow *a, uid_t uid)
{
    for (struct cached_allow_decision *r = a->decision_cache; r < a->decision_cache + CACHE_ROWS;
         r++) {
        if (r->decided_at && r->uid == uid) {
            return r;
        }
    }
    return NULL;
}

static struct cached_allow_decision *oldest_cached_decision(struct api_allow *a)
{
    struct cached_allow_decision *found = a->decision_cache;

    for (struct cached_allow_decision *r = a->decision_cache; r < a->decision_cache + CACHE_ROWS;
         r++) {
        found = r->decided_at < found->decided_at ? r : found;
    }
    return found;
}

static void cache_lookup_result(struct server *s)
{
    struct account_lookup *l = &s->api_allowlist->lookup;
    struct cached_allow_decision *last = find_cached_decision(s->api_allowlist, l->credentials.uid);
    const bool allowed = l->code ? last && last->is_allowed
                                 : is_account_allowed(s, &l->credentials, l->account.name);

    *(last ? last : oldest_cached_decision(s->api_allowlist)) =
        (struct cached_allow_decision){l->credentials.uid, allowed, s->now};
    credentials_done(&l->credentials);
}

/* ---- Clients ---- */

/* Rejects the client on `fd` and logs a rate-limited warning. `uid` is NULL if its account is
 * unknown. */
static void deny_client(struct server *s, int fd, const uid_t *uid)
{
    uint32_t suppressed;

    if (log_limit_allows(&s->api_allowlist->log_limit, uid ? *uid + 2ULL : 1, mono_now_ms(),
                         &suppressed)) {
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
static bool try_decide_client_access(struct server *s, const struct waiting_client *c, mono_ms now)
{
    const struct cached_allow_decision *last = find_cached_decision(s->api_allowlist, c->uid);

    if (now < c->lookup_deadline && !(last && now < last->decided_at + CACHE_MS)) {
        return false;
    }
    if (last && last->is_allowed) {
        api_accept_client(s->api, c->fd, true);
    } else {
        deny_client(s, c->fd, &c->uid);
    }
    return true;
}

void raftd_allowlist_check_client(void *server, int fd)
{
    struct server *s = server;
    struct api_allow *a = s->api_allowlist;
    const mono_ms now = mono_now_ms();
    struct waiting_client c = {.fd = fd};

    if (!tcp_find_client_user(fd, &c.uid)) {
        deny_client(s, fd, NULL);
    } else if (is_account_allowed(s, &(struct credentials){.uid = c.uid}, NULL)) {
        api_accept_client(s->api, fd, true);
    } else {
        const mono_ms wait_ms =
            find_cached_decision(a, c.uid) ? BACKGROUND_JOB_HANGS_MS : FIRST_LOOKUP_MS;

        c.lookup_deadline = a->waiting_count < WAITING_MAX ? now + wait_ms : now;
        if (!try_decide_client_access(s, &c, now)) {
            a->waiting_clients[a->waiting_count++] = c;
        }
    }
}

void raftd_allowlist_turn(struct server *s)
{
    struct api_allow *a = s->api_allowlist;
    uint32_t kept = 0;

    if (!a) {
        return;
    }
    if (background_job_collect(a->lookup_job, 0)) {
        cache_lookup_result(s);
    }
    for (uint32_t i = 0; i < a->waiting_count; i++) {
        if (!try_decide_client_access(s, &a->waiting_clients[i], s->now)) {
            a->waiting_clients[kept++] = a->waiting_clients[i];
        }
    }
    a->waiting_count = kept;
    if (kept && !background_job_is_busy(a->lookup_job)) {
        a->lookup.credentials.uid = a->waiting_clients[0].uid;
        background_job_begin(a->lookup_job);
    }
}

mono_ms raftd_allowlist_due(const struct server *s)
{
    mono_ms due = UINT64_MAX;

    for (uint32_t i = 0; s->api_allowlist && i < s->api_allowlist->waiting_count; i++) {
        due = mono_earlier(due, s->api_allowlist->waiting_clients[i].lookup_deadline);
    }
    return due;
}

/* ---- Opening and closing ---- */

void raftd_allowlist_open(struct server *s)
{
    s->api_allowlist = mem_zalloc(sizeof *s->api_allowlist);
    s->api_allowlist->lookup_job =
        background_job_open(s->base, "raftd-allow", resolve_account, &s->api_allowlist->lookup);
}

void raftd_allowlist_close(struct server *s)
{
    struct api_allow *a = s->api_allowlist;

    for (uint32_t i = 0; a && i < a->waiting_count; i++) {
        (void)close(a->waiting_clients[i].fd);
    }
    if (a && background_job_close(a->lookup_job, BACKGROUND_JOB_HANGS_MS)) {
        credentials_done(&a->lookup.credentials);
        mem_free(a);
    }
    s->api_allowlist = NULL;
}

void raftd_warn_of_unknown_accounts(const struct config *config, const char *path, struct buf *out)
{
    for (uint32_t i = 0; i < config->api_allowed_accounts.count; i++) {
        const char *name = config->api_allowed_accounts.names[i];
        struct account account;
        uint64_t number;

        if (units_parse_number(name, 0, UINT32_MAX, &number) &&
            accounts_find_user(name, 0, &account) == -ENOENT) {
            config_put_error_prefix(config, path, "api", "allow", out);
            buf_printf(out, "warning: this host has no account \"%s\" yet. Check the spelling\n",
                       name);
        }
    }
}
