#include "client/client.h"

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/fd.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "base/mono.h"
#include "client/error.h"

enum { READ_SIZE = 64 * 1024, BACKLOG_RETRY_MS = 10 };

struct client {
    int fd;
    int output_pipe_fd; /* a pipe that is watched for its reader, see client_watch_output_pipe(); -1: none */
    uint64_t next_request_id;
    struct buf receive_buffer, send_buffer;
    char socket_path[sizeof(((struct sockaddr_un *)0)->sun_path)];
};

/* ---- Connecting ---- */

static bool is_non_socket_file(const char *path)
{
    struct stat st;

    return stat(path, &st) == 0 && !S_ISSOCK(st.st_mode);
}

static int fail_to_connect(struct ctl_error *e, const char *socket, int error)
{
    if (error == ECONNREFUSED && is_non_socket_file(socket)) {
        return ctl_fail(
            e, -RD_EDAEMON,
            "no raftd at %s: it is not a socket. [admin] socket in raftd.conf has the path",
            socket);
    }
    switch (error) {
    case ENOENT:
    case ENOTDIR:
        return ctl_fail(e, -RD_EDAEMON,
                        "no raftd at %s: the socket does not exist. Is raftd running (systemctl "
                        "status raftd)? Another path: --socket PATH or RAFTCTL_SOCKET, as [admin] "
                        "socket in raftd.conf says",
                        socket);
    case ECONNREFUSED:
        return ctl_fail(e, -RD_EDAEMON,
                        "no raftd at %s: no process listens on it. raftd has stopped; see its log "
                        "(journalctl -u raftd)",
                        socket);
    case EACCES:
    case EPERM:
        return ctl_fail(e, -RD_EPERMISSION,
                        "no permission to connect to %s: run as root, or as a user that the modes "
                        "of its directory and of the socket ([admin] mode in raftd.conf) allow",
                        socket);
    case EAGAIN:
        return ctl_fail(e, -RD_EDAEMON,
                        "raftd at %s accepted no connection in time: it is overloaded or hangs",
                        socket);
    default:
        return ctl_fail(e, -RD_EDAEMON, "cannot connect to %s: %s", socket, err_text(-error));
    }
}

/* Connects the Unix socket, and retries until the deadline while the backlog is full (EAGAIN),
 * because no event reports when there is space. Returns 0 or a positive errno. */
static int connect_until(int fd, const struct sockaddr_un *address, uint64_t deadline)
{
    for (;;) {
        if (connect(fd, (const struct sockaddr *)address, sizeof *address) == 0) {
            return 0;
        }
        if (errno != EAGAIN && errno != EINTR) {
            return errno;
        }
        if (mono_now_ms() >= deadline) {
            return EAGAIN;
        }
        (void)poll(NULL, 0, BACKLOG_RETRY_MS);
    }
}

int client_connect_socket(const char *socket_path, uint64_t deadline, int *fd, struct ctl_error *e)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    size_t size = strlen(socket_path);

    if (size >= sizeof address.sun_path) {
        return ctl_fail(e, -RD_EUSAGE, "the socket path has %zu bytes, the limit is %zu: %s", size,
                        sizeof address.sun_path - 1, socket_path);
    }
    memcpy(address.sun_path, socket_path, size);
    int s = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    int error = s < 0 ? errno : connect_until(s, &address, deadline);
    if (error) {
        fd_close(s);
        return fail_to_connect(e, socket_path, error);
    }
    *fd = s;
    return 0;
}

int client_open(const char *socket_path, uint64_t deadline, struct client **out,
                struct ctl_error *e)
{
    int fd = -1;
    int code = client_connect_socket(socket_path, deadline, &fd, e);

    if (code) {
        return code;
    }
    *out = mem_dup(&(struct client){.fd = fd, .output_pipe_fd = -1, .next_request_id = 1},
                   sizeof **out);
    memcpy((*out)->socket_path, socket_path, strlen(socket_path) + 1);
    return 0;
}

void client_close(struct client **client)
{
    struct client *c = *client;

    if (c) {
        (void)close(c->fd);
        buf_done(&c->receive_buffer);
        buf_done(&c->send_buffer);
        mem_free(c);
        *client = NULL;
    }
}

/* ---- Sending and receiving ---- */

static int fail_connection_lost(struct client *c, struct ctl_error *e, int error)
{
    bool closed = error == 0 || error == EPIPE || error == ECONNRESET;

    return ctl_fail(e, -RD_EDAEMON,
                    "lost raftd at %s: %s. It stopped or refused more connections; "
                    "see its log (journalctl -u raftd)",
                    c->socket_path, closed ? "it closed the connection" : err_text(-error));
}

int client_fd(const struct client *c)
{
    return c ? c->fd : -1;
}

struct ucred client_peer(const struct client *c)
{
    struct ucred peer = {0};
    socklen_t size = sizeof peer;

    if (c) {
        (void)getsockopt(c->fd, SOL_SOCKET, SO_PEERCRED, &peer, &size);
    }
    return peer;
}

void client_watch_output_pipe(struct client *c, int fd)
{
    c->output_pipe_fd = fd;
}

/* Waits until the socket is ready for `events`. Returns 0, -RD_ETIMEOUT, or -EPIPE if the reader of
 * the output pipe is gone. The caller fills in the error. */
static int wait_until_socket_ready(struct client *c, short events, uint64_t deadline)
{
    for (;;) {
        struct pollfd p[2] = {{.fd = c->fd, .events = events}, {.fd = c->output_pipe_fd}};
        uint64_t now = mono_now_ms();
        uint64_t left = deadline > now ? deadline - now : 0;
        int n = poll(p, 2, (int)min_u64(left, 60000));
        if (n > 0) {
            return p[0].revents ? 0 : -EPIPE;
        }
        if (n == 0 && left <= 60000) {
            return -RD_ETIMEOUT;
        }
    }
}

static int send_all(struct client *c, uint64_t deadline, struct ctl_error *e)
{
    while (c->send_buffer.size) {
        ssize_t n = send(c->fd, c->send_buffer.data, c->send_buffer.size, MSG_NOSIGNAL);
        if (n > 0) {
            buf_drop_front(&c->send_buffer, (size_t)n);
        } else if (errno == EAGAIN) {
            if (wait_until_socket_ready(c, POLLOUT, deadline)) {
                return ctl_fail(e, -RD_ETIMEOUT,
                                "raftd at %s did not take the request in time: it is overloaded "
                                "or hangs. Nothing was changed",
                                c->socket_path);
            }
        } else if (errno != EINTR) {
            return fail_connection_lost(c, e, errno);
        }
    }
    return 0;
}

bool client_is_connection_refusal(const struct admin_reply *reply)
{
    return reply->id == 0 && reply->code;
}

json_t *client_parse_reply(const struct admin_reply *reply)
{
    return reply->json ? json_loadb((const char *)reply->json->data, reply->json->size,
                                    JSON_ALLOW_NUL, NULL)
                       : NULL;
}

static int read_more(struct client *c, uint64_t deadline, struct ctl_error *e)
{
    for (;;) {
        buf_reserve(&c->receive_buffer, READ_SIZE);
        ssize_t n = recv(c->fd, c->receive_buffer.data + c->receive_buffer.size, READ_SIZE, 0);
        if (n > 0) {
            c->receive_buffer.size += (size_t)n;
            return 0;
        }
        if (n == 0 || (errno != EAGAIN && errno != EINTR)) {
            return fail_connection_lost(c, e, n == 0 ? 0 : errno);
        }
        int code = errno == EAGAIN ? wait_until_socket_ready(c, POLLIN, deadline) : 0;
        if (code == -EPIPE) {
            return ctl_fail(e, code, "the reader of standard output has closed it");
        }
        if (code) {
            return ctl_fail(e, code, "raftd at %s did not answer in time", c->socket_path);
        }
    }
}

int client_receive(struct client *c, uint64_t deadline, struct admin_reply *out,
                   struct ctl_error *e)
{
    struct frame frame;
    int found;

    while ((found = frame_parse(c->receive_buffer.data, c->receive_buffer.size,
                                FRAME_ADMIN_REPLY_MAX, &frame, NULL)) == 0) {
        int code = read_more(c, deadline, e);
        if (code) {
            return code;
        }
    }
    if (found < 0 || admin_reply_decode(&frame, out)) {
        return ctl_fail(e, -RD_EDAEMON,
                        "the process at %s does not speak this raftctl's protocol: is it raftd's "
                        "[admin] socket, and of the same version?",
                        c->socket_path);
    }
    buf_drop_front(&c->receive_buffer, frame.total_size);
    return 0;
}

/* Finds out why raftd closed the connection before it had the whole request. If raftd has sent a
 * refusal, fills `e` from it and returns its code. Otherwise returns `lost`. */
static int find_refusal(struct client *c, int lost, struct ctl_error *e)
{
    struct ctl_error nothing_more = {0};
    struct admin_reply reply = {0};
    int code = 0;

    /* only what has already arrived */
    while (!code && client_receive(c, 0, &reply, &nothing_more) == 0) {
        const struct blob *m = reply.message;
        if (client_is_connection_refusal(&reply)) {
            code = ctl_fail(e, reply.code, "%.*s", m ? (int)m->size : 0,
                            m ? (const char *)m->data : "");
        }
        admin_reply_done(&reply);
    }
    return code ? code : lost;
}

int client_send(struct client *c, struct admin_request *req, uint64_t deadline, struct ctl_error *e)
{
    req->id = c->next_request_id++;
    int code = admin_request_encode(req, &c->send_buffer);
    if (code) {
        return ctl_fail(e, code, "the request cannot be sent: %s", err_text(code));
    }
    code = send_all(c, deadline, e);
    return code == -RD_EDAEMON ? find_refusal(c, code, e) : code;
}

int client_send_without_args(struct client *c, const char *command, uint64_t timeout_ms,
                             uint64_t deadline, uint64_t *id, struct ctl_error *e)
{
    struct admin_request req = {.timeout_ms = (uint32_t)timeout_ms};

    memcpy(req.command, command, strlen(command) + 1);
    int code = client_send(c, &req, deadline, e);
    *id = req.id;
    return code;
}
