#include "api/exchange.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/err.h"

static void exchange_free(struct exchange *x)
{
    buf_done(&x->body);
    mem_free(x);
}

void exchange_reply(struct exchange *x)
{
    http_reply(x->request, x->status, HTTP_TYPE_JSON, &x->body);
    exchange_free(x);
}

static void cut(void *client)
{
    struct exchange *x = client;

    http_cut(x->request);
    exchange_free(x);
}

static void hold(void *client)
{
    const struct exchange *x = client;

    http_watch_end(x->request);
}

static bool has_room(void *client)
{
    const struct exchange *x = client;

    return http_unsent(x->request) < HTTP_UNREAD_MAX && !http_server_is_crowded(x->server);
}

/* ---- etcd v3 ---- */

int exchange_put_error(struct api_error error, struct buf *out)
{
    struct jw json = jw_begin(out);

    jw_object(&json, NULL);
    jw_str(&json, "error", error.text);
    jw_str(&json, "message", error.text);
    jw_u64(&json, "code", error.code);
    jw_object_end(&json);
    return error_status(error.code);
}

static int put_stream_error(struct api_error error, struct buf *out)
{
    struct jw json = jw_begin(out);
    int status = error_status(error.code);

    jw_object(&json, NULL);
    jw_object(&json, "error");
    jw_u64(&json, "grpc_code", error.code);
    jw_i64(&json, "http_code", status);
    jw_str(&json, "message", error.text);
    jw_str(&json, "http_status", http_reason(status));
    jw_object_end(&json);
    jw_object_end(&json);
    buf_put_u8(out, '\n');
    return status;
}

static bool is_stream(const struct exchange *x)
{
    return x->method && x->method->flags & METHOD_STREAM;
}

static void v3_message(void *client, const ProtobufCMessage *message)
{
    struct exchange *x = client;

    if (!is_stream(x)) {
        transcode_out(message, &x->body);
        return;
    }
    if (!x->is_streaming) {
        x->is_streaming = true;
        http_stream_begin(x->request, HTTP_TYPE_JSON);
    }
    buf_put_str(&x->body, "{\"result\":");
    transcode_out(message, &x->body);
    buf_put_str(&x->body, "}\n");
    http_stream_put(x->request, &x->body);
    buf_done(&x->body);
}

static void v3_end(void *client, const struct api_error *error)
{
    struct exchange *x = client;

    if (error) {
        x->status = (is_stream(x) ? put_stream_error : exchange_put_error)(*error, &x->body);
    }
    if (!x->is_streaming) {
        exchange_reply(x);
        return;
    }
    if (error) {
        http_stream_put(x->request, &x->body);
    }
    http_stream_end(x->request);
    exchange_free(x);
}

const struct sink exchange_v3 = {v3_message, v3_end, cut, hold, has_room};

/* ---- etcd v2 ---- */

enum { V2_NO_KEY = 100, V2_UNAUTHORIZED = 110, V2_INVALID = 209, V2_UNAVAILABLE = 300 };

static void put_v2_node(struct jw *json, const Etcd__KeyValue *kv)
{
    jw_str(json, "action", "get");
    jw_object(json, "node");
    jw_strn(json, "key", kv->key.data, kv->key.len);
    jw_strn(json, "value", kv->value.data, kv->value.len);
    jw_i64(json, "modifiedIndex", kv->mod_revision);
    jw_i64(json, "createdIndex", kv->create_revision);
    jw_object_end(json);
}

static void v2_message(void *client, const ProtobufCMessage *message)
{
    struct exchange *x = client;
    const Etcd__RangeRequest *request = call_request(x->call);
    const Etcd__RangeResponse *range = (const void *)message;
    struct jw json = jw_begin(&x->body);
    char index[24];

    (void)snprintf(index, sizeof index, "%" PRId64, range->header->revision);
    http_put_header(x->request, "X-Etcd-Index", index);
    jw_object(&json, NULL);
    if (range->n_kvs > 0) {
        put_v2_node(&json, range->kvs[0]);
    } else {
        x->status = 404;
        jw_u64(&json, "errorCode", V2_NO_KEY);
        jw_str(&json, "message", "Key not found");
        jw_strn(&json, "cause", request->key.data, request->key.len);
        jw_i64(&json, "index", range->header->revision);
    }
    jw_object_end(&json);
}

static void v2_end(void *client, const struct api_error *error)
{
    static const unsigned codes[] = {[CODE_DENIED] = V2_UNAUTHORIZED,
                                     [CODE_UNAVAILABLE] = V2_UNAVAILABLE,
                                     [CODE_UNAUTHENTICATED] = V2_UNAUTHORIZED};
    struct exchange *x = client;
    struct jw json = jw_begin(&x->body);

    if (error) {
        x->status = error_status(error->code);
        jw_object(&json, NULL);
        jw_u64(&json, "errorCode", codes[error->code] ? codes[error->code] : V2_INVALID);
        jw_str(&json, "message", error->text);
        jw_object_end(&json);
    }
    buf_put_u8(&x->body, '\n');
    exchange_reply(x);
}

const struct sink exchange_v2 = {v2_message, v2_end, cut, hold, has_room};

/* ---- raftd's own paths: their handlers write the body themselves ---- */

static int v1_status(int code)
{
    static const struct {
        int code, status;
    } statuses[] = {
        {RD_EINVALID, 400},   {RD_EPERMISSION, 403}, {RD_ENOT_FOUND, 404},
        {RD_ENO_LEASE, 404},  {RD_ECONFLICT, 409},   {RD_ESTALE_FENCE, 409},
        {RD_ECOMPACTED, 410}, {RD_ETOO_LARGE, 413},  {RD_ENO_SPACE, 507},
    };

    for (size_t i = 0; i < sizeof statuses / sizeof *statuses; i++) {
        if (statuses[i].code == -code) {
            return statuses[i].status;
        }
    }
    return 503;
}

static struct jw put_v1_error(int code, const char *why, struct buf *out)
{
    struct jw json = jw_begin(out);

    jw_object(&json, NULL);
    jw_object(&json, "error");
    jw_str(&json, "code", err_name(code));
    jw_str(&json, "message", why);
    jw_object_end(&json);
    return json;
}

struct jw exchange_v1_error(struct exchange *x, int code, const char *why)
{
    x->body.size = 0;
    x->status = v1_status(code);
    return put_v1_error(code, why, &x->body);
}

int exchange_v1_put_excess(enum http_excess excess, struct buf *out)
{
    bool is_large = excess == HTTP_TOO_LARGE;
    struct jw json =
        is_large ? put_v1_error(-RD_ETOO_LARGE, "the value is above the limit of 1 MiB", out)
                 : put_v1_error(-RD_ENOT_READY, "too many large requests are open: try again", out);

    jw_object_end(&json);
    buf_put_u8(out, '\n');
    return is_large ? 413 : 429;
}

/* The failures of code that is shared with the calls of etcd. */
static void put_v1_failure(struct exchange *x, const struct api_error *error)
{
    static const struct v1_failure {
        enum api_failure failure;
        int code, status;
        const char *why; /* NULL: the error's own text */
    } failures[] = {
        {API_NO_PATH, RD_ENOT_FOUND, 404,
         "there is no such path; this port has /v1/keys, /v1/changes, /v1/leases and "
         "/v1/locks/NAME"},
        {API_BROWSER, RD_EPERMISSION, 403, NULL},
        {API_DENIED, RD_EPERMISSION, 403,
         "a key is outside the prefix of this user in [api] users"},
        {API_NO_USER, RD_EPERMISSION, 401,
         "this port needs a user: send NAME:SECRET as Authorization: Basic"},
        {API_WRONG_SECRET, RD_EPERMISSION, 401, "the name of the user or the secret is wrong"},
        {API_BAD_TOKEN, RD_EPERMISSION, 401,
         "the token is not valid: get a new one, or use Authorization: Basic"},
        {API_TOO_LARGE, RD_ETOO_LARGE, 413, "the lease has more than 100000 keys"},
        {API_TOO_MANY, RD_ENOT_READY, 429,
         "too many streams or answers are open: try again, or raise [api] max_streams"},
        {API_NOT_CAPABLE, RD_ENOT_READY, 503,
         "the cluster is not at level 2, which needs all members: see raftctl status"},
        {API_TIMED_OUT, RD_EUNKNOWN_OUTCOME, 503,
         "no leader has answered; a change may still be applied"},
    };
    const struct v1_failure *f = failures;

    while (f->failure != error->failure && f->failure != API_TIMED_OUT) {
        f++;
    }
    struct jw json = exchange_v1_error(x, -f->code, f->why ? f->why : error->text);
    jw_object_end(&json);
    x->status = f->status;
    if (x->status == 401) {
        http_put_header(x->request, "WWW-Authenticate", "Basic realm=\"raftd\"");
    }
}

static void v1_end(void *client, const struct api_error *error)
{
    struct exchange *x = client;

    if (x->is_streaming) {
        http_stream_end(x->request);
        exchange_free(x);
        return;
    }
    if (error) {
        put_v1_failure(x, error);
    }
    if (x->status == 200 && x->call->v1->is_raw) {
        http_reply(x->request, x->status, "application/octet-stream", &x->body);
        exchange_free(x);
    } else {
        buf_put_u8(&x->body, '\n');
        exchange_reply(x);
    }
}

const struct sink exchange_v1 = {NULL, v1_end, cut, hold, has_room};
