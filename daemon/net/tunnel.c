#include "net/tunnel.h"

#include <errno.h>
#include <event2/event_struct.h>
#include <string.h>
#include <sys/queue.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/check.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "net/log_limit.h"
#include "net/socket.h"

enum { RECORD_SMALL = 1024 }; /* no further record is expected after a smaller one */

enum tunnel_state {
    TUNNEL_SHAKES,
    TUNNEL_OPEN,
    TUNNEL_REFUSED, /* it has ended, and the client has to get the alert */
    TUNNEL_BROKEN,  /* it has ended without an alert */
    TUNNEL_LINGERS, /* the server has let go; what the client still sends is ignored */
};

struct tunnel {
    TAILQ_ENTRY(tunnel) link;    /* in all->open or all->leaving */
    TAILQ_ENTRY(tunnel) waiting; /* all->waiting, while is_waiting */
    struct tunnels *all;
    enum tunnel_state state;
    bool is_waiting; /* for a step of its handshake */
    bool in_ended;   /* the client sends no more */
    int fd;
    struct tls *tls;
    struct event ready, deadline;
    void (*changed)(void *arg);
    void *arg;
    char peer[SOCKET_TEXT_SIZE];
    char host[SOCKET_HOST_SIZE];
};
TAILQ_HEAD(tunnel_list, tunnel);

struct tunnels {
    struct event_base *base;
    struct tls_context *tls;
    const char *plain_answer;
    bool has_http2;
    struct tunnel_list open, leaving, waiting; /* oldest first */
    uint32_t open_count, leaving_count;
    uint64_t refused;
    struct log_limit log_limit;
};

/* ---- Events ---- */

static void wait_for(struct tunnel *t, short what, event_callback_fn callback)
{
    rd_assert(!event_assign(&t->ready, t->all->base, t->fd, what, callback, t));
    (void)event_add(&t->ready, NULL);
}

static void stop_waiting(struct tunnel *t)
{
    if (t->is_waiting) {
        TAILQ_REMOVE(&t->all->waiting, t, waiting);
        t->is_waiting = false;
    }
    (void)event_del(&t->ready);
    (void)event_del(&t->deadline);
}

static void enter_state(struct tunnel *t, enum tunnel_state state)
{
    stop_waiting(t);
    t->state = state;
    t->changed(t->arg);
}

/* ---- Errors ---- */

static void log_refused(struct tunnel *t, const char *why)
{
    struct tunnels *ts = t->all;
    uint32_t suppressed;

    ts->refused++;
    if (log_limit_allows(&ts->log_limit, log_limit_key_why(0, t->host, -RD_ETLS, why),
                         mono_now_ms(), &suppressed)) {
        log_warning("net", "HTTPS connection refused", LOG_STR("address", t->peer),
                    LOG_STR("why", why), LOG_U64("suppressed", suppressed));
    }
}

/* Ends a tunnel after an error and logs it. OpenSSL has already sent its alert, and a client
 * without TLS gets the plain answer. */
static void fail(struct tunnel *t, int code)
{
    const char *answer = t->all->plain_answer;

    if (code != -RD_ETLS) {
        log_debug("net", "HTTPS connection ended", LOG_STR("address", t->peer), LOG_ERR(code));
        enter_state(t, TUNNEL_BROKEN);
        return;
    }
    log_refused(t, tls_why(t->tls));
    if (tls_is_plain(t->tls)) {
        (void)send(t->fd, answer, strlen(answer), MSG_NOSIGNAL);
    }
    enter_state(t, TUNNEL_REFUSED);
}

static void check_client(struct tunnel *t)
{
    if (!tls_is_accepted_by(t->tls, t->all->tls)) {
        log_refused(t, "has a certificate that has expired, or whose CA has left api.client_ca");
        (void)shutdown(t->fd, SHUT_RDWR);
        enter_state(t, TUNNEL_BROKEN);
    }
}

/* ---- The end ---- */

static void tunnel_close(struct tunnel *t)
{
    stop_waiting(t);
    if (t->state == TUNNEL_LINGERS) {
        TAILQ_REMOVE(&t->all->leaving, t, link);
        t->all->leaving_count--;
    }
    tls_destroy(t->tls);
    (void)close(t->fd);
    mem_free(t);
}

static void discard_cb(evutil_socket_t fd, short what, void *tunnel)
{
    uint8_t waste[TLS_RECORD_MAX];
    ssize_t n = recv(fd, waste, sizeof waste, 0);

    (void)what;
    if (n == 0 || (n < 0 && errno != EAGAIN && errno != EINTR)) {
        tunnel_close(tunnel);
    }
}

/* Lets an established tunnel linger until the client closes. A plain close would reset the
 * connection if the client still sends, and the reset would destroy the last bytes. */
void tunnel_release(struct tunnel *t)
{
    struct tunnels *ts = t->all;

    TAILQ_REMOVE(&ts->open, t, link);
    ts->open_count--;
    if (t->state == TUNNEL_SHAKES || t->state == TUNNEL_BROKEN) {
        tunnel_close(t);
        return;
    }
    if (t->state == TUNNEL_OPEN) {
        tls_finish(t->tls);
    }
    (void)shutdown(t->fd, SHUT_WR);
    if (ts->leaving_count == TUNNELS_LEAVING_MAX) {
        tunnel_close(TAILQ_FIRST(&ts->leaving));
    }
    t->state = TUNNEL_LINGERS;
    TAILQ_INSERT_TAIL(&ts->leaving, t, link);
    ts->leaving_count++;
    wait_for(t, EV_READ | EV_PERSIST, discard_cb);
    (void)event_add(&t->deadline, MONO_TIMEVAL(TUNNEL_LINGER_MS));
}

/* ---- Bytes ---- */

bool tunnel_is_handshaking(const struct tunnel *t)
{
    return t->state == TUNNEL_SHAKES;
}

static bool can_read(const struct tunnel *t)
{
    return t->state == TUNNEL_OPEN && !t->in_ended;
}

/* Fails the tunnel if a read needs to write, which happens only if the client requests TLS-level
 * answers and does not read them. */
ssize_t tunnel_read(struct tunnel *t, uint8_t *data, size_t size)
{
    size_t done = 0;

    for (ssize_t n = RECORD_SMALL; n >= RECORD_SMALL && done < size && can_read(t);) {
        n = tls_read(t->tls, data + done, size - done);
        done += n > 0 ? (size_t)n : 0;
        t->in_ended = n == 0;
        if (n < 0 && (n != -EAGAIN || tls_wants_write(t->tls))) {
            fail(t, (int)n);
        }
    }
    return done == 0 && can_read(t) ? -EAGAIN : (ssize_t)done;
}

bool tunnel_has_pending(const struct tunnel *t)
{
    return !can_read(t) || tls_pending(t->tls);
}

ssize_t tunnel_write(struct tunnel *t, const uint8_t *data, size_t size)
{
    size_t done = 0;

    while (t->state == TUNNEL_OPEN && done < size) {
        ssize_t n = tls_write(t->tls, data + done, size - done);

        if (n == -EAGAIN) {
            return done ? (ssize_t)done : n;
        }
        if (n < 0) {
            fail(t, (int)n);
        } else {
            done += (size_t)n;
        }
    }
    return t->state == TUNNEL_OPEN ? (ssize_t)done : -EPIPE;
}

/* ---- The handshake. Each turn does only a few steps, because they are slow ---- */

static void shake_cb(evutil_socket_t fd, short what, void *tunnel)
{
    struct tunnel *t = tunnel;

    (void)fd, (void)what;
    t->is_waiting = true;
    TAILQ_INSERT_TAIL(&t->all->waiting, t, waiting);
}

static void step_handshake(struct tunnel *t)
{
    TAILQ_REMOVE(&t->all->waiting, t, waiting);
    t->is_waiting = false;
    int code = tls_handshake(t->tls);
    if (code == -EAGAIN) {
        wait_for(t, tls_wants_write(t->tls) ? EV_WRITE : EV_READ, shake_cb);
    } else if (code) {
        fail(t, code);
    } else {
        enter_state(t, TUNNEL_OPEN);
        check_client(t); /* a reload may have come during the handshake */
    }
}

static void deadline_cb(evutil_socket_t fd, short what, void *tunnel)
{
    struct tunnel *t = tunnel;

    (void)fd, (void)what;
    if (t->state == TUNNEL_LINGERS) {
        tunnel_close(t);
        return;
    }
    static_assert(TUNNEL_SHAKE_MS == 5000, "the line below and docs/design/network.md say 5 s");
    log_refused(t, "has not finished the TLS handshake within 5 s");
    enter_state(t, TUNNEL_BROKEN);
}

struct tunnel *tunnels_accept(struct tunnels *ts, int fd, void (*changed)(void *arg), void *arg)
{
    struct tunnel *t = mem_alloc(sizeof *t);

    *t = (struct tunnel){.all = ts,
                         .fd = fd,
                         .tls = tls_new(ts->tls, fd, TLS_SERVES),
                         .changed = changed,
                         .arg = arg};
    if (ts->has_http2) {
        tls_allow_http2(t->tls);
    }
    socket_peer(fd, t->peer, t->host);
    TAILQ_INSERT_TAIL(&ts->open, t, link);
    ts->open_count++;
    rd_assert(!event_assign(&t->deadline, ts->base, -1, 0, deadline_cb, t));
    (void)event_add(&t->deadline, MONO_TIMEVAL(TUNNEL_SHAKE_MS));
    wait_for(t, EV_READ, shake_cb);
    return t;
}

/* ---- The set of tunnels ---- */

struct tunnels *tunnels_new(struct event_base *base, struct tls_context *tls,
                            const char *plain_answer, bool has_http2)
{
    struct tunnels *ts = mem_zalloc(sizeof *ts);

    ts->base = base;
    ts->tls = tls_context_ref(tls);
    ts->plain_answer = plain_answer;
    ts->has_http2 = has_http2;
    TAILQ_INIT(&ts->open);
    TAILQ_INIT(&ts->leaving);
    TAILQ_INIT(&ts->waiting);
    return ts;
}

void tunnels_set_tls(struct tunnels *ts, struct tls_context *tls)
{
    tls_context_unref(ts->tls);
    ts->tls = tls_context_ref(tls);
    for (struct tunnel *t = TAILQ_FIRST(&ts->open); t; t = TAILQ_NEXT(t, link)) {
        if (t->state == TUNNEL_OPEN) {
            check_client(t);
        }
    }
}

void tunnels_turn(struct tunnels *ts)
{
    struct tunnel *t;

    for (int i = 0; i < TUNNEL_SHAKES_MAX && (t = TAILQ_FIRST(&ts->waiting)) != NULL; i++) {
        step_handshake(t);
    }
}

bool tunnels_has_work(const struct tunnels *ts)
{
    return !TAILQ_EMPTY(&ts->waiting);
}

void tunnels_free(struct tunnels *ts)
{
    struct tunnel *t;

    if (!ts) {
        return;
    }
    while ((t = TAILQ_FIRST(&ts->leaving)) != NULL) {
        tunnel_close(t);
    }
    tls_context_unref(ts->tls);
    mem_free(ts);
}

struct tunnels_stats tunnels_stats(const struct tunnels *ts)
{
    return ts ? (struct tunnels_stats){ts->refused, ts->open_count, ts->leaving_count}
              : (struct tunnels_stats){0};
}
