/* The certificates of [tls]: read at the start and at a reload, and described in the hello. */

#include <errno.h>
#include <string.h>

#include "base/err.h"
#include "base/log.h"
#include "raftd/internal.h"

enum {
    CERTS_REPORT_MS = 1000,
    CERTS_SKEW_S = 10, /* time for a member to report that its certificate has expired */
};

static void put_tls_file_error(const struct config *files, const char *path, enum tls_file which,
                               const char *why, struct buf *errors)
{
    static const char *const keys[] = {
        [TLS_CERT] = "cert", [TLS_KEY] = "key", [TLS_CA] = "ca", [TLS_CLIENT_CA] = "client_ca"};

    config_put_error_prefix(files, path, which == TLS_CLIENT_CA ? "api" : "tls", keys[which],
                            errors);
    buf_printf(errors, "%s\n", why);
}

int raftd_certs_load(const struct config *files, const struct config *names, const char *client_ca,
                     const char *path, struct buf *errors, struct tls_context **out)
{
    const struct tls_files these = {.cert = files->tls_cert,
                                    .key = files->tls_key,
                                    .ca = files->tls_ca,
                                    .client_ca = client_ca,
                                    .cluster =
                                        (names->cluster_name[0] ? names : files)->cluster_name,
                                    .id = names->node_id};
    enum tls_file which = TLS_CERT;
    struct buf why = BUF_INIT;

    *out = NULL;
    int code = files->tls_cert[0] ? tls_context_new(&these, out, &which, &why) : 0;
    if (code) {
        put_tls_file_error(files, path, which, buf_str(&why), errors);
    }
    buf_done(&why);
    return code;
}

/* Returns the file that would make a connection fail now, or TLS_FILES if none would. The reason in
 * `why` includes the current date, which shows whether the clock is the cause. */
enum tls_file raftd_certs_find_bad_file(const struct tls_context *x, struct buf *why)
{
    const struct tls_validity_times times = tls_context_validity_times(x);
    const int64_t now = (int64_t)(mono_wall_ms() / 1000);

    if (now < times.cert_valid_from || now >= times.cert_expires_at) {
        const bool is_early = now < times.cert_valid_from;

        buf_printf(why, "it %s %s, and the clock of this host shows %s",
                   is_early ? "is not valid yet. It begins on" : "has expired. It ended on",
                   show_format_date(is_early ? times.cert_valid_from : times.cert_expires_at).text,
                   show_format_date(now).text);
        return TLS_CERT;
    }
    const char *refusal = tls_context_verify_error(x); /* a CA may have expired */
    if (refusal) {
        buf_put_str(why, refusal);
        return TLS_CA;
    }
    return tls_context_has_useless_key(x, why) ? TLS_KEY : TLS_FILES;
}

int raftd_certs_check_usable(const struct tls_context *x, const struct config *files,
                             const char *path, struct buf *errors)
{
    struct buf why = BUF_INIT;
    const enum tls_file which = raftd_certs_find_bad_file(x, &why);

    if (which != TLS_FILES) {
        put_tls_file_error(files, path, which, buf_str(&why), errors);
    }
    buf_done(&why);
    return which == TLS_FILES ? 0 : -RD_ECONFIG;
}

static void put_tls_file_warnings(const struct tls_context *x, const struct config *config,
                                  const char *path, struct buf *out)
{
    static const struct {
        bool (*applies)(const struct tls_context *x, enum tls_file file, struct buf *why);
        enum tls_file file;
    } warnings[] = {{tls_context_ignores_revocations, TLS_CA},
                    {tls_context_ignores_revocations, TLS_CLIENT_CA},
                    {tls_context_has_needless_root, TLS_CA},
                    {tls_context_has_needless_root, TLS_CLIENT_CA}};
    struct buf why = BUF_INIT;

    buf_put_str(&why, "warning: ");
    const size_t head = why.size;
    const enum tls_file faulty = raftd_certs_find_bad_file(x, &why);
    if (faulty != TLS_FILES) {
        put_tls_file_error(config, path, faulty, buf_str(&why), out);
    }
    for (size_t i = 0; i < sizeof warnings / sizeof warnings[0]; i++) {
        why.size = head;
        if (warnings[i].applies(x, warnings[i].file, &why)) {
            put_tls_file_error(config, path, warnings[i].file, buf_str(&why), out);
        }
    }
    buf_done(&why);
}

void raftd_certs_put_warnings(const struct config *config, const char *path, struct buf *out)
{
    struct tls_context *x = NULL;
    struct buf ignored = BUF_INIT;

    if (raftd_certs_load(config, config, config->api_client_ca, path, &ignored, &x) == 0 && x) {
        put_tls_file_warnings(x, config, path, out);
    }
    tls_context_unref(x);
    buf_done(&ignored);
    if ((config->http_https || config->api_https) &&
        !tls_name_is_valid_host(config->cluster_name)) {
        buf_printf(
            out,
            "%s: warning: cluster.name is \"%s\": with %s.https, clients written in Go, such as "
            "Prometheus, refuse certificates of this name; they accept letters, digits, - _ ~ and "
            "single dots between them\n",
            path, config->cluster_name, config->http_https ? "http" : "api");
    }
}

int raftd_certs_open(struct server *s)
{
    struct buf errors = BUF_INIT;
    int code =
        raftd_certs_load(s->config, s->config, NULL, s->config_source->path, &errors, &s->certs);

    /* the files were valid when the configuration was checked, so they are being replaced */
    if (code) {
        log_error("raftd", "cannot start", LOG_STR("why", buf_str(&errors)));
        code = -EAGAIN;
    } else if (s->certs && mono_wall_ms() / 1000 <
                               (uint64_t)tls_context_validity_times(s->certs).cert_valid_from) {
        log_error("raftd", "the certificate is not valid yet: compare the clocks",
                  LOG_STR("option", "tls.cert"));
    }
    buf_done(&errors);
    return code;
}

/* ---- Reload ---- */

static bool has_member_without_tls(const struct server *s)
{
    const struct raft_membership *m = raft_membership(node_raft(s->node));

    for (uint32_t i = 0; i < m->members_count; i++) {
        const raft_id id = m->members[i].id;

        if (net_link_lacks_tls(s->net, id) &&
            node_member_tls(s->node, id).mode < PEER_TLS_OPTIONAL) {
            return true;
        }
    }
    return false;
}

bool raftd_certs_need_restart(const struct server *s, const struct config *fresh)
{
    if (!fresh->tls_cert[0]) {
        return s->certs != NULL;
    }
    return !fresh->tls_optional && (!s->certs || has_member_without_tls(s));
}

/* Returns true if a reload may accept `x` only if connections with it would work. A node may start
 * with a certificate that peers refuse, because it has no other, but a reload never replaces a
 * working certificate with an unusable one. */
static bool needs_usability_check(const struct server *s, const struct tls_context *x)
{
    return !s->certs ||
           tls_context_file_hash(x, TLS_CERT) != tls_context_file_hash(s->certs, TLS_CERT) ||
           (!tls_context_equals(x, s->certs) && !tls_context_verify_error(s->certs));
}

int raftd_certs_check_reloaded(struct server *s, struct raftd_config_read *read, struct buf *errors,
                               struct tls_context **out)
{
    struct tls_context *x = read->reload_data.certs;

    *out = NULL;
    if (raftd_certs_need_restart(s, &read->fresh)) {
        return 0;
    }
    if (read->reload_data.certs_errors.size) {
        return buf_fail(errors, -RD_ECONFIG, "%s", buf_str(&read->reload_data.certs_errors));
    }
    if (x && needs_usability_check(s, x) &&
        raftd_certs_check_usable(x, &read->fresh, s->config_source->path, errors)) {
        return -RD_ECONFIG;
    }
    *out = x;
    read->reload_data.certs = NULL;
    return 0;
}

bool raftd_certs_apply(struct server *s, struct tls_context *x, const struct config *fresh)
{
    if (!x || (s->certs && tls_context_equals(x, s->certs) &&
               fresh->tls_optional == s->config->tls_optional)) {
        tls_context_unref(x);
        return false;
    }
    if (!s->config->cluster_name[0]) { /* a cluster without TLS may have had no name */
        memcpy(s->config->cluster_name, fresh->cluster_name, sizeof fresh->cluster_name);
    }
    tls_context_unref(s->certs);
    s->certs = x;
    s->cert_files = (struct server_cert_files){0};
    net_set_tls(s->net, x, fresh->tls_optional);
    monitor_set_tls(s->monitor, x);
    return true;
}

/* ---- What the other members learn ---- */

static bool clock_rejects_peer_cert(const struct server *s, uint64_t now)
{
    const struct raft_membership *m = raft_membership(node_raft(s->node));

    for (uint32_t i = 0; i < m->members_count; i++) {
        const struct peer_tls other = node_member_tls(s->node, m->members[i].id);
        const bool is_valid_there =
            other.fault == PEER_TLS_VALID || other.fault == PEER_TLS_WRONG_CLOCK;

        if (net_is_connected(s->net, m->members[i].id) && other.valid_until && is_valid_there &&
            (now < other.valid_from || now >= other.valid_until + CERTS_SKEW_S)) {
            return true;
        }
    }
    return false;
}

void raftd_certs_update_hello(struct server *s)
{
    const uint64_t now = mono_wall_ms() / 1000;
    struct peer_tls status = {.mode = PEER_TLS_OFF};

    if (s->certs) {
        status = tls_context_hello_info(s->certs, (int64_t)now);
        status.mode = s->config->tls_optional ? PEER_TLS_OPTIONAL : PEER_TLS_ON;
        if (!status.fault && clock_rejects_peer_cert(s, now)) {
            status.fault = PEER_TLS_WRONG_CLOCK;
        }
    }
    node_set_tls(s->node, &status);
    s->certs_report_at = s->now + CERTS_REPORT_MS;
}

mono_ms raftd_certs_report_due(const struct server *s)
{
    return s->certs ? s->certs_report_at : UINT64_MAX;
}
