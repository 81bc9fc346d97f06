/* The stream of the changes of keys. Events are read from the history only while the client can
 * take them, so a slow client costs no memory. If it falls behind the history, its watch is
 * cancelled. */
#include <inttypes.h>
#include <stdio.h>

#include "base/err.h"
#include "base/minmax.h"
#include "core/call/access.h"
#include "core/native/handlers.h"
#include "core/native/report.h"
#include "core/native/request.h"

enum { NEWS_EVENTS = 256, NEWS_BYTES = 64 << 10 }; /* a message ends at either limit */

static void refuse_compacted(struct call *call)
{
    uint64_t oldest = state_get_history_stats(call_state(call)).oldest_revision;
    struct buf *json = call_text_buffer(call);

    (void)snprintf(call->why, sizeof call->why,
                   "the watch needs revision %" PRIu64 ", but the history of this node begins at "
                   "%" PRIu64 ": list the keys again, and watch --after the revision of that list",
                   watch_progress_revision(call->watches->watch) + 1, oldest);
    buf_printf(json, "{\"oldest_revision\":%" PRIu64 "}", oldest);
    call->frontend->watches_cancelled++;
    call_end_with_error(call, &(struct call_error){
                                  .code = -RD_ECOMPACTED, .why = call->why, .json = buf_str(json)});
}

static void send_progress_if_newer(struct call *call)
{
    uint64_t revision = watch_progress_revision(call->watches->watch);

    if (native_state(call)->last_sent < revision) {
        native_send_heartbeat(call, revision);
    }
}

/* Reads changes from the call's watch, and sends at most one message with them. Returns the result
 * of the last read. */
static enum watch_read_result send_changes(struct call *call)
{
    struct watch *w = call->watches->watch;
    struct watch_event events[NEWS_EVENTS];
    struct native_stream_update news = {.kind = NATIVE_NEWS_CHANGES, .events = events};
    enum watch_read_result found = WATCH_EVENT;
    uint64_t budget = CALL_STEP_CHANGES, last = 0;

    for (size_t size = 0;
         size < NEWS_BYTES && news.events_count < NEWS_EVENTS &&
         (found = watch_read(w, &budget, &events[news.events_count])) == WATCH_EVENT;) {
        const struct state_kv *kv = &events[news.events_count++].kv;

        size += kv->key_size + kv->value_size;
        last = kv->mod_revision;
    }
    if (last) {
        news.revision = watch_progress_revision(w);
        native_state(call)->last_sent = min_u64(news.revision, last);
        call_send(call, &news);
    } else if (found == WATCH_IDLE && !native_state(call)->options.heartbeat_ms) {
        send_progress_if_newer(call);
    }
    return found;
}

static void stream_key_changes(struct call *call)
{
    if (call_block_if_full(call, stream_key_changes)) {
        return;
    }
    enum watch_read_result found = send_changes(call);
    uint64_t revision = watch_progress_revision(call->watches->watch);
    if (found == WATCH_CANCELLED) {
        refuse_compacted(call);
    } else if (found != WATCH_IDLE && revision < state_revision(call_state(call))) {
        call_yield(call, stream_key_changes);
    } else if (call->frontend->is_draining) {
        native_send_heartbeat(call, revision);
        call_reply(call, NULL);
    } else {
        native_wait_for_changes(call, revision, stream_key_changes);
    }
}

static void open_watch(struct call *call)
{
    const struct admin_request *r = native_request(call);
    uint8_t end[STATE_KEY_MAX];
    const struct watch_options wish = {.span = native_key_span(r->key, r->is_prefix_watch, end),
                                       .start_revision =
                                           r->has_start_after ? r->start_after + 1 : 0,
                                       .owner_token = call_watch_token(call)};

    call_add_watch(call, watch_open(state_watches(call_state(call)), &wish));
}

static bool starts_at_future_revision(const struct call *call)
{
    const struct admin_request *r = native_request(call);

    return r->has_start_after && r->start_after > state_revision(call_state(call));
}

static void begin_watch_stream(struct call *call)
{
    const struct admin_request *r = native_request(call);

    if (!r->has_start_after) {
        open_watch(call);
    }
    if (starts_at_future_revision(call)) {
        (void)snprintf(call->why, sizeof call->why,
                       "the watch begins after revision %" PRIu64 ", but the cluster is at %" PRIu64
                       ": list the keys again, and watch --after the revision of that list",
                       r->start_after, state_revision(call_state(call)));
        call_fail(call, -RD_EFUTURE, call->why);
        return;
    }
    native_state(call)->last_sent = watch_progress_revision(call->watches->watch);
    call_send(call, &(struct native_stream_update){.kind = NATIVE_NEWS_BEGUN,
                                                   .revision = native_state(call)->last_sent});
    if (r->wants_watch_progress) {
        call_set_checkpoint_step(call, send_progress_if_newer);
    }
    call->on_shutdown = stream_key_changes;
    stream_key_changes(call);
}

/* Starts a watch on keys. A watch from a revision that this node has needs no leader, unless the
 * node is behind. For a later revision, a read shows whether it exists. The watch is open
 * meanwhile, because the history may be shorter than what the node has to catch up. A watch without
 * a revision begins after all writes that were acknowledged before it. */
void native_watch(struct call *call)
{
    const struct admin_request *r = native_request(call);
    uint8_t end[STATE_KEY_MAX];
    const struct key_span keys = native_key_span(r->key, r->is_prefix_watch, end);
    bool needs_read =
        !r->has_start_after || starts_at_future_revision(call) || call->calls->is_behind;

    if (!call_require_key_access(call, &keys)) {
        return;
    }
    if (r->has_start_after) {
        open_watch(call);
    }
    if (needs_read) {
        call_read(call, begin_watch_stream);
    } else {
        call_yield(call, begin_watch_stream);
    }
}
