/* Answers, and the end of requests whose client has left. */
#include <inttypes.h>
#include <stdio.h>

#include "base/err.h"
#include "base/jw.h"
#include "base/mem.h"
#include "ports/monitor/internal.h"

static void call_free(struct monitor_call *call)
{
    const struct monitor_ops *ops = &call->monitor->ops;

    if (call->sidecar) {
        ops->end_sidecar(ops->server, call->sidecar);
    }
    call->monitor->watchers -= call->is_watcher;
    call->monitor->viewers.count -= call->is_viewer;
    call->monitor->checks -= call->lock != NULL;
    blob_unref(call->lock);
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

void monitor_reply(struct monitor_call *call, int status, const char *type, const struct buf *body)
{
    struct http_request *r = call->request;

    if (status == 405 || (!http_is_gone(r) && http_method(r) == HTTP_OPTIONS)) {
        http_put_header(r, "Allow", "GET, HEAD, OPTIONS");
    }
    http_reply(r, status, type, body);
    call_free(call);
}

void monitor_reply_json(struct monitor_call *call, int status)
{
    buf_put_u8(&call->monitor->body, '\n');
    monitor_reply(call, status, HTTP_TYPE_JSON, &call->monitor->body);
}

static void put_error(struct buf *out, int code, const char *message)
{
    struct jw j = jw_open(out);

    jw_object(&j, "error");
    jw_str(&j, "code", err_name(code));
    jw_str(&j, "message", message);
    jw_object_end(&j);
    jw_object_end(&j);
}

void monitor_reply_error(struct monitor_call *call, int status, int code, const char *message)
{
    call->monitor->body.size = 0;
    put_error(&call->monitor->body, code, message);
    monitor_reply_json(call, status);
}

int monitor_put_refusal(const struct http_refusal *refusal, const char *begin, struct buf *out)
{
    (void)begin;
    put_error(out, refusal->code, refusal->why);
    buf_put_u8(out, '\n');
    return refusal->status;
}

static void put_etag(struct monitor_call *call)
{
    char etag[24];

    (void)snprintf(etag, sizeof etag, "\"%016" PRIx64 "\"", call->monitor->state.etag);
    http_put_header(call->request, "ETag", etag);
}

void monitor_reply_leader(struct monitor_call *call)
{
    struct monitor *m = call->monitor;

    m->body.size = 0;
    m->ops.put_leader(m->ops.server, &m->body);
    put_etag(call);
    monitor_reply_json(call, m->state.is_known ? 200 : 503);
}

void monitor_reply_unchanged(struct monitor_call *call)
{
    put_etag(call);
    monitor_reply(call, 304, NULL, NULL);
}
