#include "raftctl/follow/round.h"

#include <inttypes.h>
#include <string.h>

#include "base/human.h"
#include "base/minmax.h"
#include "base/mono.h"
#include "client/answer.h"
#include "client/error.h"
#include "client/output.h"
#include "raftctl/cluster/lock_state.h"

enum { AGAIN_MIN_MS = 1000, AGAIN_MAX_MS = 30000 };

void round_init(struct hook_round *r, const char *path)
{
    *r = (struct hook_round){.hooks_path = path, .retry_at = UINT64_MAX};
}

void round_done(struct hook_round *r)
{
    json_decref(r->last_reported_state);
    hook_list_done(&r->hooks_to_run);
    hook_list_done(&r->failed_hooks);
}

/* ---- Reporting on a hook ---- */

static uint64_t next_retry_delay_ms(const struct hook_round *r)
{
    return min_u64(max_u64(r->retry_delay_ms * 2, AGAIN_MIN_MS), AGAIN_MAX_MS);
}

static void warn_with_retry_delay(const struct hook_round *r, const char *what)
{
    ctl_warn("follow", "%s%s%s", what, r->is_stopping ? "" : "; again in ",
             r->is_stopping ? "" : human_duration_text(next_retry_delay_ms(r)).text);
}

/* Warns that the current hook has failed, as in "/etc/raftd/hooks.d/50-x (leader, term 7) WHAT:
 * WHY", and lists it for a retry. */
static void record_hook_failure(struct hook_round *r, const char *what, const char *why)
{
    const char *number = answer_is_lock_state(r->last_reported_state) ? "fence" : "term";
    struct buf text = BUF_INIT;

    buf_printf(&text, "%s (%s, %s %" PRIu64 ") %s: %s",
               r->hooks_to_run.paths[r->current_hook_index],
               answer_text_or_dash(r->last_reported_state, "state"), number,
               answer_number(r->last_reported_state, number, 0), what, why);
    warn_with_retry_delay(r, buf_str(&text));
    buf_done(&text);
    hook_list_add(&r->failed_hooks, r->hooks_to_run.paths[r->current_hook_index]);
}

static void record_failed_hook_exit(struct hook_round *r, const struct runner_result *end)
{
    struct buf why = BUF_INIT;
    char what[64];

    (void)snprintf(what, sizeof what, "%s after %s",
                   end->has_timed_out ? "took too long, ended" : "failed",
                   human_duration_text(end->took_ms).text);
    runner_describe_exit(end, &why);
    record_hook_failure(r, what, buf_str(&why));
    buf_done(&why);
}

static int print_hook_result_json(const struct hook_round *r, const struct runner_result *end,
                                  struct ctl_error *e)
{
    json_t *status = end->status < 0 ? json_null() : json_integer(end->status);
    json_t *signal = end->signal ? json_integer(end->signal) : json_null();

    return ctl_print_json(json_pack("{s:s, s:O?, s:O?, s:O?, s:O?, s:s, s:o, s:o, s:I}", "event",
                                    r->event_name, "state",
                                    json_object_get(r->last_reported_state, "state"), "is_leader",
                                    json_object_get(r->last_reported_state, "is_leader"), "term",
                                    json_object_get(r->last_reported_state, "term"), "fence",
                                    json_object_get(r->last_reported_state, "fence"), "hook",
                                    r->hooks_to_run.paths[r->current_hook_index], "exit", status,
                                    "signal", signal, "took_ms", (json_int_t)end->took_ms),
                          e);
}

/* ---- Running the hooks ---- */

/* Lists the hooks and opens a round. The list is made again each time, because files may have been
 * added or removed. In a retry only the failed hooks run, because the others have handled this
 * state. */
static void list_hooks_and_open_round(struct hook_round *r)
{
    struct hook_list all = {0};
    struct ctl_error e;

    r->is_in_progress = true;
    r->retry_at = UINT64_MAX;
    r->current_hook_index = 0;
    r->hook_scan_failed = hook_list_scan_path(r->hooks_path, &all, &e) != 0;
    if (r->hook_scan_failed) {
        warn_with_retry_delay(r, e.message);
    }
    hook_list_done(&r->hooks_to_run);
    for (uint32_t i = 0; i < all.count; i++) {
        if (r->failed_hooks.count == 0 || hook_list_has(&r->failed_hooks, all.paths[i])) {
            hook_list_add(&r->hooks_to_run, all.paths[i]);
        }
    }
    hook_list_done(&all);
    hook_list_done(&r->failed_hooks);
}

void round_begin(struct hook_round *r, json_t *state)
{
    r->event_name = r->last_reported_state ? "change" : "start";
    json_decref(r->last_reported_state);
    r->last_reported_state = json_incref(state);
    r->retry_delay_ms = 0;
    hook_list_done(&r->failed_hooks);
    list_hooks_and_open_round(r);
}

/* Starts the next hook. After the last hook, closes the round and schedules a retry if any has
 * failed. */
static void start_next_hook(struct hook_round *r)
{
    if (r->current_hook_index < r->hooks_to_run.count) {
        hook_start(&r->hook_runner, r->hooks_to_run.paths[r->current_hook_index], r->event_name,
                   r->last_reported_state, r->hook_timeout_ms);
        return;
    }
    r->is_in_progress = false;
    r->retry_delay_ms = r->failed_hooks.count || r->hook_scan_failed ? next_retry_delay_ms(r) : 0;
    r->retry_at = r->retry_delay_ms ? mono_now_ms() + r->retry_delay_ms : UINT64_MAX;
}

static int finish_hook(struct hook_round *r, struct ctl_error *e)
{
    const struct runner_result *end = &r->hook_runner.result;

    runner_finish(&r->hook_runner);
    if (end->error) {
        record_hook_failure(r, "cannot be run", err_text(end->error));
        return 0;
    }
    if (end->status != 0 || end->has_timed_out) {
        record_failed_hook_exit(r, end);
    }
    return r->prints_json ? print_hook_result_json(r, end, e) : 0;
}

int round_step(struct hook_round *r, struct ctl_error *e)
{
    int code = 0;

    if (runner_step(&r->hook_runner)) {
        code = finish_hook(r, e);
        r->current_hook_index++;
    }
    if (r->is_stopping) {
        return code;
    }
    if (!r->is_in_progress && mono_now_ms() >= r->retry_at) {
        list_hooks_and_open_round(r);
    }
    if (r->is_in_progress && !r->hook_runner.is_running) {
        start_next_hook(r);
    }
    return code;
}

void round_stop(struct hook_round *r, uint64_t ms)
{
    r->is_stopping = true;
    runner_shorten_limit(&r->hook_runner, ms);
}

uint64_t round_next_step_at(const struct hook_round *r)
{
    uint64_t due = runner_next_step_at(&r->hook_runner);

    return r->is_in_progress || r->is_stopping || due < r->retry_at ? due : r->retry_at;
}
