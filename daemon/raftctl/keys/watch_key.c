/* watch_key.c - `watch-key`. A watch resumes after a whole revision. So the events of a revision
 * are printed only when all of them have arrived, and none is printed twice after a restart of
 * raftd. */
#include "raftctl/keys/commands.h"

#include <inttypes.h>
#include <unistd.h>

#include "client/answer.h"
#include "client/call.h"
#include "client/output.h"
#include "client/resumable_stream.h"
#include "raftctl/keys/keys.h"

struct watch_printer {
    struct ctl *ctl;
    struct buf lines;        /* events that are not printed yet */
    uint64_t lines_revision; /* the revision of the last of them */
};

static void put_field(const json_t *event, const char *field, struct buf *out)
{
    buf_put_u8(out, '\t');
    if (!answer_escaped(event, field, out)) {
        out->size--;
    }
}

static void put_event(struct watch_printer *w, const json_t *event)
{
    w->lines_revision = answer_number(event, "revision", 0);
    if (w->ctl->json) {
        ctl_put_json(event, &w->lines);
    } else {
        buf_printf(&w->lines, "%" PRIu64, w->lines_revision);
        put_field(event, "event", &w->lines);
        put_field(event, "key", &w->lines);
        put_field(event, "value", &w->lines);
    }
    buf_put_u8(&w->lines, '\n');
}

static int print_complete(struct resumable_stream *stream, const json_t *reply, struct ctl_error *e)
{
    struct watch_printer *w = stream->user;
    uint64_t revision = answer_number(reply, "revision", 0);
    const char *cluster = answer_text(reply, "cluster_id");

    w->lines.size = stream->is_interrupted ? 0 : w->lines.size;
    size_t complete = w->lines_revision <= revision ? w->lines.size : 0;
    ANSWER_FOREACH (event, json_object_get(reply, "events")) {
        put_event(w, event);
        complete = w->lines_revision <= revision ? w->lines.size : complete;
    }
    if (stream->is_interrupted || (!stream->has_begun && isatty(STDERR_FILENO))) {
        ctl_note(w->ctl, "watching after revision %" PRIu64, revision);
    }
    if (cluster) { /* a revision means nothing in another cluster */
        (void)snprintf(stream->request.text, sizeof stream->request.text, "%s", cluster);
    }
    stream->request.after_set = true;
    stream->request.after = revision;
    int code = ctl_write(&(struct buf){.data = w->lines.data, .size = complete}, e);
    buf_drop(&w->lines, complete);
    return code;
}

int watch_key_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    struct watch_printer w = {.ctl = ctl};
    struct resumable_stream stream = {.ctl = ctl,
                                      .on_reply = print_complete,
                                      .user = &w,
                                      .command = inv->command,
                                      .request = {.command = "watch-key",
                                                  .timeout_ms = command_timeout(ctl, inv),
                                                  .prefix = inv->set[OPT_PREFIX],
                                                  .progress = true,
                                                  .after_set = inv->set[OPT_AFTER],
                                                  .after = inv->number[OPT_AFTER]}};
    int code = stream.request.prefix ? fill_list(inv, &stream.request, e)
                                     : fill_with_key(inv, &stream.request, e);

    code = code ? code : resumable_stream_run(&stream, e);
    buf_done(&w.lines);
    return code;
}
