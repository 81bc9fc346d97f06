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
    TAILQ_ENTRY(tunnel) list_entry;            /* in all->open or all->leaving */
    TAILQ_ENTRY(tunnel) handshake_queue_entry; /* all->waiting, while awaits_handshake_step */
    struct tunnels *tunnel_set;
    enum tunnel_state state;
    bool awaits_handshake_step; /* for a step of its handshake */
    bool has_input_ended;       /* the client sends no more */
    int fd;
    struct tls *tls;
    struct event socket_event, deadline;
    void (*on_state_change)(void *arg);
    void *arg;
    char peer_address[SOCKET_TEXT_SIZE];
    char host[SOCKET_HOST_SIZE];
};
TAILQ_HEAD(tunnel_list, tunnel);

struct tunnels {
    struct event_base *base;
    struct tls_context *tls;
    const char *answer_without_tls;
    bool has_http2;
    struct tunnel_list open, lingering, handshake_queue; /* oldest first */
    uint32_t open_count, lingering_count;
    uint64_t refused_count;
    struct log_limit log_limit;
};

/* ---- Events ---- */

static void wait_for_socket_event(struct tunnel *t, short what, event_callback_fn callback)
{
    rd_assert(!event_assign(&t->socket_event, t->tunnel_set->base, t->fd, what, callback, t));
    (void)event_add(&t->socket_event, NULL);
}

static void cancel_events_and_dequeue(struct tunnel *t)
{
    if (t->awaits_handshake_step) {
        TAILQ_REMOVE(&t->tunnel_set->handshake_queue, t, handshake_queue_entry);
        t->awaits_handshake_step = false;
    }
    (void)event_del(&t->socket_event);
    (void)event_del(&t->deadline);
}

static void enter_state(struct tunnel *t, enum tunnel_state state)
{
    cancel_events_and_dequeue(t);
    t->state = state;
    t->on_state_change(t->arg);
}

/* ---- Errors ---- */

static void log_refused(struct tunnel *t, const char *why)
{
    struct tunnels *ts = t->tunnel_set;
    uint32_t suppressed;

    ts->refused_count++;
    if (log_limit_allows(&ts->log_limit, log_limit_key_why(0, t->host, -RD_ETLS, why),
                         mono_now_ms(), &suppressed)) {
        log_warning("net", "HTTPS connection refused", LOG_STR("address", t->peer_address),
                    LOG_STR("why", why), LOG_U64("suppressed", suppressed));
    }
}

/* Ends a tunnel after an error and logs it. OpenSSL has already sent its alert, and a client
 * without TLS gets the plain answer. */
static void fail_tunnel(struct tunnel *t, int code)
{
    const char *answer = t->tunnel_set->answer_without_tls;

    if (code != -RD_ETLS) {
        log_debug("net", "HTTPS connection ended", LOG_STR("address", t->peer_address),
                  LOG_ERR(code));
        enter_state(t, TUNNEL_BROKEN);
        return;
    }
    log_refused(t, tls_why(t->tls));
    if (tls_peer_is_plaintext(t->tls)) {
        (void)send(t->fd, answer, strlen(answer), MSG_NOSIGNAL);
    }
    enter_state(t, TUNNEL_REFUSED);
}

static void close_if_client_untrusted(struct tunnel *t)
{
    if (!tls_peer_is_trusted_by(t->tls, t->tunnel_set->tls)) {
        log_refused(t, "has a certificate that has expired, or whose CA has left api.client_ca");
        (void)shutdown(t->fd, SHUT_RDWR);
        enter_state(t, TUNNEL_BROKEN);
    }
}

/* ---- The end ---- */

static void tunnel_close(struct tunnel *t)
{
    cancel_events_and_dequeue(t);
    if (t->state == TUNNEL_LINGERS) {
        TAILQ_REMOVE(&t->tunnel_set->lingering, t, list_entry);
        t->tunnel_set->lingering_count--;
    }
    tls_destroy(t->tls);
    (void)close(t->fd);
    mem_free(t);
}

static void discard_input_cb(evutil_socket_t fd, short what, void *tunnel)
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
    struct tunnels *ts = t->tunnel_set;

    TAILQ_REMOVE(&ts->open, t, list_entry);
    ts->open_count--;
    if (t->state == TUNNEL_SHAKES || t->state == TUNNEL_BROKEN) {
        tunnel_close(t);
        return;
    }
    if (t->state == TUNNEL_OPEN) {
        tls_send_close_notify(t->tls);
    }
    (void)shutdown(t->fd, SHUT_WR);
    if (ts->lingering_count == TUNNELS_LEAVING_MAX) {
        tunnel_close(TAILQ_FIRST(&ts->lingering));
    }
    t->state = TUNNEL_LINGERS;
    TAILQ_INSERT_TAIL(&ts->lingering, t, list_entry);
    ts->lingering_count++;
    wait_for_socket_event(t, EV_READ | EV_PERSIST, discard_input_cb);
    (void)event_add(&t->deadline, MONO_TIMEVAL(TUNNEL_LINGER_MS));
}

/* ---- Bytes ---- */

bool tunnel_is_handshaking(const struct tunnel *t)
{
    return t->state == TUNNEL_SHAKES;
}

static bool can_read(const struct tunnel *t)
{
    return t->state == TUNNEL_OPEN && !t->has_input_ended;
}

/* Fails the tunnel if a read needs to write, which happens only if the client requests TLS-level
 * answers and does not read them. */
ssize_t tunnel_read(struct tunnel *t, uint8_t *data, size_t size)
{
    size_t done = 0;

    for (ssize_t n = RECORD_SMALL; n >= RECORD_SMALL && done < size && can_read(t);) {
        n = tls_read(t->tls, data + done, size - done);
        done += n > 0 ? (size_t)n : 0;
        t->has_input_ended = n == 0;
        if (n < 0 && (n != -EAGAIN || tls_wants_write(t->tls))) {
            fail_tunnel(t, (int)n);
        }
    }
    return done == 0 && can_read(t) ? -EAGAIN : (ssize_t)done;
}

bool tunnel_has_pending_input(const struct tunnel *t)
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
            fail_tunnel(t, (int)n);
        } else {
            done += (size_t)n;
        }
    }
    return t->state == TUNNEL_OPEN ? (ssize_t)done : -EPIPE;
}

/* ---- The handshake. Each turn does only a few steps, because they are slow ---- */

static void queue_handshake_step_cb(evutil_socket_t fd, short what, void *tunnel)
{
    struct tunnel *t = tunnel;

    (void)fd, (void)what;
    t->awaits_handshake_step = true;
    TAILQ_INSERT_TAIL(&t->tunnel_set->handshake_queue, t, handshake_queue_entry);
}

static void step_handshake(struct tunnel *t)
{
    TAILQ_REMOVE(&t->tunnel_set->handshake_queue, t, handshake_queue_entry);
    t->awaits_handshake_step = false;
    int code = tls_handshake(t->tls);
    if (code == -EAGAIN) {
        wait_for_socket_event(t, tls_wants_write(t->tls) ? EV_WRITE : EV_READ,
                              queue_handshake_step_cb);
    } else if (code) {
        fail_tunnel(t, code);
    } else {
        enter_state(t, TUNNEL_OPEN);
        close_if_client_untrusted(t); /* a reload may have come during the handshake */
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

    *t = (struct tunnel){.tunnel_set = ts,
                         .fd = fd,
                         .tls = tls_new(ts->tls, fd, TLS_SERVES),
                         .on_state_change = changed,
                         .arg = arg};
    if (ts->has_http2) {
        tls_allow_http2(t->tls);
    }
    socket_format_peer(fd, t->peer_address, t->host);
    TAILQ_INSERT_TAIL(&ts->open, t, list_entry);
    ts->open_count++;
    rd_assert(!event_assign(&t->deadline, ts->base, -1, 0, deadline_cb, t));
    (void)event_add(&t->deadline, MONO_TIMEVAL(TUNNEL_SHAKE_MS));
    wait_for_socket_event(t, EV_READ, queue_handshake_step_cb);
    return t;
}

/* ---- The set of tunnels ---- */

struct tunnels *tunnels_new(struct event_base *base, struct tls_context *tls,
                            const char *plain_answer, bool has_http2)
{
    struct tunnels *ts = mem_zalloc(sizeof *ts);

    ts->base = base;
    ts->tls = tls_context_ref(tls);
    ts->answer_without_tls = plain_answer;
    ts->has_http2 = has_http2;
    TAILQ_INIT(&ts->open);
    TAILQ_INIT(&ts->lingering);
    TAILQ_INIT(&ts->handshake_queue);
    return ts;
}

void tunnels_set_tls(struct tunnels *ts, struct tls_context *tls)
{
    tls_context_unref(ts->tls);
    ts->tls = tls_context_ref(tls);
    for (struct tunnel *t = TAILQ_FIRST(&ts->open); t; t = TAILQ_NEXT(t, list_entry)) {
        if (t->state == TUNNEL_OPEN) {
            close_if_client_untrusted(t);
        }
    }
}

void tunnels_step_handshakes(struct tunnels *ts)
{
    struct tunnel *t;

    for (int i = 0; i < TUNNEL_SHAKES_MAX && (t = TAILQ_FIRST(&ts->handshake_queue)) != NULL; i++) {
        step_handshake(t);
    }
}

bool tunnels_has_work(const struct tunnels *ts)
{
    return !TAILQ_EMPTY(&ts->handshake_queue);
}

void tunnels_free(struct tunnels *ts)
{
    struct tunnel *t;

    if (!ts) {
        return;
    }
    while ((t = TAILQ_FIRST(&ts->lingering)) != NULL) {
        tunnel_close(t);
    }
    tls_context_unref(ts->tls);
    mem_free(ts);
}

struct tunnels_stats tunnels_stats(const struct tunnels *ts)
{
    return ts ? (struct tunnels_stats){ts->refused_count, ts->open_count, ts->lingering_count}
              : (struct tunnels_stats){0};
}
