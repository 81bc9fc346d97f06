/* listener.h - listening sockets, and the accepting of connections on them.
 *
 * If the process has no descriptor left, the kernel keeps a connection in the backlog and
 * reports it again and again. So the listener pauses for SHORTAGE_REST_MS, or the loop would spin.
 * In a long shortage a descriptor is sometimes free for a moment, and then the shortage begins
 * anew. So that this does not fill the log, the error is logged at most once a minute.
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
    SHORTAGE_LOG_MS = 60000,
};

/* Makes all listeners of the process remember their hosts' addresses in this book, and use them if
 * the name servers fail. The book is borrowed until the next call; NULL turns this off. */
void listener_use_address_book(struct address_book *remembered);

/* Opens listening TCP sockets (non-blocking, close-on-exec, tuned) on each address of this machine
 * that the host resolves to, and returns how many. Port 0 means any free port, the same on each
 * address. After logging an error that names `option`, it returns -RD_ENO_ADDRESS if the address
 * may exist later, and -RD_ECONFIG otherwise. */
int listener_bind(const struct host_port *address, const char *option, uint32_t user_timeout_ms,
                  int fds[LISTENER_SOCKETS_MAX]);
/* Like listener_bind(), for UDP sockets. Each packet comes with the address that it was sent to. */
int listener_bind_udp(const struct host_port *address, const char *option,
                      int fds[LISTENER_SOCKETS_MAX]);

/* Receives an accepted connection. Returns false to accept no more in this pass of the loop. */
typedef bool listener_cb(void *arg, int fd, const struct sockaddr *from);

struct listener_kind {  /* listeners of one kind report a shortage of descriptors together */
    const char *module; /* the module name in log lines */
    int backlog;
    mono_ms shortage_logged_at; /* when a shortage was last logged; 0: never */
    bool is_out_of_fds;         /* logged, and not reported as over yet */
};

struct listener {
    struct listener_kind *kind;
    listener_cb *cb;
    void *arg;
    int fds[LISTENER_FDS_MAX];
    struct event accept_events[LISTENER_FDS_MAX];
    int count;
    bool is_paused;
    struct event fd_shortage_timer; /* pending during a pause */
};

/* Creates a listener without sockets. It accepts nothing before listener_start(). */
struct listener *listener_open(struct event_base *base, struct listener_kind *kind, listener_cb *cb,
                               void *arg);
/* Takes ownership of a bound, non-blocking socket, and listens on it. Returns 0, or -errno after
 * closing the socket. */
int listener_add_socket(struct listener *l, int fd);
/* Creates the listener that other members connect to. Returns 0, or an error of listener_bind(). */
int listener_new_for_peers(struct event_base *base, const struct host_port *address,
                           uint32_t user_timeout_ms, listener_cb *cb, void *arg,
                           struct listener **out);
void listener_start(struct listener *l);
/* Pauses or resumes accepting. New connections wait in the backlog meanwhile. Call it after
 * listener_start(). */
void listener_set_paused(struct listener *l, bool is_held);
/* accepts up to `most` waiting connections */
void listener_accept(struct listener *l, int fd, int most);
void listener_free(struct listener *l); /* NULL is allowed */

/* Writes the listener's numeric addresses to `text`, such as "127.0.0.1:7400, [::1]:7400". */
void listener_format_addresses(const struct listener *l, char *text, size_t size);
/* Returns true if the listener is reachable only from this host. */
bool listener_is_local(const struct listener *l);
/* Returns true if this accepted connection comes from loopback, or through a Unix socket. */
bool listener_client_is_local(int fd);
/* Returns true if a listener on `address` would be reachable only from this host. Blocks while it
 * resolves the host, and returns false if that fails. */
bool listener_would_be_local(const struct host_port *address);
/* Returns true if connections to `address` would not reach a listener on `listen` on this host.
 * Returns false if a router could forward them, or a name is unknown. With `may_resolve`, it blocks
 * while it resolves names. */
bool listener_would_miss_address(const struct host_port *listen, const char *address,
                                 bool may_resolve);
enum listener_address_presence { LISTENER_UNKNOWN, LISTENER_PRESENT, LISTENER_ABSENT };
/* Returns whether this host currently has the address. It sends nothing, and does not block. */
enum listener_address_presence listener_host_has_address(const union ip_address *address);
/* Returns whether this host still has at least one of the listener's addresses. */
enum listener_address_presence listener_host_has_any_address(const struct listener *l);
/* Tests whether a socket of this type can be bound to `address`. Returns 0 or -errno. A host name
 * passes untested, because its lookup would block the loop. */
int listener_test_bind(const struct host_port *address, int type);

#endif
