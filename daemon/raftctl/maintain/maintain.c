/* `maintain`: carries out the acts that core/health/maintenance.c decides on. */
#include "raftctl/commands.h"

#include <ctype.h>
#include <poll.h>
#include <signal.h>
#include <string.h>

#include "base/fd.h"
#include "base/minmax.h"
#include "base/utf8.h"
#include "client/answer.h"
#include "client/client.h"
#include "client/interruption.h"
#include "client/output.h"
#include "raftctl/maintain/host.h"
#include "raftctl/maintain/maintain_look.h"
#include "raftctl/maintain/record.h"
#include "supervisor/process/spawn.h"
#include "supervisor/rules/supervisor.h"

enum { LOOK_MS = 250, SLOW_MS = 1000, BACK_OFF_MAX_MS = 60000, REMIND_MS = 600000 };

struct run {
    struct ctl *ctl;
    const struct invocation *inv;
    struct maintenance m;
    struct maintenance_facts facts;
    struct look look;
    json_t *record;
    bool has_stored;  /* the record */
    bool has_drained; /* in this attempt */
    mono_ms late_at, began_at, remind_at;
    uint32_t back_off_ms;
    struct buf reason, told; /* of the last wait; the same without its numbers */
    int status;              /* of the last program */
    struct ctl_error *e;     /* code 0: nothing has failed for good */
};

/* ---- Waiting ---- */

static void pause_for(const struct run *r, uint64_t ms)
{
    const mono_ms now = mono_now_ms();
    const bool is_limited = r->m.phase == MAINTENANCE_WAITING && r->late_at > now;

    (void)poll(NULL, 0, (int)(is_limited ? min_u64(ms, r->late_at - now) : ms));
}

/* A reason is no news if only its times differ, as in 900ms and 1.2s. Names such as web2 count. */
static void tell_reason(struct run *r)
{
    struct buf gist = BUF_INIT;

    for (const char *c = buf_str(&r->reason); *c; c++) {
        buf_put_u8(&gist, (uint8_t)*c);
        if (*c == ' ' && isdigit((unsigned char)c[1])) {
            c += strspn(c + 1, "0123456789.dhms");
        }
    }
    if (strcmp(buf_str(&gist), buf_str(&r->told)) != 0 || mono_now_ms() >= r->remind_at) {
        ctl_note(r->ctl, "waiting: %s", buf_str(&r->reason));
        r->remind_at = ctl_deadline(REMIND_MS);
    }
    buf_done(&r->told);
    r->told = gist;
}

static bool is_for_good(int code)
{
    return code == -RD_EPERMISSION || code == -RD_EINVALID || code == -RD_ENO_SPACE ||
           code == -RD_EREMOVED || code == -RD_EUNCONFIGURED;
}

/* The result of an act that has sent a request. */
static bool has_worked(struct run *r, int code, const struct ctl_error *e)
{
    if (is_for_good(code) && !r->e->code) {
        *r->e = *e;
    } else if (code && code != -RD_ECONFLICT) {
        pause_for(r, LOOK_MS);
    }
    return code == 0;
}

/* ---- Acts. They return whether they have succeeded ---- */

static bool store(struct run *r, struct ctl_error *e)
{
    (void)json_object_set_new(r->record, "was_drained", json_boolean(r->m.was_drained));
    (void)json_object_set_new(r->record, "stays", json_boolean(r->m.stays));
    (void)json_object_set_new(r->record, "by_hand", json_boolean(r->m.is_by_hand));
    return record_write(r->record, e) == 0;
}

static void store_or_warn(struct run *r)
{
    struct ctl_error e;

    if (!store(r, &e)) {
        ctl_warn("maintain", "the next boot may not know how this command has ended: %s",
                 e.message);
    }
}

static void forget(const struct run *r)
{
    struct ctl_error e;

    if ((r->has_stored || r->m.phase == MAINTENANCE_RETURNING) && record_remove(&e)) {
        ctl_warn("maintain", "%s", e.message);
    }
}

/* After a retreat, the contestants may not be back yet. So the lines of each attempt count. */
static bool take(struct run *r)
{
    struct ctl_error e;
    uint64_t index = 0;

    if (!r->m.is_resumed && !r->has_stored) {
        (void)json_object_clear(r->look.lines);
    }
    look_add_lines(&r->look);
    if (!store(r, r->e)) {
        return false;
    }
    r->has_stored = true;
    r->look.trial = 0;
    r->look.drain.noticed_at = ctl_deadline(DRAIN_NOTICE_MS);
    const int code = permit_write(r->ctl, &r->look.view, &index, &e);
    if (code == -RD_ENO_SPACE) {
        (void)ctl_fail(&e, code, "cannot write the permit: %s", e.message);
    }
    return has_worked(r, code, &e);
}

static bool confirm(struct run *r)
{
    struct ctl_error e;

    r->look.doubt_ends = 0;
    return has_worked(r, permit_write(r->ctl, &r->look.view, &r->look.trial, &e), &e);
}

/* A member with a bad disk needs a maintenance, too. The flag is in force without its file. */
static bool set_flag(struct run *r, struct admin_request req)
{
    struct ctl_error e;
    const int code = drain_order(&r->look.drain, req, &e);

    if (code == -RD_ENO_SPACE) {
        ctl_warn("maintain", "%s: %s", req.command, e.message);
        return true;
    }
    return has_worked(r, code, &e);
}

static bool drain(struct run *r)
{
    const bool is_set =
        set_flag(r, (struct admin_request){.command = "drain", .force = r->m.force});

    r->has_drained = true;
    r->look.drain.noticed_at = ctl_deadline(DRAIN_NOTICE_MS);
    return is_set;
}

static bool undrain(struct run *r)
{
    return set_flag(r, (struct admin_request){.command = "undrain"});
}

/* If it fails, raftd tries again when it stops. */
static bool hand_over(struct run *r)
{
    const struct admin_request req = {.command = "step-down"};
    const bool is_done = drain_order(&r->look.drain, req, &(struct ctl_error){0}) == 0;

    if (is_done) {
        ctl_note(r->ctl, "this member no longer leads");
    }
    return is_done;
}

static bool give_back(struct run *r)
{
    struct ctl_error e;

    return has_worked(r, permit_delete(r->ctl, &r->look.view, &e), &e);
}

/* Only after a drain, so that a lock is not disturbed again and again. */
static bool back_off(struct run *r)
{
    forget(r);
    r->look.trial = 0;
    if (r->has_drained) {
        r->back_off_ms = min_u32(max_u32(2 * r->back_off_ms, SLOW_MS), BACK_OFF_MAX_MS);
        ctl_note(r->ctl, "this member cannot go after all, and is as it was before%s%s",
                 r->reason.size ? ": " : "", buf_str(&r->reason));
        pause_for(r, r->back_off_ms);
    }
    r->has_drained = false;
    return true;
}

static void begin_work(struct run *r)
{
    const char *name;
    json_t *row;

    if (r->began_at) {
        return;
    }
    r->began_at = mono_now_ms();
    r->late_at = UINT64_MAX;
    json_object_foreach(r->look.drain.rows, name, row)
    {
        if (json_object_get(row, "had_standby")) {
            ctl_note(r->ctl, "%s: %s", name, answer_or_dash(row, "message"));
        }
    }
    look_warn_of_pauses(&r->look);
    store_or_warn(r);
    client_close(&r->ctl->client); /* the work may restart raftd */
}

static bool run_program(struct run *r, char *const *argv)
{
    struct buf words = BUF_INIT;

    begin_work(r);
    for (char *const *word = argv; *word; word++) {
        buf_printf(&words, " %s", *word);
    }
    ctl_note(r->ctl, "running%s", buf_str(&words));
    buf_done(&words);
    r->status = host_run(argv);
    r->facts.shuts_down = host_shuts_down();
    return r->status == 0;
}

/* A command that ends with 0 after a signal may not have done its work. */
static bool run_command(struct run *r)
{
    if (run_program(r, r->inv->rest) && interruption_signal() && !r->facts.shuts_down) {
        r->status = 128 + interruption_signal();
    }
    return r->status == 0;
}

static bool reboot(struct run *r)
{
    return run_program(r, (char *const[]){(char[]){"systemctl"}, (char[]){"reboot"}, NULL});
}

static bool check(struct run *r)
{
    r->reason.size = 0;
    buf_put_str(&r->reason, "--check fails: ");
    if (host_passes(answer_text(r->record, "check"), r->ctl->timeout_ms, &r->reason)) {
        return true;
    }
    if (!interruption_signal()) {
        tell_reason(r);
        pause_for(r, SLOW_MS);
    }
    return false;
}

/* ---- Ends. They return the exit status, or a negative code ---- */

static int fail(struct run *r, int status)
{
    r->e->status = status;
    r->e->is_routine = true;
    return r->e->code;
}

static const char *way_out(const struct run *r)
{
    return r->m.is_by_hand ? "No other member can go until you run raftctl undrain here"
                           : "No other member can go until you repeat this command, or run raftctl "
                             "undrain here";
}

static int refuse(struct run *r)
{
    return ctl_fail(r->e, -RD_EWOULD_LOSE_QUORUM,
                    "with fewer than three voters, the cluster has no quorum while this one is "
                    "down, and the services under locks stop. If you accept that, use --force");
}

static int give_up(struct run *r)
{
    if (!r->m.is_resumed) {
        forget(r);
    }
    if (r->e->code) {
        return r->e->code;
    }
    (void)ctl_fail(r->e, -RD_ETIMEOUT, "%s, and %s%s%s",
                   interruption_signal() ? "interrupted" : "--wait-timeout has passed",
                   r->m.has_run ? "the maintenance stays open without the reboot"
                   : r->has_drained || r->back_off_ms ? "only locks may have moved"
                                                      : "nothing has changed",
                   r->reason.size ? ": " : "", buf_str(&r->reason));
    return fail(r, SUPERVISOR_WAITED);
}

static int abandon(struct run *r)
{
    const struct ctl_error *cause = r->e->code ? r->e : &r->look.error;

    if (r->m.phase == MAINTENANCE_RETURNING && !r->e->code && r->facts.permit == MAINTENANCE_OWN) {
        (void)ctl_fail(r->e, -RD_ETIMEOUT, "interrupted before this member was back, so it %s. %s",
                       r->facts.is_drained ? "stays drained" : "keeps the permit", way_out(r));
        return fail(r, SUPERVISOR_FAILED);
    }
    return ctl_fail(r->e, cause->code ? cause->code : -RD_ETIMEOUT,
                    "this member may still have the permit. raftctl undrain returns it%s%s",
                    cause->code ? ": " : "", cause->code ? cause->message : "");
}

static int fail_lost(struct run *r)
{
    struct buf names = BUF_INIT;
    const char *name;
    json_t *row;

    store_or_warn(r);
    json_object_foreach(r->look.drain.rows, name, row)
    {
        if (answer_is(row, "state", "lost")) {
            buf_printf(&names, "%s%s", names.size ? ", " : "", name);
        }
    }
    (void)ctl_fail(r->e, -RD_ETRANSFER_FAILED,
                   "no standby has kept %s, so this member %s. raftctl history --lock says "
                   "why. %s",
                   buf_str(&names), r->m.was_drained ? "does not go" : "takes locks again",
                   way_out(r));
    buf_done(&names);
    return fail(r, SUPERVISOR_FAILED);
}

static int fail_command(struct run *r)
{
    store_or_warn(r);
    (void)ctl_fail(r->e, -RD_ECONFLICT,
                   "the command has failed with status %d, so this member stays drained. %s",
                   r->status, way_out(r));
    return fail(r, r->status);
}

static int report(struct run *r, const char *state, const char *text)
{
    return r->ctl->json ? ctl_print_json(json_pack("{s:s}", "maintenance", state), r->e)
                        : ctl_printf(r->e, "%s\n", text);
}

static int leave_open(struct run *r)
{
    begin_work(r);
    if (r->m.has_check) {
        ctl_warn("maintain",
                 "--check does not run, because this command does not end the maintenance");
    }
    return report(r, "open",
                  r->m.has_command || r->m.reboots
                      ? "this maintenance was begun by hand, so it stays open until raftctl undrain"
                      : "this member is in maintenance until raftctl undrain");
}

static int leave_to_boot(struct run *r)
{
    return report(r, "until_boot", "this member is in maintenance until it is back after the boot");
}

static int finish(struct run *r)
{
    struct buf text = BUF_INIT;

    forget(r);
    buf_printf(&text, "%s after %s%s",
               r->facts.is_in_lines && (r->m.has_passed_check || !r->m.has_check)
                   ? "this member is back"
                   : "another command has ended the maintenance",
               human_duration_text(mono_now_ms() - r->began_at).text,
               r->m.was_drained && r->facts.is_drained ? ". It stays drained, as it was before"
                                                       : "");
    const int code = report(r, "ended", buf_str(&text));
    buf_done(&text);
    return code;
}

/* ---- The loop ---- */

static const struct act {
    look_reason_fn *reason;
    uint32_t pause_ms;
    bool (*change)(struct run *r);
    int (*end)(struct run *r);
} acts[MAINTENANCE_ACTS] = {
    [MAINTENANCE_AWAIT_RAFTD] = {.reason = look_put_raftd, .pause_ms = LOOK_MS},
    [MAINTENANCE_AWAIT_PERMIT] = {.reason = look_put_permit, .pause_ms = LOOK_MS},
    [MAINTENANCE_AWAIT_QUORUM] = {.reason = look_put_quorum, .pause_ms = LOOK_MS},
    [MAINTENANCE_AWAIT_UNDRAIN] = {.reason = look_put_drained, .pause_ms = LOOK_MS},
    [MAINTENANCE_AWAIT_STANDBY] = {.reason = look_put_blocked, .pause_ms = SLOW_MS},
    [MAINTENANCE_AWAIT_MOVES] = {.pause_ms = DRAIN_LOOK_MS},
    [MAINTENANCE_AWAIT_LINES] = {.reason = look_put_lines, .pause_ms = LOOK_MS},
    [MAINTENANCE_TAKE] = {.change = take},
    [MAINTENANCE_DRAIN] = {.change = drain},
    [MAINTENANCE_HAND_OVER] = {.change = hand_over},
    [MAINTENANCE_CONFIRM] = {.change = confirm},
    [MAINTENANCE_RUN] = {.change = run_command},
    [MAINTENANCE_REBOOT] = {.change = reboot},
    [MAINTENANCE_CHECK] = {.change = check},
    [MAINTENANCE_UNDRAIN] = {.change = undrain},
    [MAINTENANCE_RETURN] = {.change = give_back},
    [MAINTENANCE_BACK_OFF] = {.change = back_off},
    [MAINTENANCE_REFUSE] = {.end = refuse},
    [MAINTENANCE_GIVE_UP] = {.end = give_up},
    [MAINTENANCE_ABANDON] = {.end = abandon},
    [MAINTENANCE_FAIL_LOST] = {.end = fail_lost},
    [MAINTENANCE_FAIL_COMMAND] = {.end = fail_command},
    [MAINTENANCE_LEAVE_OPEN] = {.end = leave_open},
    [MAINTENANCE_LEAVE_TO_BOOT] = {.end = leave_to_boot},
    [MAINTENANCE_FINISH] = {.end = finish},
};

static void note_reason(struct run *r, enum maintenance_act act)
{
    if (acts[act].reason) {
        r->reason.size = 0;
        acts[act].reason(&r->look, &r->reason);
    }
    if (act == MAINTENANCE_AWAIT_RAFTD && r->m.phase == MAINTENANCE_WAITING) {
        buf_put_str(&r->reason, ". If that lasts, it can get no permit: use raftctl drain --force");
    }
}

/* A wait of one look is not worth a line. */
static int carry_out(struct run *r)
{
    for (;;) {
        const enum maintenance_act before = r->m.last;

        if (r->m.phase != MAINTENANCE_WORKING) {
            look_at_cluster(&r->look, r->m.phase, &r->facts);
            if (is_for_good(r->look.error.code) && !r->e->code) {
                *r->e = r->look.error;
            }
        }
        r->facts.is_late = mono_now_ms() >= r->late_at;
        r->facts.must_end = r->e->code || interruption_signal();
        if (r->m.phase <= MAINTENANCE_EMPTYING) {
            r->reason.size = 0;
            note_reason(r, maintenance_obstacle(&r->m, &r->facts));
        }
        const struct act *act = &acts[maintenance_next(&r->m, &r->facts)];
        if (act->end) {
            return act->end(r);
        }
        note_reason(r, r->m.last);
        if (act->reason && r->m.last == before) {
            tell_reason(r);
        }
        r->facts.succeeded = !act->change || act->change(r);
        pause_for(r, act->pause_ms);
    }
}

/* ---- The command line ---- */

static int check_usage(const struct invocation *inv, struct ctl_error *e)
{
    uint32_t given = inv->rest[0] != NULL;

    for (const enum option_id *o = inv->command->options; *o != OPT_END; o++) {
        given += inv->set[*o];
    }
    if (inv->rest[0] && strcmp(inv->rest[-1], "--") != 0) {
        return ctl_fail(
            e, -RD_EUSAGE,
            "unexpected argument '%s': put the options first, then --, then the command",
            inv->rest[0]);
    }
    if ((inv->set[OPT_RELEASE] || inv->set[OPT_CLEAN_UP]) && given > 1) {
        return ctl_fail(e, -RD_EUSAGE, "--%s takes no command and no other option",
                        inv->set[OPT_RELEASE] ? "release" : "clean-up");
    }
    if (inv->set[OPT_CHECK] && !inv->rest[0] && !inv->set[OPT_REBOOT]) {
        return ctl_fail(e, -RD_EUSAGE,
                        "--check needs a command or --reboot, because undrain runs no check");
    }
    if (inv->set[OPT_CHECK] && !utf8_is_valid(inv->text[OPT_CHECK], strlen(inv->text[OPT_CHECK]))) {
        return ctl_fail(e, -RD_EUSAGE, "--check is not UTF-8: put the script into a file");
    }
    return 0;
}

/* `name` may be NULL. */
static int check_program(const char *name, struct ctl_error *e)
{
    const int error = name ? spawn_look(name) : 0;

    if (error) {
        (void)ctl_fail(e, -error, "cannot run %s: %s", name, err_text(-error));
        e->status = spawn_status(error);
        e->is_routine = true;
    }
    return -error;
}

static int load(struct run *r)
{
    json_decref(r->record);
    const int code = record_read(&r->record, r->e);

    r->m.is_resumed = r->record != NULL;
    r->m.was_drained = answer_says(r->record, "was_drained");
    r->m.stays = answer_says(r->record, "stays");
    r->m.is_by_hand = answer_says(r->record, "by_hand");
    return code;
}

static int begin(struct run *r)
{
    const struct invocation *inv = r->inv;

    r->record = r->record ? r->record : json_object();
    if (!inv->set[OPT_CLEAN_UP]) {
        (void)json_object_set_new(r->record, "check",
                                  inv->set[OPT_CHECK] ? json_string(inv->text[OPT_CHECK])
                                                      : json_null());
        interruption_catch(true);
    }
    if (!json_is_object(json_object_get(r->record, "lines"))) {
        (void)json_object_set_new(r->record, "lines", json_object());
    }
    r->look.lines = json_object_get(r->record, "lines");
    r->m.has_check = answer_text(r->record, "check") != NULL;
    return carry_out(r);
}

static bool is_due_at_boot(struct run *r)
{
    r->began_at = mono_now_ms();
    return r->record && maintenance_after_boot(&r->m, !record_is_of_this_boot(r->record));
}

/* Each start of raftd runs --clean-up, also one by the command of a maintenance that has the lock. */
static int lock_and_begin(struct run *r)
{
    const bool is_boot = r->inv->set[OPT_CLEAN_UP];

    if (is_boot && (load(r) || !is_due_at_boot(r))) {
        return r->e->code;
    }
    const int lock = record_lock(r->e);
    int code = lock < 0 ? lock : record_check_idle(r->e);

    code = code ? code : load(r);
    code = code || (is_boot && !is_due_at_boot(r)) ? code : begin(r);
    fd_close(lock);
    return code;
}

int maintain_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    struct run r = {.ctl = ctl,
                    .inv = inv,
                    .m = {.force = inv->set[OPT_FORCE],
                          .has_command = inv->rest[0] != NULL,
                          .reboots = inv->set[OPT_REBOOT]},
                    .look.drain = drain_begin(ctl, inv),
                    .late_at = inv->set[OPT_WAIT_TIMEOUT]
                                   ? ctl_deadline(inv->number[OPT_WAIT_TIMEOUT])
                                   : UINT64_MAX,
                    .e = e};

    *e = (struct ctl_error){0};
    int code = check_usage(inv, e);
    code = code ? code : check_program(inv->rest[0], e);
    code = code ? code : check_program(r.m.reboots ? "systemctl" : NULL, e);
    code = code ? code : inv->set[OPT_RELEASE] ? permit_release(ctl, inv, e) : lock_and_begin(&r);
    if (code < 0 && !e->status) {
        e->status = SUPERVISOR_FAILED;
    }
    drain_done(&r.look.drain);
    permit_view_done(&r.look.view);
    json_decref(r.record);
    buf_done(&r.reason);
    buf_done(&r.told);
    interruption_catch(false);
    if (interruption_signal() && code < 0) {
        (void)ctl_report(ctl, "maintain", e);
        (void)raise(interruption_signal());
    }
    return code;
}
