#include "client/node_config.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

const char *node_config_path(const struct invocation *inv)
{
    return inv->given[OPT_CONFIG] ? inv->text[OPT_CONFIG] : CONFIG_DEFAULT_PATH;
}

void node_config_ca_key_path(const struct invocation *inv, char out[PATH_MAX])
{
    const char *config = node_config_path(inv), *slash = strrchr(config, '/');

    if (inv->given[OPT_CA_KEY]) {
        (void)snprintf(out, PATH_MAX, "%s", inv->text[OPT_CA_KEY]);
    } else {
        (void)snprintf(out, PATH_MAX, "%.*stls/ca.key", slash ? (int)(slash - config) + 1 : 0,
                       config);
    }
}

int node_config_load_path(const char *path, const char *const *overrides, uint32_t overrides_count,
                          struct config *out, struct ctl_error *e)
{
    struct buf errors = BUF_INIT, warnings = BUF_INIT;
    int code = config_load(path, overrides, overrides_count, out, &errors, &warnings);

    if (code) {
        const char *text = buf_str(&errors), *end = strchrnul(text, '\n');
        code = ctl_fail(e, -RD_EINVALID, "%.*s%s", (int)(end - text), text,
                        end[0] && end[1] ? " (raftd --check-config shows the other errors)" : "");
    } else {
        (void)fputs(buf_str(&warnings), stderr);
    }
    buf_done(&errors);
    buf_done(&warnings);
    return code;
}

int node_config_load(const struct invocation *inv, struct config *out, struct ctl_error *e)
{
    const char *path = node_config_path(inv);

    if (access(path, R_OK) && errno == EACCES) {
        return ctl_fail(e, -RD_EPERMISSION,
                        "this user may not read %s: run the command as root, or name another "
                        "file with --config",
                        path);
    }
    return node_config_load_path(inv->given[OPT_CONFIG] ? path : NULL, NULL, 0, out, e);
}

void node_config_use_socket(struct ctl *ctl, const struct invocation *inv, const struct config *c)
{
    const bool is_named = strcmp(ctl->socket_path, CTL_SOCKET_DEFAULT) != 0;

    if (inv->given[OPT_SOCKET] || (is_named && !inv->given[OPT_CONFIG])) {
        return;
    }
    if (is_named && strcmp(ctl->socket_path, c->admin_socket) != 0) {
        (void)fprintf(stderr,
                      "RAFTCTL_SOCKET: warning: the variable is ignored, because the node of "
                      "--config has the socket %s; to use another, give --socket\n",
                      c->admin_socket);
    }
    ctl->socket_path = c->admin_socket;
}
