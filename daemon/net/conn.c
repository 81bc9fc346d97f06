#include "net/conn.h"

#include <errno.h>
#include <netinet/in.h>
#include <unistd.h>

#include "base/check.h"
#include "base/err.h"
#include "base/mem.h"
#include "net/conn_internal.h"
#include "wire/peer.h"

/* ---- Ends ---- */

void conn_env_init(struct conn_env *env, struct event_base *base, struct net_stats *stats)
{
    *env = (struct conn_env){
        .base = base, .stats = stats, .frame_ms = CONN_FRAME_MS, .tls_frame_ms = CONN_TLS_FRAME_MS};
    TAILQ_INIT(&env->waiting);
    TAILQ_INIT(&env->draining);
    TAILQ_INIT(&env->dead);
}

void conn_env_reap(struct conn_env *env)
{
    while (!TAILQ_EMPTY(&env->dead)) {
        struct conn *c = TAILQ_FIRST(&env->dead);
        TAILQ_REMOVE(&env->dead, c, entry);
        buf_done(&c->in);
        buf_done(&c->parts);
        buf_done(&c->record);
        queue_done(&c->out);
        tls_destroy(c->tls);
        mem_free(c);
    }
}

void conn_env_done(struct conn_env *env)
{
    while (!TAILQ_EMPTY(&env->draining)) {
        conn_close(TAILQ_FIRST(&env->draining));
    }
    conn_env_reap(env);
}

void conn_close(struct conn *c)
{
    struct conn_env *env = c->env;

    rd_assert(c->state != CONN_CLOSED);
    if (c->state == CONN_DRAINING) {
        TAILQ_REMOVE(&env->draining, c, entry);
        env->draining_count--;
    }
    conn_tls_wait_no_more(c);
    (void)event_del(&c->readable);
    (void)event_del(&c->writable);
    (void)event_del(&c->deadline);
    (void)event_del(&c->paced);
    (void)close(c->fd);
    c->fd = -1;
    c->state = CONN_CLOSED;
    TAILQ_INSERT_TAIL(&env->dead, c, entry);
}

void conn_fail(struct conn *c, int code, const char *why)
{
    bool owned = c->state != CONN_DRAINING;

    conn_close(c);
    if (owned) {
        c->ops->failed(c->arg, code, why);
    }
}

void conn_fail_code(struct conn *c, int code)
{
    if (code == -RD_ETLS) {
        conn_fail(c, code, tls_why(c->tls));
    } else if (code != -EAGAIN && code != -EINTR) {
        conn_fail(c, code, code == -ECONNRESET ? "connection reset by the peer" : err_text(code));
    }
}

bool conn_has_unsent(const struct conn *c)
{
    return queue_bytes(&c->out) != 0 || c->record.size != 0;
}

/* Everything is written: tell the peer that no more comes, and wait until it closes. */
static void conn_drained(struct conn *c)
{
    if (c->state == CONN_DRAINING && !conn_has_unsent(c)) {
        if (c->tls) {
            tls_finish(c->tls);
        }
        (void)shutdown(c->fd, SHUT_WR);
    }
}

void conn_drain(struct conn *c)
{
    struct conn_env *env = c->env;

    rd_assert(c->state == CONN_OPEN);
    c->state = CONN_DRAINING;
    TAILQ_INSERT_TAIL(&env->draining, c, entry);
    env->draining_count++;
    conn_set_deadline(c, CONN_DRAIN_MS, "");
    conn_flush(c);
    if (env->draining_count > CONN_DRAINING_MAX) {
        conn_close(TAILQ_FIRST(&env->draining));
    }
}

/* ---- Writing ---- */

void conn_set_blocked(struct conn *c, bool blocked)
{
    if (blocked && !c->blocked) {
        (void)event_add(&c->writable, NULL);
    } else if (!blocked && c->blocked) {
        (void)event_del(&c->writable);
    }
    c->blocked = blocked;
}

/* 0, or a negative code. */
static int conn_write_plain(struct conn *c, size_t bulk_max)
{
    struct iovec iov[QUEUE_IOV_MAX];
    int count = queue_iov(&c->out, bulk_max, iov);
    size_t size = 0;

    for (int i = 0; i < count; i++) {
        size += iov[i].iov_len;
    }
    if (count > 0) {
        struct msghdr msg = {.msg_iov = iov, .msg_iovlen = (size_t)count};
        ssize_t n = sendmsg(c->fd, &msg, MSG_NOSIGNAL);
        if (n < 0) {
            c->is_full = true;
            return -errno;
        }
        c->is_full = (size_t)n < size || count == QUEUE_IOV_MAX;
        pace_wrote(&c->pace, (size_t)n);
        c->env->stats->bytes_out += (uint64_t)n;
        c->env->stats->frames_out += queue_written(&c->out, (size_t)n);
    }
    return 0;
}

/* What is left waits for the socket, or until the link has delivered what is under way. */
static void conn_wait(struct conn *c)
{
    bool is_short = conn_has_unsent(c) && !c->is_full;

    conn_set_blocked(c, c->is_full);
    pace_is_short(&c->pace, is_short);
    if (is_short) {
        (void)event_add(&c->paced, MONO_TIMEVAL(c->pace.wait_ms));
    }
}

static void conn_write(struct conn *c)
{
    size_t allowed = pace_allowed(&c->pace, c->fd);

    c->is_full = false;
    int code = c->tls ? conn_tls_write(c, allowed) : conn_write_plain(c, allowed);
    if (code) {
        conn_fail_code(c, code);
    }
    if (c->state != CONN_CLOSED) {
        conn_wait(c);
        conn_drained(c);
    }
}

void conn_flush(struct conn *c)
{
    if ((c->state == CONN_OPEN || c->state == CONN_DRAINING) && !c->blocked) {
        conn_write(c);
    }
}

/* ---- Opening ---- */

void conn_open(struct conn *c)
{
    c->state = CONN_OPEN;
    if (c->is_dialled) {
        c->ops->connected(c->arg);
    }
}

/* The TCP connection exists. */
static void conn_begin(struct conn *c)
{
    if (c->tls) {
        c->state = CONN_SHAKING;
        conn_tls_wait(c);
    } else {
        (void)event_add(&c->readable, NULL);
        conn_open(c);
    }
}

static void conn_connect_done(struct conn *c)
{
    int error = 0;
    socklen_t size = sizeof error;

    conn_set_blocked(c, false);
    if (getsockopt(c->fd, SOL_SOCKET, SO_ERROR, &error, &size)) {
        error = errno;
    }
    if (error) {
        conn_fail_code(c, -error);
        return;
    }
    conn_begin(c);
}

/* ---- Reading ---- */

/* Makes space for more bytes: for a stranger enough for a hello, for a large frame as much as
 * arrives. */
static void conn_make_space(struct conn *c)
{
    size_t least = c->frame_max < CONN_BUFFER_SIZE ? c->frame_max : CONN_BUFFER_SIZE;
    size_t target = c->in.capacity;

    if (c->in.size == target) {
        target = c->in_need && c->in_need < 2 * target ? c->in_need : 2 * target;
    }
    if (target < least) {
        target = least;
    }
    if (target > c->in.capacity) {
        c->in.data = mem_realloc(c->in.data, target);
        c->in.capacity = target;
    }
}

/* Frees the buffer of a large frame. */
static void conn_trim_space(struct conn *c)
{
    if (c->in.size == 0 && c->in.capacity > CONN_BUFFER_SIZE) {
        buf_done(&c->in);
    }
}

/* Returns as tls_read() does. */
static ssize_t conn_recv(struct conn *c, void *data, size_t size)
{
    if (c->tls && c->state != CONN_DRAINING) {
        return tls_read(c->tls, data, size);
    }
    ssize_t n = recv(c->fd, data, size, 0);
    return n < 0 ? -errno : n;
}

static void conn_read_end(struct conn *c, ssize_t n)
{
    if (n == 0) {
        conn_fail(c, -ECONNRESET, "closed by the peer");
    } else if (n == -EAGAIN) {
        if (c->tls && tls_wants_write(c->tls)) {
            conn_set_blocked(c, true);
        }
        conn_watch_frame(c, false);
    } else {
        conn_fail_code(c, (int)n);
    }
}

/* Is there more to read? `size` bytes were read into `space`. Bytes that OpenSSL has taken from
 * the socket cause no event, so they are read beyond the budget, too. They are at most the rest
 * of a record. */
static bool conn_has_more(const struct conn *c, size_t size, size_t space, size_t budget)
{
    if (c->tls && tls_pending(c->tls)) {
        return true;
    }
    return size < budget && (c->tls || size == space);
}

static void conn_bad_frame(struct conn *c, int code)
{
    c->env->stats->bad_frames++;
    if (conn_tls_refuse(c, code)) {
        return;
    }
    static const char changed[] = "a checksum is wrong: bytes were changed on the way";
    const char *why = code == -RD_ETOO_LARGE ? "frame longer than allowed"
                      : code == -RD_ECORRUPT ? changed
                                             : "bytes break the protocol";
    conn_fail(c, code == -RD_ECORRUPT ? -RD_EPROTOCOL : code, why);
}

static void conn_read(struct conn *c)
{
    size_t budget = CONN_READ_BUDGET;
    bool more = true;

    while (more && c->state == CONN_OPEN) {
        conn_make_space(c);
        size_t space = c->in.capacity - c->in.size;
        ssize_t n = conn_recv(c, c->in.data + c->in.size, space);
        if (n <= 0) {
            conn_read_end(c, n);
            break;
        }
        c->in.size += (size_t)n;
        c->env->stats->bytes_in += (uint64_t)n;
        more = conn_has_more(c, (size_t)n, space, budget);
        budget -= (size_t)n < budget ? (size_t)n : budget;
        int code = conn_parse(c);
        if (code) {
            conn_bad_frame(c, code);
        }
    }
    conn_trim_space(c);
}

/* What the peer sends after our last message is ignored. */
static void conn_discard(struct conn *c)
{
    uint8_t waste[4096];

    for (int i = 0; i < 16; i++) {
        ssize_t n = conn_recv(c, waste, sizeof waste);
        if (n <= 0) {
            conn_read_end(c, n);
            return;
        }
    }
}

static void conn_readable(evutil_socket_t fd, short what, void *arg)
{
    struct conn *c = arg;

    (void)fd;
    (void)what;
    if (c->state == CONN_SHAKING) {
        conn_tls_wait(c);
    } else if (c->state == CONN_DRAINING) {
        conn_discard(c);
    } else {
        conn_read(c);
    }
}

static void conn_writable(evutil_socket_t fd, short what, void *arg)
{
    struct conn *c = arg;

    (void)fd;
    (void)what;
    if (c->state == CONN_CONNECTING) {
        conn_connect_done(c);
    } else if (c->state == CONN_SHAKING) {
        conn_tls_wait(c);
    } else {
        bool reading_waits = c->tls && tls_wants_write(c->tls);
        conn_write(c);
        if (reading_waits && c->state == CONN_OPEN) {
            conn_read(c);
        }
    }
}

static void conn_paced(evutil_socket_t fd, short what, void *arg)
{
    (void)fd;
    (void)what;
    conn_flush(arg);
}

/* ---- Creation ---- */

static void conn_deadline_passed(evutil_socket_t fd, short what, void *arg)
{
    struct conn *c = arg;

    (void)fd;
    (void)what;
    conn_fail(c, -ETIMEDOUT, c->deadline_why);
}

void conn_set_deadline(struct conn *c, uint32_t ms, const char *why)
{
    c->deadline_why = why;
    c->has_deadline = ms > 0;
    c->is_begun = false;
    if (ms) {
        (void)event_add(&c->deadline, MONO_TIMEVAL(ms));
    } else {
        (void)event_del(&c->deadline);
    }
}

void conn_trust(struct conn *c)
{
    c->frame_max = FRAME_PEER_MAX;
}

void conn_distrust(struct conn *c)
{
    c->frame_max = FRAME_HELLO_MAX;
}

static struct conn *conn_new(struct conn_env *env, int fd, const struct sockaddr *peer,
                             const struct conn_ops *ops, void *arg)
{
    struct conn *c = mem_zalloc(sizeof *c);

    c->env = env;
    c->fd = fd;
    c->ops = ops;
    c->arg = arg;
    c->frame_max = FRAME_HELLO_MAX;
    queue_init(&c->out);
    pace_init(&c->pace);
    socket_text(peer, c->peer, c->host);
    rd_assert(!event_assign(&c->readable, env->base, fd, EV_READ | EV_PERSIST, conn_readable, c));
    rd_assert(!event_assign(&c->writable, env->base, fd, EV_WRITE | EV_PERSIST, conn_writable, c));
    rd_assert(!event_assign(&c->deadline, env->base, -1, 0, conn_deadline_passed, c));
    rd_assert(!event_assign(&c->paced, env->base, -1, 0, conn_paced, c));
    return c;
}

struct conn *conn_accepted(struct conn_env *env, int fd, const struct sockaddr *from,
                           const struct conn_ops *ops, void *arg)
{
    struct conn *c = conn_new(env, fd, from, ops, arg);

    c->tls = env->tls ? tls_new(env->tls, fd, TLS_ACCEPTS) : NULL;
    conn_begin(c);
    return c;
}

int conn_dial(struct conn_env *env, const struct sockaddr *to, socklen_t to_size,
              uint32_t user_timeout_ms, const struct conn_ops *ops, void *arg, struct conn **out)
{
    int fd = socket(to->sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, IPPROTO_TCP);

    if (fd < 0) {
        return -errno;
    }
    int err = socket_tune(fd, user_timeout_ms);
    if (!err && connect(fd, to, to_size) && errno != EINPROGRESS) {
        err = -errno;
    }
    if (err) {
        (void)close(fd);
        return err;
    }
    struct conn *c = conn_new(env, fd, to, ops, arg);
    c->state = CONN_CONNECTING;
    c->is_dialled = true;
    c->tls = env->tls ? tls_new(env->tls, fd, TLS_DIALS) : NULL;
    conn_set_blocked(c, true);
    *out = c;
    return 0;
}
