#include "net/pace.h"

#include <linux/sockios.h>
#include <linux/tcp.h>
#include <netinet/in.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "base/minmax.h"
#include "base/mono.h"

enum {
    SAMPLE_MIN_US = 1000,
    SAMPLE_MAX_US = 50000,
    WAIT_MAX_MS = 20,
};

void pace_init(struct pace *p)
{
    *p = (struct pace){.window_bytes = PACE_WINDOW_MIN, .wait_ms = 1};
}

void pace_set_limited(struct pace *p, bool is_limited)
{
    p->is_limited = is_limited;
    p->sample_start_us = is_limited ? p->sample_start_us : 0;
}

void pace_count_written(struct pace *p, size_t size)
{
    p->unacked_bytes_max += size;
}

static size_t clamp_size(size_t value, size_t least, size_t most)
{
    return value < least ? least : min_u64(value, most);
}

/* Returns true if enough bytes were acknowledged, over at least one round trip, to measure the
 * link's speed. */
static bool can_measure_speed(const struct pace *p, uint64_t bytes, uint64_t took_us,
                              uint32_t trip_us)
{
    return took_us >= trip_us &&
           ((bytes >= p->window_bytes / 4 && took_us >= SAMPLE_MIN_US) || took_us >= SAMPLE_MAX_US);
}

/* Returns how long bytes may queue on the way, in microseconds. It is longer for long round trips,
 * because the window grows by this much in each. */
static uint64_t allowed_queue_delay_us(uint32_t trip_us)
{
    return max_u64(trip_us / 2, PACE_DELAY_MS * (uint64_t)1000);
}

/* Adjusts the window to the link's speed, measured by the bytes acknowledged since the last sample.
 * Call it only if more bytes were waiting during all that time. */
static void adjust_window_to_speed(struct pace *p, const struct pace_tcp_info *tcp)
{
    uint64_t took_us = tcp->now_us - p->sample_start_us;
    uint64_t bytes = tcp->acked - p->acked_at_sample_start;

    if (!can_measure_speed(p, bytes, took_us, tcp->min_rtt_us)) {
        return;
    }
    uint64_t delay_us = tcp->min_rtt_us + allowed_queue_delay_us(tcp->min_rtt_us);
    size_t fit =
        clamp_size((size_t)(bytes * delay_us / took_us), p->window_bytes / 2, p->window_bytes * 2);
    p->window_bytes = clamp_size(fit, PACE_WINDOW_MIN, PACE_WINDOW_MAX);
    uint64_t half_ms =
        bytes ? p->window_bytes / 2 * took_us / bytes / 1000 : 2 * (uint64_t)p->wait_ms;
    p->wait_ms = (uint32_t)clamp_size((size_t)half_ms, 1, WAIT_MAX_MS);
    p->sample_start_us = tcp->now_us;
    p->acked_at_sample_start = tcp->acked;
}

size_t pace_update(struct pace *p, const struct pace_tcp_info *tcp)
{
    p->unacked_bytes_max = tcp->unacked_bytes;
    if (p->is_limited && p->sample_start_us) {
        adjust_window_to_speed(p, tcp);
    } else if (p->is_limited) {
        p->sample_start_us = tcp->now_us;
        p->acked_at_sample_start = tcp->acked;
    }
    return tcp->unacked_bytes < p->window_bytes ? p->window_bytes - tcp->unacked_bytes : 0;
}

size_t pace_allowed_bytes(struct pace *p, int fd)
{
    struct tcp_info info = {0};
    socklen_t size = sizeof info;
    int out = 0;

    if (!p->is_limited && p->unacked_bytes_max < p->window_bytes / 2) {
        return p->window_bytes - p->unacked_bytes_max;
    }
    if (ioctl(fd, SIOCOUTQ, &out) || getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size)) {
        return SIZE_MAX; /* not a TCP socket */
    }
    return pace_update(p, &(struct pace_tcp_info){.now_us = mono_now_us(),
                                                  .acked = info.tcpi_bytes_acked,
                                                  .unacked_bytes = (size_t)out,
                                                  .min_rtt_us = info.tcpi_min_rtt});
}
