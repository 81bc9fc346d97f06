/* tunnel.h - adds TLS to a server that reads and writes plain bytes on a descriptor.
 *
 * The server's descriptor `fd` keeps its number, but becomes one end of a socket pair. The tunnel
 * has the other end and the connection to the client, and carries bytes between them. The server
 * sees no difference to a plain connection:
 *   - bytes that the server does not read wait at the client
 *   - after the server has closed `fd`, the client still gets everything that was written
 *   - if the client closes the connection, the server reads the end of the stream.
 *
 * Threads:   loop thread only.
 * Ownership: `fd` stays the server's. A tunnel is valid until tunnel_let_go(), even if the client
 *            has closed the connection. The server has to call that function when it closes `fd`:
 *            while the client reads nothing, the tunnel does not notice the close.
 * Limits:    Each connection of the server has one tunnel. After tunnel_let_go() the client has
 *            TUNNEL_LEAVE_MS to read the rest. At most TUNNELS_LEAVING_MAX tunnels are in this
 *            state. If there is one more, the oldest tunnel that has delivered everything is
 *            closed. If there is none, the oldest of all is closed.
 *            A turn does TUNNEL_SHAKES_MAX steps of handshakes, in the order of arrival. A whole
 *            handshake may take TUNNEL_SHAKE_MS. Each direction buffers one TLS record, and
 *            TUNNEL_BUFFER in each socket.
 * Errors:    0 or -errno. A refused client gets a TLS alert, and there is one log line a minute
 *            for each host and reason. */
#ifndef RAFTD_NET_TUNNEL_H
#define RAFTD_NET_TUNNEL_H

#include <event2/event.h>

#include "net/tls.h"

enum {
    TUNNEL_SHAKES_MAX = 4, /* 4 x 6 ms of the loop's time with an RSA key of 4096 bits */
    TUNNEL_SHAKE_MS = 5000,
    TUNNEL_LEAVE_MS = 10000,
    TUNNEL_LINGER_MS = 1000, /* after the last byte, until the client has closed */
    TUNNELS_LEAVING_MAX = 64,
    TUNNEL_BUFFER = 16 << 10,
};

struct tunnels; /* all tunnels of one server */
struct tunnel;

/* `plain_answer` (static text) is the answer to clients without TLS. The context is counted. */
struct tunnels *tunnels_new(struct event_base *base, struct tls_context *tls,
                            const char *plain_answer, bool has_http2);
/* NULL is allowed. The server must have let go of all tunnels. Those that still deliver are
 * closed. */
void tunnels_free(struct tunnels *ts);
/* For new tunnels. Closes the open ones whose client it does not accept. */
void tunnels_set_tls(struct tunnels *ts, struct tls_context *tls);

/* From now on the connection on `fd` (non-blocking) begins with a handshake, and `fd` is the
 * server's end of the tunnel. No event of libevent may be pending on it. 0; or -errno after one
 * log line, and `fd` is unchanged. */
int tunnels_enter(struct tunnels *ts, int fd, struct tunnel **out);
/* Call this when the server closes `fd`. What it has written is still delivered. */
void tunnel_let_go(struct tunnel *t);

const char *tunnel_peer(const struct tunnel *t); /* the address of the client */
int tunnel_socket(const struct tunnel *t);       /* its connection; -1: that is closed */

/* Does steps of handshakes and frees closed tunnels. Call it once per turn, outside callbacks. */
void tunnels_turn(struct tunnels *ts);
bool tunnels_has_work(const struct tunnels *ts); /* the next turn has to begin at once */

struct tunnels_stats {
    uint64_t refused; /* refused connections */
    uint32_t open, leaving;
};
void tunnels_stats_get(const struct tunnels *ts, struct tunnels_stats *out);

#endif
