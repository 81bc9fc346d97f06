#include "supervisor/rules/exit_wait.h"

#include "base/minmax.h"

enum { POLL_MS_MIN = 5, POLL_MS_MAX = 250 };

struct exit_wait exit_wait_begin(bool is_job, uint64_t now)
{
    return (struct exit_wait){.is_job = is_job, .exited_at = now, .idle_since = now};
}

enum exit_wait_decision exit_wait_step(struct exit_wait *w, const struct exit_wait_sample *sample,
                                       uint64_t grace_ms, uint64_t now)
{
    if (!sample->has_processes) {
        return EXIT_WAIT_FINISHED;
    }
    if (!w->is_job) {
        return now - w->exited_at < EXIT_WAIT_SERVICE_MS ? EXIT_WAIT_CONTINUE : EXIT_WAIT_FAILED;
    }
    if (sample->activity != w->activity) {
        w->activity = sample->activity;
        w->idle_since = now;
    }
    if (w->kill_at && now >= w->kill_at) {
        w->kill_at = 0;
        w->idle_since = now;
        return EXIT_WAIT_KILL;
    }
    if (w->kill_at || !sample->has_detached || now - w->idle_since < EXIT_WAIT_IDLE_MS) {
        return EXIT_WAIT_CONTINUE;
    }
    w->kill_at = now + grace_ms;
    return EXIT_WAIT_TERMINATE;
}

uint64_t exit_wait_next_step_at(const struct exit_wait *w, uint64_t now)
{
    return now + min_u64(POLL_MS_MIN + (now - w->exited_at) / 4, POLL_MS_MAX);
}
