/* Answers, and the end of requests whose client has left. */
#include <inttypes.h>
#include <stdio.h>

#include "base/jw.h"
#include "base/mem.h"
#include "monitor/internal.h"

static void call_free(struct monitor_call *call)
{
    call->monitor->watchers -= call->is_watcher;
    call->monitor->viewers.count -= call->is_viewer;
    mem_free(call);
}

void monitor_call_gone(struct monitor_call *call)
{
    if (!call->is_gone) {
        call->is_gone = true;
        call->monitor->gone++;
    }
}

void monitor_reply_cut(struct monitor_call *call)
{
    http_cut(call->request);
    call_free(call);
}

void monitor_reply_send(struct monitor_call *call, const struct monitor_reply *reply)
{
    struct http_request *r = call->request;
    char etag[24];

    if (reply->etag) {
        (void)snprintf(etag, sizeof etag, "\"%016" PRIx64 "\"", reply->etag);
        http_put_header(r, "ETag", etag);
    }
    if (reply->code == 405 || (!http_is_gone(r) && http_method(r) == HTTP_OPTIONS)) {
        http_put_header(r, "Allow", "GET, HEAD, OPTIONS");
    }
    http_reply(r, reply->code, reply->type, reply->body);
    call_free(call);
}

void monitor_reply_error(struct monitor_call *call, int status, const char *code,
                         const char *message)
{
    struct buf *body = &call->monitor->body;

    body->size = 0;
    struct jw j = jw_begin(body);
    jw_object(&j, NULL);
    jw_object(&j, "error");
    jw_str(&j, "code", code);
    jw_str(&j, "message", message);
    jw_object_end(&j);
    jw_object_end(&j);
    buf_put_u8(body, '\n');
    monitor_reply_send(
        call, &(struct monitor_reply){.code = status, .type = HTTP_TYPE_JSON, .body = body});
}

void monitor_reply_leader(struct monitor_call *call, const struct monitor_state *state)
{
    struct monitor *m = call->monitor;

    m->body.size = 0;
    m->ops.put_leader(m->ops.server, &m->body);
    buf_put_u8(&m->body, '\n');
    monitor_reply_send(call, &(struct monitor_reply){.code = state->is_known ? 200 : 503,
                                                     .type = HTTP_TYPE_JSON,
                                                     .etag = state->etag,
                                                     .body = &m->body});
}
