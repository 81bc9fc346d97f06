/* Applies the options that can change at run time, after file_reader.c has read them again. */
#include <string.h>

#include "base/err.h"
#include "base/jw.h"
#include "base/log.h"
#include "raftd/commands/requests.h"
#include "raftd/internal.h"

struct config_reload {
    const struct config *old, *fresh;
    bool certs_changed; /* the content of the files in [tls] changed */
    bool tls_file_changed[TLS_FILES];
    bool users_changed;     /* the content of [api] users */
    bool tls_needs_restart; /* raftd_certs_need_restart() */
};

struct changed_options { /* the options that differ, as SECTION.KEY */
    const struct config_reload *reload;
    struct jw *json;       /* may be NULL */
    bool lists_reloadable; /* list the reloadable ones, or the others */
    struct buf log_text;   /* the same list for the log */
};

static void put_option_name(struct changed_options *c, const char *section, const char *key)
{
    struct buf name = BUF_INIT;

    buf_printf(&name, "%s.%s", section, key);
    if (c->json) {
        jw_str(c->json, NULL, buf_str(&name));
    }
    buf_printf(&c->log_text, "%s%s", c->log_text.size ? "," : "", buf_str(&name));
    buf_done(&name);
}

static void list_changed_option_cb(void *arg, const struct config_option_info *info)
{
    struct changed_options *c = arg;
    bool is_tls = strcmp(info->section, "tls") == 0;

    if ((info->reloadable && !(is_tls && c->reload->tls_needs_restart)) == c->lists_reloadable) {
        put_option_name(c, info->section, info->key);
    }
}

/* Lists the files whose content has changed under the same name. A file with a new name is already
 * listed as a changed option. */
static void list_changed_files(const struct config_reload *r, struct changed_options *taken)
{
    const struct {
        const char *section, *key;
        bool changed;
    } files[] = {
        {"tls", "cert",
         r->tls_file_changed[TLS_CERT] && strcmp(r->old->tls_cert, r->fresh->tls_cert) == 0},
        {"tls", "key",
         r->tls_file_changed[TLS_KEY] && strcmp(r->old->tls_key, r->fresh->tls_key) == 0},
        {"tls", "ca", r->tls_file_changed[TLS_CA] && strcmp(r->old->tls_ca, r->fresh->tls_ca) == 0},
        {"api", "client_ca", r->tls_file_changed[TLS_CLIENT_CA]},
        {"api", "users", r->users_changed},
    };

    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        if (files[i].changed) {
            put_option_name(taken, files[i].section, files[i].key);
        }
    }
}

/* Appends the JSON answer of a reload, and logs which changes were applied and which need a
 * restart. It compares all options of the table, so none can be forgotten. */
static void report_changes(const struct config_reload *r, struct buf *answer)
{
    struct jw json = jw_begin(answer);
    struct changed_options taken = {.reload = r, .json = &json, .lists_reloadable = true};
    struct changed_options left = {.reload = r, .json = &json, .lists_reloadable = false};

    jw_object(&json, NULL);
    jw_array(&json, "changed");
    config_each_changed_option(r->old, r->fresh, list_changed_option_cb, &taken);
    list_changed_files(r, &taken);
    jw_array_end(&json);
    jw_array(&json, "needs_restart");
    config_each_changed_option(r->old, r->fresh, list_changed_option_cb, &left);
    jw_array_end(&json);
    jw_object_end(&json);
    log_notice("raftd", "reloaded",
               LOG_STR("changed", taken.log_text.size ? buf_str(&taken.log_text) : "nothing"),
               LOG_STR("tls", r->certs_changed ? "changed" : "unchanged"));
    if (left.log_text.size) {
        log_warning("raftd", "some changes in the file need a restart",
                    LOG_STR("keys", buf_str(&left.log_text)));
    }
    buf_done(&taken.log_text);
    buf_done(&left.log_text);
}

void raftd_list_restart_options(const struct server *s, struct config *fresh, struct buf *out)
{
    const struct config_reload r = {.tls_needs_restart = raftd_certs_need_restart(s, fresh)};
    struct changed_options left = {.reload = &r, .log_text = *out};

    raftd_own_name_keep_on_reload(s, fresh);
    if (!s->config->cluster_name[0] && fresh->tls_cert[0] && !r.tls_needs_restart) {
        fresh->cluster_name[0] = 0; /* raftd_certs_apply() applies it */
    }
    config_each_changed_option(s->config, fresh, list_changed_option_cb, &left);
    *out = left.log_text;
}

/* Puts the reloadable options in force, and passes them to the modules that keep a copy. With
 * `tls_waits`, the options of [tls] stay unchanged. */
static void apply_options(struct server *s, struct config *fresh, bool tls_waits)
{
    if (tls_waits) {
        fresh->tls_optional = s->config->tls_optional;
        memcpy(fresh->tls_cert, s->config->tls_cert, sizeof fresh->tls_cert);
        memcpy(fresh->tls_key, s->config->tls_key, sizeof fresh->tls_key);
        memcpy(fresh->tls_ca, s->config->tls_ca, sizeof fresh->tls_ca);
    }
    config_copy_reloadable(fresh, s->config);
    node_set_uri(s->node, s->config->leader_uri);
    node_set_expected_apps(s->node, &s->config->applications);
    node_set_configured_locks(s->node, &s->config->required_locks);
    node_set_replace_after(s->node, s->config->replace_voter_after_ms);
    node_set_site(s->node, s->config->site);
    node_set_priority(s->node, (uint32_t)s->config->priority);
    server_cgroups_apply(s);
    log_set_level(fresh->log_level);
    node_set_stall_timeout(s->node, (uint32_t)fresh->stall_timeout_ms);
}

static void apply_reload(struct server *s, struct config *fresh, struct tls_context *certs,
                         struct raftd_api_auth *access, struct buf *answer)
{
    struct config_reload r = {
        .old = s->config, .fresh = fresh, .tls_needs_restart = raftd_certs_need_restart(s, fresh)};

    for (enum tls_file file = TLS_CERT; certs && file <= TLS_CA; file++) {
        r.tls_file_changed[file] =
            tls_context_file_hash(certs, file) != tls_context_file_hash(s->certs, file);
    }
    r.tls_file_changed[TLS_CLIENT_CA] = tls_context_file_hash(access->tls, TLS_CLIENT_CA) !=
                                        tls_context_file_hash(s->api_certs, TLS_CLIENT_CA);
    r.certs_changed = raftd_certs_apply(s, certs, fresh);
    r.users_changed = raftd_api_auth_apply(s, access);
    report_changes(&r, answer);
    apply_options(s, fresh, r.tls_needs_restart);
    raftd_certs_update_hello(s);
    server_report_open_peer_port(s);
}

void raftd_log_config_warnings(struct buf *warnings)
{
    char *rest = NULL;

    buf_put_u8(warnings, 0);
    for (char *line = strtok_r((char *)warnings->data, "\n", &rest); line;
         line = strtok_r(NULL, "\n", &rest)) {
        log_warning("raftd", "the configuration may mean something else", LOG_STR("what", line));
    }
    buf_done(warnings);
}

void raftd_reload_read_files(struct raftd_config_read *read)
{
    const char *path = read->source->path;

    raftd_certs_put_warnings(&read->fresh, path, &read->warnings);
    raftd_warn_of_user_prefixes(&read->fresh, &read->warnings);
    (void)raftd_certs_load(&read->fresh, &read->active_config, NULL, path,
                           &read->reload_data.certs_errors, &read->reload_data.certs);
    (void)raftd_api_auth_load(&read->fresh, &read->active_config, path,
                              &read->reload_data.api_auth_errors, &read->reload_data.api_auth);
}

/* Decides whether the reload can be applied. Returns 0 with the new certificates in `*certs`, or
 * -RD_ECONFIG with the errors in `answer`. */
static int validate_reload(struct server *s, struct raftd_config_read *read, struct buf *answer,
                           struct tls_context **certs)
{
    const bool is_outside = raft_membership(node_raft(s->node))->members_count == 0;

    if (read->code) {
        return buf_fail(answer, -RD_ECONFIG, "%s", buf_str(&read->errors));
    }
    if ((is_outside && config_own_address_differs(&read->fresh, answer)) ||
        raftd_certs_check_reloaded(s, read, answer, certs)) {
        return -RD_ECONFIG;
    }
    return read->reload_data.api_auth_errors.size
               ? buf_fail(answer, -RD_ECONFIG, "%s", buf_str(&read->reload_data.api_auth_errors))
               : 0;
}

int raftd_reload(struct server *s, struct raftd_config_read *read, struct buf *answer)
{
    struct tls_context *certs = NULL;

    raftd_log_config_warnings(&read->warnings);
    const int code = validate_reload(s, read, answer, &certs);
    if (code) {
        tls_context_unref(certs);
        answer->size -= answer->size > 0 && answer->data[answer->size - 1] == '\n';
        log_error("raftd", "reload refused, the configuration in force stays",
                  LOG_STR("why", buf_str(answer)));
        return code;
    }
    struct config *fresh = mem_alloc(sizeof *fresh);
    *fresh = read->fresh; /* `status` needs the values of the file */
    raftd_own_name_keep_on_reload(s, fresh);
    apply_reload(s, fresh, certs, &read->reload_data.api_auth, answer);
    mem_free(fresh);
    return 0;
}

/* ---- Commands ---- */

static void run_log_level(void *server, struct admin_call *call, struct admin_request *r)
{
    struct server *s = server;

    (void)log_level_by_name(r->text_argument, &s->config->log_level); /* the request was checked */
    log_set_level(s->config->log_level);
    log_notice("raftd", "log level set", LOG_STR("level", r->text_argument));
    admin_answer(call, 0, 0, NULL, "{}", 2);
}

const struct admin_command raftd_reload_commands[] = {
    {"log-level", ADMIN_CHANGE, ADMIN_ONCE, request_check_log_level, run_log_level, NULL},
    {0},
};
