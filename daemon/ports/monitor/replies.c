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

    if (call->sidecar_handle) {
        ops->end_sidecar(ops->server, call->sidecar_handle);
    }
    call->monitor->watcher_count -= call->is_watcher;
    call->monitor->overview_streams.count -= call->streams_overview;
    call->monitor->lock_check_count -= call->lock_name != NULL;
    blob_unref(call->lock_name);
    mem_free(call);
}

void monitor_set_client_gone(struct monitor_call *call)
{
    if (!call->is_client_gone) {
        call->is_client_gone = true;
        call->monitor->gone_client_count++;
    }
}

void monitor_abort_call(struct monitor_call *call)
{
    http_abort_request(call->request);
    call_free(call);
}

void monitor_reply(struct monitor_call *call, int status, const char *type, const struct buf *body)
{
    struct http_request *r = call->request;

    if (status == 405 || (!http_client_is_gone(r) && http_method(r) == HTTP_OPTIONS)) {
        http_put_header(r, "Allow", "GET, HEAD, OPTIONS");
    }
    http_reply(r, status, type, body);
    call_free(call);
}

void monitor_reply_json(struct monitor_call *call, int status)
{
    buf_put_u8(&call->monitor->reply_body, '\n');
    monitor_reply(call, status, HTTP_TYPE_JSON, &call->monitor->reply_body);
}

static void put_error(struct buf *out, int code, const char *message)
{
    struct jw j = jw_begin_object(out);

    jw_object(&j, "error");
    jw_str(&j, "code", err_name(code));
    jw_str(&j, "message", message);
    jw_object_end(&j);
    jw_object_end(&j);
}

void monitor_reply_error(struct monitor_call *call, int status, int code, const char *message)
{
    call->monitor->reply_body.size = 0;
    put_error(&call->monitor->reply_body, code, message);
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

    (void)snprintf(etag, sizeof etag, "\"%016" PRIx64 "\"", call->monitor->leader_state.etag);
    http_put_header(call->request, "ETag", etag);
}

void monitor_reply_leader(struct monitor_call *call)
{
    struct monitor *m = call->monitor;

    m->reply_body.size = 0;
    m->ops.put_leader(m->ops.server, &m->reply_body);
    put_etag(call);
    monitor_reply_json(call, m->leader_state.is_leader_known ? 200 : 503);
}

void monitor_reply_unchanged(struct monitor_call *call)
{
    put_etag(call);
    monitor_reply(call, 304, NULL, NULL);
}
