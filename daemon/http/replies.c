/* Answers, and the end of requests whose client has left. */
#include <inttypes.h>
#include <stdio.h>

#include "base/jw.h"
#include "base/mem.h"
#include "http/internal.h"

static void call_free(struct http_call *call)
{
    call->http->watchers -= call->is_watcher;
    call->http->viewers.count -= call->is_viewer;
    mem_free(call);
}

void call_gone(struct http_call *call)
{
    if (!call->is_gone) {
        call->is_gone = true;
        call->http->gone++;
    }
}

void reply_cut(struct http_call *call)
{
    http_cut(call->request);
    call_free(call);
}

void reply_send(struct http_call *call, const struct http_reply *reply)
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

void reply_error(struct http_call *call, int status, const char *code, const char *message)
{
    struct buf *body = &call->http->body;

    body->size = 0;
    struct jw j = jw_begin(body);
    jw_object(&j, NULL);
    jw_object(&j, "error");
    jw_str(&j, "code", code);
    jw_str(&j, "message", message);
    jw_object_end(&j);
    jw_object_end(&j);
    buf_put_u8(body, '\n');
    reply_send(call, &(struct http_reply){.code = status, .type = HTTP_TYPE_JSON, .body = body});
}

void reply_leader(struct http_call *call, const struct http_state *state)
{
    struct http *h = call->http;

    h->body.size = 0;
    h->ops.put_leader(h->ops.server, &h->body);
    buf_put_u8(&h->body, '\n');
    reply_send(call, &(struct http_reply){.code = state->is_known ? 200 : 503,
                                          .type = HTTP_TYPE_JSON,
                                          .etag = state->etag,
                                          .body = &h->body});
}
