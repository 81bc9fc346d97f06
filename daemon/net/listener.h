/* listener.h - listening TCP sockets, and the one that members connect to.
 *
 * If the process has no descriptors left, the listener pauses (shortage.h). Otherwise the loop
 * would spin, because it cannot accept the waiting connection.
 *
 * Threads:   loop thread only.
 * Ownership: accepted descriptors (non-blocking, close-on-exec, tuned) belong to the callback. */
#ifndef RAFTD_NET_LISTENER_H
#define RAFTD_NET_LISTENER_H

#include <event2/event.h>
#include <stdbool.h>
#include <sys/socket.h>

#include "base/units.h"

struct listener;

enum { LISTENER_SOCKETS_MAX = 8 };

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

/* Binds and listens, but accepts nothing before listener_start(). 0, or an error as
 * listener_bind(). */
int listener_new(struct event_base *base, const struct host_port *address, uint32_t user_timeout_ms,
                 listener_cb *cb, void *arg, struct listener **out);
void listener_start(struct listener *l);
/* Stops accepting, or goes on. New connections wait in the backlog meanwhile. Call it after
 * listener_start(). */
void listener_hold(struct listener *l, bool is_held);
void listener_free(struct listener *l); /* NULL is allowed */

/* The addresses in numbers: "127.0.0.1:7400, [::1]:7400". */
void listener_address(const struct listener *l, char *text, size_t size);
/* Is it reachable from this host only? */
bool listener_is_local(const struct listener *l);
bool listener_socket_is_local(int fd);
/* The same for an address that is not bound. Blocks while it resolves the host; false if that fails. */
bool listener_would_be_local(const struct host_port *address);

#endif
