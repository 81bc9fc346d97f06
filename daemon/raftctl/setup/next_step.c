#include "raftctl/setup/next_step.h"

#include <inttypes.h>
#include <string.h>

#include "base/human.h"
#include "base/jw.h"
#include "base/shell.h"
#include "base/typed.h"
#include "client/output.h"
#include "raftctl/data/service.h"

static void put_config_option(const struct host_files *s, struct buf *out)
{
    if (!s->is_default_config) {
        buf_printf(out, " --config %s", shell_quote_path(s->config_path).text);
    }
}

void next_step_put_start_command(const struct host_files *s, struct buf *out)
{
    if (s->is_systemd_service) {
        buf_put_str(out, SERVICE_START);
        return;
    }
    if (s->owner.name[0]) {
        buf_printf(out, "runuser -u %s -- ", shell_quote_word(s->owner.name).text);
    }
    buf_put_str(out, "raftd");
    put_config_option(s, out);
}

void next_step_put_reset_command(const struct host_files *s, const char *lead_in, struct buf *out)
{
    const bool is_removed = s->data_state.kind == DATA_REMOVED;

    buf_printf(out, "%s%srun `raftctl reset%s", lead_in,
               s->data_state.raftd_runs && !is_removed ? "stop raftd and " : "",
               is_removed ? "" : " --force");
    if (s->data_state.raftd_runs && is_removed) { /* reset finds that raftd by its configuration */
        put_config_option(s, out);
    } else {
        buf_printf(out, " --data-dir %s", shell_quote_path(s->data_dir).text);
    }
    buf_put_str(out, "`. Then repeat the command");
}

static void put_result_json(const struct host_files *s, const struct setup_result *n,
                            struct buf *out)
{
    struct jw j = jw_begin_object(out);
    struct buf start = BUF_INIT;

    next_step_put_start_command(s, &start);
    jw_bool(&j, "changed", n->has_changed_host);
    jw_str(&j, "cluster", n->node->cluster);
    jw_u64(&j, "id", n->node->id);
    jw_str(&j, "address", n->node->address);
    jw_str(&j, "config", s->config_path);
    jw_str(&j, "data_dir", s->data_dir);
    jw_str(&j, "socket", s->socket);
    jw_str_or_null(&j, "ca_key", n->ca_key_path);
    jw_str(&j, "start", buf_str(&start));
    jw_object_end(&j);
    buf_done(&start);
}

static void put_next_commands(const struct host_files *s, const struct setup_result *n,
                              struct buf *out)
{
    if (!s->data_state.raftd_runs) {
        buf_put_str(out, "\nStart raftd:    ");
        next_step_put_start_command(s, out);
    }
    buf_put_str(out, "\nSee its state:  raftctl status");
    if (strcmp(s->socket, CTL_SOCKET_DEFAULT) != 0) {
        buf_printf(out, " --socket %s", shell_quote_path(s->socket).text);
    }
    if (n->ca_key_path) {
        buf_put_str(out, "\nAdd a host:     raftctl invite NAME HOST[:PORT]");
        put_config_option(s, out);
        if (strcmp(n->ca_key_path, s->tls_paths[HOST_CA_KEY]) != 0) {
            buf_printf(out, " --ca-key %s", shell_quote_path(n->ca_key_path).text);
        }
    }
}

static void put_result_text(const struct host_files *s, const struct setup_result *n,
                            struct buf *out)
{
    const bool is_member = !n->has_changed_host && s->data_state.kind == DATA_MEMBER;
    const struct setting written = plan_get_current(&s->plan, "node", "name", TYPED_TEXT);
    const char *name = n->has_changed_host ? s->plan.config.node_name : written.value;

    buf_printf(out, "This host is %s%s%s of the %scluster %s, at %s.",
               n->has_changed_host ? "" : "already ", is_member ? "" : "prepared as ",
               human_name_with_id(n->node->id, name).text,
               n->ca_key_path && !is_member ? "new " : "", n->node->cluster, n->node->address);
    if (!n->has_changed_host) {
        buf_printf(out, " Nothing was changed.%s",
                   s->data_state.raftd_runs && !is_member
                       ? "\nraftd runs, and waits for the leader to connect."
                       : "");
    } else {
        buf_printf(out, "\nConfiguration:  %s\nCertificates:   %s/tls\nData:           %s",
                   s->config_path, s->config_dir, s->data_dir);
    }
    if (n->has_changed_host && n->ca_key_path) {
        buf_printf(out,
                   "\nCA key:         %s\nThat key is a secret, and each invitation needs it. Keep "
                   "a copy in a safe place.",
                   n->ca_key_path);
    }
    buf_put_u8(out, '\n');
    put_next_commands(s, n, out);
}

int next_step_print(const struct ctl *ctl, const struct host_files *s, const struct setup_result *n,
                    struct ctl_error *e)
{
    struct buf out = BUF_INIT;

    if (ctl->prints_json) {
        put_result_json(s, n, &out);
    } else {
        put_result_text(s, n, &out);
    }
    return ctl_print_line_and_free(&out, e);
}
