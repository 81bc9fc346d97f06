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
    char *paths[TLS_CA + 1], *cluster_name;
    raft_id node_id;
    struct tls_context *active_tls, *active_api_tls; /* active_api_tls may be NULL */
    struct certificate_facts expiry_facts;
    bool serves_https;
    uint64_t stat_hash; /* hash_file_stats() the files while they are the loaded ones; else 0 */

    bool files_changed;
    struct buf load_error;          /* why a reload would refuse the files; empty if it would not */
    const char *auto_load_obstacle; /* the result of certificate_load_obstacle() */
    struct tls_context *renewed_tls, *renewed_api_tls; /* successors that may be loaded, or NULL */
};

/* ---- The background job ---- */

/* Returns a hash of the stat() results of the three files, or 0 if one of them is not a regular
 * file, on which open() might block forever. It follows symbolic links, because a certificate agent
 * may switch a link. */
static uint64_t hash_file_stats(char *const paths[TLS_CA + 1])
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
static struct tls_context *load_tls_context(const struct cert_poll *l,
                                            const struct tls_context *trust, struct buf *why)
{
    const struct tls_files files = {.cert = l->paths[TLS_CERT],
                                    .key = l->paths[TLS_KEY],
                                    .ca = l->paths[TLS_CA],
                                    .cluster = l->cluster_name,
                                    .id = l->node_id,
                                    .reuse_cas_from = trust};
    struct tls_context *x = NULL;
    enum tls_file which;

    return tls_context_new(&files, &x, &which, why) ? NULL : x;
}

static void compare_files_with_loaded(struct cert_poll *l)
{
    struct tls_context *x = load_tls_context(l, NULL, &l->load_error);

    l->files_changed = !x || !tls_context_equals(x, l->active_tls);
    if (x && l->files_changed && raftd_certs_find_bad_file(x, &l->load_error) == TLS_FILES) {
        l->expiry_facts.expiry_after_reload = tls_context_validity_times(x).cert_expires_at;
    }
    tls_context_unref(x);
}

/* Loads the certificate and key from the files, combined with the CAs of `old`. Returns NULL if
 * they may not replace those of `old`. */
static struct tls_context *load_renewed_cert(struct cert_poll *l, const struct tls_context *old)
{
    struct buf ignored = BUF_INIT;
    struct tls_context *x = load_tls_context(l, old, &ignored);
    const bool is_candidate =
        x && !tls_context_equals(x, old) && raftd_certs_find_bad_file(x, &ignored) == TLS_FILES;

    buf_done(&ignored);
    if (is_candidate) {
        const struct certificate_successor next = {
            .valid_until = tls_context_validity_times(x).cert_expires_at,
            .has_same_signer = tls_context_has_same_signer(x, old),
            .lacks_host_names = l->serves_https && tls_context_lacks_hosts_of(x, old)};

        l->auto_load_obstacle = certificate_load_obstacle(&l->expiry_facts, &next);
    }
    if (!is_candidate || l->auto_load_obstacle) {
        tls_context_unref(x);
        return NULL;
    }
    return x;
}

void raftd_cert_poll_run(struct cert_poll *l)
{
    const uint64_t stamp = hash_file_stats(l->paths);

    if (stamp == 0) {
        l->files_changed = true;
        buf_put_str(&l->load_error, "one of them is not a regular file");
    } else if (stamp != l->stat_hash) {
        compare_files_with_loaded(l);
    }
    l->stat_hash = l->files_changed ? 0 : stamp;
    if (stamp && l->files_changed &&
        certificate_evaluate(&l->expiry_facts).should_seek_replacement) {
        l->renewed_tls = load_renewed_cert(l, l->active_tls);
        l->renewed_api_tls =
            l->renewed_tls && l->active_api_tls ? load_renewed_cert(l, l->active_api_tls) : NULL;
    }
}

/* ---- Expiry ---- */

static struct certificate_facts collect_expiry_facts(const struct server *s)
{
    const struct tls_validity_times times = tls_context_validity_times(s->certs);

    return (struct certificate_facts){
        .now = (int64_t)(mono_wall_ms() / 1000),
        .node_certificate = {times.cert_valid_from, times.cert_expires_at},
        .first_expiring_ca = {times.first_ca_valid_from, times.first_ca_expires_at},
        .last_expiring_ca = {times.last_ca_valid_from, times.last_ca_expires_at},
        .expiry_after_reload = s->cert_files.expiry_after_reload};
}

static void put_expiry_text(const char *what, int64_t until, int64_t now, struct buf *out)
{
    buf_printf(out, "%s %s on %s", what, now < until ? "expires" : "has expired. It ended",
               show_format_date(until).text);
}

static void report_expiry(struct server *s)
{
    const struct certificate_facts f = collect_expiry_facts(s);
    const struct certificate_status v = certificate_evaluate(&f);
    struct buf own = BUF_INIT, ca = BUF_INIT;

    if (v.is_last_day && f.last_expiring_ca.valid_until <= f.node_certificate.valid_until) {
        put_expiry_text("its CA", f.last_expiring_ca.valid_until, f.now, &own);
    } else {
        put_expiry_text("its certificate", f.node_certificate.valid_until, f.now, &own);
    }
    if (s->cert_files.auto_load_obstacle) {
        buf_printf(&own, ". The new certificate %s, so raftd does not load it by itself",
                   s->cert_files.auto_load_obstacle);
    }
    put_expiry_text("a CA in its tls.ca", f.first_expiring_ca.valid_until, f.now, &ca);
    node_set_finding(s->node, PROBLEM_CERTIFICATE_EXPIRES, v.expires_soon ? buf_str(&own) : NULL);
    node_set_finding(s->node, PROBLEM_CERTIFICATE_LAST_DAY, v.is_last_day ? buf_str(&own) : NULL);
    node_set_finding(s->node, PROBLEM_CA_EXPIRES, v.ca_expires_soon ? buf_str(&ca) : NULL);
    buf_done(&own);
    buf_done(&ca);
}

void raftd_cert_watch_turn(struct server *s)
{
    if (s->now >= raftd_certs_report_due(s)) {
        raftd_certs_update_hello(s);
        report_expiry(s);
    }
}

/* ---- Checks of the files, on the loop thread ---- */

int raftd_cert_watch_open(struct server *s)
{
    struct config *c = s->config;

    s->cert_files.stat_hash = hash_file_stats((char *const[]){c->tls_cert, c->tls_key, c->tls_ca});
    return 0;
}

mono_ms raftd_cert_poll_due(const struct server *s)
{
    return s->certs && !s->stop_wanted ? s->cert_files.next_check_at : UINT64_MAX;
}

struct cert_poll *raftd_cert_poll_begin(struct server *s)
{
    const struct config *c = s->config;
    struct cert_poll *l = mem_alloc(sizeof *l);

    *l = (struct cert_poll){
        .paths = {mem_strdup(c->tls_cert), mem_strdup(c->tls_key), mem_strdup(c->tls_ca)},
        .cluster_name = mem_strdup(c->cluster_name),
        .node_id = c->node_id,
        .active_tls = tls_context_ref(s->certs),
        .active_api_tls = s->api_certs ? tls_context_ref(s->api_certs) : NULL,
        .expiry_facts = collect_expiry_facts(s),
        .serves_https = c->http_https || c->api_https,
        .stat_hash = s->cert_files.stat_hash};
    l->expiry_facts.expiry_after_reload = 0;
    return l;
}

static void apply_renewed_cert(struct server *s, struct cert_poll *l)
{
    (void)raftd_certs_apply(s, l->renewed_tls, s->config);
    raftd_api_set_certs(s, l->renewed_api_tls);
    l->renewed_tls = NULL;
    s->cert_files = (struct server_cert_files){0}; /* the next check compares tls.ca */
    log_notice(
        "raftd", "loaded the new certificate, because the old one is at its end",
        LOG_STR("file", l->paths[TLS_CERT]),
        LOG_STR("not_after",
                show_format_date(tls_context_validity_times(s->certs).cert_expires_at).text));
}

static void report_changed_files(struct server *s, struct cert_poll *l)
{
    struct buf text = BUF_INIT;

    s->cert_files =
        (struct server_cert_files){.next_check_at = s->now + POLL_MS,
                                   .stat_hash = l->stat_hash,
                                   .expiry_after_reload = l->expiry_facts.expiry_after_reload,
                                   .auto_load_obstacle = l->auto_load_obstacle};
    if (l->load_error.size) {
        utf8_make_printable(l->load_error.data, l->load_error.size); /* the text contains paths */
        buf_printf(&text, "the files of [tls] have changed, and cannot be used: %s",
                   buf_str(&l->load_error));
    } else {
        buf_put_str(&text, "the files of [tls] have changed, and raftd still uses the old ones");
    }
    node_set_finding(s->node, PROBLEM_CERTIFICATE_NOT_LOADED,
                     l->files_changed ? buf_str(&text) : NULL);
    buf_done(&text);
}

void raftd_cert_poll_apply(struct server *s, struct cert_poll *l)
{
    if (l->renewed_tls && (l->renewed_api_tls || !l->active_api_tls)) {
        apply_renewed_cert(s, l);
    } else {
        report_changed_files(s, l);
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
    mem_free(l->cluster_name);
    tls_context_unref(l->active_tls);
    tls_context_unref(l->active_api_tls);
    tls_context_unref(l->renewed_tls);
    tls_context_unref(l->renewed_api_tls);
    buf_done(&l->load_error);
    mem_free(l);
}
