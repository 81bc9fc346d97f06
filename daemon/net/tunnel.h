/* tunnel.h - TLS for the connections of a server: the handshake, the bytes, and an orderly end.
 *
 * The tunnel waits for the socket during the handshake and after tunnel_release(). In between, the
 * server does.
 *
 * Threads:   loop thread only.
 * Ownership: the tunnel takes the socket, and keeps it open at least until tunnel_release().
 * Limits:    After tunnel_release() the client has TUNNEL_LINGER_MS to close. Of more than
 *            TUNNELS_LEAVING_MAX such tunnels, the oldest is closed.
 *            A turn does TUNNEL_SHAKES_MAX steps of handshakes, in the order of arrival. A whole
 *            handshake may take TUNNEL_SHAKE_MS.
 * Errors:    A refused client gets a TLS alert, and there is one log line a minute
 *            for each host and reason. */
#ifndef RAFTD_NET_TUNNEL_H
#define RAFTD_NET_TUNNEL_H

#include <event2/event.h>

#include "net/tls.h"

enum {
    TUNNEL_SHAKES_MAX = 4, /* 4 x 6 ms of the loop's time with an RSA key of 4096 bits */
    TUNNEL_SHAKE_MS = 5000,
    TUNNEL_LINGER_MS = 1000,
    TUNNELS_LEAVING_MAX = 64,
};

struct tunnels; /* all tunnels of one server */
struct tunnel;

/* Creates the set of TLS tunnels for one server, with its own reference to `tls`. `plain_answer`
 * (static text) is sent to clients that do not speak TLS. */
struct tunnels *tunnels_new(struct event_base *base, struct tls_context *tls,
                            const char *plain_answer, bool has_http2);
/* Frees the set, which may be NULL, and closes the tunnels that linger. The server must have
 * released all tunnels. */
void tunnels_free(struct tunnels *ts);
/* Sets the context for new tunnels, and ends the open ones whose client it does not accept. */
void tunnels_set_tls(struct tunnels *ts, struct tls_context *tls);

/* Begins the handshake on `fd`, which is non-blocking. `changed` runs when the handshake is over,
 * and when the tunnel ends by itself. It must not call tunnel_release(). */
struct tunnel *tunnels_accept(struct tunnels *ts, int fd, void (*changed)(void *arg), void *arg);
/* Releases a tunnel, which closes once the written bytes are delivered. No event of the server may
 * be pending on the socket. */
void tunnel_release(struct tunnel *t);

bool tunnel_is_handshaking(const struct tunnel *t);
/* These read and write after the handshake, and return a number of bytes or -EAGAIN. Any error ends
 * the tunnel; a read then returns 0, and a write -EPIPE. Bytes that a write has not taken must be
 * passed again. */
ssize_t tunnel_read(struct tunnel *t, uint8_t *data, size_t size);
ssize_t tunnel_write(struct tunnel *t, const uint8_t *data, size_t size);
bool tunnel_has_pending_input(
    const struct tunnel *t); /* a read has a result, even if the socket is idle */

/* Advances a few waiting TLS handshakes by one step each. Call it once per turn, outside
 * callbacks. */
void tunnels_step_handshakes(struct tunnels *ts);
bool tunnels_has_work(const struct tunnels *ts); /* true if the next turn has to begin at once */

struct tunnels_stats {
    uint64_t refused; /* refused connections */
    uint32_t open, lingering_count;
};
struct tunnels_stats tunnels_stats(const struct tunnels *ts); /* zeros for NULL */

#endif
