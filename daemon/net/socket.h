/* socket.h - options of TCP sockets between members, and addresses as text.
 *
 * Threads:   any.
 * Errors:    0 or -errno. */
#ifndef RAFTD_NET_SOCKET_H
#define RAFTD_NET_SOCKET_H

#include <stdint.h>
#include <sys/socket.h>

enum {
    SOCKET_HOST_SIZE = 46, /* the longest numeric address, NUL included */
    SOCKET_TEXT_SIZE = 56, /* the same with brackets and port */
};

/* Limits the TCP segment size in both directions, so that the packets fit every network. Call it
 * before the connection is made, or on the listener. */
int socket_limit_segment_size(int fd);
/* Sets the options of a socket between members: the segment limit, no delay, keepalive, and a
 * timeout of `user_timeout_ms` without an answer. Accepted connections inherit them from their
 * listener. */
int socket_tune(int fd, uint32_t user_timeout_ms);

/* Formats an address as "10.0.0.1:7400" or "[::1]:7400", or "?" for other families. `host` gets the
 * address without the port, and may be NULL. */
void socket_format_address(const struct sockaddr *address, char text[SOCKET_TEXT_SIZE],
                           char host[SOCKET_HOST_SIZE]);
/* Formats the address of a socket's peer as socket_format_address() does. A Unix socket gives
 * "unix". */
void socket_format_peer(int fd, char text[SOCKET_TEXT_SIZE], char host[SOCKET_HOST_SIZE]);

#endif
