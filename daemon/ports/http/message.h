/* message.h - reads one request of HTTP/1.0 or 1.1 from bytes that arrive in parts. For this
 * directory only. It cannot include server.h, whose names the parser's header also has. */
#ifndef RAFTD_PORTS_HTTP_MESSAGE_H
#define RAFTD_PORTS_HTTP_MESSAGE_H

#include "base/buf.h"
#include "ports/http/bounds.h"

enum http_request_error {
    HTTP_FINE,
    HTTP_MALFORMED,
    HTTP_AMBIGUOUS,
    HTTP_UNKNOWN_METHOD,
    HTTP_UNKNOWN_EXPECT,
    HTTP_NO_BODY,
    HTTP_FOREIGN_HOST,
    HTTP_LONG_HEAD, /* from here on, a limit was reached */
    HTTP_BAD_FRAMING,
    HTTP_TOO_LARGE,
    HTTP_TOO_MANY,
    HTTP_TOO_FAR_AHEAD,
    HTTP_NO_ROOM,
    HTTP_TOO_SLOW,
    HTTP_STOPPING,
};

struct http_message {
    void *parser;
    struct buf head; /* the target, then names and values of headers, each with a NUL */
    struct buf body;
    const char *method;                                 /* a static string */
    uint32_t path_offset, query_offset, headers_offset; /* positions in `head` */
    uint32_t head_line_count, head_bytes;               /* of the head and the trailers */
    size_t bytes_read;                                  /* bytes that were read so far */
    uint64_t body_bytes_left; /* bytes of the body or the chunk that come next */
    enum { PART_HEAD, PART_BODY, PART_CHUNK, PART_CHUNK_END, PART_TRAILERS, PART_DONE } parse_state;
    bool is_http_1_0; /* HTTP/1.0 */
    bool keeps_alive, has_fragment, expects_continue;
};

/* Prepares `m` for reading a request. It must be zeroed, or a used message, whose memory is
 * reused. */
void message_begin(struct http_message *m);
void message_done(struct http_message *m);
/* Parses bytes from `in` until the request is complete (PART_DONE) or more are needed. An
 * incomplete line, and what follows the request, stay in `in`. Returns HTTP_FINE, or why the
 * request is refused. */
enum http_request_error message_read(struct http_message *m, struct cursor *in, uint32_t body_max);
/* Returns the name of the header after `name`, or of the first one if `name` is NULL, and updates
 * `*value`. Returns NULL if there are no more. */
const char *message_next_field(const struct http_message *m, const char *name, const char **value);
/* Returns the value of the first header with this name, ignoring case, or NULL. */
const char *message_header(const struct http_message *m, const char *name);

#endif
