/* http2.h - connections that begin with the preface of HTTP/2. The server accepts, reads, writes,
 * limits and counts them like all others. The handler implements the protocol.
 *
 * Threads: loop thread only.
 *
 * Limits: the server does not read while HTTP_UNREAD_MAX bytes are unsent, and disconnects a client
 * that takes none of them for HTTP_STALL_MS. It keeps an idle connection, also while it drains. */
#ifndef RAFTD_PORTS_HTTP_HTTP2_H
#define RAFTD_PORTS_HTTP_HTTP2_H

#include "base/buf.h"

struct http_conn;

struct http2_handler {
    /* open() and read() run within libevent's callbacks, so they only queue. open() returns the new
     * session. read() gets all bytes, from the preface on, and at most 64 KiB in a turn. */
    void *(*open)(void *user, struct http_conn *c);
    void (*read)(void *session, const uint8_t *data, size_t size);
    /* Appends output until `out` has `room` bytes, or a little more. It runs within
     * http_server_turn(), after read() or http2_schedule_write(), and again when the client has
     * taken a full `out`. Returns false if the connection is to end when `out` is sent. */
    bool (*write)(void *session, struct buf *out, size_t room);
    /* Returns true if the session has no stream. An idle overflow connection may be closed to make
     * room for another one. */
    bool (*is_idle)(const void *session);
    void (*on_closed)(void *session); /* the connection must not be used any more */
};

/* Schedules a call of the handler's write(), because the session has something to send. */
void http2_schedule_write(struct http_conn *c);
/* Stops or resumes reading from the connection. */
void http2_set_read_paused(struct http_conn *c, bool is_paused);

#endif
