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

/* Keeps the packets of both ends small enough for each network. Call it before the connection is
 * made, or on the listener. */
int socket_limit_segments(int fd);
/* Also sets no delay, keepalive, and that a link is dead after user_timeout_ms without an answer.
 * Accepted connections inherit this from their listener. */
int socket_tune(int fd, uint32_t user_timeout_ms);

/* "10.0.0.1:7400", "[::1]:7400"; "?" for other families. `host` gets the address without the
 * port, and may be NULL. */
void socket_text(const struct sockaddr *address, char text[SOCKET_TEXT_SIZE],
                 char host[SOCKET_HOST_SIZE]);
/* The same for the other end of a socket. That of a Unix socket is "unix". */
void socket_peer(int fd, char text[SOCKET_TEXT_SIZE], char host[SOCKET_HOST_SIZE]);

#endif
