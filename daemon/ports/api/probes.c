/* The paths that etcd has for health checks and metrics scrapers. */
#include <string.h>

#include "core/call/calls.h"
#include "ports/api/exchange.h"

static void put_health(struct exchange *x, const struct user *user)
{
    (void)user;
    x->status = etcd_is_healthy(x->shared->calls) ? 200 : 503;
    buf_printf(x->reply_body, "{\"health\":\"%s\"}", x->status == 200 ? "true" : "false");
}

static void put_version(struct exchange *x, const struct user *user)
{
    (void)user;
    buf_put_str(x->reply_body,
                "{\"etcdserver\":\"" ETCD_VERSION "\",\"etcdcluster\":\"" ETCD_VERSION
                "\",\"raftd\":\"" RAFTD_VERSION "\"}");
}

static void put_livez_reply(struct exchange *x, const struct user *user)
{
    (void)user;
    x->content_type = HTTP_TYPE_TEXT;
    buf_put_str(x->reply_body, "ok\n");
}

/* Builds the answer to /readyz. A node that is otherwise ready gets 503 if it still refuses etcd's
 * calls, which need level 2. */
static void put_readyz_reply(struct exchange *x, const struct user *user)
{
    const struct api_health_callbacks *p = &x->shared->health_callbacks;
    const bool is_ready =
        p->put_ready(p->server, http_query_has(x->request, "verbose"), x->reply_body);

    (void)user;
    x->content_type = HTTP_TYPE_TEXT;
    x->status = is_ready && etcd_is_healthy(x->shared->calls) ? 200 : 503;
    if (is_ready && x->status != 200) {
        x->reply_body->size = 0;
        buf_put_str(x->reply_body, "not ready: api: this node cannot serve all calls yet\n");
    }
}

/* Builds the answer to /metrics. A user with a prefix gets no names of locks and jobs, because they
 * may lie outside that prefix. */
static void put_metrics(struct exchange *x, const struct user *user)
{
    const struct api_health_callbacks *p = &x->shared->health_callbacks;

    x->content_type = HTTP_TYPE_METRICS;
    p->put_metrics(p->server, !user || !user->key_prefix[0], x->reply_body);
}

const struct health_path *health_path_find(const struct http_request *r)
{
    static const struct health_path probes[] = {{"/health", true, put_health},
                                                {"/version", true, put_version},
                                                {"/livez", true, put_livez_reply},
                                                {"/readyz", true, put_readyz_reply},
                                                {"/metrics", false, put_metrics}};
    const bool is_haproxy = http_method(r) == HTTP_OPTIONS && strcmp(http_path(r), "/") == 0;

    for (size_t i = 0; i < sizeof probes / sizeof *probes; i++) {
        if (strcmp(is_haproxy ? "/health" : http_path(r), probes[i].path) == 0) {
            return &probes[i];
        }
    }
    return NULL;
}
