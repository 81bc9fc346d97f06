/* conn.h - one TCP connection that carries frames, dialled or accepted, with or without TLS.
 *
 * It uses a raw event and a buffer of its own, because libevent's evbuffer_read() moves 4 KiB
 * per event at most. The owner uses a connection with TLS like one without. It is open when the
 * handshake is complete.
 *
 * Threads:   loop thread only.
 * Life:      a connection ends by a failure (ops->failed is called once), by conn_close(), or by
 *            conn_drain(): its owner forgets it, and the queued frames are still delivered. The
 *            struct stays until conn_env_reap(), which runs outside all callbacks.
 * Handshake: any stranger can begin one, and it costs a signature. Many of them in one pass of the
 *            loop would delay everything else. So only conn_env_step_handshakes() does steps of
 *            handshakes, a few in each turn. A connection that waits for its step is neither read
 *            nor polled.
 * Limits:    a frame above frame_max ends the connection before memory is allocated for it. The
 *            buffer grows with the bytes that arrived, up to one frame; so does the buffer for
 *            the parts of a long frame. Per turn at most CONN_READ_BUDGET bytes are read from
 *            one connection, and CONN_SHAKES_MAX steps of handshakes are done: dialled
 *            connections first, then in the order of arrival. A frame and a TLS record have to
 *            be complete within CONN_..._MS, because a length that was changed on the way
 *            would make the receiver wait for ever. */
#ifndef RAFTD_NET_CONN_H
#define RAFTD_NET_CONN_H

#include <event2/event.h>
#include <event2/event_struct.h>
#include <stdint.h>
#include <sys/queue.h>
#include <sys/socket.h>

#include "base/buf.h"
#include "net/net.h"
#include "net/pace.h"
#include "net/queue.h"
#include "net/socket.h"
#include "net/tls.h"

enum {
    CONN_BUFFER_SIZE = 64 * 1024,
    CONN_READ_BUDGET = 1024 * 1024,
    CONN_WRITE_BUDGET = 1024 * 1024, /* with TLS, because encryption takes the loop's time */
    CONN_DRAIN_MS = 1000,            /* time to deliver what is queued */
    CONN_DRAINING_MAX = 64,
    CONN_FRAME_MS = 30000, /* time to complete a frame that was begun, also one of 8 MiB */
    /* The same limit with TLS. It is shorter, because such a peer sends long frames in parts of 16
     * KiB. */
    CONN_TLS_FRAME_MS = 10000,
    CONN_SHAKES_MAX = 4, /* 4 x 6 ms of the loop's time with an RSA key of 4096 bits */
    CONN_WHY_SIZE = TLS_WHY_SIZE,
};

struct conn_ops {
    void (*connected)(void *arg); /* for dialled connections, after the TLS handshake */
    /* Delivers one decoded message. The callee takes ownership of its contents, and may close or
     * drain the connection. */
    void (*message)(void *arg, struct peer_msg *msg);
    /* Reports that the connection has failed and is closed. `code` is -RD_EPROTOCOL or
     * -RD_ETOO_LARGE for invalid bytes, -ETIMEDOUT when a deadline passed, -ECONNRESET when the
     * peer closed, another -errno, or -RD_ETLS. With -RD_ETLS, `why` says what the peer did, as a
     * phrase that follows its name. */
    void (*failed)(void *arg, int code, const char *why);
};

enum conn_state { CONN_CONNECTING, CONN_SHAKING, CONN_OPEN, CONN_DRAINING, CONN_CLOSED };

struct conn {
    TAILQ_ENTRY(conn) entry; /* in env->waiting, env->draining or env->dead */
    struct conn_env *env;
    const struct conn_ops *ops;
    void *arg;
    enum conn_state state;
    int fd;
    bool awaits_writable; /* waits for EV_WRITE */
    bool is_socket_full;  /* the socket did not take everything the last time */
    bool awaits_tls_step; /* SHAKING: waits for a step of its handshake */
    struct event readable, writable, deadline;
    struct event pace_timer; /* fires when more of the bulk lane may be written */
    struct pace pace;
    const char *deadline_why;
    bool has_deadline;  /* set by the owner */
    bool is_amid_frame; /* a frame was begun: the deadline is for the rest of it */
    struct buf input;
    size_t next_frame_size; /* size of the frame that was begun, 0: not known */
    size_t frame_max;
    struct buf frame_parts; /* the parts of a longer frame, so far */
    struct queue send_queue;
    struct tls *tls;       /* NULL: plain */
    struct buf tls_record; /* with TLS: bytes from the queue that have to be written next */
    size_t tls_record_sent;
    uint32_t tls_generation; /* env->tls_generation when the connection began */
    bool is_dialled;
    bool was_connected;    /* the TCP connection exists, or has existed */
    bool speaks_plain;     /* the handshake has shown that the peer has no TLS */
    bool has_tls_mismatch; /* the peer is a raftd whose TLS settings do not match ours */
    struct peer_dial_failure failure_signs; /* what a failed handshake revealed about the peer */
    char peer_address[SOCKET_TEXT_SIZE];    /* ip:port */
    char host[SOCKET_HOST_SIZE];            /* ip */
};

TAILQ_HEAD(conn_list, conn);

/* What all connections of a node share. */
struct conn_env {
    struct event_base *base;
    struct net_stats *stats;
    struct conn_list handshake_queue, draining, closed_conns;
    uint32_t queued_handshakes, draining_count;
    uint32_t frame_timeout_ms, tls_frame_timeout_ms; /* CONN_..._MS; less in tests */
    /* For new connections; NULL: no TLS. The owner of the env holds the reference. */
    struct tls_context *tls;
    bool allows_plain;       /* accepted connections may use plain frames instead */
    uint32_t tls_generation; /* counts the changes of `tls` and `allows_plain` */
};

void conn_env_init(struct conn_env *env, struct event_base *base, struct net_stats *stats);
/* Advances a few waiting TLS handshakes by one step each. Call it once per turn, outside callbacks.
 * While connections still wait (queued_handshakes), the next turn has to begin at once. */
void conn_env_step_handshakes(struct conn_env *env);
void conn_env_reap(struct conn_env *env); /* frees closed connections */
void conn_env_done(struct conn_env *env); /* closes draining connections, frees all closed ones */

/* Takes over an accepted, non-blocking descriptor. Frames up to FRAME_HELLO_MAX are read. With
 * TLS the connection is added to queued_handshakes at once, so the caller sees how much work it has
 * accepted. */
struct conn *conn_new_accepted(struct conn_env *env, int fd, const struct sockaddr *from,
                               const struct conn_ops *ops, void *arg);
/* Starts a connection to `to`. The loop later calls ops->connected() or ops->failed(). Returns 0,
 * or -errno if no connection was created. */
int conn_dial(struct conn_env *env, const struct sockaddr *to, socklen_t to_size,
              uint32_t user_timeout_ms, const struct conn_ops *ops, void *arg, struct conn **out);

/* Returns true if the peer's kernel has not yet acknowledged the TCP connect, or some bytes sent
 * since. */
bool conn_awaits_tcp_ack(const struct conn *c);

/* Makes the connection use TLS with this context, or no TLS if `tls` is NULL (the default). Call it
 * right after conn_dial(). */
void conn_use_tls(struct conn *c, struct tls_context *tls);

/* Makes the connection fail with -ETIMEDOUT and `why` (static text) after `ms`. An `ms` of 0
 * cancels the deadline. */
void conn_set_deadline(struct conn *c, uint32_t ms, const char *why);
/* conn_allow_large_frames() raises the size limit for incoming frames to FRAME_PEER_MAX, and
 * conn_limit_to_hello_size() lowers it to FRAME_HELLO_MAX. */
void conn_allow_large_frames(struct conn *c);
void conn_limit_to_hello_size(struct conn *c);

/* Writes what is queued in c->out with one system call (with TLS one per 16 KiB). The rest is
 * written when the socket can take it. This may fail the connection. */
void conn_flush(struct conn *c);

/* Returns true if the connection was opened with TLS settings that have since been replaced. */
bool conn_has_old_tls_settings(const struct conn *c);
bool conn_trusts_peer_cert(const struct conn *c); /* true if env->tls accepts its certificate */
void conn_fail_if_untrusted(
    struct conn *c); /* fails the connection unless conn_trusts_peer_cert() */

void conn_close(struct conn *c);
/* Writes what is queued, then closes; no callback is called any more. conn_close() would reset
 * the connection if the peer still sends, and the reset would destroy the last message. */
void conn_drain(struct conn *c);

#endif
