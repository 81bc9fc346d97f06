#include "raftctl/client/commands.h"

#include "raftctl/client/answer.h"
#include "raftctl/client/call.h"
#include "raftctl/client/output.h"

enum { PATIENCE_MS = 1000 }; /* without --timeout */

static void put_json(const char *running, struct buf *out)
{
    ctl_put_new_json(json_pack("{s:s, s:s?}", "raftctl", RAFTD_VERSION, "raftd", running), out);
}

static void put_text(const char *running, struct buf *out)
{
    buf_put_str(out, "raftctl " RAFTD_VERSION);
    if (running) {
        buf_put_str(out, "\nraftd ");
        terminal_safe(out, running);
    }
}

int version_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    struct admin_request req = {.timeout_ms = inv->set[OPT_TIMEOUT] ? (uint32_t)ctl->timeout_ms
                                                                    : PATIENCE_MS};
    struct ctl_error why = {0};
    struct buf out = BUF_INIT;
    json_t *status = command_ask_json(ctl, command_find(ctl->commands, "status"), &req, &why);

    (ctl->json ? put_json : put_text)(answer_text(status, "version"), &out);
    int code = ctl_print_line(&out, e);
    if (!status) {
        ctl_note(ctl, "the version of raftd is not known: %s", why.message);
    }
    json_decref(status);
    return code;
}
