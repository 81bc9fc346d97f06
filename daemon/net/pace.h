/* pace.h - limits how many bytes of the bulk lane are under way at once.
 *
 * Bytes that were written to a socket cannot be overtaken any more. They wait in the kernel, and
 * in the queues of routers, which all connections share. TCP alone fills these queues, and then
 * a heartbeat takes seconds. So the bytes of a connection that are not acknowledged yet are
 * limited to what the link delivers in a certain time: its shortest round trip, plus PACE_DELAY_MS
 * or half of that round trip, whichever is longer.
 *
 * The speed of the link follows from the acknowledged bytes. It is measured only while more bytes
 * wait than the limit allows, because otherwise the link is not fully used.
 *
 * Threads:   loop thread. */
#ifndef RAFTD_NET_PACE_H
#define RAFTD_NET_PACE_H

#include <stddef.h>
#include <stdint.h>

enum {
    PACE_DELAY_MS = 60,
    PACE_WINDOW_MIN = 64 * 1024, /* 52 ms at 10 Mbit/s */
    PACE_WINDOW_MAX = 64 * 1024 * 1024,
};

struct pace {
    size_t window_bytes;            /* bytes that may be written and not acknowledged */
    size_t unacked_bytes_max;       /* the most that may be unacknowledged now */
    bool is_limited;                /* more bytes wait than may be written */
    uint64_t sample_start_us;       /* is_limited has been true since then; 0: not measured yet */
    uint64_t acked_at_sample_start; /* bytes acknowledged at sample_start_us */
    uint32_t wait_ms;               /* about the time until more may be written */
};

void pace_init(struct pace *p);

/* Returns how many bytes of the bulk lane may be written to this socket now. */
size_t pace_allowed_bytes(struct pace *p, int fd);
/* Counts the bytes that were written, urgent ones included. */
void pace_count_written(struct pace *p, size_t size);
/* Records whether more bytes are waiting than may be written. The link's speed can be measured only
 * while that is so. */
void pace_set_limited(struct pace *p, bool is_limited);

/* What the kernel knows about a connection. */
struct pace_tcp_info {
    uint64_t now_us;
    uint64_t acked;       /* bytes since the connection began */
    size_t unacked_bytes; /* bytes written and not acknowledged */
    uint32_t min_rtt_us;  /* the shortest round trip */
};
/* Updates the window from the kernel's figures, and returns how many bulk bytes may be written now.
 * This is pace_allowed_bytes() without the system calls. */
size_t pace_update(struct pace *p, const struct pace_tcp_info *tcp);

#endif
