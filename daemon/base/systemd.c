#include "base/systemd.h"

#include <errno.h>
#include <poll.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/fd.h"
#include "base/minmax.h"
#include "base/units.h"

/* Connects to a Unix datagram socket, given as a path or as '@' and an abstract name. Returns the
 * descriptor, or -1. */
static int connect_to_notify_socket(const char *name)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    size_t size = strlen(name);

    if (size < 2 || size >= sizeof address.sun_path || (name[0] != '/' && name[0] != '@')) {
        return -1;
    }
    memcpy(address.sun_path, name, size);
    if (name[0] == '@') {
        address.sun_path[0] = 0;
    }
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    socklen_t address_size = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + size);
    if (fd >= 0 && connect(fd, (const struct sockaddr *)(const void *)&address, address_size)) {
        (void)close(fd);
        return -1;
    }
    return fd;
}

/* Returns the value of an environment variable, or NULL. This is safe, because no other thread
 * changes the environment. */
static const char *get_env_variable(const char *variable)
{
    return getenv(variable); /* NOLINT(concurrency-mt-unsafe) */
}

static uint64_t env_variable_as_number(const char *variable, uint64_t high)
{
    const char *text = get_env_variable(variable);
    uint64_t value;

    return text && units_parse_number(text, 1, high, &value) == 0 ? value : 0;
}

void systemd_init(struct systemd *s)
{
    const char *name = get_env_variable("NOTIFY_SOCKET");
    uint64_t pid = env_variable_as_number("WATCHDOG_PID", UINT32_MAX);

    *s = (struct systemd){.fd = name ? connect_to_notify_socket(name) : -1};
    if (s->fd >= 0 && (pid == 0 || pid == (uint64_t)getpid())) {
        uint64_t half_ms = env_variable_as_number("WATCHDOG_USEC", UINT64_MAX) / 2 / 1000;
        s->ping_interval_ms = (uint32_t)min_u64(half_ms, UINT32_MAX);
    }
}

uint32_t systemd_get_listen_sockets(const char *name, int *fds, uint32_t max)
{
    enum { FIRST_FD = 3 };
    const char *names = get_env_variable("LISTEN_FDNAMES");
    bool is_ours = names && env_variable_as_number("LISTEN_PID", UINT32_MAX) == (uint64_t)getpid();
    int passed = is_ours ? (int)env_variable_as_number("LISTEN_FDS", UINT16_MAX) : 0;
    uint32_t count = 0;

    for (int i = 0; i < passed && count < max; i++) {
        size_t size = strcspn(names, ":");

        if (size == strlen(name) && memcmp(names, name, size) == 0) {
            fds[count++] = FIRST_FD + i;
        }
        names += size + (names[size] == ':');
    }
    return count;
}

void systemd_done(struct systemd *s)
{
    fd_close(s->fd);
    s->fd = -1;
}

/* Sends a message to systemd without blocking. Returns 0, or -1 if the queue is full or the socket
 * is closed. */
static int notify(const struct systemd *s, const char *text)
{
    return s->fd < 0 || send(s->fd, text, strlen(text), MSG_NOSIGNAL) >= 0 ? 0 : -1;
}

void systemd_ready(struct systemd *s)
{
    /* READY=1 must arrive, or the start would time out. A busy systemd reads the earlier
     * messages late, and the queue holds ten messages by default (net.unix.max_dgram_qlen). */
    if (notify(s, "READY=1") && errno == EAGAIN) {
        (void)poll(&(struct pollfd){.fd = s->fd, .events = POLLOUT}, 1, SYSTEMD_READY_WAIT_MS);
        (void)notify(s, "READY=1");
    }
}

/* Sends STOPPING=1 and ends the watchdog pings, because a ping would restart the watchdog, whose
 * timeout would replace the longer one of the stop. If the message is lost, the pings continue,
 * since systemd may still expect them. */
void systemd_stopping(struct systemd *s)
{
    if (notify(s, "STOPPING=1") == 0) {
        s->ping_interval_ms = 0;
    }
}

void systemd_send_status(struct systemd *s, const char *status)
{
    char text[sizeof "STATUS=" + sizeof s->status_last];

    if (strncmp(s->status_last, status, sizeof s->status_last - 1) == 0) {
        return;
    }
    (void)snprintf(s->status_last, sizeof s->status_last, "%s", status);
    (void)snprintf(text, sizeof text, "STATUS=%s", s->status_last);
    /* The status includes text from other nodes, and a newline would begin another assignment. */
    for (char *end = text; (end = strchr(end, '\n')) != NULL;) {
        *end = ' ';
    }
    if (notify(s, text)) {
        s->status_last[0] = 0; /* send the next one, even if it is the same */
    }
}

void systemd_extend_timeout(struct systemd *s, uint32_t more_ms)
{
    char text[64];

    (void)snprintf(text, sizeof text, "EXTEND_TIMEOUT_USEC=%llu",
                   (unsigned long long)more_ms * 1000U);
    (void)notify(s, text);
}

mono_ms systemd_ping_watchdog(struct systemd *s, mono_ms now)
{
    if (s->fd < 0 || s->ping_interval_ms == 0) {
        return UINT64_MAX;
    }
    if (now >= s->next_ping_at) {
        bool lost = notify(s, "WATCHDOG=1") != 0;
        s->next_ping_at = now + (lost ? s->ping_interval_ms / 8 + 1 : s->ping_interval_ms);
    }
    return s->next_ping_at;
}
