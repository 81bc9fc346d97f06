/* Opens, runs and closes an HTTP server, with its listening sockets. */
#include <string.h>
#include <sys/socket.h>

#include "base/check.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "http/internal.h"
#include "net/tunnel.h"

#define UNIX_PREFIX "unix:"
#define PLAIN_TEXT "this port speaks HTTPS: ask https://, and trust the authority of [tls] ca\n"
#define PLAIN_ANSWER                                                                               \
    "HTTP/1.1 400 Bad Request\r\nCache-Control: no-store\r\nContent-Type: text/plain; "            \
    "charset=utf-8\r\nConnection: close\r\n\r\n" PLAIN_TEXT

enum { BACKLOG = 1024 };

_Static_assert((LISTENER_SOCKETS_MAX + 1) * HTTP_LISTEN_MAX <= LISTENER_FDS_MAX,
               "a listener has space for all addresses, and for the inherited sockets");

/* ---- Listening ---- */

static bool accepted(void *http, int fd, const struct sockaddr *from)
{
    traffic_open(http, fd, from->sa_family != AF_UNIX);
    return true;
}

/* Opens and binds the sockets. Returns how many, or -RD_ENO_ADDRESS or -RD_ECONFIG. */
static int open_sockets(const char *address, struct unix_socket_config local,
                        struct unix_socket_file *file, int fds[LISTENER_SOCKETS_MAX])
{
    struct host_port where;

    if (strncmp(address, UNIX_PREFIX, strlen(UNIX_PREFIX)) != 0) {
        rd_assert(units_parse_host_port(address, &where) == 0); /* the configuration was checked */
        return listener_bind(&where, local.option, HTTP_STALL_MS, fds);
    }
    local.path = address + strlen(UNIX_PREFIX);
    int code = unix_socket_bind(&local, file, &fds[0]);
    return code ? code : 1;
}

static int take_socket(struct http_server *h, const char *address, int fd)
{
    int code = listener_add(h->listener, fd);

    if (code) {
        log_error("http", "cannot listen", LOG_STR("address", address), LOG_ERR(code));
    }
    return code ? -RD_ECONFIG : 0;
}

static int listen_on(struct http_server *h, const char *address, uint32_t position)
{
    int fds[LISTENER_SOCKETS_MAX];
    int count = open_sockets(address, h->config.listen.file, &h->files[position], fds);
    int code = count < 0 ? count : 0;

    for (int i = 0; i < count; i++) {
        int refused = take_socket(h, address, fds[i]);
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
    h->own_sockets = h->listener->count;
    for (uint32_t i = 0; i < listen->fds_count && code == 0; i++) {
        (void)evutil_make_socket_nonblocking(listen->fds[i]);
        (void)socket_tune(listen->fds[i], HTTP_STALL_MS); /* fails for a Unix socket */
        code = take_socket(h, "inherited socket", listen->fds[i]);
    }
    return code;
}

bool http_server_is_local(const struct http_server *h)
{
    return listener_is_local(h->listener);
}

/* ---- Life ---- */

int http_server_open(struct event_base *base, const struct http_server_config *config,
                     struct http_server **out)
{
    static struct listener_kind kind = {.room = "http", .backlog = BACKLOG}; /* of both ports */
    struct http_server *h = mem_zalloc(sizeof *h);

    h->base = base;
    h->config = *config;
    h->listener = listener_open(base, &kind, accepted, h);
    h->sweep_at = UINT64_MAX;
    TAILQ_INIT(&h->conns);
    TAILQ_INIT(&h->ready);
    if (config->tls) {
        h->tunnels = tunnels_new(base, config->tls, PLAIN_ANSWER, config->http2 != NULL);
    }
    int code = listen_on_all(h, &config->listen);
    if (code) {
        http_server_close(h);
        return code;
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
        unix_socket_remove(&h->files[i]);
    }
    while (!TAILQ_EMPTY(&h->conns)) {
        http_conn_close(TAILQ_FIRST(&h->conns));
    }
    tunnels_free(h->tunnels);
    requests_free_spare(h);
    while (h->spare_bufs_count > 0) {
        buf_done(&h->spare_bufs[--h->spare_bufs_count]);
    }
    mem_free(h);
}

void http_server_set_tls(struct http_server *h, struct tls_context *tls)
{
    if (h->tunnels) {
        tunnels_set_tls(h->tunnels, tls);
    }
}

/* A client whose connection is refused asks another member. One whose connection is reset does not
 * know what became of its request, so those that wait already are served. On a socket of systemd,
 * new connections wait for the next process. */
void http_server_drain(struct http_server *h)
{
    h->is_draining = true;
    listener_hold(h->listener, true);
    for (int i = 0; i < h->own_sockets; i++) {
        listener_accept(h->listener, h->listener->fds[i], BACKLOG + 1);
        (void)shutdown(h->listener->fds[i], SHUT_RD);
    }
}

/* The exit would reset a tunnel that lingers, and destroy the end of its answer. */
bool http_server_is_drained(const struct http_server *h)
{
    return h->conns_count == 0 && tunnels_stats(h->tunnels).leaving == 0;
}

void http_server_turn(struct http_server *h, mono_ms now)
{
    bool is_first = h->conns_count && h->sweep_at == UINT64_MAX;

    h->now = now;
    h->turns_needed -= h->turns_needed > 0;
    h->turn_bytes = 0;
    http_server_flush(h);
    if (is_first || now >= h->sweep_at || h->is_draining ||
        h->conns_count > h->config.connections_max) {
        sweep_run(h);
    }
    if (h->tunnels) { /* after the answers, because handshakes take time */
        tunnels_turn(h->tunnels);
        http_server_flush(h);
    }
}

bool http_server_needs_turns(const struct http_server *h)
{
    return h->turns_needed > 0;
}

mono_ms http_server_due(const struct http_server *h)
{
    bool has_work = h->ready_count > 0 || (h->tunnels && tunnels_has_work(h->tunnels));

    return has_work ? h->now : h->sweep_at;
}

void http_server_stats(const struct http_server *h, struct http_stats *out)
{
    *out = (struct http_stats){.requests = h->requests,
                               .refused = h->refused,
                               .cut_off = h->cut_off,
                               .refused_tls = tunnels_stats(h->tunnels).refused,
                               .connections = h->conns_count};
}
