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
    uint64_t oldest = state_history(call_state(call)).oldest;
    struct buf *json = call_text(call);

    (void)snprintf(call->why, sizeof call->why,
                   "the watch needs revision %" PRIu64 ", but the history of this node begins at "
                   "%" PRIu64 ": list the keys again, and watch --after the revision of that list",
                   watch_revision(call->watches->open) + 1, oldest);
    buf_printf(json, "{\"oldest_revision\":%" PRIu64 "}", oldest);
    call->frontend->watches_cancelled++;
    call_end(call,
             &(struct call_error){.code = -RD_ECOMPACTED, .why = call->why, .json = buf_str(json)});
}

static void send_revision(struct call *call)
{
    uint64_t revision = watch_revision(call->watches->open);

    if (native_of(call)->last_sent < revision) {
        native_send_heartbeat(call, revision);
    }
}

/* Reads changes from the call's watch, and sends at most one message with them. Returns the result
 * of the last read. */
static enum watch_found send_changes(struct call *call)
{
    struct watch *w = call->watches->open;
    struct watch_event events[NEWS_EVENTS];
    struct native_news news = {.topic = NATIVE_NEWS_CHANGES, .events = events};
    enum watch_found found = WATCH_EVENT;
    uint64_t budget = CALL_STEP_CHANGES, last = 0;

    for (size_t size = 0;
         size < NEWS_BYTES && news.events_count < NEWS_EVENTS &&
         (found = watch_read(w, &budget, &events[news.events_count])) == WATCH_EVENT;) {
        const struct state_kv *kv = &events[news.events_count++].kv;

        size += kv->key_size + kv->value_size;
        last = kv->mod_revision;
    }
    if (last) {
        news.revision = watch_revision(w);
        native_of(call)->last_sent = min_u64(news.revision, last);
        call_send(call, &news);
    } else if (found == WATCH_IDLE && !native_of(call)->options.beat_ms) {
        send_revision(call);
    }
    return found;
}

static void follow(struct call *call)
{
    if (call_block_if_full(call, follow)) {
        return;
    }
    enum watch_found found = send_changes(call);
    uint64_t revision = watch_revision(call->watches->open);
    if (found == WATCH_CANCELLED) {
        refuse_compacted(call);
    } else if (found != WATCH_IDLE && revision < state_revision(call_state(call))) {
        call_yield(call, follow);
    } else if (call->frontend->is_draining) {
        native_send_heartbeat(call, revision);
        call_reply(call, NULL);
    } else {
        native_wait_for_changes(call, revision, follow);
    }
}

static void open_watch(struct call *call)
{
    const struct admin_request *r = native_request(call);
    uint8_t end[STATE_KEY_MAX];
    const struct watch_options wish = {.span = native_span(r->key, r->prefix, end),
                                       .start = r->after_set ? r->after + 1 : 0,
                                       .token = call_watch_token(call)};

    call_watch(call, watch_open(state_watches(call_state(call)), &wish));
}

static bool is_ahead(const struct call *call)
{
    const struct admin_request *r = native_request(call);

    return r->after_set && r->after > state_revision(call_state(call));
}

static void begin(struct call *call)
{
    const struct admin_request *r = native_request(call);

    if (!r->after_set) {
        open_watch(call);
    }
    if (is_ahead(call)) {
        (void)snprintf(call->why, sizeof call->why,
                       "the watch begins after revision %" PRIu64 ", but the cluster is at %" PRIu64
                       ": list the keys again, and watch --after the revision of that list",
                       r->after, state_revision(call_state(call)));
        call_fail(call, -RD_EFUTURE, call->why);
        return;
    }
    native_of(call)->last_sent = watch_revision(call->watches->open);
    call_send(call, &(struct native_news){.topic = NATIVE_NEWS_BEGUN,
                                          .revision = native_of(call)->last_sent});
    if (r->progress) {
        call_at_checkpoints(call, send_revision);
    }
    call->stop = follow;
    follow(call);
}

/* Starts a watch on keys. A watch from a revision that this node has needs no leader, unless the
 * node is behind. For a later revision, a read shows whether it exists. The watch is open
 * meanwhile, because the history may be shorter than what the node has to catch up. A watch without
 * a revision begins after all writes that were acknowledged before it. */
void native_watch(struct call *call)
{
    const struct admin_request *r = native_request(call);
    uint8_t end[STATE_KEY_MAX];
    const struct span keys = native_span(r->key, r->prefix, end);
    bool needs_read = !r->after_set || is_ahead(call) || call->calls->is_behind;

    if (!call_may_use(call, &keys)) {
        return;
    }
    if (r->after_set) {
        open_watch(call);
    }
    if (needs_read) {
        call_read(call, begin);
    } else {
        call_yield(call, begin);
    }
}
