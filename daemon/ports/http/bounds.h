/* bounds.h - the limits for the head of a request. */
#ifndef RAFTD_PORTS_HTTP_BOUNDS_H
#define RAFTD_PORTS_HTTP_BOUNDS_H

enum {
    HTTP_HEADERS_MAX = 8 << 10, /* bytes of the head and the trailers, or of the line of a chunk */
    HTTP_KEY_HEADERS_MAX = 15 << 10, /* the same where a path may have a key of 4 KiB, all as %XX */
    HTTP_LINES_MAX = 128,
    HTTP_FRAMING_MAX = 32 << 10, /* bytes of a request beyond the largest body */
};

#endif
