/* Runs the traces of `remove-server`, `replace-server` and `demote`. With --write, it writes their
 * right sides anew.
 *
 *   remove|demote [member=3] [newcomer=N [given] [begun]] [force] [stop-services] [replaced]
 * [voters=3]
 *                                       a command begins. Node 1 leads, and the voters have joined
 *                                       in the order of their ids
 *   FACTS [at=MS] -> [NOTICES] ACT      one step. `later` marks an act after a pause
 *
 * A step names only the facts that differ from a healthy cluster without locks, in which the last
 * act has succeeded. `well` says that there are none. --timeout is 10 s. */
#include "raftctl/maintain/rules/removal.h"
#include "trace_files.h"

#define NAME(name) [REMOVAL_##name] = #name

static const char *const act_names[REMOVAL_ACTS] = {
    NAME(POLL),         NAME(CATCH_UP),        NAME(LIST),
    NAME(ADD),          NAME(CHECK_LOCKS),     NAME(PROBE),
    NAME(MOVE),         NAME(UNDRAIN),         NAME(REQUEST_CHANGE),
    NAME(CLEAR_QUEUES), NAME(REFUSE_NEWCOMER), NAME(REFUSE_ABSENT),
    NAME(REFUSE_STUCK), NAME(REFUSE_UNMOVED),  NAME(FAIL),
    NAME(FINISH),       NAME(REFUSE_OUTAGE)};
static const char *const notice_names[REMOVAL_NOTICES] = {
    NAME(AWAITS_STANDBYS), NAME(LOSES_TOLERANCE), NAME(LACKS_LINK), NAME(UNLISTED),
    NAME(FORCES_STUCK),    NAME(FORCES_UNMOVED),  NAME(PLAN),       NAME(UNFINISHED),
    NAME(FORCES_ABSENT)};

static struct removal machine;
static uint64_t voters, now;

/* dead=N is known to be dead. lags=N looks able, but lacks the last entry. cut=N cannot reach
 * node 2. learner=N and spare=N stay learners, and joins=N is to vote. */
static struct cluster_view view_in(const char *line)
{
    struct cluster_view v = {.leader = 1,
                             .member_in_maintenance = (uint32_t)number(line, "absent=", 0),
                             .is_health_settled = !has(line, "unsettled"),
                             .member_count = (uint32_t)number(line, "voters=", voters)};

    for (uint32_t id = 1; id <= v.member_count; id++) {
        const bool is_dead = id == number(line, "dead=", 0);
        const bool joins = id == number(line, "joins=", 0);

        v.members[id - 1] = (struct member_view){
            .id = id,
            .is_voter =
                id != number(line, "learner=", 0) && id != number(line, "spare=", 0) && !joins,
            .will_be_promoted = joins,
            .is_silent = is_dead,
            .can_write = !is_dead,
            .match_index = id == number(line, "lags=", 0) ? 9 : 10,
            .added_index = id,
            .unreachable_members = id == number(line, "cut=", 0) ? 1U << 1 : 0};
        v.voter_count += v.members[id - 1].is_voter;
    }
    return v;
}

static struct removal_facts facts_in(const char *line)
{
    return (struct removal_facts){.now = now = number(line, "at=", now),
                                  .last_outcome = has(line, "unheard")   ? REMOVAL_TRY_AGAIN
                                                  : has(line, "refused") ? REMOVAL_REFUSED
                                                  : has(line, "lapsed")  ? REMOVAL_LAPSED
                                                                         : REMOVAL_SUCCEEDED,
                                  .supports_leases = !has(line, "level-1"),
                                  .awaits_unit_lock = has(line, "standby-of-units"),
                                  .holds_or_awaits_lock = has(line, "holds") ||
                                                          has(line, "units") || has(line, "stuck"),
                                  .holds_unit_lock = has(line, "units"),
                                  .has_stuck_holder = has(line, "stuck"),
                                  .strands_application = has(line, "only-instance"),
                                  .lacks_leader_report = has(line, "no-report"),
                                  .strands_lock = has(line, "stranded"),
                                  .removes_last_instance = has(line, "alone"),
                                  .takes_last_standby = has(line, "last-standby"),
                                  .pending_moves = has(line, "stopping")   ? REMOVAL_ONE_STOPPING
                                                   : has(line, "starting") ? REMOVAL_ONE_AWAITED
                                                                           : REMOVAL_NONE_AWAITED};
}

static void begin(const char *line)
{
    now = 0;
    voters = number(line, "voters=", 3);
    machine = (struct removal){.operation = has(line, "demote") ? PLANNED_DEMOTE : PLANNED_REMOVE,
                               .member = (uint32_t)number(line, "member=", 3),
                               .newcomer = (uint32_t)number(line, "newcomer=", 0),
                               .force = has(line, "force"),
                               .may_stop_services = has(line, "stop-services"),
                               .newcomer_is_one_arg = !has(line, "given"),
                               .is_resumed = has(line, "begun"),
                               .replacement_follows = has(line, "replaced"),
                               .timeout_ms = 10000,
                               .holder_stop_limit_ms = 120000,
                               .candidate_wait_ms = 3000};
}

static void run_line(const char *line, const char *text, struct buf *right)
{
    (void)text;
    if (has(line, "remove") || has(line, "demote")) {
        begin(line);
        return;
    }
    const struct cluster_view view = view_in(line);
    const uint32_t told = machine.notice_mask;
    struct removal_facts facts = facts_in(line);

    facts.view = &view;
    const enum removal_action act = removal_next_action(&machine, &facts);
    buf_put_str(right, " ->");
    for (enum removal_notice n = 0; n < REMOVAL_NOTICES; n++) {
        if ((machine.notice_mask & ~told) >> n & 1) {
            buf_printf(right, " %s,", notice_names[n]);
        }
    }
    buf_printf(right, " %s%s", act_names[act], machine.pause_before_action ? " later" : "");
    buf_put_str(right, act == REMOVAL_REQUEST_CHANGE && removal_depends_on_drain(&machine)
                           ? " if drained"
                           : "");
    buf_put_str(right, act == REMOVAL_ADD && !removal_newcomer_will_vote(&machine, &view)
                           ? " a learner"
                           : "");
}

int main(int argc, char **argv)
{
    return trace_files_run(TRACES "/removal/*.txt", argc, argv, run_line);
}
