/* The sink of the paths under /v1/. A stream has Server-Sent Events, or lines of JSON. */
#include <inttypes.h>

#include "base/buf.h"
#include "base/err.h"
#include "core/native/native.h"
#include "core/native/report.h"
#include "ports/api/exchange.h"

int v1_put_error(const struct call_error *error, struct buf *out)
{
    struct jw json = jw_begin(out);

    jw_object(&json, NULL);
    jw_object(&json, "error");
    jw_str(&json, "code", v1_error_name(error->code));
    jw_str(&json, "message", error->why);
    jw_object_end(&json);
    if (error->json) {
        buf_printf(out, ",%s", error->json + 1);
    } else {
        jw_object_end(&json);
    }
    return v1_error_status(error->code);
}

/* ---- Streams ---- */

/* Appends the id line of a Server-Sent Event, unless `id` is 0. The id is the revision up to which
 * the client has all changes. */
static void put_sse_event_id(struct exchange *x, uint64_t id)
{
    if (id) {
        buf_printf(x->reply_body, "id: %" PRIu64 "\n", id);
    }
}

/* Appends the header lines of a Server-Sent Event, or nothing for NDJSON. The caller appends the
 * event's JSON. */
static void begin_event(struct exchange *x, const char *name, uint64_t id)
{
    if (!x->is_ndjson) {
        buf_printf(x->reply_body, "event: %s\n", name);
        put_sse_event_id(x, id);
        buf_put_str(x->reply_body, "data: ");
    }
}

static void end_event(struct exchange *x)
{
    buf_put_str(x->reply_body, x->is_ndjson ? "\n" : "\n\n");
}

/* Appends one event for each changed key. Only the last event of a revision has an id, so that a
 * client that resumes misses none. */
static void put_changes(struct exchange *x, const struct native_stream_update *news)
{
    const struct watch_event *end = news->events + news->events_count;

    for (const struct watch_event *e = news->events; e < end; e++) {
        uint64_t complete = e + 1 < end ? e[1].kv.mod_revision - 1 : news->revision;
        struct jw json = jw_begin(x->reply_body);

        begin_event(x, e->deleted ? "delete" : "put",
                    e->kv.mod_revision <= complete ? e->kv.mod_revision : 0);
        native_report_event(&json, e);
        end_event(x);
    }
}

/* Appends a heartbeat with the current revision. As a Server-Sent Event it has no data, so an
 * EventSource takes the id and gives its application no event. */
static void put_heartbeat(struct exchange *x, const struct native_stream_update *news)
{
    if (!x->is_ndjson) {
        buf_put_str(x->reply_body, ": hb\n");
        put_sse_event_id(x, news->revision);
        buf_put_u8(x->reply_body, '\n');
    } else if (news->revision) {
        buf_printf(x->reply_body, "{\"event\":\"hb\",\"revision\":%" PRIu64 "}\n", news->revision);
    } else {
        buf_put_str(x->reply_body, "{\"event\":\"hb\"}\n");
    }
}

/* Sends the news of a watch to the client. The stream does not begin before there is news, so that
 * an error at the start gets its own HTTP status. */
static void send_watch_message(void *exchange, const void *message)
{
    const struct native_stream_update *news = message;
    struct exchange *x = exchange;

    exchange_set_long_lived(x);
    if (news->kind == NATIVE_NEWS_BEGUN) {
        return;
    }
    if (news->kind == NATIVE_NEWS_CHANGES) {
        put_changes(x, news);
    } else if (news->kind == NATIVE_NEWS_HOLDER) {
        begin_event(x, "holder", 0);
        buf_put(x->reply_body, news->holder_json->data, news->holder_json->size);
        end_event(x);
    } else {
        put_heartbeat(x, news);
    }
    exchange_send_stream_part(x, x->is_ndjson ? HTTP_TYPE_NDJSON : HTTP_TYPE_EVENTS);
}

/* ---- Ends ---- */

static void put_error(struct exchange *x, const struct call_error *error)
{
    if (x->is_streaming) {
        begin_event(x, "error", 0);
        (void)v1_put_error(error, x->reply_body);
        end_event(x);
        return;
    }
    x->sends_raw_value = false;
    int status = v1_put_error(error, x->reply_body);
    x->status = x->has_precondition && error->code == -RD_ECONFLICT ? 412 : status;
    buf_put_u8(x->reply_body, '\n');
    if (error->code == -RD_ENO_USER) {
        http_put_header(x->request, "WWW-Authenticate", "Basic realm=\"raftd\"");
    }
}

static void put_etag(const struct exchange *x)
{
    char etag[NUMBER_DIGITS_MAX + sizeof "\"\""] = "\"";

    if (x->has_etag) {
        etag[1 + number_format(x->call->result.revision, etag + 1)] = '"';
        http_put_header(x->request, "ETag", etag);
    }
}

static void send_final_reply(void *exchange, const void *answer, const struct call_error *error)
{
    const struct buf *text = answer;
    struct exchange *x = exchange;

    if (error) {
        struct call_error reported = *error;

        reported.code =
            x->call && call_lacks_cluster_level(x->call) ? -RD_ENOT_READY : reported.code;
        exchange_count_error(x->shared->stats, &reported);
        put_error(x, &reported);
    } else if (text) {
        put_etag(x);
        buf_put(x->reply_body, text->data, text->size);
        buf_put_str(x->reply_body, x->sends_raw_value ? "" : "\n");
    }
    exchange_reply(x);
}

/* Ends an exchange whose call was aborted, with an error if it is a stream or this node was
 * removed. Otherwise the connection is closed without a status, because a client that waits for a
 * lock may still be in the queue. */
static void on_call_aborted(void *exchange, const struct call_error *why)
{
    struct exchange *x = exchange;

    if (why && (x->is_streaming || why->code == -RD_EREMOVED) && exchange_can_send_more(x)) {
        put_error(x, why);
        exchange_reply(x);
    } else {
        exchange_abort(x, why);
    }
}

const struct call_transport exchange_v1 = {send_watch_message,     send_final_reply,
                                           on_call_aborted,        exchange_set_long_lived,
                                           exchange_can_send_more, exchange_can_send_size};
