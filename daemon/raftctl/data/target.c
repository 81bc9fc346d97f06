#include "raftctl/data/target.h"

#include <inttypes.h>
#include <string.h>

#include "client/output.h"
#include "raftctl/data/safe_file.h"
#include "raftctl/data/service.h"

/* Returns true if the user has chosen the socket of another node than that of the default
 * configuration, so that all other commands would go to that other node. */
static bool socket_is_of_other_node(const struct ctl *ctl, const struct invocation *inv,
                                    const struct config *c)
{
    const bool is_chosen =
        inv->given[OPT_SOCKET] || strcmp(ctl->socket_path, CTL_SOCKET_DEFAULT) != 0;

    return !inv->given[OPT_CONFIG] && is_chosen && strcmp(ctl->socket_path, c->admin_socket) != 0;
}

static int use_configured_data_dir(const struct ctl *ctl, const struct invocation *inv,
                                   struct target_data_dir *t, struct ctl_error *e)
{
    const struct config *c = &t->config;

    if (socket_is_of_other_node(ctl, inv, c)) {
        return ctl_fail(e, -RD_EUSAGE,
                        "%s names %s, but the node of %s has the socket %s: give --config FILE or "
                        "--data-dir D for the node that you mean",
                        inv->given[OPT_SOCKET] ? "--socket" : "RAFTCTL_SOCKET", ctl->socket_path,
                        node_config_path(inv), c->admin_socket);
    }
    if (c->data_dir[0] != '/') {
        return ctl_fail(e, -RD_EUSAGE,
                        "the configured data_dir, %s, is relative to the directory in which raftd "
                        "starts: give --data-dir D",
                        c->data_dir);
    }
    t->data_dir = c->data_dir;
    ctl_note(ctl, "using %s, the configured data directory%s%.0" PRIu32, c->data_dir,
             c->node_id ? " of node " : "", c->node_id);
    return 0;
}

static bool load_default_config(struct config *out)
{
    struct buf ignored = BUF_INIT;
    const int code = config_load(CONFIG_DEFAULT_PATH, NULL, 0, out, &ignored, &ignored);

    buf_done(&ignored);
    return code == 0;
}

static void find_node_using_dir(const struct invocation *inv, struct target_data_dir *t)
{
    const struct config *c = &t->config;

    t->is_configured_dir = (t->has_config || load_default_config(&t->config)) &&
                           place_is_same_file(t->data_dir, c->data_dir);
    t->stop_guard = (struct raftd_stop_guard){0};
    if (t->is_configured_dir) {
        t->stop_guard = (struct raftd_stop_guard){.data_dir = t->data_dir,
                                                  .socket = c->admin_socket,
                                                  .node_id = c->node_id,
                                                  .is_systemd_service =
                                                      service_uses_config(node_config_path(inv))};
    }
}

int target_choose_dir(const struct ctl *ctl, const struct invocation *inv,
                      struct target_data_dir *out, struct ctl_error *e)
{
    const bool is_given = inv->given[OPT_DATA_DIR];

    out->data_dir = inv->text[OPT_DATA_DIR];
    out->has_config = !is_given || inv->given[OPT_CONFIG];
    if (out->has_config && node_config_load(inv, &out->config, e)) {
        return ctl_fail(e, e->code, "%s. With --data-dir D alone, no configuration is needed",
                        e->message);
    }
    if (!is_given && use_configured_data_dir(ctl, inv, out, e)) {
        return e->code;
    }
    find_node_using_dir(inv, out);
    return 0;
}

int target_choose_unused_dir(const struct ctl *ctl, const struct invocation *inv,
                             struct target_data_dir *out, struct ctl_error *e)
{
    const int code = target_choose_dir(ctl, inv, out, e);

    return code || !out->is_configured_dir ? code
                                           : standstill_check_raftd_down(ctl, &out->stop_guard, e);
}
