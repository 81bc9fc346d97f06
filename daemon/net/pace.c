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
    *p = (struct pace){.window = PACE_WINDOW_MIN, .wait_ms = 1};
}

void pace_set_limited(struct pace *p, bool is_limited)
{
    p->is_limited = is_limited;
    p->since_us = is_limited ? p->since_us : 0;
}

void pace_wrote(struct pace *p, size_t size)
{
    p->out_max += size;
}

static size_t clamp_size(size_t value, size_t least, size_t most)
{
    return value < least ? least : min_u64(value, most);
}

/* Returns true if enough bytes were acknowledged, over at least one round trip, to measure the
 * link's speed. */
static bool is_sample(const struct pace *p, uint64_t bytes, uint64_t took_us, uint32_t trip_us)
{
    return took_us >= trip_us &&
           ((bytes >= p->window / 4 && took_us >= SAMPLE_MIN_US) || took_us >= SAMPLE_MAX_US);
}

/* Returns how long bytes may queue on the way, in microseconds. It is longer for long round trips,
 * because the window grows by this much in each. */
static uint64_t slack_us(uint32_t trip_us)
{
    return max_u64(trip_us / 2, PACE_DELAY_MS * (uint64_t)1000);
}

/* Adjusts the window to the link's speed, measured by the bytes acknowledged since the last sample.
 * Call it only if more bytes were waiting during all that time. */
static void sample(struct pace *p, const struct pace_tcp_info *tcp)
{
    uint64_t took_us = tcp->now_us - p->since_us;
    uint64_t bytes = tcp->acked - p->acked;

    if (!is_sample(p, bytes, took_us, tcp->trip_us)) {
        return;
    }
    uint64_t delay_us = tcp->trip_us + slack_us(tcp->trip_us);
    size_t fit = clamp_size((size_t)(bytes * delay_us / took_us), p->window / 2, p->window * 2);
    p->window = clamp_size(fit, PACE_WINDOW_MIN, PACE_WINDOW_MAX);
    uint64_t half_ms = bytes ? p->window / 2 * took_us / bytes / 1000 : 2 * (uint64_t)p->wait_ms;
    p->wait_ms = (uint32_t)clamp_size((size_t)half_ms, 1, WAIT_MAX_MS);
    p->since_us = tcp->now_us;
    p->acked = tcp->acked;
}

size_t pace_update(struct pace *p, const struct pace_tcp_info *tcp)
{
    p->out_max = tcp->out;
    if (p->is_limited && p->since_us) {
        sample(p, tcp);
    } else if (p->is_limited) {
        p->since_us = tcp->now_us;
        p->acked = tcp->acked;
    }
    return tcp->out < p->window ? p->window - tcp->out : 0;
}

size_t pace_allowed(struct pace *p, int fd)
{
    struct tcp_info info = {0};
    socklen_t size = sizeof info;
    int out = 0;

    if (!p->is_limited && p->out_max < p->window / 2) {
        return p->window - p->out_max;
    }
    if (ioctl(fd, SIOCOUTQ, &out) || getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size)) {
        return SIZE_MAX; /* not a TCP socket */
    }
    return pace_update(p, &(struct pace_tcp_info){.now_us = mono_now_us(),
                                                  .acked = info.tcpi_bytes_acked,
                                                  .out = (size_t)out,
                                                  .trip_us = info.tcpi_min_rtt});
}
