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
    struct buf unprinted_lines;   /* events that are not printed yet */
    uint64_t last_event_revision; /* the revision of the last of them */
};

static void put_event_field(const json_t *event, const char *field, struct buf *out)
{
    buf_put_u8(out, '\t');
    if (!answer_put_escaped(event, field, out)) {
        out->size--;
    }
}

static void put_event(struct watch_printer *w, const json_t *event)
{
    w->last_event_revision = answer_number(event, "revision", 0);
    if (w->ctl->prints_json) {
        ctl_put_json(event, &w->unprinted_lines);
    } else {
        buf_printf(&w->unprinted_lines, "%" PRIu64, w->last_event_revision);
        put_event_field(event, "event", &w->unprinted_lines);
        put_event_field(event, "key", &w->unprinted_lines);
        put_event_field(event, "value", &w->unprinted_lines);
    }
    buf_put_u8(&w->unprinted_lines, '\n');
}

static int print_complete_revisions(struct resumable_stream *stream, const json_t *reply,
                                    struct ctl_error *e)
{
    struct watch_printer *w = stream->user_data;
    uint64_t revision = answer_number(reply, "revision", 0);
    const char *cluster = answer_text(reply, "cluster_id");

    w->unprinted_lines.size = stream->is_interrupted ? 0 : w->unprinted_lines.size;
    size_t complete = w->last_event_revision <= revision ? w->unprinted_lines.size : 0;
    ANSWER_FOREACH (event, json_object_get(reply, "events")) {
        put_event(w, event);
        complete = w->last_event_revision <= revision ? w->unprinted_lines.size : complete;
    }
    if (stream->is_interrupted || (!stream->has_received_reply && isatty(STDERR_FILENO))) {
        ctl_note(w->ctl, "watching after revision %" PRIu64, revision);
    }
    if (cluster) { /* a revision means nothing in another cluster */
        (void)snprintf(stream->request.text_argument, sizeof stream->request.text_argument, "%s",
                       cluster);
    }
    stream->request.has_start_after = true;
    stream->request.start_after = revision;
    int code =
        ctl_write_stdout(&(struct buf){.data = w->unprinted_lines.data, .size = complete}, e);
    buf_drop_front(&w->unprinted_lines, complete);
    return code;
}

int watch_key_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    struct watch_printer w = {.ctl = ctl};
    struct resumable_stream stream = {.ctl = ctl,
                                      .on_reply = print_complete_revisions,
                                      .user_data = &w,
                                      .command = inv->command,
                                      .request = {.command = "watch-key",
                                                  .timeout_ms = command_timeout(ctl, inv),
                                                  .is_prefix_watch = inv->given[OPT_PREFIX],
                                                  .wants_watch_progress = true,
                                                  .has_start_after = inv->given[OPT_AFTER],
                                                  .start_after = inv->number[OPT_AFTER]}};
    int code = stream.request.is_prefix_watch ? fill_list(inv, &stream.request, e)
                                              : fill_get_or_del(inv, &stream.request, e);

    code = code ? code : resumable_stream_run(&stream, e);
    buf_done(&w.unprinted_lines);
    return code;
}
