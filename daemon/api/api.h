/* api.h - the [api] port: etcd's v3 calls and raftd's own paths, as JSON over HTTP
 * (raftd-api(7)).
 *
 * One turn:  api_take() between node_begin() and node_end(); api_answer() for the node's answers
 *            and api_wake() for ready watches, if api_owns() their token; then api_turn().
 * Threads:   loop thread only.
 * Ownership: the node is borrowed until api_close(). */
#ifndef RAFTD_API_API_H
#define RAFTD_API_API_H

#include "api/users.h"
#include "http/server.h"
#include "node/node.h"

struct api;

enum { API_ISOLATED_T = 10 }; /* election timeouts without a leader, after which streams are cut */

struct api_config {
    struct http_listen listen; /* without addresses and sockets, the port is off */
    struct tls_context *tls;   /* NULL: plain HTTP. Counted */
    struct users *users;       /* NULL: no credentials are needed. Taken, also after an error */
    bool is_open;              /* other hosts may connect */
    uint32_t streams_max;
    uint32_t election_timeout_ms;
    raft_id id;
    uint64_t seed; /* for the ids of leases */
};

/* 0; -RD_ENO_ADDRESS or -RD_ECONFIG after one log line. */
int api_open(struct event_base *base, struct node *node, const struct api_config *config,
             struct api **out);
void api_close(struct api *a); /* NULL is allowed */
void api_set_tls(struct api *a, struct tls_context *tls);
/* Takes the list, and cuts the calls of users whose line has changed. False: it is the same. */
bool api_set_users(struct api *a, struct users *users);

void api_take(struct api *a, mono_ms now);
bool api_owns(uint64_t token);                              /* its bit 31 is set */
void api_answer(struct api *a, struct node_answer *answer); /* takes `found` and `leases` */
void api_wake(struct api *a, uint64_t token);
void api_turn(struct api *a);
mono_ms api_due(struct api *a); /* UINT64_MAX: no time is set */

/* After a restart, the history begins with the revision of the last checkpoint. So each checkpoint
 * tells idle streams of changes its revision, and a process that has ended such a stream makes no
 * more checkpoints. */
void api_checkpointing(struct api *a);
bool api_has_resumers(const struct api *a);

/* The process stops: requests that were read are answered, and streams are cut. */
void api_drain(struct api *a);
bool api_is_drained(const struct api *a);

struct api_stats {
    struct http_stats http;
    uint64_t unavailable, denied; /* calls that failed for these reasons */
    uint64_t reads;               /* linearizable ones that succeeded */
    uint64_t watches_cancelled;
};
void api_stats_get(const struct api *a, struct api_stats *out);

/* For the manual: calls cb for each method that is served, in the order of the table. */
typedef void api_method_cb(void *arg, const char *path, const char *help);
void api_each_method(api_method_cb *cb, void *arg);
void api_each_route(api_method_cb *cb, void *arg); /* the same for the paths under /v1/ */

#endif
