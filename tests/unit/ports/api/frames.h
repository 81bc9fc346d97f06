/* frames.h - a client of HTTP/2 that sends any frame, and notes those that it gets. */
#ifndef RAFTD_TESTS_API_FRAMES_H
#define RAFTD_TESTS_API_FRAMES_H

#include <nghttp2/nghttp2.h>

#include "port.h"

enum { FRAMES_STREAMS = 16 };

extern struct peer {
    int fd;
    nghttp2_hd_inflater *inflater;
    struct buf in, out;
    /* As in "1 200; 1 data; 1 end 14 text; 1 reset 2; goaway 3; ping; closed; ". */
    struct buf log;
    struct buf data[FRAMES_STREAMS]; /* by the id of the stream */
    size_t credit[FRAMES_STREAMS];   /* the sum of its WINDOW_UPDATE frames; 0: the connection */
    uint32_t settings[NGHTTP2_SETTINGS_NO_RFC7540_PRIORITIES + 1];
    bool is_closed;
} peer;

void frames_open(uint32_t window);        /* of its streams */
void frames_open_narrow(uint32_t window); /* the connection keeps its first window, 64 KiB */
void frames_close(void);
void frames_run(mono_ms duration);
/* Waits until the log has this text, and nothing before it. Removes it from the log. */
void frames_expect(const char *text);
void frames_expect_silence(mono_ms duration);

void send_frame(uint8_t type, uint8_t flags, uint32_t id, const void *data, size_t size);
void send_number(uint8_t type, uint32_t id, uint32_t number); /* RST_STREAM or WINDOW_UPDATE */
void send_headers(uint32_t id, const char *lines);            /* "name value\n" for each */
void send_begin(uint32_t id, const char *path, const char *more_lines); /* of a call */
void send_data(uint32_t id, const struct buf *bytes, bool ends);

#endif
