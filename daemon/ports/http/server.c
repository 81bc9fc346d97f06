/* An HTTP server as a whole: its listening sockets, its turn, and its limits for connections. */
#include <string.h>
#include <sys/socket.h>

#include "base/check.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "net/tunnel.h"
#include "ports/http/internal.h"

#define UNIX_PREFIX "unix:"
#define PLAIN_TEXT "this port speaks HTTPS: ask https://, and trust the CA of [tls] ca\n"
#define PLAIN_ANSWER                                                                               \
    "HTTP/1.1 400 Bad Request\r\nCache-Control: no-store\r\nContent-Type: text/plain; "            \
    "charset=utf-8\r\nConnection: close\r\n\r\n" PLAIN_TEXT

enum { BACKLOG = 4096 }; /* the clients of a member that has died come all at once */
enum { SILENCE_MS = HTTP_STALL_MS + 2000 }; /* the kernel waits longer than the sweep does */

static_assert((LISTENER_SOCKETS_MAX + 1) * HTTP_LISTEN_MAX <= LISTENER_FDS_MAX,
              "a listener has space for all addresses, and for the inherited sockets");

/* ---- Listening ---- */

static bool on_socket_accepted(void *http, int fd, const struct sockaddr *from)
{
    struct http_server *h = http;

    if (from->sa_family != AF_UNIX && h->config.client_filter.check_client) {
        h->config.client_filter.check_client(h->config.client_filter.arg, fd);
    } else {
        (void)traffic_new_connection(h, fd, from->sa_family != AF_UNIX);
    }
    return true;
}

void http_server_accept(struct http_server *h, int fd, bool is_allowed)
{
    traffic_new_connection(h, fd, true)->is_client_denied = !is_allowed;
}

static int add_listening_socket(struct http_server *h, const char *address, int fd)
{
    int code = listener_add_socket(h->listener, fd);

    if (code) {
        log_error("http", "cannot listen", LOG_STR("address", address), LOG_ERR(code));
    }
    return code ? -RD_ECONFIG : 0;
}

static int listen_on(struct http_server *h, const char *address, uint32_t position)
{
    struct unix_socket_config local = h->config.listen.unix_socket;
    int fds[LISTENER_SOCKETS_MAX];
    struct host_port where;
    int code, count;

    if (strncmp(address, UNIX_PREFIX, strlen(UNIX_PREFIX)) == 0) {
        local.path = address + strlen(UNIX_PREFIX);
        code = unix_socket_bind(&local, &h->unix_socket_files[position], &fds[0]);
        count = code == 0;
    } else {
        rd_assert(units_parse_host_port(address, &where) == 0); /* the configuration was checked */
        count = listener_bind(&where, local.option, SILENCE_MS, fds);
        code = count < 0 ? count : 0;
    }
    for (int i = 0; i < count; i++) {
        int refused = add_listening_socket(h, address, fds[i]);
        code = code ? code : refused;
    }
    return code;
}

static int listen_on_all(struct http_server *h, const struct http_listen *listen)
{
    int code = 0;

    for (uint32_t i = 0; i < listen->count && code == 0; i++) {
        code = listen_on(h, listen->addresses[i], i);
    }
    h->self_bound_count = h->listener->count;
    for (uint32_t i = 0; i < listen->fds_count && code == 0; i++) {
        (void)evutil_make_socket_nonblocking(listen->inherited_fds[i]);
        (void)socket_tune(listen->inherited_fds[i], SILENCE_MS); /* fails for a Unix socket */
        code = add_listening_socket(h, "inherited socket", listen->inherited_fds[i]);
    }
    return code;
}

bool http_server_is_local(const struct http_server *h)
{
    return listener_is_local(h->listener);
}

/* ---- The sweep closes connections that are too slow or too many. An idle timeout would not do,
 * because one byte from time to time defeats it ---- */

/* Refuses and closes a connection at once, because its memory or its slot is needed. A client
 * within a request gets the reason, unless it is still sending and fails at the reset before it
 * reads. */
static void refuse_and_close(struct http_conn *c, enum http_request_error why)
{
    intake_refuse(c, why);
    http_conn_close(c);
}

static bool is_slow_reader_to_drop(struct http_conn *c)
{
    if (!c->slow_reader_since && http_conn_unsent_bytes(c) >= HTTP_UNREAD_MAX) {
        c->slow_reader_since = c->http->now;
    }
    return c->slow_reader_since && c->http->now >= c->slow_reader_since + HTTP_CROWDED_MS &&
           http_server_output_is_full(c->http);
}

/* Returns true if the server is waiting for this client to send, read or close. */
static bool waits_for_client(const struct http_conn *c)
{
    return c->phase == CONN_STREAMS || c->phase == CONN_HTTP2 ? http_conn_unsent_bytes(c) > 0
                                                              : c->phase != CONN_AWAITS_ANSWER;
}

/* Returns true if all output is sent, and the client only has not closed its side yet. An idle gRPC
 * client may never do that. */
static bool only_awaits_close(const struct http_conn *c)
{
    return c->phase == CONN_DISCARDS && http_conn_unsent_bytes(c) == 0;
}

/* Returns the connection's current timeout in ms. While the server drains, a client gets only a
 * moment to complete its request or to read its answer. */
static mono_ms current_timeout_ms(const struct http_conn *c)
{
    if (!c->http->is_draining) {
        return c->timeout_ms;
    }
    if (c->phase != CONN_READS_REQUEST) {
        return only_awaits_close(c) ? HTTP_SWEEP_MS : HTTP_CROWDED_MS;
    }
    return c->has_had_request && !c->request ? 0 : HTTP_SWEEP_MS;
}

/* Closes the connections that have timed out, or leave too much unread while memory is short. A
 * connection without a time limit is not checked again until it is used. */
static void close_timed_out_conns(struct http_server *h)
{
    for (struct http_conn *c = TAILQ_FIRST(&h->timeout_conns), *next; c; c = next) {
        next = TAILQ_NEXT(c, timeout_link);
        c->timeout_start = c->timeout_start ? c->timeout_start : h->now;
        if ((waits_for_client(c) && h->now >= c->timeout_start + current_timeout_ms(c)) ||
            is_slow_reader_to_drop(c)) {
            h->slow_readers_dropped += c->phase != CONN_READS_REQUEST && !only_awaits_close(c);
            refuse_and_close(c, h->is_draining ? HTTP_STOPPING : HTTP_TOO_SLOW);
        } else {
            http_conn_set_timeout_check(
                c, c->needs_flush || (waits_for_client(c) && current_timeout_ms(c) != UINT32_MAX));
        }
    }
    h->next_sweep_at = TAILQ_EMPTY(&h->timeout_conns) ? UINT64_MAX : h->now + HTTP_SWEEP_MS;
}

bool http_server_is_full(const struct http_server *h)
{
    return h->hit_connection_limit || h->conns_count > h->config.connections_max;
}

bool http_server_lacks_memory(const struct http_server *h)
{
    return h->request_bytes > HTTP_MEMORY_MAX || http_server_output_is_full(h);
}

void http_server_set_max_conns(struct http_server *h, uint32_t connections_max)
{
    h->config.connections_max = connections_max;
}

void http_server_expect_failover(struct http_server *h, bool expects)
{
    h->expects_failover_clients = expects;
}

/* ---- Opening, closing, and the turn ---- */

int http_server_open(struct event_base *base, const struct http_server_config *config,
                     struct http_server **out)
{
    /* shared by both ports */
    static struct listener_kind kind = {.module = "http", .backlog = BACKLOG};
    struct http_server *h = mem_zalloc(sizeof *h);

    h->base = base;
    h->config = *config;
    h->listener = listener_open(base, &kind, on_socket_accepted, h);
    h->next_sweep_at = UINT64_MAX;
    TAILQ_INIT(&h->conns);
    TAILQ_INIT(&h->flush_queue);
    TAILQ_INIT(&h->timeout_conns);
    TAILQ_INIT(&h->evictable.conns);
    TAILQ_INIT(&h->overflow_conns.conns);
    TAILQ_INIT(&h->overflow_sessions.conns);
    if (config->tls) {
        h->tls_tunnels = tunnels_new(base, config->tls, PLAIN_ANSWER, config->http2 != NULL);
    }
    int code = listen_on_all(h, &config->listen);
    if (code) {
        http_server_close(h);
        return code;
    }
    if (config->tls || !http_server_is_local(h)) {
        h->config.accepted_host_names = NULL;
    }
    listener_start(h->listener);
    *out = h;
    return 0;
}

void http_server_close(struct http_server *h)
{
    if (!h) {
        return;
    }
    listener_free(h->listener);
    for (size_t i = 0; i < HTTP_LISTEN_MAX; i++) {
        unix_socket_remove(&h->unix_socket_files[i]);
    }
    while (!TAILQ_EMPTY(&h->conns)) {
        http_conn_close(TAILQ_FIRST(&h->conns));
    }
    tunnels_free(h->tls_tunnels);
    requests_free_spare(h);
    while (h->spare_bufs_count > 0) {
        buf_done(&h->spare_bufs[--h->spare_bufs_count]);
    }
    mem_free(h);
}

void http_server_set_tls(struct http_server *h, struct tls_context *tls)
{
    if (h->tls_tunnels) {
        tunnels_set_tls(h->tls_tunnels, tls);
    }
}

/* Stops accepting connections, so that new clients are refused and ask another member. Connections
 * that already wait in the kernel are served, because after a reset their clients would not know
 * the outcome of their requests. On a socket from systemd, new connections wait for the next
 * process. */
void http_server_drain(struct http_server *h)
{
    h->is_draining = true;
    for (struct http_conn *c = TAILQ_FIRST(&h->conns); c; c = TAILQ_NEXT(c, link)) {
        http_conn_set_timeout_check(c, true);
    }
    listener_set_paused(h->listener, true);
    for (int i = 0; i < h->self_bound_count; i++) {
        listener_accept(h->listener, h->listener->fds[i], BACKLOG + 1);
        (void)shutdown(h->listener->fds[i], SHUT_RD);
    }
}

/* Returns true if all connections have ended. This includes lingering TLS tunnels, which the exit
 * of the process would reset, destroying the end of their answers. */
bool http_server_is_drained(const struct http_server *h)
{
    return h->conns_count == 0 && tunnels_stats(h->tls_tunnels).lingering_count == 0;
}

void http_server_turn(struct http_server *h, mono_ms now)
{
    struct http_conn *surplus;

    h->now = now;
    h->hit_connection_limit = false;
    h->transfer_turns_left -= h->transfer_turns_left > 0;
    h->bytes_read_in_turn = 0;
    http_server_flush(h);
    if (h->next_sweep_at == UINT64_MAX || now >= h->next_sweep_at || h->is_draining) {
        close_timed_out_conns(h);
    }
    while ((surplus = admission_find_conn_to_evict(h)) != NULL) {
        refuse_and_close(surplus, HTTP_NO_ROOM);
    }
    if (h->tls_tunnels) { /* after the answers, because handshakes take time */
        tunnels_step_handshakes(h->tls_tunnels);
        http_server_flush(h);
    }
}

bool http_server_has_big_transfer(const struct http_server *h)
{
    return h->transfer_turns_left > 0;
}

mono_ms http_server_due(const struct http_server *h)
{
    bool has_work =
        h->flush_queue_count > 0 || (h->tls_tunnels && tunnels_has_work(h->tls_tunnels));
    mono_ms latest = TAILQ_EMPTY(&h->timeout_conns) ? UINT64_MAX : h->now + HTTP_SWEEP_MS;

    return has_work ? h->now : mono_earlier(h->next_sweep_at, latest);
}

void http_server_stats(const struct http_server *h, struct http_stats *out)
{
    *out = (struct http_stats){.requests = h->request_count,
                               .refused = h->refused_count,
                               .slow_readers_dropped = h->slow_readers_dropped,
                               .refused_tls = tunnels_stats(h->tls_tunnels).refused,
                               .connections = h->conns_count};
}
