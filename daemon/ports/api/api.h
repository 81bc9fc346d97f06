/* api.h - the [api] port: passes etcd's v3 calls and raftd's own paths to the call engine, as JSON
 * over HTTP and as gRPC (raftd-api(7)).
 *
 * One turn: api_take_requests() after calls_begin_turn(), and api_turn() after
 * calls_run_ready_steps(). Threads: loop thread only.
 * Ownership: the engine is borrowed. calls_done() comes before api_close(). */
#ifndef RAFTD_PORTS_API_API_H
#define RAFTD_PORTS_API_API_H

#include "base/client_limit.h"
#include "ports/api/users.h"
#include "ports/http/operation.h"
#include "ports/http/server.h"
#include "ports/owners/owners.h"

struct api;

struct
    api_health_callbacks { /* what the daemon answers to /readyz and /metrics, as on the [http] port */
    void *server;
    bool (*put_ready)(void *server, bool verbose, struct buf *out); /* returns false if not ready */
    void (*put_metrics)(void *server, bool with_names, struct buf *out);
};

struct api_config {
    struct http_listen listen; /* without addresses and sockets, the port is off */
    struct tls_context *tls;   /* NULL for plain HTTP; reference-counted */
    /* NULL if no credentials are needed. api_open() takes ownership, even if it fails. */
    struct users *users;
    struct owners *lease_owners;             /* borrowed */
    bool allows_remote_hosts;                /* other hosts may connect */
    const struct buf *accepted_host_names;   /* as in http_server_config */
    struct http_client_filter client_filter; /* must pass each client on to api_accept_client() */
    uint32_t streams_max;
    uint64_t open_files_limit;  /* the process's limit of open files */
    struct cursor openapi_json; /* the answer to /v1/openapi.json; borrowed */
    struct api_health_callbacks health_callbacks;
};

/* Opens the [api] port. Returns 0, or -RD_ENO_ADDRESS or -RD_ECONFIG after logging the reason. */
int api_open(struct event_base *base, struct call_engine *calls, const struct api_config *config,
             struct api **out);
/* Closes the port and its connections, and frees `a`, which may be NULL. */
void api_close(struct api *a);
void api_accept_client(struct api *a, int fd, bool is_allowed);
void api_set_tls(struct api *a, struct tls_context *tls);
/* Replaces the list of users and takes ownership of it. The open calls of users whose line has
 * changed are aborted. Returns false if the list is the same as before. */
bool api_set_users(struct api *a, struct users *users);

void api_take_requests(struct api *a);
void api_turn(struct api *a);
mono_ms api_due(const struct api *a); /* Returns when the port next needs a turn, or UINT64_MAX. */

/* Begins the shutdown of the port: requests that were read are still answered, and streams end. */
void api_drain(struct api *a);
bool api_is_drained(const struct api *a);

/* Returns the array of the port's limits, indexed by enum frontend_limit. */
const struct client_limit *api_limits(const struct api *a);
/* Records that other clients of raftd use `count` descriptors now. If too few are left, the port
 * accepts fewer connections. */
void api_set_descriptors_used_elsewhere(struct api *a, uint64_t count);

struct api_stats {
    struct http_stats http;
    uint64_t unavailable_errors,
        denied_requests; /* requests that failed with 503, and with 401 or 403 */
    uint64_t watches_cancelled;
};
void api_stats_get(const struct api *a, struct api_stats *out);

/* api_each_method() calls such a function for each etcd method that is served, in the order of the
 * table. The manual is built from it. */
typedef void api_method_cb(void *arg, const char *path, const char *help);
void api_each_method(api_method_cb *cb, void *arg);

/* These enumerate the paths under /v1/, and their errors in the order of the statuses. */
http_operation_at api_operation_at;
http_error_at api_error_at;

#endif
