/* Runs the traces of `raftctl maintain`. With --write, it writes their right sides anew.
 *
 *   maintain [command] [reboot] [check]   a command begins
 *   maintain again ...                    the same, with the record of the last one
 *   boot                                  raftd starts in a new boot, and finds that record
 *   FACTS -> ACT                          one look
 *
 * A look names only the facts that differ from a healthy cluster in which the last act has
 * succeeded. `well` says that there are none. */
#include "raftctl/maintain/rules/maintenance.h"
#include "trace_files.h"

#define ACT(name) [MAINTENANCE_##name] = #name

static const char *const act_names[MAINTENANCE_ACTS] = {
    ACT(POLL),          ACT(AWAIT_RAFTD), ACT(AWAIT_PERMIT),  ACT(AWAIT_QUORUM), ACT(AWAIT_UNDRAIN),
    ACT(AWAIT_STANDBY), ACT(AWAIT_JOB),   ACT(AWAIT_HOST),    ACT(AWAIT_MOVES),  ACT(AWAIT_QUEUES),
    ACT(AWAIT_CLIENTS), ACT(TAKE_PERMIT), ACT(DRAIN),         ACT(HAND_OVER),    ACT(CONFIRM),
    ACT(RUN),           ACT(REBOOT),      ACT(CHECK),         ACT(UNDRAIN),      ACT(RETURN_PERMIT),
    ACT(BACK_OFF),      ACT(REFUSE),      ACT(GIVE_UP),       ACT(ABANDON),      ACT(FAIL_LOST),
    ACT(FAIL_COMMAND),  ACT(LEAVE_OPEN),  ACT(LEAVE_TO_BOOT), ACT(FINISH),       ACT(RECLAIM),
    ACT(AWAIT_EXEC),    ACT(TAKE_LEAD)};

static struct maintenance machine;

static uint32_t obstacles_in(const char *line, enum obstacle first, enum obstacle end)
{
    uint32_t set = 0;

    for (enum obstacle o = first; o < end; o++) {
        set |= obstacle_bit_if(has(line, obstacle_name(o)), o);
    }
    return set;
}

static struct maintenance_facts facts_in(const char *line)
{
    const bool is_down = has(line, "down");

    return (struct maintenance_facts){
        .must_abort = has(line, "signal"),
        .has_timed_out = has(line, "overdue"),
        .attempt_expired = has(line, "overdue"),
        .last_action_ok = !has(line, "failed"),
        .host_shuts_down = has(line, "shutdown"),
        .raftd_is_down = is_down,
        .is_check_old = has(line, "old-check"),
        .is_drained = has(line, "drained"),
        .is_up_to_date = !is_down && !has(line, "cut-off"),
        .can_write = true,
        .is_leader = has(line, "leads"),
        .other_is_drained = has(line, "other-drained"),
        .has_successor = has(line, "exec"),
        .exec_stability = has(line, "proving")    ? EXEC_PROVING
                          : has(line, "restarts") ? EXEC_RESTARTS
                                                  : EXEC_LASTS,
        .rejoined_lock_queues = !has(line, "outside-a-queue"),
        .permit = has(line, "own")     ? MAINTENANCE_OWN
                  : has(line, "taken") ? MAINTENANCE_TAKEN
                                       : MAINTENANCE_FREE,
        .quorum = has(line, "needed") ? MAINTENANCE_NEEDED : MAINTENANCE_SPARE,
        .worst_lock_state = has(line, "lost")     ? MAINTENANCE_LOST
                            : has(line, "moving") ? MAINTENANCE_MOVING
                                                  : MAINTENANCE_CLEAR,
        .obstacles = obstacles_in(line, OBSTACLE_STUCK, OBSTACLES),
        .quorum_risks = obstacles_in(line, OBSTACLE_FILES, OBSTACLE_QUORUM),
        .unsteady_wait_expired = has(line, "after-5m"),
        .lacks_clients = has(line, "clients-away")};
}

static void begin(const char *line)
{
    const struct maintenance record = has(line, "again") ? machine : (struct maintenance){0};

    machine = (struct maintenance){.has_command = has(line, "command"),
                                   .reboots = has(line, "reboot"),
                                   .force = has(line, "force"),
                                   .has_check = has(line, "check"),
                                   .is_resumed = has(line, "again"),
                                   .was_drained = record.was_drained,
                                   .survives_boot = record.survives_boot,
                                   .no_work_yet = record.no_work_yet,
                                   .is_manual = record.is_manual};
}

static void run_line(const char *line, const char *text, struct buf *right)
{
    (void)text;
    if (has(line, "maintain")) {
        begin(line);
    } else if (has(line, "boot")) {
        begin(machine.has_check ? " again check " : " again ");
        buf_printf(right, " -> %s",
                   maintenance_resume_at_boot(&machine, true) ? "returns" : "stays");
    } else {
        const struct maintenance_facts facts = facts_in(line);

        buf_printf(right, " -> %s", act_names[maintenance_next_action(&machine, &facts)]);
    }
}

int main(int argc, char **argv)
{
    return trace_files_run(TRACES "/*.txt", argc, argv, run_line);
}
