#include "net/socket.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <string.h>

/* After 2 idle seconds a link is probed each second. TCP_USER_TIMEOUT decides how long it may be
 * without an answer. */
enum { KEEPALIVE_IDLE_S = 2, KEEPALIVE_INTERVAL_S = 1, KEEPALIVE_PROBES = 10 };

/* A switch or a tunnel may drop large packets in silence, while small ones keep the link alive. A
 * segment of this size fits IPv6's smallest MTU, 1280. The limit holds for both directions. */
enum { SEGMENT_BYTES = 1220 };

int socket_limit_segment_size(int fd)
{
    const int size = SEGMENT_BYTES;

    return setsockopt(fd, IPPROTO_TCP, TCP_MAXSEG, &size, sizeof size) ? -errno : 0;
}

int socket_tune(int fd, uint32_t user_timeout_ms)
{
    const struct {
        int level, name, value;
    } options[] = {
        {IPPROTO_TCP, TCP_NODELAY, 1},
        {IPPROTO_TCP, TCP_USER_TIMEOUT, (int)user_timeout_ms},
        {SOL_SOCKET, SO_KEEPALIVE, 1},
        {IPPROTO_TCP, TCP_KEEPIDLE, KEEPALIVE_IDLE_S},
        {IPPROTO_TCP, TCP_KEEPINTVL, KEEPALIVE_INTERVAL_S},
        {IPPROTO_TCP, TCP_KEEPCNT, KEEPALIVE_PROBES},
    };

    for (size_t i = 0; i < sizeof options / sizeof options[0]; i++) {
        if (setsockopt(fd, options[i].level, options[i].name, &options[i].value,
                       sizeof options[i].value)) {
            return -errno;
        }
    }
    return socket_limit_segment_size(fd);
}

void socket_format_address(const struct sockaddr *address, char text[SOCKET_TEXT_SIZE],
                           char host[SOCKET_HOST_SIZE])
{
    char name[SOCKET_HOST_SIZE] = "?";
    const void *from = address; /* avoids a cast that would raise the alignment */

    if (address->sa_family == AF_INET) {
        const struct sockaddr_in *in = from;
        (void)inet_ntop(AF_INET, &in->sin_addr, name, sizeof name);
        (void)snprintf(text, SOCKET_TEXT_SIZE, "%s:%u", name, ntohs(in->sin_port));
    } else if (address->sa_family == AF_INET6) {
        const struct sockaddr_in6 *in6 = from;
        (void)inet_ntop(AF_INET6, &in6->sin6_addr, name, sizeof name);
        (void)snprintf(text, SOCKET_TEXT_SIZE, "[%s]:%u", name, ntohs(in6->sin6_port));
    } else {
        (void)snprintf(text, SOCKET_TEXT_SIZE, "?");
    }
    if (host) {
        (void)snprintf(host, SOCKET_HOST_SIZE, "%s", name);
    }
}

void socket_format_peer(int fd, char text[SOCKET_TEXT_SIZE], char host[SOCKET_HOST_SIZE])
{
    struct sockaddr_storage from = {.ss_family = AF_UNSPEC};
    socklen_t size = sizeof from;

    (void)getpeername(fd, (struct sockaddr *)&from, &size);
    socket_format_address((struct sockaddr *)&from, text, host);
    if (from.ss_family == AF_UNIX) {
        memcpy(text, "unix", sizeof "unix");
    }
}
