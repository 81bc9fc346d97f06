/* Reports the progress of a long start: with much data, or on a slow disk. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "base/log.h"
#include "raftd/internal.h"
#include "raftd/stop.h"

enum {
    TELL_EVERY_MS = 1000, /* to systemd */
    SAY_AFTER_MS = 2000,  /* to the log */
    SAY_EVERY_MS = 10000,
    EXTEND_MS = 30000, /* systemd waits this much longer for a start that makes progress */
};

/* No WATCHDOG=1: before READY=1 it would start the watchdog. */
static void tell_systemd(const struct server *s, const struct store_step *step)
{
    char text[128];

    (void)snprintf(text, sizeof text, "%s: %" PRIu64 " of %" PRIu64 " %s", step->what, step->done,
                   step->total, step->unit);
    systemd_extend(s->systemd, EXTEND_MS);
    systemd_status(s->systemd, text);
}

static void say(const struct server *s, const struct store_step *step, mono_ms now)
{
    log_notice("raftd", "the start takes long", LOG_STR("doing", step->what),
               LOG_U64("done", step->done), LOG_U64("of", step->total), LOG_STR("unit", step->unit),
               LOG_U64("since_ms", now - s->started));
}

int raftd_progress(void *server, const struct store_step *step)
{
    struct server *s = server;
    mono_ms now = mono_now_ms();

    if (stop_signal()) {
        return -ECANCELED;
    }
    if (now >= s->started + TELL_EVERY_MS && now >= s->progress_at) {
        s->progress_at = now + TELL_EVERY_MS;
        tell_systemd(s, step);
    }
    if (now >= s->started + SAY_AFTER_MS && now >= s->progress_said_at) {
        s->progress_said_at = now + SAY_EVERY_MS;
        say(s, step, now);
    }
    return 0;
}
