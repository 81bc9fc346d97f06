#include "api/api.h"

#include "api/calls.h"
#include "api/gateway.h"
#include "base/err.h"
#include "base/log.h"

/* A large body or answer needs hundreds of turns, and would miss its time limit if all of them were
 * long. So while it makes progress, normal calls rest for as long as their last turn took. */
enum { REST_MAX_MS = 100 };

struct api {
    struct calls calls;
    struct gateway gateway;
    mono_ms rest_ends;
};

/* The configuration was checked, but only the socket shows what a name or systemd has made of it. */
static int check_reach(const struct api *a)
{
    if (a->calls.config.is_open || http_server_is_local(a->gateway.server)) {
        return 0;
    }
    log_error("api", "cannot start: other hosts could write through a socket of the [api] port",
              LOG_STR("do", "listen on loopback, or set users, client_ca or open = yes in [api]"));
    return -RD_ECONFIG;
}

int api_open(struct event_base *base, struct node *node, const struct api_config *config,
             struct api **out)
{
    struct api *a = mem_alloc(sizeof *a);

    calls_init(&a->calls, node, config);
    int code = gateway_open(&a->gateway, base, &a->calls);
    code = code ? code : check_reach(a);
    if (code) {
        api_close(a);
        return code;
    }
    *out = a;
    return 0;
}

void api_close(struct api *a)
{
    if (a) {
        calls_done(&a->calls);
        gateway_close(&a->gateway);
        mem_free(a);
    }
}

void api_set_tls(struct api *a, struct tls_context *tls)
{
    http_server_set_tls(a->gateway.server, tls);
}

bool api_set_users(struct api *a, struct users *users)
{
    bool is_same = users_equal(users, a->calls.config.users);

    calls_set_users(&a->calls, users);
    return !is_same;
}

void api_take(struct api *a, mono_ms now)
{
    a->calls.is_resting = now < a->rest_ends && http_server_needs_turns(a->gateway.server);
    calls_begin(&a->calls, now);
    gateway_take(&a->gateway);
    calls_ask(&a->calls);
}

bool api_owns(uint64_t token)
{
    return token & API_TOKEN;
}

void api_answer(struct api *a, struct node_answer *answer)
{
    calls_answer(&a->calls, answer);
}

void api_wake(struct api *a, uint64_t token)
{
    calls_wake(&a->calls, token);
}

void api_turn(struct api *a)
{
    calls_run(&a->calls);
    http_server_turn(a->gateway.server, a->calls.now);
    if (!a->calls.is_resting) {
        mono_ms end = mono_now_ms();

        a->rest_ends = end + mono_earlier(end - a->calls.now, REST_MAX_MS);
    }
}

mono_ms api_due(struct api *a)
{
    return mono_earlier(calls_due(&a->calls), gateway_due(&a->gateway));
}

void api_checkpointing(struct api *a)
{
    calls_checkpointing(&a->calls);
}

bool api_has_resumers(const struct api *a)
{
    return a->calls.has_resumers;
}

void api_drain(struct api *a)
{
    a->calls.is_draining = true;
    a->calls.review_at = 0;
    http_server_drain(a->gateway.server);
}

bool api_is_drained(const struct api *a)
{
    return http_server_is_drained(a->gateway.server);
}

void api_stats_get(const struct api *a, struct api_stats *out)
{
    *out = a->calls.stats;
    http_server_stats(a->gateway.server, &out->http);
    out->http.refused += a->calls.stats.http.refused;
    out->http.watchers = a->calls.stats.http.watchers;
}
