#include "base/human.h"

#include <inttypes.h>
#include <stdio.h>
#include <time.h>

struct human_text human_duration_text(uint64_t ms)
{
    struct human_text out;
    const size_t size = sizeof out.text;
    uint64_t s = ms / 1000;

    if (ms < 1000) {
        (void)snprintf(out.text, size, "%" PRIu64 "ms", ms);
    } else if (s < 60) {
        (void)snprintf(out.text, size, "%" PRIu64 ".%" PRIu64 "s", s, ms % 1000 / 100);
    } else if (s < 3600) {
        (void)snprintf(out.text, size, "%" PRIu64 "m%02" PRIu64 "s", s / 60, s % 60);
    } else if (s < 86400) {
        (void)snprintf(out.text, size, "%" PRIu64 "h%02" PRIu64 "m", s / 3600, s % 3600 / 60);
    } else {
        (void)snprintf(out.text, size, "%" PRIu64 "d%02" PRIu64 "h", s / 86400, s % 86400 / 3600);
    }
    return out;
}

void human_size(struct buf *out, uint64_t bytes)
{
    static const char *const units[] = {"KiB", "MiB", "GiB", "TiB"};
    double v = (double)bytes / 1024;
    size_t unit = 0;

    if (bytes < 1024) {
        buf_printf(out, "%" PRIu64 " B", bytes);
        return;
    }
    while (v >= 1024 && unit < 3) {
        v /= 1024;
        unit++;
    }
    buf_printf(out, "%.1f %s", v, units[unit]);
}

static struct tm local_time(uint64_t ms)
{
    time_t seconds = (time_t)(ms / 1000);
    struct tm tm = {0};

    (void)localtime_r(&seconds, &tm);
    return tm;
}

struct human_text human_time_text(uint64_t at_ms, uint64_t now_ms)
{
    struct human_text out = {""};
    struct tm at = local_time(at_ms);
    struct tm now = local_time(now_ms);
    bool today = at.tm_year == now.tm_year && at.tm_yday == now.tm_yday;

    (void)strftime(out.text, sizeof out.text, today ? "%T" : "%F %T", &at);
    return out;
}

struct human_label human_name_with_id(uint64_t id, const char *name)
{
    struct human_label out;

    if (name && name[0]) {
        (void)snprintf(out.text, sizeof out.text, "%.64s (node %" PRIu64 ")", name, id);
    } else {
        (void)snprintf(out.text, sizeof out.text, "node %" PRIu64, id);
    }
    return out;
}

struct human_label human_member_name(uint64_t id, const char *name, bool has_namesake)
{
    struct human_label out;

    if (has_namesake || !name || !name[0]) {
        return human_name_with_id(id, name);
    }
    (void)snprintf(out.text, sizeof out.text, "%.64s", name);
    return out;
}
