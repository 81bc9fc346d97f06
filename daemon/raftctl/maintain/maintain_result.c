#include "raftctl/maintain/maintain_result.h"

#include "client/client.h"
#include "client/interruption.h"
#include "client/output.h"
#include "raftctl/maintain/record.h"
#include "supervisor/rules/supervisor.h"

bool maintain_store_record(struct maintain_state *r, struct ctl_error *e)
{
    (void)json_object_set_new(r->record, "was_drained", json_boolean(r->m.was_drained));
    (void)json_object_set_new(r->record, "stays", json_boolean(r->m.survives_boot));
    (void)json_object_set_new(r->record, "by_hand", json_boolean(r->m.is_manual));
    (void)json_object_set_new(r->record, "untouched", json_boolean(r->m.no_work_yet));
    return record_write(r->record, e) == 0;
}

void maintain_save_record_or_warn(struct maintain_state *r)
{
    struct ctl_error e;

    if (!maintain_store_record(r, &e)) {
        ctl_warn("maintain", "the next boot may not know how this command has ended: %s",
                 e.message);
    }
}

void maintain_delete_record(struct maintain_state *r)
{
    struct ctl_error e;

    if ((r->wrote_record || r->m.no_work_yet || r->m.phase == MAINTENANCE_RETURNING) &&
        record_remove(&e)) {
        ctl_warn("maintain", "%s", e.message);
    }
}

void maintain_announce_work(struct maintain_state *r)
{
    if (r->work_began_at) {
        return;
    }
    r->work_began_at = mono_now_ms();
    r->timeout_at = UINT64_MAX;
    DRAIN_FOREACH (row, &r->observed.drain) {
        if (row->move_progress.member_held_lock && !drain_states[row->state].exit_status) {
            ctl_note(r->ctl, "%s: %s", row->lock_name, row->message);
        }
    }
    if (r->m.app_failed_here_too) {
        ctl_warn("maintain",
                 "the application has not lasted on this member either, so this command continues");
    }
    if (!r->m.has_check) {
        observation_warn_if_no_check(&r->observed);
    }
    record_set_took_back(false);
    observation_warn_of_pauses(&r->observed);
    maintain_save_record_or_warn(r);
    client_close(&r->ctl->client); /* the work may restart raftd */
}

/* ---- Final actions ---- */

static int fail_with_status(struct maintain_state *r, int status)
{
    r->e->exit_status = status;
    r->e->hides_code = true;
    return r->e->code;
}

static const char *recovery_advice(const struct maintain_state *r)
{
    if (r->facts.raftd_is_down) {
        return "raftd does not answer, and no other member can go. First start raftd: journalctl "
               "-u raftd says why it does not run. Then raftctl undrain ends the maintenance";
    }
    return r->m.is_manual ? "No other member can go until you run raftctl undrain here"
                          : "No other member can go until you repeat this command, or run raftctl "
                            "undrain here";
}

int maintain_refuse(struct maintain_state *r)
{
    if (obstacle_is_in_set(r->facts.obstacles, OBSTACLE_REFUSED_START)) {
        return ctl_fail(r->e, -RD_EWOULD_STOP_SERVICE,
                        "%s. Correct that and repeat this command, or use --stop-services%s%s",
                        buf_str(&r->reason), r->m.is_resumed ? ". " : "",
                        r->m.is_resumed ? recovery_advice(r) : "");
    }
    if (r->facts.has_few_voters || obstacle_is_in_set(r->facts.quorum_risks, OBSTACLE_FILES)) {
        return ctl_fail(r->e, -RD_EWOULD_LOSE_QUORUM, "%s. If you accept that, use %s",
                        buf_str(&r->reason), r->facts.has_few_voters ? "--few-voters" : "--force");
    }
    record_set_took_back(true);
    (void)ctl_fail(r->e, -RD_ETRANSFER_FAILED, "this member does not go: %s", buf_str(&r->reason));
    return fail_with_status(r, SUPERVISOR_FAILED);
}

int maintain_give_up_waiting(struct maintain_state *r)
{
    if (!r->m.is_resumed) {
        maintain_delete_record(r);
    }
    if (r->e->code) {
        return r->e->code;
    }
    (void)ctl_fail(r->e, -RD_ETIMEOUT, "%s, and %s%s%s",
                   interruption_caught_signal() ? "interrupted" : "--wait-timeout has passed",
                   r->m.command_ran ? "the maintenance stays open without the reboot"
                   : r->has_drained || r->back_off_ms
                       ? "the maintenance has not begun (what has moved does not move back)"
                       : "nothing has changed",
                   r->reason.size ? ": " : "", buf_str(&r->reason));
    return fail_with_status(r, SUPERVISOR_WAITED);
}

int maintain_fail_keeping_permit(struct maintain_state *r)
{
    const struct ctl_error *cause = r->e->code ? r->e : &r->observed.error;

    if (r->m.phase == MAINTENANCE_RETURNING && !r->e->code && r->facts.permit == MAINTENANCE_OWN) {
        (void)ctl_fail(r->e, -RD_ETIMEOUT, "interrupted before this member was back, so it %s. %s",
                       r->facts.is_drained ? "stays drained" : "keeps the permit",
                       recovery_advice(r));
        return fail_with_status(r, SUPERVISOR_FAILED);
    }
    return ctl_fail(r->e, cause->code ? cause->code : -RD_ETIMEOUT,
                    "this member may still have the permit. raftctl undrain returns it%s%s",
                    cause->code ? ": " : "", cause->code ? cause->message : "");
}

int maintain_fail_for_lost_service(struct maintain_state *r)
{
    (r->m.survives_boot ? maintain_save_record_or_warn : maintain_delete_record)(r);
    record_set_took_back(true);
    r->reason.size = 0;
    (r->m.tries_app_here ? observation_put_failed_exec : observation_put_lost_locks)(&r->observed,
                                                                                     &r->reason);
    (void)ctl_fail(
        r->e, -RD_ETRANSFER_FAILED, "%s. %s", buf_str(&r->reason),
        r->m.survives_boot
            ? recovery_advice(r)
            : "No work was done here. Repair or roll back the other hosts with raftctl maintain");
    return fail_with_status(r, SUPERVISOR_FAILED);
}

int maintain_report_failed_command(struct maintain_state *r)
{
    maintain_save_record_or_warn(r);
    r->facts.raftd_is_down =
        !r->facts.host_shuts_down &&
        drain_fetch_status(&r->observed.drain, &r->observed.view.cluster, &r->observed.error);
    (void)ctl_fail(r->e, -RD_ECONFLICT,
                   "%s has failed with status %d, so this member stays drained. %s",
                   r->m.has_command && !r->m.command_ran ? "the command" : "systemctl reboot",
                   r->exit_code, recovery_advice(r));
    return fail_with_status(r, r->exit_code);
}

static int print_result(struct maintain_state *r, const char *state, const char *text)
{
    return r->ctl->prints_json ? ctl_print_json(json_pack("{s:s}", "maintenance", state), r->e)
                               : ctl_printf(r->e, "%s\n", text);
}

int maintain_leave_open(struct maintain_state *r)
{
    maintain_announce_work(r);
    if (r->m.has_check) {
        ctl_warn("maintain",
                 "--check does not run, because this command does not end the maintenance");
    }
    return print_result(
        r, "open",
        r->m.has_command || r->m.reboots
            ? "this maintenance was begun by hand, so it stays open until raftctl undrain"
            : "this member is in maintenance until raftctl undrain");
}

int maintain_leave_open_until_boot(struct maintain_state *r)
{
    return print_result(r, "until_boot",
                        "this member is in maintenance until it is back after the boot");
}

int maintain_finish(struct maintain_state *r)
{
    struct buf text = BUF_INIT;

    maintain_delete_record(r);
    if (r->m.reboot_failed) {
        (void)ctl_fail(r->e, -RD_ECONFLICT,
                       "systemctl reboot has failed with status %d, so the maintenance has ended "
                       "without a reboot",
                       r->exit_code);
        return fail_with_status(r, r->exit_code);
    }
    buf_printf(
        &text, "%s after %s%s",
        r->has_returned ? "this member is back" : "another command has ended the maintenance",
        human_duration_text(mono_now_ms() - r->work_began_at).text,
        r->m.was_drained && r->facts.is_drained ? ". It stays drained, as it was before" : "");
    const int code = print_result(r, "ended", buf_str(&text));
    buf_done(&text);
    return code;
}
