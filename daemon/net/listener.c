#include "net/listener.h"

#include <errno.h>
#include <event2/util.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <unistd.h>

#include "base/check.h"
#include "base/err.h"
#include "base/fd.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/thread.h"
#include "net/socket.h"

enum {
    LISTENER_BACKLOG = 128,
    RESOLVE_MS = 2000, /* for a host whose last addresses are known */
};

static struct address_book *book; /* NULL: nothing is remembered */

void listener_use_address_book(struct address_book *remembered)
{
    book = remembered;
}

void listener_start(struct listener *l)
{
    for (int i = 0; i < l->count; i++) {
        if (l->is_paused || evtimer_pending(&l->fd_shortage_timer, NULL)) {
            (void)event_del(&l->accept_events[i]);
        } else {
            (void)event_add(&l->accept_events[i], NULL);
        }
    }
}

static void listener_resume(evutil_socket_t fd, short what, void *listener)
{
    (void)fd;
    (void)what;
    listener_start(listener);
}

static void pause_for_fd_shortage(struct listener *l, int error)
{
    mono_ms now = mono_now_ms();

    if (!l->kind->shortage_logged_at || now >= l->kind->shortage_logged_at + SHORTAGE_LOG_MS) {
        l->kind->shortage_logged_at = now;
        l->kind->is_out_of_fds = true;
        log_error(
            l->kind->module,
            "cannot accept connections: no descriptor is left; find the clients that hold them, "
            "or raise LimitNOFILE of the service",
            LOG_ERR(-error), LOG_U64("retry_ms", SHORTAGE_REST_MS));
    }
    (void)event_add(&l->fd_shortage_timer, MONO_TIMEVAL(SHORTAGE_REST_MS));
    listener_start(l);
}

void listener_accept(struct listener *l, int fd, int most)
{
    for (int i = 0; i < most; i++) {
        struct sockaddr_storage from;
        socklen_t size = sizeof from;
        int accepted = accept4(fd, (struct sockaddr *)&from, &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (accepted >= 0) {
            if (l->kind->is_out_of_fds) {
                l->kind->is_out_of_fds = false;
                log_notice(l->kind->module, "accepting connections again");
            }
            if (!l->cb(l->arg, accepted, (struct sockaddr *)&from)) {
                return;
            }
        } else if (errno == EAGAIN) {
            return;
        } else if (errno != EINTR && errno != ECONNABORTED) {
            pause_for_fd_shortage(l, errno);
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

/* Configures and binds a TCP socket, and listens on it. Returns 0 or -errno. */
static int bind_tcp(int fd, const union ip_address *at, uint32_t user_timeout_ms)
{
    const int on = 1;
    int err = socket_tune(fd, user_timeout_ms);

    if (!err && (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) ||
                 bind(fd, &at->any, ip_address_size(at)) || listen(fd, LISTENER_BACKLOG))) {
        err = -errno;
    }
    return err;
}

/* Binds a UDP socket, and returns 0 or -errno. SO_REUSEADDR is not set, because with it a second
 * process could take the packets. */
static int bind_udp(int fd, const union ip_address *at)
{
    const int on = 1;
    bool is_six = at->any.sa_family == AF_INET6;

    if (setsockopt(fd, is_six ? IPPROTO_IPV6 : IPPROTO_IP, is_six ? IPV6_RECVPKTINFO : IP_PKTINFO,
                   &on, sizeof on)) {
        return -errno;
    }
    return bind(fd, &at->any, ip_address_size(at)) ? -errno : 0;
}

/* Returns a TCP or UDP socket that listens on this address, or -errno. */
static int open_bound_socket(const union ip_address *at, int type, uint32_t user_timeout_ms)
{
    const int off = 0;
    int fd = socket(at->any.sa_family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

    if (fd < 0) {
        return -errno;
    }
    /* [::] means every address, IPv4 included, whatever the default of the machine is. */
    if (at->any.sa_family == AF_INET6) {
        (void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
    }
    int err = type == SOCK_STREAM ? bind_tcp(fd, at, user_timeout_ms) : bind_udp(fd, at);
    if (err) {
        (void)close(fd);
        return err;
    }
    return fd;
}

struct resolve_job {
    struct host_port address;
    struct address_list list;
    int code; /* of getaddrinfo() */
};

static void run_resolve_job(void *job)
{
    struct resolve_job *l = job;

    l->code = address_list_resolve(&l->list, l->address.host, l->address.port, 0);
}

static bool has_address_of_this_host(const struct address_list *list)
{
    bool has = false;

    for (uint32_t i = 0; i < list->count && !has; i++) {
        union ip_address any_port = list->items[i];

        ip_address_set_port(&any_port, 0);
        const int fd = open_bound_socket(&any_port, SOCK_DGRAM, 0);
        has = fd >= 0;
        fd_close(fd);
    }
    return has;
}

/* Resolves the host to listen on. If that fails or takes long, the addresses of the last start are
 * used, provided that this machine has one of them. Returns 0, or an error of getaddrinfo(). */
static int resolve_listen_addresses(const struct host_port *address, const char *option,
                                    struct address_list *out)
{
    const struct address_list last = address_book_get(book, address);
    const bool can_recall = has_address_of_this_host(&last);
    struct resolve_job found = {.address = *address, .code = EAI_AGAIN};

    if (can_recall) {
        (void)thread_call_with_timeout(RESOLVE_MS, "raftd-name", run_resolve_job, &found,
                                       sizeof found);
    } else {
        run_resolve_job(&found);
    }
    if (!can_recall || found.code == 0) {
        *out = found.list;
        return found.code;
    }
    log_warning("net", "the host to listen on does not resolve, so its last addresses are used",
                LOG_STR("option", option), LOG_STR("host", address->host),
                LOG_STR("why", gai_strerror(found.code)),
                LOG_STR("do", "repair the name server, or /etc/hosts"));
    *out = last;
    return 0;
}

/* Logs why `address` cannot be bound. Returns -RD_ENO_ADDRESS if the error may go away by itself,
 * and -RD_ECONFIG if the configuration has to change. */
static int report_bind_error(const struct host_port *address, const char *option, int error)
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

static union ip_address local_address_of(int fd)
{
    union ip_address place = {.in6 = {0}};
    socklen_t size = sizeof place;

    rd_assert(getsockname(fd, &place.any, &size) == 0);
    return place;
}

static uint16_t local_port_of_socket(int fd)
{
    const union ip_address place = local_address_of(fd);

    return ntohs(place.any.sa_family == AF_INET6 ? place.in6.sin6_port : place.in.sin_port);
}

static int bind_all(const struct host_port *address, const char *option, int type,
                    uint32_t user_timeout_ms, int fds[LISTENER_SOCKETS_MAX])
{
    struct address_list list;
    int error = 0;
    int count = 0;
    int code = resolve_listen_addresses(address, option, &list);

    if (code) {
        log_error("net",
                  "cannot listen: the host cannot be resolved (yet), write an address of this "
                  "machine or see to its resolver",
                  LOG_STR("option", option), LOG_STR("host", address->host),
                  LOG_STR("error", gai_strerror(code)));
        return -RD_ENO_ADDRESS;
    }
    for (uint32_t i = 0; i < list.count && count < LISTENER_SOCKETS_MAX; i++) {
        union ip_address at = list.items[i];

        ip_address_set_port(&at, count ? local_port_of_socket(fds[0]) : address->port);
        int fd = open_bound_socket(&at, type, user_timeout_ms);
        if (fd < 0) {
            error = fd;
        } else {
            fds[count++] = fd;
        }
    }
    if (count == 0) {
        return report_bind_error(address, option, error);
    }
    address_book_put(book, address, &list);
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
    rd_assert(!event_assign(&l->fd_shortage_timer, base, -1, 0, listener_resume, l));
    return l;
}

int listener_add_socket(struct listener *l, int fd)
{
    (void)socket_limit_segment_size(fd); /* for a socket of systemd, unless it is a Unix socket */
    if (listen(fd, l->kind->backlog)) {
        int code = -errno;

        (void)close(fd);
        return code;
    }
    rd_assert(!event_assign(&l->accept_events[l->count], event_get_base(&l->fd_shortage_timer), fd,
                            EV_READ | EV_PERSIST, listener_readable, l));
    l->fds[l->count++] = fd;
    return 0;
}

int listener_new_for_peers(struct event_base *base, const struct host_port *address,
                           uint32_t user_timeout_ms, listener_cb *cb, void *arg,
                           struct listener **out)
{
    static struct listener_kind kind = {.module = "net", .backlog = LISTENER_BACKLOG};
    int fds[LISTENER_SOCKETS_MAX] = {};
    int count = listener_bind(address, "[node] listen", user_timeout_ms, fds);

    if (count < 0) {
        return count;
    }
    *out = listener_open(base, &kind, cb, arg);
    for (int i = 0; i < count; i++) {
        /* cannot fail, because the socket already listens */
        rd_assert(listener_add_socket(*out, fds[i]) == 0);
    }
    return 0;
}

void listener_set_paused(struct listener *l, bool is_held)
{
    if (l->is_paused != is_held) {
        l->is_paused = is_held;
        listener_start(l);
    }
}

void listener_free(struct listener *l)
{
    if (!l) {
        return;
    }
    for (int i = 0; i < l->count; i++) {
        (void)event_del(&l->accept_events[i]);
        (void)close(l->fds[i]);
    }
    (void)event_del(&l->fd_shortage_timer);
    mem_free(l);
}

void listener_format_addresses(const struct listener *l, char *text, size_t size)
{
    size_t used = 0;

    text[0] = 0;
    for (int i = 0; i < l->count && used < size; i++) {
        const union ip_address place = local_address_of(l->fds[i]);
        char host[NI_MAXHOST] = "";
        (void)getnameinfo(&place.any, sizeof place, host, sizeof host, NULL, 0, NI_NUMERICHOST);
        bool is_six = place.any.sa_family == AF_INET6;
        used += (size_t)snprintf(text + used, size - used, is_six ? "%s[%s]:%u" : "%s%s:%u",
                                 i ? ", " : "", host, local_port_of_socket(l->fds[i]));
    }
}

static bool is_loopback(const union ip_address *place)
{
    const struct in6_addr *in6 = &place->in6.sin6_addr;

    return place->any.sa_family == AF_INET6
               ? IN6_IS_ADDR_LOOPBACK(in6) ||
                     (IN6_IS_ADDR_V4MAPPED(in6) && in6->s6_addr[12] == IN_LOOPBACKNET)
               : ntohl(place->in.sin_addr.s_addr) >> 24 == IN_LOOPBACKNET;
}

bool listener_client_is_local(int fd)
{
    union ip_address place = {.in6 = {0}};
    socklen_t size = sizeof place;

    return getpeername(fd, &place.any, &size) == 0 &&
           (place.any.sa_family == AF_UNIX || is_loopback(&place));
}

bool listener_would_be_local(const struct host_port *address)
{
    struct address_list list = {0};
    bool is_local = address_list_resolve(&list, address->host, 0, 0) == 0;

    for (uint32_t i = 0; i < list.count; i++) {
        is_local = is_local && is_loopback(&list.items[i]);
    }
    return is_local;
}

/* Returns true if a socket bound to `own` receives packets sent to `to`. With `any_host`, only the
 * address family has to fit. */
static bool receives_packets_for(const union ip_address *own, const union ip_address *to,
                                 bool any_host)
{
    const sa_family_t family = own->any.sa_family;

    if (family == AF_INET6 && IN6_IS_ADDR_UNSPECIFIED(&own->in6.sin6_addr)) {
        return true;
    }
    return family == to->any.sa_family &&
           (any_host || (family == AF_INET && own->in.sin_addr.s_addr == INADDR_ANY) ||
            evutil_sockaddr_cmp(&own->any, &to->any, 0) == 0);
}

/* Returns true if a connection to `to` can arrive at a socket bound to one of `owns`. A router may
 * forward an address of another host to any address and port of its family. */
static bool can_reach_listener(const union ip_address *to, const struct address_list *owns,
                               bool is_same_port)
{
    const int fd = open_bound_socket(to, SOCK_DGRAM, 0);
    bool does = false;

    fd_close(fd);
    for (uint32_t i = 0; i < owns->count; i++) {
        does =
            does || (receives_packets_for(&owns->items[i], to, fd < 0) && (fd < 0 || is_same_port));
    }
    return does;
}

bool listener_would_miss_address(const struct host_port *listen, const char *address,
                                 bool may_resolve)
{
    const int flags = may_resolve ? 0 : AI_NUMERICHOST;
    struct address_list owns = {0}, all = {0};
    struct host_port to;

    if (units_parse_host_port(address, &to) ||
        address_list_resolve(&owns, listen->host, 0, flags)) {
        return false;
    }
    bool misses = address_list_resolve(&all, to.host, 0, flags) == 0;
    for (const union ip_address *a = all.items; a < all.items + all.count; a++) {
        /* Other hosts do not resolve the name of this one to 127.0.1.1. */
        const bool is_unknown = is_loopback(a) && !units_is_loopback(address);

        misses = misses && !is_unknown && !can_reach_listener(a, &owns, to.port == listen->port);
    }
    return misses;
}

int listener_test_bind(const struct host_port *address, int type)
{
    struct address_list list = {0};

    if (address_list_resolve(&list, address->host, address->port, AI_NUMERICHOST)) {
        return 0;
    }
    const int fd = open_bound_socket(&list.items[0], type, 0);
    fd_close(fd);
    return fd < 0 ? fd : 0;
}

/* Tests the address with both bind() and connect(). With ip_nonlocal_bind, bind() accepts any IPv4
 * address, but connect() finds no route from it. */
enum listener_address_presence listener_host_has_address(const union ip_address *address)
{
    union ip_address at = *address;

    ip_address_set_port(&at, 0);
    const int fd = open_bound_socket(&at, SOCK_DGRAM, 0);
    if (fd < 0) {
        return fd == -EADDRNOTAVAIL ? LISTENER_ABSENT : LISTENER_UNKNOWN;
    }
    at = local_address_of(fd);
    const int error = connect(fd, &at.any, ip_address_size(&at)) ? errno : 0;
    (void)close(fd);
    return !error ? LISTENER_PRESENT : error == ENETUNREACH ? LISTENER_ABSENT : LISTENER_UNKNOWN;
}

enum listener_address_presence listener_host_has_any_address(const struct listener *l)
{
    enum listener_address_presence presence = LISTENER_ABSENT;

    for (int i = 0; i < l->count && presence == LISTENER_ABSENT; i++) {
        const union ip_address place = local_address_of(l->fds[i]);

        presence = listener_host_has_address(&place);
    }
    return presence;
}

bool listener_is_local(const struct listener *l)
{
    for (int i = 0; i < l->count; i++) {
        const union ip_address place = local_address_of(l->fds[i]);

        if (place.any.sa_family != AF_UNIX && !is_loopback(&place)) {
            return false;
        }
    }
    return true;
}
