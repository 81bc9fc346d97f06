#include "net/listener.h"

#include <errno.h>
#include <event2/util.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/err.h"
#include "base/fd.h"
#include "base/log.h"
#include "base/mem.h"
#include "net/socket.h"

enum { LISTENER_BACKLOG = 128 };

union listener_place {
    struct sockaddr any;
    struct sockaddr_in in;
    struct sockaddr_in6 in6;
};

void listener_start(struct listener *l)
{
    for (int i = 0; i < l->count; i++) {
        if (l->is_held || evtimer_pending(&l->rest, NULL)) {
            (void)event_del(&l->readable[i]);
        } else {
            (void)event_add(&l->readable[i], NULL);
        }
    }
}

static void listener_rested(evutil_socket_t fd, short what, void *listener)
{
    (void)fd;
    (void)what;
    listener_start(listener);
}

static void listener_rest(struct listener *l, int error)
{
    mono_ms now = mono_now_ms();

    if (!l->kind->said || now >= l->kind->said + SHORTAGE_SAID_MS) {
        l->kind->said = now;
        l->kind->is_short = true;
        log_error(
            l->kind->room,
            "cannot accept connections: no descriptor is left; find the clients that hold them, "
            "or raise LimitNOFILE of the service",
            LOG_ERR(-error), LOG_U64("retry_ms", SHORTAGE_REST_MS));
    }
    (void)event_add(&l->rest, MONO_TIMEVAL(SHORTAGE_REST_MS));
    listener_start(l);
}

void listener_accept(struct listener *l, int fd, int most)
{
    for (int i = 0; i < most; i++) {
        struct sockaddr_storage from;
        socklen_t size = sizeof from;
        int accepted = accept4(fd, (struct sockaddr *)&from, &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (accepted >= 0) {
            if (l->kind->is_short) {
                l->kind->is_short = false;
                log_notice(l->kind->room, "accepting connections again");
            }
            if (!l->cb(l->arg, accepted, (struct sockaddr *)&from)) {
                return;
            }
        } else if (errno == EAGAIN) {
            return;
        } else if (errno != EINTR && errno != ECONNABORTED) {
            listener_rest(l, errno);
            return;
        }
    }
}

static void listener_readable(evutil_socket_t fd, short what, void *arg)
{
    struct listener *l = arg;

    (void)what;
    listener_accept(l, fd, l->count < LISTENER_ACCEPTS_MAX ? LISTENER_ACCEPTS_MAX / l->count : 1);
}

/* These two return 0, or -errno. */
static int bind_tcp(int fd, const struct evutil_addrinfo *ai, uint32_t user_timeout_ms)
{
    const int on = 1;
    int err = socket_tune(fd, user_timeout_ms);

    if (!err &&
        (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) ||
         bind(fd, ai->ai_addr, (socklen_t)ai->ai_addrlen) || listen(fd, LISTENER_BACKLOG))) {
        err = -errno;
    }
    return err;
}

/* Without SO_REUSEADDR, with which a second process could take the packets. */
static int bind_udp(int fd, const struct evutil_addrinfo *ai)
{
    const int on = 1;
    bool is_six = ai->ai_family == AF_INET6;

    if (setsockopt(fd, is_six ? IPPROTO_IPV6 : IPPROTO_IP, is_six ? IPV6_RECVPKTINFO : IP_PKTINFO,
                   &on, sizeof on)) {
        return -errno;
    }
    return bind(fd, ai->ai_addr, (socklen_t)ai->ai_addrlen) ? -errno : 0;
}

/* A listening socket on this address, or -errno. */
static int listener_socket(const struct evutil_addrinfo *ai, int type, uint32_t user_timeout_ms)
{
    const int off = 0;
    int fd = socket(ai->ai_family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

    if (fd < 0) {
        return -errno;
    }
    /* [::] means every address, IPv4 included, whatever the default of the machine is. */
    if (ai->ai_family == AF_INET6) {
        (void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
    }
    int err = type == SOCK_STREAM ? bind_tcp(fd, ai, user_timeout_ms) : bind_udp(fd, ai);
    if (err) {
        (void)close(fd);
        return err;
    }
    return fd;
}

/* 0, or an error of getaddrinfo(). */
static int look_up(const struct host_port *address, struct evutil_addrinfo **out)
{
    struct evutil_addrinfo hints = {.ai_family = AF_UNSPEC,
                                    .ai_socktype = SOCK_STREAM,
                                    .ai_protocol = IPPROTO_TCP,
                                    .ai_flags = EVUTIL_AI_PASSIVE};
    char port[8];

    (void)snprintf(port, sizeof port, "%u", address->port);
    return evutil_getaddrinfo(address->host, port, &hints, out);
}

/* Tells errors that may go away by themselves from those that need another configuration. */
static int listener_refuse(const struct host_port *address, const char *option, int error)
{
    static const struct {
        int error; /* 0: any other */
        int code;
        const char *text;
    } reasons[] = {
        {-EADDRINUSE, -RD_ECONFIG,
         "cannot listen: another process has this address, stop it or change the option"},
        {-EADDRNOTAVAIL, -RD_ENO_ADDRESS,
         "cannot listen: this machine does not have that address (yet), add it or change the "
         "option"},
        {-EACCES, -RD_ECONFIG, "cannot listen: ports below 1024 need root or CAP_NET_BIND_SERVICE"},
        {0, -RD_ECONFIG, "cannot listen: that has to be an address of this machine"},
    };
    size_t i = 0;

    while (reasons[i].error && reasons[i].error != error) {
        i++;
    }
    log_error("net", reasons[i].text, LOG_STR("option", option), LOG_STR("host", address->host),
              LOG_U64("port", address->port), LOG_ERR(error));
    return reasons[i].code;
}

static union listener_place place_of(int fd)
{
    union listener_place place = {.in6 = {0}};
    socklen_t size = sizeof place;

    rd_assert(getsockname(fd, &place.any, &size) == 0);
    return place;
}

static uint16_t port_of(int fd)
{
    const union listener_place place = place_of(fd);

    return ntohs(place.any.sa_family == AF_INET6 ? place.in6.sin6_port : place.in.sin_port);
}

static void set_port(struct sockaddr *address, uint16_t port)
{
    union listener_place *place = (union listener_place *)(void *)address;

    if (address->sa_family == AF_INET6) {
        place->in6.sin6_port = htons(port);
    } else {
        place->in.sin_port = htons(port);
    }
}

/* /etc/hosts may list an address twice. */
static bool is_repeated(const struct evutil_addrinfo *list, const struct evutil_addrinfo *ai)
{
    for (; list != ai; list = list->ai_next) {
        if (list->ai_addrlen == ai->ai_addrlen &&
            memcmp(list->ai_addr, ai->ai_addr, ai->ai_addrlen) == 0) {
            return true;
        }
    }
    return false;
}

static int bind_all(const struct host_port *address, const char *option, int type,
                    uint32_t user_timeout_ms, int fds[LISTENER_SOCKETS_MAX])
{
    struct evutil_addrinfo *list = NULL;
    int error = 0;
    int count = 0;
    int code = look_up(address, &list);

    if (code) {
        log_error("net",
                  "cannot listen: the host cannot be resolved (yet), write an address of this "
                  "machine or see to its resolver",
                  LOG_STR("option", option), LOG_STR("host", address->host),
                  LOG_STR("error", evutil_gai_strerror(code)));
        return -RD_ENO_ADDRESS;
    }
    for (struct evutil_addrinfo *ai = list; ai && count < LISTENER_SOCKETS_MAX; ai = ai->ai_next) {
        if (count > 0) { /* use the port of the first socket */
            set_port(ai->ai_addr, port_of(fds[0]));
        }
        if (is_repeated(list, ai)) {
            continue;
        }
        int fd = listener_socket(ai, type, user_timeout_ms);
        if (fd < 0) {
            error = fd;
        } else {
            set_port(ai->ai_addr, port_of(fd));
            fds[count++] = fd;
        }
    }
    evutil_freeaddrinfo(list);
    if (count == 0) {
        return listener_refuse(address, option, error);
    }
    /* It is normal that this machine lacks some addresses of the host. */
    if (error && error != -EADDRNOTAVAIL && error != -EAFNOSUPPORT) {
        log_warning("net", "listening on some addresses of this host only",
                    LOG_STR("option", option), LOG_STR("host", address->host),
                    LOG_U64("port", address->port), LOG_ERR(error));
    }
    return count;
}

int listener_bind(const struct host_port *address, const char *option, uint32_t user_timeout_ms,
                  int fds[LISTENER_SOCKETS_MAX])
{
    return bind_all(address, option, SOCK_STREAM, user_timeout_ms, fds);
}

int listener_bind_udp(const struct host_port *address, const char *option,
                      int fds[LISTENER_SOCKETS_MAX])
{
    return bind_all(address, option, SOCK_DGRAM, 0, fds);
}

struct listener *listener_open(struct event_base *base, struct listener_kind *kind, listener_cb *cb,
                               void *arg)
{
    struct listener *l = mem_alloc(sizeof *l);

    *l = (struct listener){.kind = kind, .cb = cb, .arg = arg};
    rd_assert(!event_assign(&l->rest, base, -1, 0, listener_rested, l));
    return l;
}

int listener_add(struct listener *l, int fd)
{
    (void)socket_limit_segments(fd); /* for a socket of systemd, unless it is a Unix socket */
    if (listen(fd, l->kind->backlog)) {
        int code = -errno;

        (void)close(fd);
        return code;
    }
    rd_assert(!event_assign(&l->readable[l->count], event_get_base(&l->rest), fd,
                            EV_READ | EV_PERSIST, listener_readable, l));
    l->fds[l->count++] = fd;
    return 0;
}

int listener_new(struct event_base *base, const struct host_port *address, uint32_t user_timeout_ms,
                 listener_cb *cb, void *arg, struct listener **out)
{
    static struct listener_kind kind = {.room = "net", .backlog = LISTENER_BACKLOG};
    int fds[LISTENER_SOCKETS_MAX];
    int count = listener_bind(address, "[node] listen", user_timeout_ms, fds);

    if (count < 0) {
        return count;
    }
    *out = listener_open(base, &kind, cb, arg);
    for (int i = 0; i < count; i++) {
        rd_assert(listener_add(*out, fds[i]) == 0); /* it listens already */
    }
    return 0;
}

void listener_hold(struct listener *l, bool is_held)
{
    if (l->is_held != is_held) {
        l->is_held = is_held;
        listener_start(l);
    }
}

void listener_free(struct listener *l)
{
    if (!l) {
        return;
    }
    for (int i = 0; i < l->count; i++) {
        (void)event_del(&l->readable[i]);
        (void)close(l->fds[i]);
    }
    (void)event_del(&l->rest);
    mem_free(l);
}

void listener_address(const struct listener *l, char *text, size_t size)
{
    size_t used = 0;

    text[0] = 0;
    for (int i = 0; i < l->count && used < size; i++) {
        const union listener_place place = place_of(l->fds[i]);
        char host[NI_MAXHOST] = "";
        (void)getnameinfo(&place.any, sizeof place, host, sizeof host, NULL, 0, NI_NUMERICHOST);
        bool is_six = place.any.sa_family == AF_INET6;
        used += (size_t)snprintf(text + used, size - used, is_six ? "%s[%s]:%u" : "%s%s:%u",
                                 i ? ", " : "", host, port_of(l->fds[i]));
    }
}

static bool is_loopback(const union listener_place *place)
{
    const struct in6_addr *in6 = &place->in6.sin6_addr;

    return place->any.sa_family == AF_INET6
               ? IN6_IS_ADDR_LOOPBACK(in6) ||
                     (IN6_IS_ADDR_V4MAPPED(in6) && in6->s6_addr[12] == IN_LOOPBACKNET)
               : ntohl(place->in.sin_addr.s_addr) >> 24 == IN_LOOPBACKNET;
}

bool listener_client_is_local(int fd)
{
    union listener_place place = {.in6 = {0}};
    socklen_t size = sizeof place;

    return getpeername(fd, &place.any, &size) == 0 &&
           (place.any.sa_family == AF_UNIX || is_loopback(&place));
}

bool listener_would_be_local(const struct host_port *address)
{
    struct evutil_addrinfo *list = NULL;
    bool is_local = true;

    if (look_up(address, &list)) {
        return false;
    }
    for (const struct evutil_addrinfo *ai = list; ai; ai = ai->ai_next) {
        is_local = is_local && is_loopback((const void *)ai->ai_addr);
    }
    evutil_freeaddrinfo(list);
    return is_local;
}

/* Does a socket that is bound to `own` get the packets for `to`? With `any_host`: could it? */
static bool serves(const struct evutil_addrinfo *own, const struct evutil_addrinfo *to,
                   bool any_host)
{
    const union listener_place *place = (const void *)own->ai_addr;

    if (own->ai_family == AF_INET6 && IN6_IS_ADDR_UNSPECIFIED(&place->in6.sin6_addr)) {
        return true;
    }
    return own->ai_family == to->ai_family &&
           (any_host || (own->ai_family == AF_INET && place->in.sin_addr.s_addr == INADDR_ANY) ||
            evutil_sockaddr_cmp(own->ai_addr, to->ai_addr, 0) == 0);
}

/* A router may forward an address of another host to any address and port of its family. */
static bool reaches(const struct evutil_addrinfo *to, const struct evutil_addrinfo *owns,
                    bool is_same_port)
{
    const int fd = listener_socket(to, SOCK_DGRAM, 0);
    bool does = false;

    fd_close(fd);
    for (const struct evutil_addrinfo *own = owns; own; own = own->ai_next) {
        does = does || (serves(own, to, fd < 0) && (fd < 0 || is_same_port));
    }
    return does;
}

bool listener_would_miss(const struct host_port *listen, const char *address, bool may_resolve)
{
    const struct evutil_addrinfo hints = {.ai_socktype = SOCK_STREAM,
                                          .ai_flags = may_resolve ? 0 : EVUTIL_AI_NUMERICHOST};
    struct evutil_addrinfo *owns = NULL, *all = NULL;
    struct host_port to;

    if (units_parse_host_port(address, &to) ||
        evutil_getaddrinfo(listen->host, NULL, &hints, &owns)) {
        return false;
    }
    bool misses = evutil_getaddrinfo(to.host, NULL, &hints, &all) == 0;
    for (const struct evutil_addrinfo *ai = all; ai; ai = ai->ai_next) {
        /* Other hosts do not resolve the name of this one to 127.0.1.1. */
        const bool is_unknown =
            is_loopback((const void *)ai->ai_addr) && !units_is_loopback(address);

        misses = misses && !is_unknown && !reaches(ai, owns, to.port == listen->port);
    }
    if (all) {
        evutil_freeaddrinfo(all);
    }
    evutil_freeaddrinfo(owns);
    return misses;
}

int listener_try(const struct host_port *address, int type)
{
    const struct evutil_addrinfo hints = {.ai_socktype = type, .ai_flags = EVUTIL_AI_NUMERICHOST};
    struct evutil_addrinfo *list = NULL;

    if (evutil_getaddrinfo(address->host, NULL, &hints, &list)) {
        return 0;
    }
    set_port(list->ai_addr, address->port);
    const int fd = listener_socket(list, type, 0);
    evutil_freeaddrinfo(list);
    fd_close(fd);
    return fd < 0 ? fd : 0;
}

bool listener_is_local(const struct listener *l)
{
    for (int i = 0; i < l->count; i++) {
        const union listener_place place = place_of(l->fds[i]);

        if (place.any.sa_family != AF_UNIX && !is_loopback(&place)) {
            return false;
        }
    }
    return true;
}
