/* listener.h - listening sockets, and the accepting of connections on them.
 *
 * If the process has no descriptor left, the kernel keeps a connection in the backlog and reports it
 * again and again. So the listener pauses for SHORTAGE_REST_MS, or the loop would spin. In a long
 * shortage a descriptor is sometimes free for a moment, and then the shortage begins anew. So that
 * this does not fill the log, the error is logged at most once a minute.
 *
 * Threads:   loop thread only.
 * Ownership: accepted descriptors (non-blocking, close-on-exec) belong to the callback. */
#ifndef RAFTD_NET_LISTENER_H
#define RAFTD_NET_LISTENER_H

#include <event2/event.h>
#include <event2/event_struct.h>
#include <sys/socket.h>

#include "base/mono.h"
#include "base/units.h"
#include "net/address_book.h"

enum {
    LISTENER_SOCKETS_MAX = 8, /* of one host name */
    LISTENER_FDS_MAX = 72,
    /* Per turn, so that a flood of connections does not block the loop. Each socket of a listener
     * has an equal share, so a flood on one does not block the others. */
    LISTENER_ACCEPTS_MAX = 64,
    SHORTAGE_REST_MS = 250,
    SHORTAGE_SAID_MS = 60000,
};

/* All listeners of the process then remember the addresses of their hosts in this book, and use them
 * if the name servers fail. Borrowed until the next call; NULL ends that. */
void listener_use_book(struct address_book *remembered);

/* Opens listening TCP sockets (non-blocking, close-on-exec, tuned) on each address of this
 * machine that the host resolves to. Returns how many. Or, after one log line with the name of
 * the option: -RD_ENO_ADDRESS if the address may exist later, -RD_ECONFIG. Port 0: any free
 * port, the same on each address. */
int listener_bind(const struct host_port *address, const char *option, uint32_t user_timeout_ms,
                  int fds[LISTENER_SOCKETS_MAX]);
/* The same for UDP. Each packet comes with the address that it was sent to. */
int listener_bind_udp(const struct host_port *address, const char *option,
                      int fds[LISTENER_SOCKETS_MAX]);

/* False: accept no more in this pass of the loop. */
typedef bool listener_cb(void *arg, int fd, const struct sockaddr *from);

struct listener_kind { /* its listeners report a shortage together */
    const char *room;  /* in the log */
    int backlog;
    mono_ms said;  /* when a shortage was last logged; 0: never */
    bool is_short; /* logged, and not reported as over yet */
};

struct listener {
    struct listener_kind *kind;
    listener_cb *cb;
    void *arg;
    int fds[LISTENER_FDS_MAX];
    struct event readable[LISTENER_FDS_MAX];
    int count;
    bool is_held;
    struct event rest; /* pending during a pause */
};

/* It has no socket yet, and accepts nothing before listener_start(). */
struct listener *listener_open(struct event_base *base, struct listener_kind *kind, listener_cb *cb,
                               void *arg);
/* Takes a bound, non-blocking socket, and listens on it. 0, or -errno: the socket is closed. */
int listener_add(struct listener *l, int fd);
/* The listener that members connect to. 0, or an error as listener_bind(). */
int listener_new(struct event_base *base, const struct host_port *address, uint32_t user_timeout_ms,
                 listener_cb *cb, void *arg, struct listener **out);
void listener_start(struct listener *l);
/* Stops accepting, or goes on. New connections wait in the backlog meanwhile. Call it after
 * listener_start(). */
void listener_hold(struct listener *l, bool is_held);
void listener_accept(struct listener *l, int fd, int most); /* those that wait now on this socket */
void listener_free(struct listener *l);                     /* NULL is allowed */

/* The addresses in numbers: "127.0.0.1:7400, [::1]:7400". */
void listener_address(const struct listener *l, char *text, size_t size);
/* Is it reachable from this host only? */
bool listener_is_local(const struct listener *l);
/* Does this accepted connection come from loopback, or through a Unix socket? */
bool listener_client_is_local(int fd);
/* As listener_is_local(), for an address that is not bound. Blocks while it resolves the host; false if that fails. */
bool listener_would_be_local(const struct host_port *address);
/* Would connections to `address` fail, although this host listens on `listen`? False if a router
 * can forward them, or a name is unknown. Blocks while it resolves names, if it may. */
bool listener_would_miss(const struct host_port *listen, const char *address, bool may_resolve);
enum listener_presence { LISTENER_UNKNOWN, LISTENER_PRESENT, LISTENER_ABSENT };
/* Does this host have the address now? It sends nothing, and does not block. */
enum listener_presence listener_presence_of(const union ip_address *address);
/* The same for the addresses of a listener. One of them is enough. */
enum listener_presence listener_presence(const struct listener *l);
/* Binds a socket of this type, and closes it. 0, or -errno. A name is not tried, because its
 * look-up would block the loop. */
int listener_try(const struct host_port *address, int type);

#endif
