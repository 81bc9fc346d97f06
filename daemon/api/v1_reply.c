/* The answers and streams of the paths under /v1/. */
#include <inttypes.h>

#include "api/v1.h"
#include "base/err.h"

struct buf *v1_body(struct call *call)
{
    return &((struct exchange *)call->client)->body;
}

void v1_reply(struct call *call)
{
    bool fits = v1_body(call)->size <= HTTP_SMALL_MAX || call->sink->has_room(call->client);

    call_end(call, fits ? API_OK : API_TOO_MANY);
}

void v1_fail(struct call *call, int code, const char *why)
{
    struct exchange *x = call->client;
    struct jw json = exchange_v1_error(x, code, why);

    if (code == -RD_ECOMPACTED) {
        jw_u64(&json, "oldest_revision", state_history(call_state(call)).oldest);
    }
    jw_object_end(&json);
    call->calls->stats.unavailable += x->status == 503;
    call->calls->stats.http.refused += code == -RD_ETOO_LARGE;
    if (x->is_streaming) {
        v1_send(call, "error", 0, &x->body);
    }
    call_end(call, API_OK);
}

bool v1_failed(struct call *call)
{
    int code = call->code;

    if (code) {
        v1_fail(call, code, call->v1->why);
    }
    return code != 0;
}

bool v1_may_use(struct call *call, const struct span *keys)
{
    bool may = user_may_use(call->user, keys);

    if (!may) {
        call_end(call, API_DENIED);
    }
    return may;
}

/* ---- Streams: Server-Sent Events, or lines of JSON ---- */

/* Frees the text. */
static void stream_put(struct call *call, uint64_t id, struct buf *text)
{
    struct exchange *x = call->client;

    if (!x->is_streaming) {
        x->is_streaming = true;
        http_put_header(x->request, "X-Accel-Buffering", "no"); /* else nginx holds events back */
        http_stream_begin(x->request, call->v1->is_ndjson ? HTTP_TYPE_NDJSON : HTTP_TYPE_EVENTS);
    }
    http_stream_put(x->request, text);
    buf_done(text);
    call->v1->told = id ? id : call->v1->told;
}

static void put_id(uint64_t id, struct buf *out)
{
    if (id) {
        buf_printf(out, "id: %" PRIu64 "\n", id);
    }
}

void v1_send(struct call *call, const char *event, uint64_t id, struct buf *json)
{
    struct buf text = BUF_INIT;

    if (call->v1->is_ndjson) {
        buf_printf(&text, "%s\n", buf_str(json));
    } else {
        buf_printf(&text, "event: %s\n", event);
        put_id(id, &text);
        buf_printf(&text, "data: %s\n\n", buf_str(json));
    }
    buf_done(json);
    stream_put(call, id, &text);
}

/* Without data, an EventSource takes the id and gives its application no event. */
void v1_beat(struct call *call, uint64_t id)
{
    struct buf text = BUF_INIT;

    if (call->calls->now < call->v1->due) {
        return;
    }
    call->v1->due = call->calls->now + V1_BEAT_MS;
    if (!call->v1->is_ndjson) {
        buf_put_str(&text, ": hb\n");
        put_id(id, &text);
        buf_put_u8(&text, '\n');
    } else if (id) {
        buf_printf(&text, "{\"event\":\"hb\",\"revision\":%" PRIu64 "}\n", id);
    } else {
        buf_put_str(&text, "{\"event\":\"hb\"}\n");
    }
    stream_put(call, id, &text);
}
