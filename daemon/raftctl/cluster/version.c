#include "raftctl/cluster/commands.h"

#include "client/answer.h"
#include "client/call.h"
#include "client/output.h"

enum { VERSION_TIMEOUT_MS = 1000 }; /* the wait for raftd if --timeout is not given */

int version_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    const struct admin_request req = {.timeout_ms =
                                          inv->given[OPT_TIMEOUT] ? 0 : VERSION_TIMEOUT_MS};
    struct ctl_error why = {0};
    struct buf out = BUF_INIT;

    ctl->allows_old_raftd = true;
    json_t *status = command_request_by_name(ctl, "status", req, &why);
    const char *running = answer_text(status, "version");

    if (ctl->prints_json) {
        ctl_put_json_and_free(json_pack("{s:s, s:s?}", "raftctl", RAFTD_VERSION, "raftd", running),
                              &out);
    } else {
        buf_printf(&out, "raftctl " RAFTD_VERSION "%s", running ? "\nraftd " : "");
        terminal_put_safe(&out, running ? running : "");
    }
    int code = ctl_print_line_and_free(&out, e);
    if (!status) {
        ctl_note(ctl, "the version of raftd is not known: %s", why.message);
    }
    json_decref(status);
    return code;
}
