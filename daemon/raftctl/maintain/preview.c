/* preview.c - --dry-run of the planned steps: what a step would move, and the obstacles that it
 * would meet. */
#include "raftctl/maintain/commands.h"

#include <string.h>

#include "client/answer.h"
#include "client/output.h"
#include "raftctl/maintain/record.h"
#include "raftctl/maintain/take_out.h"

static const char *const reactions[] = {
    [REACTION_WARN] = "warn", [REACTION_WAIT] = "wait", [REACTION_REFUSE] = "refuse"};

static json_t *moving_locks_json(const struct drain *d)
{
    json_t *moves = json_array();

    DRAIN_FOREACH (row, d) {
        if (row->state == DEPARTURE_STOPPING) {
            (void)json_array_append_new(moves, json_string(row->lock_name));
        }
    }
    return moves;
}

static void warn_of_unmovable_holders(const struct drain *d, json_t *warnings)
{
    DRAIN_FOREACH (row, d) {
        if (row->state == DEPARTURE_STAYS && row->move_progress.member_held_lock) {
            (void)json_array_append_new(
                warnings, json_sprintf("%s: its client cannot be asked to move, so the work will "
                                       "end it. Another member has a candidate",
                                       row->lock_name));
        }
    }
}

static json_t *obstacles_json(const struct observation *l, uint32_t set)
{
    json_t *rows = json_array();
    struct buf text = BUF_INIT;

    for (enum obstacle o = OBSTACLE_NONE; o < OBSTACLES; o++) {
        const enum obstacle_response reaction =
            obstacle_reaction(o, l->drain.operation, l->drain.inv->given[OPT_FORCE]);

        if (obstacle_is_in_set(set, o) && reaction) {
            text.size = 0;
            observation_put_obstacle(l, o, &text);
            (void)json_array_append_new(rows, json_pack("{s:s,s:s,s:o?}", "name", obstacle_name(o),
                                                        "reaction", reactions[reaction], "message",
                                                        json_string(buf_str(&text))));
        }
    }
    buf_done(&text);
    return rows;
}

static void render_dry_run(const json_t *answer, enum planned_operation step, struct buf *out)
{
    static const char *const deeds[PLANNED_STEPS] = {[PLANNED_MAINTAIN] = "go into maintenance",
                                                     [PLANNED_DRAIN] = "be drained",
                                                     [PLANNED_REMOVE] = "be removed",
                                                     [PLANNED_DEMOTE] = "be demoted"};

    ANSWER_FOREACH (row, json_object_get(answer, "obstacles")) {
        terminal_printf(out, "would %s: %s\n", answer_text_or_dash(row, "reaction"),
                        answer_text_or_dash(row, "message"));
    }
    ANSWER_FOREACH (text, json_object_get(answer, "warnings")) {
        buf_printf(out, "would warn: %s\n", json_string_value(text));
    }
    ANSWER_FOREACH (name, json_object_get(answer, "moves")) {
        buf_printf(out, "would move: %s\n", json_string_value(name));
    }
    buf_printf(out, "the member %s %s now. This was a dry run",
               answer_is_true(answer, "goes") ? "can" : "cannot", deeds[step]);
}

static int print_dry_run(const struct observation *l, uint32_t set, json_t *warnings,
                         struct ctl_error *e)
{
    const bool goes =
        !obstacle_first_blocking(set, l->drain.operation, l->drain.inv->given[OPT_FORCE]);
    json_t *answer =
        json_pack("{s:b,s:o,s:O,s:o}", "goes", goes, "obstacles", obstacles_json(l, set),
                  "warnings", warnings, "moves", moving_locks_json(&l->drain));
    struct buf text = BUF_INIT;

    if (l->drain.ctl->prints_json) {
        ctl_put_json(answer, &text);
    } else {
        render_dry_run(answer, l->drain.operation, &text);
    }
    json_decref(answer);
    return ctl_print_line_and_free(&text, e) ? e->code : !goes;
}

/* Fails if the maintenance record is unreadable, or if its command still runs. This takes no file
 * lock, because that would make a real command fail. */
static int check_maintenance_record(struct ctl_error *e)
{
    json_t *record;
    const int code = record_read(&record, e);

    json_decref(record);
    return code ? code : record_check_no_work_runs(e);
}

/* Collects the obstacles for a dry run of `maintain` or `drain`. If the member is already drained,
 * it does not ask whether the holders could move, because raftd would then really move them. */
static int find_local_obstacles(struct observation *l, uint32_t *set, struct ctl_error *e)
{
    const struct maintenance m = {.has_command = l->drain.inv->program_argv[0] != NULL,
                                  .reboots = l->drain.inv->given[OPT_REBOOT]};
    struct maintenance_facts f = {0};

    if (l->drain.operation == PLANNED_MAINTAIN && check_maintenance_record(e)) {
        return e->code;
    }
    observe_cluster(l, MAINTENANCE_RETREATING, &f);
    if (f.raftd_is_down || (l->error.code && !ctl_is_transient_error(l->error.code))) {
        *e = l->error;
        return e->code;
    }
    l->drain.why_cannot_move =
        f.is_drained ? "this member is drained, and its holder has not left" : NULL;
    l->drain.is_drained = false;
    if (f.is_up_to_date && drain_poll_and_move_locks(&l->drain, e)) {
        return e->code;
    }
    f.obstacles = l->drain.obstacles;
    f.other_is_drained = observation_find_drained_member(l) != 0;
    f.has_few_voters &= l->drain.operation == PLANNED_MAINTAIN;
    if (l->drain.operation == PLANNED_MAINTAIN) {
        observe_host_checks(l, &m, &f);
    }
    *set = maintenance_obstacles(&m, &f);
    return 0;
}

static enum planned_operation operation_of_command(const struct command *command)
{
    return strcmp(command->name, "maintain") == 0 ? PLANNED_MAINTAIN
           : strcmp(command->name, "drain") == 0  ? PLANNED_DRAIN
           : strcmp(command->name, "demote") == 0 ? PLANNED_DEMOTE
                                                  : PLANNED_REMOVE;
}

int preview_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    struct observation l = {
        .drain = {.ctl = ctl, .inv = inv, .operation = operation_of_command(inv->command)}};
    json_t *warnings = json_array();
    uint32_t set = 0;
    int code = l.drain.operation < PLANNED_REMOVE ? find_local_obstacles(&l, &set, e)
                                                  : take_out_preview(&l, &set, warnings, e);

    set |= obstacle_bit_if(!obstacle_is_in_set(set, OBSTACLE_OUTAGE),
                           observe_standby_obstacle(&l, l.drain.member));
    warn_of_unmovable_holders(&l.drain, warnings);
    code = code ? code : print_dry_run(&l, set, warnings, e);
    json_decref(warnings);
    observation_done(&l);
    return code;
}
