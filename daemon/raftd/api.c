/* Opens the [api] port, and reads the files that say which clients it accepts. */
#include "base/crc.h"
#include "base/err.h"
#include "base/log.h"
#include "net/modules.h"
#include "ports/openapi/documents.h"
#include "raftd/internal.h"
#include "raftd/show/show.h"
#include <errno.h>

enum { SOCKET_MODE = 0660 };

void raftd_api_auth_done(struct raftd_api_auth *access)
{
    users_free(access->users);
    tls_context_unref(access->tls);
    *access = (struct raftd_api_auth){0};
}

int raftd_api_auth_load(const struct config *files, const struct config *config, const char *path,
                        struct buf *errors, struct raftd_api_auth *out)
{
    *out = (struct raftd_api_auth){0};
    if (config->api_users_file[0] && !modules_can_hash(errors)) {
        return buf_fail(errors, -RD_ECONFIG, ". [api] users needs it\n");
    }
    int code =
        config->api_users_file[0] ? users_load(config->api_users_file, errors, &out->users) : 0;

    if (code == 0 && config->api_https) {
        code = raftd_certs_load(files->tls_cert[0] ? files : config, config, config->api_client_ca,
                                path, errors, &out->tls);
    }
    if (code) {
        raftd_api_auth_done(out);
    }
    return code;
}

void raftd_warn_of_user_prefixes(const struct config *config, struct buf *out)
{
    struct buf ignored = BUF_INIT, warning = BUF_INIT;
    struct users *users = NULL;
    uint32_t count = 0;
    const bool is_loaded = config->api_users_file[0] && modules_can_hash(&ignored) &&
                           users_load(config->api_users_file, &ignored, &users) == 0;
    const struct user *all = is_loaded ? users_all(users, &count) : NULL;

    for (uint32_t i = 0; i < count; i++) {
        warning.size = 0;
        user_line_warn_of_prefix(&all[i], &warning);
        if (warning.size) {
            buf_printf(out, "%s: warning: %s\n", config->api_users_file, buf_str(&warning));
        }
    }
    users_free(users);
    buf_done(&ignored);
    buf_done(&warning);
}

/* Gives the node a hash of the [api] users, which it reports to the other members. The hash does
 * not depend on the order of the lines. */
static void report_users_hash(struct server *s, const struct users *users)
{
    uint32_t count = 0, hash = 0;

    if (!users) {
        return;
    }
    const struct user *all = users_all(users, &count);
    for (uint32_t i = 0; i < count; i++) {
        hash += (uint32_t)hash64(0, &all[i], sizeof all[i]);
    }
    node_set_users_hash(s->node, hash | 1);
}

void raftd_api_set_certs(struct server *s, struct tls_context *x)
{
    api_set_tls(s->api, x);
    tls_context_unref(s->api_certs);
    s->api_certs = x ? tls_context_ref(x) : NULL;
}

bool raftd_api_auth_apply(struct server *s, struct raftd_api_auth *access)
{
    report_users_hash(s, access->users);
    bool changed = access->users && api_set_users(s->api, access->users);

    access->users = NULL;
    raftd_api_set_certs(s, access->tls);
    raftd_api_auth_done(access);
    return changed;
}

/* Fills `out` with the sockets or addresses of the [api] port. Sockets from systemd replace the
 * configured addresses, which they occupy. Returns 0, or -RD_ECONFIG with a message in `errors`. */
static int find_listen_sockets(const struct server *s, struct http_listen *out, struct buf *errors)
{
    const struct config_list *listen = &s->config->api_listen;

    *out = (struct http_listen){.unix_socket = {.option = "[api] listen", .mode = SOCKET_MODE}};
    out->fds_count = systemd_get_listen_sockets("api", out->inherited_fds, HTTP_LISTEN_MAX);
    for (; out->fds_count == 0 && out->count < listen->count; out->count++) {
        out->addresses[out->count] = listen->items[out->count];
    }
    if (out->fds_count > 0 && listen->count == 0) {
        return buf_fail(errors, -RD_ECONFIG,
                        "raftd-api.socket is active, but [api] listen is not set; write its "
                        "address there, or run: systemctl disable --now raftd-api.socket");
    }
    return 0;
}

int raftd_api_open(struct server *s)
{
    const struct config *c = s->config;
    struct api_config config = {.lease_owners = s->lease_owners,
                                .openapi_json = openapi_document_api,
                                .health_callbacks = {s, show_readiness, show_metrics},
                                .allows_remote_hosts = config_api_may_be_remote(c),
                                .streams_max = (uint32_t)c->api_max_streams,
                                .open_files_limit = server_descriptor_limit()};
    struct raftd_api_auth access;
    struct buf errors = BUF_INIT;
    int refusal = find_listen_sockets(s, &config.listen, &errors) ? -RD_ECONFIG : 0;

    if (!refusal && raftd_api_auth_load(c, c, s->config_source->path, &errors, &access)) {
        refusal = -EAGAIN; /* the files have changed since the configuration was checked */
    }
    if (refusal) {
        log_error("raftd", "cannot start", LOG_STR("why", buf_str(&errors)));
        buf_done(&errors);
        return refusal;
    }
    /* Clients are also screened if `allow` is not set, because a socket from systemd may be TCP
     * although `listen` is not. */
    if (c->api_listen.count &&
        (c->api_allowed_accounts.is_configured || !config.allows_remote_hosts)) {
        raftd_allowlist_open(s);
        config.client_filter = (struct http_client_filter){raftd_allowlist_check_client, s};
    }
    config.accepted_host_names = config.allows_remote_hosts ? NULL : &s->accepted_host_names;
    s->api_is_socket_activated = config.listen.fds_count > 0;
    report_users_hash(s, access.users);
    config.users = access.users;
    config.tls = s->api_certs = access.tls;
    return api_open(s->base, &s->calls, &config, &s->api);
}
