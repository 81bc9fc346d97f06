#include "raftctl/client/node_config.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

const char *node_config_path(const struct invocation *inv)
{
    return inv->set[OPT_CONFIG] ? inv->text[OPT_CONFIG] : CONFIG_DEFAULT_PATH;
}

int node_config_fail(struct buf *errors, struct ctl_error *e)
{
    const char *text = buf_str(errors);
    const size_t first = strcspn(text, "\n");
    const bool has_more = text[first] && text[first + 1];

    return ctl_fail(e, -RD_EINVALID, "%.*s%s", (int)first, text,
                    has_more ? " (raftd --check-config shows the other errors)" : "");
}

int node_config_load(const struct invocation *inv, struct config *out, struct ctl_error *e)
{
    const char *path = node_config_path(inv);
    struct buf errors = BUF_INIT;

    if (access(path, R_OK) && errno == EACCES) {
        return ctl_fail(e, -RD_EPERMISSION,
                        "this user may not read %s: run the command as root, or name another "
                        "file with --config",
                        path);
    }
    int code = config_load(inv->set[OPT_CONFIG] ? path : NULL, NULL, 0, out, &errors, NULL);
    code = code ? node_config_fail(&errors, e) : 0;
    buf_done(&errors);
    return code;
}

void node_config_use_socket(struct ctl *ctl, const struct invocation *inv, const struct config *c)
{
    if (!inv->set[OPT_SOCKET] &&
        (inv->set[OPT_CONFIG] || strcmp(ctl->socket, CTL_SOCKET_DEFAULT) == 0)) {
        ctl->socket = c->admin_socket;
    }
}
