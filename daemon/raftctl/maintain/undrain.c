/* `undrain`, which also ends a maintenance of this member. */
#include "raftctl/commands.h"

#include <poll.h>

#include "client/answer.h"
#include "client/call.h"
#include "client/output.h"
#include "raftctl/maintain/maintain_look.h"
#include "raftctl/maintain/record.h"

static bool has_contestant_outside(const struct drain *d)
{
    bool found = false;

    ANSWER_FOREACH (lock, json_object_get(d->list, "locks")) {
        ANSWER_FOREACH (host, json_object_get(lock, "unready")) {
            found |=
                answer_number(host, "member", 0) == d->member && !answer_number(host, "place", 0);
        }
    }
    return found;
}

/* So that a transfer to this member can follow at once. `lines` may be NULL. */
static void await_contestants(struct ctl *ctl, const struct invocation *inv, json_t *lines)
{
    struct look l = {.drain = {.ctl = ctl, .inv = inv}, .lines = lines};
    const mono_ms deadline = ctl_deadline(DRAIN_NOTICE_MS);
    json_t *status = drain_ask(&l.drain, (struct admin_request){.command = "status"}, &l.error);
    struct buf missing = BUF_INIT;
    int code;

    l.drain.member = answer_number(json_object_get(status, "node"), "id", 0);
    json_decref(status);
    while ((code = drain_list(&l.drain, &l.error)) == 0 && mono_now_ms() < deadline &&
           (has_contestant_outside(&l.drain) || !look_is_in_lines(&l))) {
        (void)poll(NULL, 0, DRAIN_LOOK_MS);
    }
    if (code == 0 && !look_is_in_lines(&l)) {
        look_put_missing_line(&l, &missing);
        ctl_warn("undrain", "%s. So that service has one standby less: see raftctl locks",
                 buf_str(&missing));
    }
    buf_done(&missing);
    drain_done(&l.drain);
}

int undrain_member(struct ctl *ctl, const struct invocation *inv, struct buf *answer,
                   struct ctl_error *e)
{
    struct admin_request req = {.timeout_ms = command_timeout(ctl, inv)};
    json_t *done = record_check_idle(e) ? NULL : command_ask_json(ctl, inv->command, &req, e);
    json_t *record;

    if (!done) {
        return e->code;
    }
    (void)record_read(&record, &(struct ctl_error){0});
    permit_end_own(ctl, done);
    await_contestants(ctl, inv, json_object_get(record, "lines"));
    json_decref(record);
    ctl_put_new_json(done, answer);
    return 0;
}

void render_undrain(const struct result *r, struct buf *out)
{
    if (answer_is(r->answer, "permit", "returned")) {
        buf_put_str(out, "the maintenance has ended, so another member can go\n");
    }
    buf_put_str(out, "this member takes locks and runs jobs again\n");
}
