#include "raftctl/cluster/commands.h"

#include <stdio.h>

#include "base/log.h"
#include "client/error.h"
#include "client/output.h"
#include "client/terminal.h"

int fill_log_level(const struct invocation *inv, struct admin_request *req, struct ctl_error *e)
{
    enum log_level level;

    if (!log_level_by_name(inv->args[0], &level)) {
        return ctl_fail(e, -RD_EUSAGE, "'%s' is not one of: error, warning, notice, info, debug",
                        inv->args[0]);
    }
    (void)snprintf(req->text, sizeof req->text, "%s", log_level_name(level));
    return 0;
}

void render_log_level(const struct result *r, struct buf *out)
{
    enum log_level level = LOG_INFO;

    (void)out;
    (void)log_level_by_name(r->inv->args[0], &level);
    ctl_note(r->ctl, "this node logs at %s until it restarts", log_level_name(level));
}

/* One line of names; nothing if there are none. */
static void put_keys(struct buf *out, const char *title, const json_t *keys)
{
    for (size_t i = 0; i < json_array_size(keys); i++) {
        const char *key = json_string_value(json_array_get(keys, i));
        buf_put_str(out, i ? ", " : title);
        terminal_safe(out, key ? key : "-");
    }
    if (json_array_size(keys)) {
        buf_put_u8(out, '\n');
    }
}

void render_reload(const struct result *r, struct buf *out)
{
    const json_t *changed = json_object_get(r->answer, "changed");
    const json_t *waiting = json_object_get(r->answer, "needs_restart");

    put_keys(out, "changed: ", changed);
    put_keys(out, "needs a restart: ", waiting);
    if (json_array_size(changed) == 0) {
        ctl_note(r->ctl, "the configuration is read: %s",
                 json_array_size(waiting) ? "nothing of it can change while raftd runs"
                                          : "nothing has changed");
    }
}
