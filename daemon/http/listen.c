/* The listening sockets of an HTTP server. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/err.h"
#include "base/log.h"
#include "base/shortage.h"
#include "base/units.h"
#include "http/internal.h"
#include "net/socket.h"

#define UNIX_PREFIX "unix:"

enum {
    BACKLOG = 1024,
    USER_TIMEOUT_MS = HTTP_STALL_MS,
};

static struct shortage shortage; /* of the process, so both ports share it */

static struct evconnlistener *listener_at(const struct http_server *h, uint32_t position)
{
    return h->listeners[position % h->listeners_count];
}

static void retry_cb(evutil_socket_t fd, short what, void *listener)
{
    (void)fd;
    (void)what;
    (void)evconnlistener_enable(listener);
}

/* The process has no descriptors left. The listener stays readable and the loop would spin, so
 * it pauses. The loop does not run after http_server_close(), so the timer cannot outlive the
 * listener. */
static void accept_error_cb(struct evconnlistener *listener, void *arg)
{
    (void)arg;
    shortage_note(&shortage, "http", errno);
    (void)evconnlistener_disable(listener);
    (void)event_base_once(evconnlistener_get_base(listener), -1, EV_TIMEOUT, retry_cb, listener,
                          MONO_TIMEVAL(SHORTAGE_REST_MS));
}

/* libevent accepts as long as connections wait, which would prolong the turn. */
static void accept_cb(struct evconnlistener *listener, evutil_socket_t fd, struct sockaddr *from,
                      int size, void *http)
{
    struct http_server *h = http;

    (void)listener;
    (void)size;
    shortage_over(&shortage, "http");
    traffic_open(h, fd, from->sa_family != AF_UNIX);
    if (++h->accepted < HTTP_ACCEPTS_MAX) {
        return;
    }
    for (uint32_t i = 0; i < h->listeners_count; i++) {
        (void)evconnlistener_disable(listener_at(h, i));
    }
}

/* The listener that is enabled first accepts first. It is another one each time, so that many
 * connections on one listener do not block the others. */
void listen_turn(struct http_server *h)
{
    if (h->accepted >= HTTP_ACCEPTS_MAX && !h->is_draining) {
        h->first_listener++;
        for (uint32_t i = 0; i < h->listeners_count; i++) {
            (void)evconnlistener_enable(listener_at(h, h->first_listener + i));
        }
    }
    h->accepted = 0;
}

/* Opens and binds the sockets. Returns how many, or -RD_ENO_ADDRESS or -RD_ECONFIG. */
static int open_sockets(const char *address, struct unix_socket_config local,
                        struct unix_socket_file *file, int fds[LISTENER_SOCKETS_MAX])
{
    struct host_port where;

    if (strncmp(address, UNIX_PREFIX, strlen(UNIX_PREFIX)) != 0) {
        rd_assert(units_parse_host_port(address, &where) == 0); /* the configuration was checked */
        return listener_bind(&where, local.option, USER_TIMEOUT_MS, fds);
    }
    local.path = address + strlen(UNIX_PREFIX);
    int code = unix_socket_bind(&local, file, &fds[0]);
    return code ? code : 1;
}

static int take_socket(struct http_server *h, const char *address, int fd)
{
    struct evconnlistener *listener = evconnlistener_new(
        h->base, accept_cb, h, LEV_OPT_CLOSE_ON_FREE | LEV_OPT_CLOSE_ON_EXEC, BACKLOG, fd);
    if (!listener) {
        log_error("http", "cannot listen", LOG_STR("address", address), LOG_ERR(-errno));
        (void)close(fd);
        return -RD_ECONFIG;
    }
    evconnlistener_set_error_cb(listener, accept_error_cb);
    h->listeners[h->listeners_count++] = listener;
    return 0;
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

int listen_open(struct http_server *h, const struct http_listen *listen)
{
    int code = 0;

    for (uint32_t i = 0; i < listen->count && code == 0; i++) {
        code = listen_on(h, listen->addresses[i], i);
    }
    h->own_listeners = h->listeners_count;
    for (uint32_t i = 0; i < listen->fds_count && code == 0; i++) {
        (void)evutil_make_socket_nonblocking(listen->fds[i]);
        (void)socket_tune(listen->fds[i], USER_TIMEOUT_MS); /* fails for a Unix socket */
        code = take_socket(h, "inherited socket", listen->fds[i]);
    }
    return code;
}

/* A client whose connection is refused asks another member. One whose connection is reset does not
 * know what became of its request, so those that wait already are served. */
static void refuse_more(struct http_server *h, int listener)
{
    struct sockaddr_storage from = {.ss_family = AF_UNSPEC};
    socklen_t size = sizeof from;

    for (int i = 0, fd = 0; i <= BACKLOG && fd >= 0; i++, size = sizeof from) {
        fd = accept4(listener, (struct sockaddr *)&from, &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd >= 0) {
            traffic_open(h, fd, from.ss_family != AF_UNIX);
        }
    }
    (void)shutdown(listener, SHUT_RD);
}

/* On a socket of systemd, new connections wait for the next process. */
void listen_stop(struct http_server *h)
{
    for (uint32_t i = 0; i < h->listeners_count; i++) {
        (void)evconnlistener_disable(h->listeners[i]);
        if (i < h->own_listeners) {
            refuse_more(h, evconnlistener_get_fd(h->listeners[i]));
        }
    }
}

void listen_close(struct http_server *h)
{
    for (uint32_t i = 0; i < h->listeners_count; i++) {
        evconnlistener_free(h->listeners[i]);
    }
    for (size_t i = 0; i < HTTP_LISTEN_MAX; i++) {
        unix_socket_remove(&h->files[i]);
    }
}

bool http_server_is_local(const struct http_server *h)
{
    bool is_local = true;

    for (uint32_t i = 0; i < h->listeners_count; i++) {
        is_local = is_local && listener_socket_is_local(evconnlistener_get_fd(h->listeners[i]));
    }
    return is_local;
}
