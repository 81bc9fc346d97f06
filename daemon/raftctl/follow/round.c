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

void round_init(struct round *r, const char *path)
{
    *r = (struct round){.path = path, .retry_at = UINT64_MAX};
}

void round_done(struct round *r)
{
    json_decref(r->state);
    hook_list_done(&r->list);
    hook_list_done(&r->failed);
}

/* ---- Reporting on a hook ---- */

static uint64_t next_retry_delay_ms(const struct round *r)
{
    return min_u64(max_u64(r->retry_delay_ms * 2, AGAIN_MIN_MS), AGAIN_MAX_MS);
}

static void warn_with_retry(const struct round *r, const char *what)
{
    ctl_warn("follow", "%s%s%s", what, r->stops ? "" : "; again in ",
             r->stops ? "" : human_duration_text(next_retry_delay_ms(r)).text);
}

/* Warns that the current hook has failed, as in "/etc/raftd/hooks.d/50-x (leader, term 7) WHAT:
 * WHY", and lists it for a retry. */
static void fail_hook(struct round *r, const char *what, const char *why)
{
    const char *number = answer_is_lock_state(r->state) ? "fence" : "term";
    struct buf text = BUF_INIT;

    buf_printf(&text, "%s (%s, %s %" PRIu64 ") %s: %s", r->list.paths[r->at],
               answer_or_dash(r->state, "state"), number, answer_number(r->state, number, 0), what,
               why);
    warn_with_retry(r, buf_str(&text));
    buf_done(&text);
    hook_list_add(&r->failed, r->list.paths[r->at]);
}

static void fail_ended(struct round *r, const struct runner_end *end)
{
    struct buf why = BUF_INIT;
    char what[64];

    (void)snprintf(what, sizeof what, "%s after %s",
                   end->is_late ? "took too long, ended" : "failed",
                   human_duration_text(end->took_ms).text);
    runner_put_end(end, &why);
    fail_hook(r, what, buf_str(&why));
    buf_done(&why);
}

static int print_end(const struct round *r, const struct runner_end *end, struct ctl_error *e)
{
    json_t *status = end->status < 0 ? json_null() : json_integer(end->status);
    json_t *signal = end->signal ? json_integer(end->signal) : json_null();

    return ctl_print_json(
        json_pack("{s:s, s:O?, s:O?, s:O?, s:O?, s:s, s:o, s:o, s:I}", "event", r->event, "state",
                  json_object_get(r->state, "state"), "is_leader",
                  json_object_get(r->state, "is_leader"), "term", json_object_get(r->state, "term"),
                  "fence", json_object_get(r->state, "fence"), "hook", r->list.paths[r->at], "exit",
                  status, "signal", signal, "took_ms", (json_int_t)end->took_ms),
        e);
}

/* ---- Running the hooks ---- */

/* Lists the hooks and opens a round. The list is made again each time, because files may have been
 * added or removed. In a retry only the failed hooks run, because the others have handled this
 * state. */
static void open_round(struct round *r)
{
    struct hook_list all = {0};
    struct ctl_error e;

    r->open = true;
    r->retry_at = UINT64_MAX;
    r->at = 0;
    r->listing_failed = hook_list_make(r->path, &all, &e) != 0;
    if (r->listing_failed) {
        warn_with_retry(r, e.message);
    }
    hook_list_done(&r->list);
    for (uint32_t i = 0; i < all.count; i++) {
        if (r->failed.count == 0 || hook_list_has(&r->failed, all.paths[i])) {
            hook_list_add(&r->list, all.paths[i]);
        }
    }
    hook_list_done(&all);
    hook_list_done(&r->failed);
}

void round_begin(struct round *r, json_t *state)
{
    r->event = r->state ? "change" : "start";
    json_decref(r->state);
    r->state = json_incref(state);
    r->retry_delay_ms = 0;
    hook_list_done(&r->failed);
    open_round(r);
}

/* Starts the next hook. After the last hook, closes the round and schedules a retry if any has
 * failed. */
static void start_next(struct round *r)
{
    if (r->at < r->list.count) {
        hook_start(&r->hook, r->list.paths[r->at], r->event, r->state, r->timeout_ms);
        return;
    }
    r->open = false;
    r->retry_delay_ms = r->failed.count || r->listing_failed ? next_retry_delay_ms(r) : 0;
    r->retry_at = r->retry_delay_ms ? mono_now_ms() + r->retry_delay_ms : UINT64_MAX;
}

static int finish_hook(struct round *r, struct ctl_error *e)
{
    const struct runner_end *end = &r->hook.end;

    runner_finish(&r->hook);
    if (end->error) {
        fail_hook(r, "cannot be run", err_text(end->error));
        return 0;
    }
    if (end->status != 0 || end->is_late) {
        fail_ended(r, end);
    }
    return r->json ? print_end(r, end, e) : 0;
}

int round_step(struct round *r, struct ctl_error *e)
{
    int code = 0;

    if (runner_step(&r->hook)) {
        code = finish_hook(r, e);
        r->at++;
    }
    if (r->stops) {
        return code;
    }
    if (!r->open && mono_now_ms() >= r->retry_at) {
        open_round(r);
    }
    if (r->open && !r->hook.runs) {
        start_next(r);
    }
    return code;
}

void round_stop(struct round *r, uint64_t ms)
{
    r->stops = true;
    runner_shorten_limit(&r->hook, ms);
}

uint64_t round_deadline(const struct round *r)
{
    uint64_t due = runner_due(&r->hook);

    return r->open || r->stops || due < r->retry_at ? due : r->retry_at;
}
