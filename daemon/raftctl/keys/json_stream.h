/* json_stream.h - reads JSON that may be endless, one value at a time. The caller walks the outer
 * arrays and objects, so that only their elements need memory. Threads: one. */
#ifndef RAFTD_RAFTCTL_KEYS_JSON_STREAM_H
#define RAFTD_RAFTCTL_KEYS_JSON_STREAM_H

#include <jansson.h>

#include "base/buf.h"

enum json_stream_error {
    JSON_STREAM_OK,
    JSON_STREAM_INVALID, /* `why` has the reason */
    JSON_STREAM_CUT,     /* the text ends inside a value */
    JSON_STREAM_TOO_LONG,
};

/* After an error, the stream stays at its position, and has no more values. */
struct json_stream {
    const char *position, *end; /* the unread text */
    /* Extends the unread text, which it may move. Returns false if nothing more can be read. NULL:
     * the text is complete. */
    bool (*read_more)(struct json_stream *s);
    void *arg;
    uint64_t value_max;      /* the bytes of one value; 0: no limit */
    bool takes_long_strings; /* strings do not count for `value_max` */
    uint64_t line, column;   /* of the last byte that was read. The caller sets the first line */
    enum json_stream_error error;
    char why[JSON_ERROR_TEXT_LENGTH];
};

/* Skips white space and byte order marks, since each document may come from a file of its own.
 * Returns the next byte without reading it, or EOF. */
int json_stream_peek(struct json_stream *s);
/* Reads the next byte, and returns true, if it is `byte`. */
bool json_stream_accept(struct json_stream *s, char byte);
/* Returns true if an opened array or object has another element. Otherwise it reads `closer`. */
bool json_stream_has_element(struct json_stream *s, char closer, bool is_first);
/* Returns the next value, which the caller owns, or NULL after an error. Integers are read as
 * reals, because etcd's ids need all 64 bits, which jansson's integers lack. */
json_t *json_stream_read_value(struct json_stream *s);
/* The same for the name of a field and its colon. A name that `object` has already is an error. */
json_t *json_stream_read_name(struct json_stream *s, const json_t *object);

#endif
