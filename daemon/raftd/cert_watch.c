/* Detects problems with the certificates: they expire, or the files of [tls] differ from the loaded
 * ones. On a certificate's last day, it loads the successor from these files.
 *
 * The files are checked by the background job of file_reader.c, so no reload can come between a
 * check and its result. While the files are the loaded ones, a check only calls stat(). */
#include <sys/stat.h>

#include "base/crc.h"
#include "base/log.h"
#include "base/utf8.h"
#include "core/health/certificate.h"
#include "raftd/internal.h"

enum { POLL_MS = 2000 };

struct cert_poll { /* one check of the files, done by the background job */
    char *paths[TLS_CA + 1], *cluster;
    raft_id id;
    struct tls_context *loaded, *loaded_api; /* loaded_api may be NULL */
    struct certificate_facts facts;
    bool serves_https;
    uint64_t stamp; /* stamp_of() the files while they are the loaded ones; else 0 */

    bool differs;
    struct buf why;       /* why a reload would refuse the files; empty if it would not */
    const char *obstacle; /* the result of certificate_obstacle() */
    struct tls_context *next, *next_api; /* successors that may be loaded, or NULL */
};

/* ---- The background job ---- */

/* Returns a hash of the stat() results of the three files, or 0 if one of them is not a regular
 * file, on which open() might block forever. It follows symbolic links, because a certificate agent
 * may switch a link. */
static uint64_t stamp_of(char *const paths[TLS_CA + 1])
{
    uint64_t stamp = 0;

    for (enum tls_file file = TLS_CERT; file <= TLS_CA; file++) {
        struct stat st = {0};

        if (stat(paths[file], &st) == 0 && !S_ISREG(st.st_mode)) {
            return 0;
        }
        const uint64_t facts[] = {st.st_dev, st.st_ino, (uint64_t)st.st_size,
                                  (uint64_t)st.st_ctim.tv_sec, (uint64_t)st.st_ctim.tv_nsec};
        stamp = hash64(stamp, facts, sizeof facts);
    }
    return stamp | 1;
}

/* Loads a TLS context from the files of [tls]. Returns NULL on failure, with the reason in
 * `why`. */
static struct tls_context *load(const struct cert_poll *l, const struct tls_context *trust,
                                struct buf *why)
{
    const struct tls_files files = {.cert = l->paths[TLS_CERT],
                                    .key = l->paths[TLS_KEY],
                                    .ca = l->paths[TLS_CA],
                                    .cluster = l->cluster,
                                    .id = l->id,
                                    .trust = trust};
    struct tls_context *x = NULL;
    enum tls_file which;

    return tls_context_new(&files, &x, &which, why) ? NULL : x;
}

static void compare_files(struct cert_poll *l)
{
    struct tls_context *x = load(l, NULL, &l->why);

    l->differs = !x || !tls_context_equals(x, l->loaded);
    if (x && l->differs && raftd_certs_put_fault(x, &l->why) == TLS_FILES) {
        l->facts.reloaded_until = tls_context_times(x).cert_until;
    }
    tls_context_unref(x);
}

/* Loads the certificate and key from the files, combined with the CAs of `old`. Returns NULL if
 * they may not replace those of `old`. */
static struct tls_context *load_successor(struct cert_poll *l, const struct tls_context *old)
{
    struct buf ignored = BUF_INIT;
    struct tls_context *x = load(l, old, &ignored);
    const bool is_candidate =
        x && !tls_context_equals(x, old) && raftd_certs_put_fault(x, &ignored) == TLS_FILES;

    buf_done(&ignored);
    if (is_candidate) {
        const struct certificate_successor next = {
            .until = tls_context_times(x).cert_until,
            .has_same_signer = tls_context_has_signer_of(x, old),
            .lacks_hosts = l->serves_https && tls_context_lacks_hosts_of(x, old)};

        l->obstacle = certificate_obstacle(&l->facts, &next);
    }
    if (!is_candidate || l->obstacle) {
        tls_context_unref(x);
        return NULL;
    }
    return x;
}

void raftd_cert_poll_run(struct cert_poll *l)
{
    const uint64_t stamp = stamp_of(l->paths);

    if (stamp == 0) {
        l->differs = true;
        buf_put_str(&l->why, "one of them is not a regular file");
    } else if (stamp != l->stamp) {
        compare_files(l);
    }
    l->stamp = l->differs ? 0 : stamp;
    if (stamp && l->differs && certificate_evaluate(&l->facts).wants_successor) {
        l->next = load_successor(l, l->loaded);
        l->next_api = l->next && l->loaded_api ? load_successor(l, l->loaded_api) : NULL;
    }
}

/* ---- Expiry ---- */

static struct certificate_facts facts_of(const struct server *s)
{
    const struct tls_times times = tls_context_times(s->certs);

    return (struct certificate_facts){.now = (int64_t)(mono_wall_ms() / 1000),
                                      .own = {times.cert_from, times.cert_until},
                                      .first_ca = {times.ca_from, times.ca_until},
                                      .last_ca = {times.last_ca_from, times.last_ca_until},
                                      .reloaded_until = s->cert_files.reloaded_until};
}

static void put_expiry(const char *what, int64_t until, int64_t now, struct buf *out)
{
    buf_printf(out, "%s %s on %s", what, now < until ? "expires" : "has expired. It ended",
               show_format_date(until).text);
}

static void report_expiry(struct server *s)
{
    const struct certificate_facts f = facts_of(s);
    const struct certificate_status v = certificate_evaluate(&f);
    struct buf own = BUF_INIT, ca = BUF_INIT;

    if (v.is_last_day && f.last_ca.until <= f.own.until) {
        put_expiry("its CA", f.last_ca.until, f.now, &own);
    } else {
        put_expiry("its certificate", f.own.until, f.now, &own);
    }
    if (s->cert_files.obstacle) {
        buf_printf(&own, ". The new certificate %s, so raftd does not load it by itself",
                   s->cert_files.obstacle);
    }
    put_expiry("a CA in its tls.ca", f.first_ca.until, f.now, &ca);
    node_set_finding(s->node, PROBLEM_CERTIFICATE_EXPIRES, v.expires ? buf_str(&own) : NULL);
    node_set_finding(s->node, PROBLEM_CERTIFICATE_LAST_DAY, v.is_last_day ? buf_str(&own) : NULL);
    node_set_finding(s->node, PROBLEM_CA_EXPIRES, v.ca_expires ? buf_str(&ca) : NULL);
    buf_done(&own);
    buf_done(&ca);
}

void raftd_cert_watch_turn(struct server *s)
{
    if (s->now >= raftd_certs_due(s)) {
        raftd_certs_update_hello(s);
        report_expiry(s);
    }
}

/* ---- Checks of the files, on the loop thread ---- */

int raftd_cert_watch_open(struct server *s)
{
    struct config *c = s->config;

    s->cert_files.stamp = stamp_of((char *const[]){c->tls_cert, c->tls_key, c->tls_ca});
    return 0;
}

mono_ms raftd_cert_poll_due(const struct server *s)
{
    return s->certs && !s->stop_wanted ? s->cert_files.poll_at : UINT64_MAX;
}

struct cert_poll *raftd_cert_poll_begin(struct server *s)
{
    const struct config *c = s->config;
    struct cert_poll *l = mem_alloc(sizeof *l);

    *l = (struct cert_poll){
        .paths = {mem_strdup(c->tls_cert), mem_strdup(c->tls_key), mem_strdup(c->tls_ca)},
        .cluster = mem_strdup(c->cluster_name),
        .id = c->node_id,
        .loaded = tls_context_ref(s->certs),
        .loaded_api = s->api_certs ? tls_context_ref(s->api_certs) : NULL,
        .facts = facts_of(s),
        .serves_https = c->http_https || c->api_https,
        .stamp = s->cert_files.stamp};
    l->facts.reloaded_until = 0;
    return l;
}

static void take_successor(struct server *s, struct cert_poll *l)
{
    (void)raftd_certs_apply(s, l->next, s->config);
    raftd_api_set_certs(s, l->next_api);
    l->next = NULL;
    s->cert_files = (struct server_cert_files){0}; /* the next check compares tls.ca */
    log_notice("raftd", "loaded the new certificate, because the old one is at its end",
               LOG_STR("file", l->paths[TLS_CERT]),
               LOG_STR("not_after", show_format_date(tls_context_times(s->certs).cert_until).text));
}

static void take_comparison(struct server *s, struct cert_poll *l)
{
    struct buf text = BUF_INIT;

    s->cert_files = (struct server_cert_files){.poll_at = s->now + POLL_MS,
                                               .stamp = l->stamp,
                                               .reloaded_until = l->facts.reloaded_until,
                                               .obstacle = l->obstacle};
    if (l->why.size) {
        utf8_make_printable(l->why.data, l->why.size); /* the text contains paths */
        buf_printf(&text, "the files of [tls] have changed, and cannot be used: %s",
                   buf_str(&l->why));
    } else {
        buf_put_str(&text, "the files of [tls] have changed, and raftd still uses the old ones");
    }
    node_set_finding(s->node, PROBLEM_CERTIFICATE_NOT_LOADED, l->differs ? buf_str(&text) : NULL);
    buf_done(&text);
}

void raftd_cert_poll_take(struct server *s, struct cert_poll *l)
{
    if (l->next && (l->next_api || !l->loaded_api)) {
        take_successor(s, l);
    } else {
        take_comparison(s, l);
    }
    raftd_certs_update_hello(s);
    report_expiry(s);
}

void raftd_cert_poll_free(struct cert_poll *l)
{
    if (!l) {
        return;
    }
    for (enum tls_file file = TLS_CERT; file <= TLS_CA; file++) {
        mem_free(l->paths[file]);
    }
    mem_free(l->cluster);
    tls_context_unref(l->loaded);
    tls_context_unref(l->loaded_api);
    tls_context_unref(l->next);
    tls_context_unref(l->next_api);
    buf_done(&l->why);
    mem_free(l);
}
