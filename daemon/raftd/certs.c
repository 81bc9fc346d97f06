/* The certificates of [tls]: read at the start and at a reload, and checked for expiry. */

#include "base/err.h"
#include "base/log.h"
#include "raftd/internal.h"

enum { CERTS_DAY_S = 24 * 60 * 60, CERTS_WARN_S = 14 * CERTS_DAY_S };

static void put_error(const struct config *files, const char *path, enum tls_file which,
                      const char *why, struct buf *errors)
{
    static const char *const keys[] = {
        [TLS_CERT] = "cert", [TLS_KEY] = "key", [TLS_CA] = "ca", [TLS_CLIENT_CA] = "client_ca"};

    config_put_place(files, path, which == TLS_CLIENT_CA ? "api" : "tls", keys[which], errors);
    buf_printf(errors, "%s\n", why);
}

int raftd_certs_load(const struct config *files, const struct config *names, const char *client_ca,
                     const char *path, struct buf *errors, struct tls_context **out)
{
    const struct tls_files these = {.cert = files->tls_cert,
                                    .key = files->tls_key,
                                    .ca = files->tls_ca,
                                    .client_ca = client_ca,
                                    .cluster = names->cluster_name,
                                    .id = names->node_id};
    enum tls_file which = TLS_CERT;
    struct buf why = BUF_INIT;

    *out = NULL;
    int code = files->tls_cert[0] ? tls_context_new(&these, out, &which, &why) : 0;
    if (code) {
        put_error(files, path, which, buf_str(&why), errors);
    }
    buf_done(&why);
    return code;
}

void raftd_certs_advise(const struct config *config, const char *path, struct buf *out)
{
    if ((config->http_https || config->api_https) && !tls_name_is_host(config->cluster_name)) {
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
    int code = raftd_certs_load(s->config, s->config, NULL, s->source->path, &errors, &s->certs);

    if (code) { /* they were correct when the configuration was checked */
        log_error("raftd", "cannot start", LOG_STR("why", buf_str(&errors)));
    }
    buf_done(&errors);
    return code;
}

/* ---- Reload ---- */

/* A node may start with a certificate that peers refuse, because it has no other one. A reload
 * never replaces a working certificate with such a one. */
static int check_times(const struct server *s, const struct tls_context *x,
                       const struct config *files, struct buf *errors)
{
    struct tls_times times = tls_context_times(x);
    int64_t now = (int64_t)(mono_wall_ms() / 1000);

    if (now >= times.cert_from && now < times.cert_until) {
        const char *why = tls_context_refused_now(x); /* an authority may have expired */
        if (why) {
            put_error(files, s->source->path, TLS_CA, why, errors);
        }
        return why ? -RD_ECONFIG : 0;
    }
    put_error(files, s->source->path, TLS_CERT,
              now < times.cert_from ? "it is not valid yet" : "it has expired", errors);
    return -RD_ECONFIG;
}

int raftd_certs_reload(struct server *s, const struct config *fresh, struct buf *errors,
                       struct tls_context **out)
{
    *out = NULL;
    if (!s->certs || !fresh->tls_cert[0]) {
        return 0; /* switching TLS on or off needs a restart */
    }
    int code = raftd_certs_load(fresh, s->config, NULL, s->source->path, errors, out);
    if (code == 0 && !tls_context_equals(*out, s->certs)) {
        code = check_times(s, *out, fresh, errors);
    }
    if (code) {
        tls_context_unref(*out);
        *out = NULL;
    }
    return code;
}

bool raftd_certs_take(struct server *s, struct tls_context *fresh)
{
    if (!fresh || tls_context_equals(fresh, s->certs)) {
        tls_context_unref(fresh);
        return false;
    }
    tls_context_unref(s->certs);
    s->certs = fresh;
    s->certs_warn_at = 0;
    net_set_tls(s->net, fresh);
    monitor_set_tls(s->monitor, fresh);
    return true;
}

/* ---- Growing old ---- */

static void warn_of(const char *option, const char *which, const char *until, int64_t left_s)
{
    if (left_s >= CERTS_WARN_S) {
        return;
    }
    log_write(left_s > 0 ? LOG_WARNING : LOG_ERROR, "raftd",
              left_s > 0 ? "a certificate expires soon"
                         : "a certificate has expired: connections that need it are refused",
              LOG_STR("option", option), LOG_STR("which", which), LOG_STR("not_after", until),
              LOG_I64("days_left", left_s / CERTS_DAY_S),
              LOG_STR("do", "replace it, then run: raftctl reload"), LOG_END);
}

void raftd_certs_turn(struct server *s)
{
    struct report_tls view;

    if (!s->certs || s->now < s->certs_warn_at) {
        return;
    }
    s->certs_warn_at = s->now + (mono_ms)CERTS_DAY_S * 1000;
    show_certs(s, &view);
    if (mono_wall_ms() / 1000 < (uint64_t)tls_context_times(s->certs).cert_from) {
        log_error("raftd", "the certificate is not valid yet: compare the clocks",
                  LOG_STR("option", "tls.cert"));
    }
    warn_of("tls.cert", "the certificate of this node", view.cert_until, view.cert_left_s);
    warn_of("tls.ca", "the authority that expires first", view.ca_until, view.ca_left_s);
}

mono_ms raftd_certs_due(const struct server *s)
{
    return s->certs ? s->certs_warn_at : UINT64_MAX;
}
