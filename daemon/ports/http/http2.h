/* http2.h - connections that begin with the preface of HTTP/2. The server accepts, reads, writes,
 * limits and counts them like all others. Its user speaks the protocol.
 *
 * Threads:   loop thread only.
 * Limits:    the server does not read while HTTP_UNREAD_MAX bytes are unsent, and disconnects a client
 *            that takes none of them for HTTP_STALL_MS. It keeps an idle connection, also while it
 *            drains. */
#ifndef RAFTD_PORTS_HTTP_HTTP2_H
#define RAFTD_PORTS_HTTP_HTTP2_H

#include "base/buf.h"

struct http_conn;

struct http2_handler {
    /* The first two run within libevent's callbacks, so they only queue. open() returns the session.
     * read() gets all bytes, from the preface on, and at most 64 KiB in a turn. */
    void *(*open)(void *user, struct http_conn *c);
    void (*read)(void *session, const uint8_t *data, size_t size);
    /* Within http_server_turn(), after read() or http2_wake(). It appends until `out` has `room`
     * bytes, or a little more. Then it runs again when the client has taken them. False: the
     * connection ends when `out` is sent. */
    bool (*write)(void *session, struct buf *out, size_t room);
    /* It has no stream, so as a guest it may have to make room for another one. */
    bool (*is_idle)(const void *session);
    void (*closed)(void *session); /* the connection is not used again */
};

void http2_wake(struct http_conn *c);                  /* its session has something to write */
void http2_pause(struct http_conn *c, bool is_paused); /* nothing is read while it is */

#endif
