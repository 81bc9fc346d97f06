#include "raftctl/client/holders.h"

#include <inttypes.h>
#include <string.h>

#include "raftctl/client/answer.h"
#include "raftctl/client/call.h"
#include "raftctl/client/output.h"
#include "raftctl/client/resumed.h"
#include "raftctl/client/terminal.h"
#include "state/command.h"

int lock_name_read(const char *text, struct blob **out, struct ctl_error *e)
{
    size_t size = strlen(text);

    if (size == 0 || size > STATE_NAME_MAX) {
        return ctl_fail(e, size ? -RD_ETOO_LARGE : -RD_EINVALID,
                        "the name of the lock has %zu bytes; give 1 to %d", size, STATE_NAME_MAX);
    }
    *out = blob_copy(text, size);
    return 0;
}

int fill_holder(const struct ctl *ctl, const struct invocation *inv, struct admin_request *req,
                struct ctl_error *e)
{
    (void)ctl;
    return lock_name_read(inv->args[0], &req->key, e);
}

/* The value is the first column, so `cut -f1` gives an empty line while there is no holder. */
void render_holder(const struct result *r, struct buf *out)
{
    const char *lease = answer_text(r->answer, "lease");
    struct buf value = BUF_INIT;

    if (!lease) {
        buf_put_str(out, "\tno holder\n");
        return;
    }
    (void)answer_bytes(r->answer, "value", &value);
    terminal_escaped(out, value.data, value.size);
    buf_printf(out, "\tfence %" PRIu64 ", lease %s\n", answer_number(r->answer, "fence", 0), lease);
    buf_done(&value);
}

/* A stream that is resumed begins with the holder, which may be the same. */
static int print_if_new(struct resumed *stream, const json_t *holder, struct ctl_error *e)
{
    struct buf *last = stream->user, line = BUF_INIT;

    if (stream->is_away) {
        ctl_note(stream->ctl, "watching again");
    }
    if (stream->ctl->json) {
        ctl_put_json(holder, &line);
        buf_put_u8(&line, '\n');
    } else {
        render_holder(&(struct result){.answer = holder}, &line);
    }
    int code = strcmp(buf_str(&line), buf_str(last)) != 0 ? ctl_write(&line, e) : 0;
    buf_done(last);
    *last = line;
    return code;
}

int holders_watch(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    struct buf last = BUF_INIT;
    struct resumed stream = {
        .ctl = ctl,
        .command = inv->command,
        .request = {.command = "watch-holder", .timeout_ms = command_timeout(ctl, inv)},
        .take = print_if_new,
        .user = &last};
    int code = fill_holder(ctl, inv, &stream.request, e);

    code = code ? code : resumed_run(&stream, e);
    buf_done(&last);
    return code;
}
