/* take_out_messages.c - the messages of a removal: its progress, its warnings and its refusals. */
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "base/mem.h"
#include "client/node_config.h"
#include "client/output.h"
#include "raftctl/cluster/health_check.h"
#include "raftctl/cluster/site_warning.h"
#include "raftctl/maintain/commands.h"
#include "raftctl/maintain/outage.h"
#include "raftctl/maintain/rules/quorum.h"
#include "raftctl/maintain/take_out.h"
#include "raftctl/setup/ca.h"

const char take_out_details[] =
    "The member is drained first, so that its locks move, and it hands over if it leads. If a "
    "lock loses its last standby, the command warns and continues. A removed node cannot return "
    "with its old data, and the last voter cannot be removed.\n\n"
    "The command waits up to 2m for holders to stop, and up to 10s for jobs and the next holders. "
    "--timeout replaces both limits, and applies again to the removal itself.\n\n"
    "The command refuses with status 6 if a holder on MEMBER cannot stop, or if too few of the "
    "remaining voters would answer, counting a member in maintenance as down. It also refuses "
    "with 6 if a running service would have nowhere to run, unless you give --stop-services, "
    "which --force does not imply. The status is 7 if no member has that name or address.";

const char take_out_replace_details[] =
    "OLD is a name, an id or an address. NEW and HOST are the new node's id and address, as for "
    "add-server. The new node first gets the role of OLD. Then the locks of OLD move, and OLD is "
    "removed, as with remove-server.\n\n"
    "If --timeout expires while the new node is catching up, repeat the command. If a service of "
    "OLD would have nowhere to run, the removal is refused with status 6. Start that service on "
    "the new member, and repeat the command.\n\n"
    "Instead of a new node, you can give the name, id or address of a learner that has caught up, "
    "which then takes over the vote of OLD. If OLD does not answer, it loses its vote first, so "
    "that the quorum never grows.";

static struct human_label departing_member_label(const struct removal_command *t)
{
    return cluster_view_member_label(t->cluster, t->machine.member);
}

/* Adds a warning to the answer, and prints it unless this is a dry run. Takes ownership of
 * `text`. */
static void add_warning(struct removal_command *t, json_t *text)
{
    if (!t->drain->inv->given[OPT_DRY_RUN]) {
        ctl_warn(t->drain->inv->command->name, "%s", json_string_value(text));
    }
    (void)json_array_append_new(t->warnings, text);
}

/* ---- The locks ---- */

static bool has_lock_move_failed(const struct drained_lock *row)
{
    return drain_states[row->state].exit_status && !drain_lock_is_moving(row);
}

static void report_lock(struct removal_command *t, struct drained_lock *row)
{
    if (!row->is_in_output || row->is_reported) {
        return;
    }
    row->is_reported = true;
    (void)json_object_set_new(t->lock_results, row->lock_name, drain_lock_to_json(row));
    if (has_lock_move_failed(row)) {
        add_warning(t, json_sprintf("%s: %s", row->lock_name, row->message));
    } else if (row->state != DEPARTURE_LEFT) {
        ctl_note(t->drain->ctl, "%s: %s%s", row->lock_name, row->message,
                 drain_lock_is_moving(row) ? " ..." : "");
    }
}

void take_out_report_locks(struct removal_command *t)
{
    DRAIN_FOREACH (row, t->drain) {
        report_lock(t, row);
    }
}

void take_out_warn_of_unmoved(struct removal_command *t)
{
    DRAIN_FOREACH (row, t->drain) {
        if (has_lock_move_failed(row) && !json_object_get(t->lock_results, row->lock_name)) {
            report_lock(t, row);
        }
    }
}

/* Warns if an application has only one client with a lease, which may run on the departing member.
 * raftd does not know on which host such a client runs, for example Patroni. */
static void warn_of_lone_client(struct removal_command *t)
{
    struct clients clients = {0};
    const char *directory = clients_find_single_client_dir(&clients, t->drain);

    if (directory) {
        add_warning(t, json_sprintf(
                           "only one client has keys with a lease under '%s'. If it uses the raftd "
                           "of %s, its application stops. Start a second instance on another host",
                           directory, departing_member_label(t).text));
    }
    clients_done(&clients);
}

void take_out_warn_of_last_instances(struct removal_command *t)
{
    const struct locks_view *list = &t->drain->all_locks;

    for (uint32_t i = 0; i < list->count; i++) {
        if (listed_instances_without(&list->locks[i], t->machine.member) == 1) {
            add_warning(
                t, json_sprintf("%s: loses its last standby. Start raftctl lock on another host",
                                list->locks[i].printable_name));
        } else if (listed_is_wanted_only_on(&list->locks[i], t->machine.member)) {
            add_warning(
                t, json_sprintf("%s: loses its only instance. Start raftctl lock on another host",
                                list->locks[i].printable_name));
        }
    }
    if (t->machine.operation == PLANNED_REMOVE && !t->lock_poll_error) {
        warn_of_lone_client(t);
    }
}

/* Issues the text as a warning unless it is empty, and frees it. */
static void warn_unless_empty(struct removal_command *t, struct buf *text)
{
    if (text->size) {
        add_warning(t, json_string(buf_str(text)));
    }
    buf_done(text);
}

void take_out_warn_of_applications(struct removal_command *t)
{
    struct buf text = BUF_INIT;

    /* otherwise the removal is refused */
    if (t->machine.may_stop_services || !outage_hits_application(t->observation)) {
        observation_put_obstacle(
            t->observation, observe_standby_obstacle(t->observation, t->machine.member), &text);
    }
    warn_unless_empty(t, &text);
}

/* ---- The voters that are left ---- */

void take_out_warn_of_unsteady(struct removal_command *t)
{
    struct buf text = BUF_INIT;

    if (obstacle_is_in_set(quorum_removal_obstacles(t->cluster, t->machine.member),
                           OBSTACLE_UNSTEADY)) {
        observation_put_obstacle(t->observation, OBSTACLE_UNSTEADY, &text);
    }
    warn_unless_empty(t, &text);
}

/* Warns if the change makes the distribution of voters over the sites unsafe. A dry run does not
 * contact the replacement node, so its id and its site may be unknown. */
void take_out_warn_of_sites(struct removal_command *t)
{
    const uint32_t unknown = t->req.replaced_member_id ? UINT32_MAX : 0;
    const struct voter_change change = {t->machine.member,
                                        t->machine.newcomer ? t->machine.newcomer : unknown};
    struct cluster_view v = *t->cluster;
    struct buf text = BUF_INIT;

    if (t->req.replaced_member_id && !removal_newcomer_will_vote(&t->machine, &v)) {
        return;
    }
    for (struct member_view *m = v.members; m < v.members + v.member_count; m++) {
        /* the old member may have passed on its vote already */
        m->is_voter |= m->id == t->req.replaced_member_id;
    }
    site_warning_put(&v, change, &text);
    warn_unless_empty(t, &text);
}

/* ---- Obstacles, which --force turns into warnings ---- */

typedef void reason_fn(const struct removal_command *t, struct buf *out);

static void describe_needed_absent_member(const struct removal_command *t, struct buf *out)
{
    observation_put_obstacle(t->observation, OBSTACLE_NEEDS_ABSENT, out);
}

static void describe_stuck_holder(const struct removal_command *t, struct buf *out)
{
    const struct drain *d = t->drain;

    DRAIN_FOREACH (row, d) {
        const struct listed_lock *lock = locks_view_find(&d->all_locks, row->lock_name);

        if (row->state == DEPARTURE_STUCK ||
            (d->is_drained && lock->holder_member == d->member && lock->has_units)) {
            buf_printf(out, "%s: %s. ", row->lock_name, row->message);
            break;
        }
    }
    buf_put_str(out, "After the removal, a second instance would start beside it");
}

static void describe_unmoved_lock(const struct removal_command *t, struct buf *out)
{
    const struct locks_view *list = &t->drain->all_locks;
    const char *label = "its lock";

    for (uint32_t i = 0; i < list->count; i++) {
        const struct listed_lock *lock = &list->locks[i];
        const bool takes_part = lock->holder_member == t->machine.member ||
                                listed_count_waiters_on(lock, t->machine.member);

        label = takes_part && lock->has_units ? lock->printable_name : label;
    }
    buf_put_str(out, "the other voters have not shown that they can write without that member (");
    (void)health_from_status(t->cluster->status_json, out);
    buf_printf(out, "). So %s has not moved, and a second instance could start beside its units",
               label);
}

static const struct refusal {
    enum removal_action final_action;
    enum removal_notice notice_if_forced;
    reason_fn *describe;
    const char *advice;
} refusals[] = {
    {REMOVAL_REFUSE_ABSENT, REMOVAL_FORCES_ABSENT, describe_needed_absent_member,
     "Wait for the end of that maintenance"},
    {REMOVAL_REFUSE_STUCK, REMOVAL_FORCES_STUCK, describe_stuck_holder,
     "Repeat this command when that holder has stopped"},
    {REMOVAL_REFUSE_UNMOVED, REMOVAL_FORCES_UNMOVED, describe_unmoved_lock, "See raftctl status"}};
enum { REFUSALS = sizeof refusals / sizeof *refusals };

static void warn_of_force(struct removal_command *t, const struct refusal *refusal)
{
    struct buf text = BUF_INIT;

    refusal->describe(t, &text);
    add_warning(t, json_sprintf("continuing because of --force: %s", buf_str(&text)));
    buf_done(&text);
}

static void fail_with_obstacle(struct removal_command *t, const struct refusal *refusal)
{
    const bool is_unlisted = refusal->final_action == REMOVAL_REFUSE_UNMOVED && t->lock_poll_error;
    struct buf text = BUF_INIT;

    refusal->describe(t, &text);
    (void)ctl_fail(&t->error, is_unlisted ? t->lock_poll_error : -RD_EWOULD_LOSE_QUORUM,
                   "%s. %s, or use %s--force", buf_str(&text), refusal->advice,
                   command_takes_option(t->drain->inv->command, OPT_FORCE) ? "" : "remove-server ");
    t->error.hides_code = refusal->final_action != REMOVAL_REFUSE_ABSENT;
    buf_done(&text);
}

/* ---- Notices ---- */

static void report_wait_for_standbys(struct removal_command *t)
{
    ctl_note(t->drain->ctl, "waiting for standbys on the new member ...");
}

static void warn_of_no_fault_tolerance(struct removal_command *t)
{
    const uint32_t left = t->cluster->voter_count - 1;

    add_warning(
        t, left == 1
               ? json_string("one voter is left, so no failure is tolerated. Three voters "
                             "tolerate one")
               : json_sprintf("%" PRIu32 " voters are left, and no failure is tolerated. %s", left,
                              left == 2 ? "Three voters tolerate one"
                                        : "Start or replace each voter that is down"));
}

static void warn_of_missing_link(struct removal_command *t)
{
    const struct quorum_forecast next =
        quorum_simulate(t->cluster, (struct quorum_scenario){.removed_id = t->machine.member});

    add_warning(
        t, json_sprintf("a link between the other voters is missing, so they will tolerate %" PRIu32
                        " failures, and not %" PRIu32 ". raftctl health names the link",
                        next.failures_tolerated, next.tolerated_with_all_links));
}

static void warn_of_lock_poll_error(struct removal_command *t)
{
    add_warning(t, json_sprintf("cannot move the locks of %s first: %s",
                                departing_member_label(t).text, t->error.message));
}

static void report_planned_lock_moves(struct removal_command *t)
{
    take_out_report_locks(t);
    take_out_warn_of_last_instances(t);
    if (t->machine.newcomer) { /* the newcomer votes now */
        take_out_warn_of_applications(t);
    }
    if (t->machine.last_action == REMOVAL_MOVE && t->facts.holds_or_awaits_lock) {
        ctl_note(t->drain->ctl, "taking the locks from %s ...", departing_member_label(t).text);
    }
}

static void warn_of_unfinished_moves(struct removal_command *t)
{
    DRAIN_FOREACH (row, t->drain) {
        if (drain_lock_is_moving(row)) {
            add_warning(t, json_sprintf("%s: %s. The removal waits no longer", row->lock_name,
                                        row->message));
        }
    }
}

void take_out_print_notices(struct removal_command *t, uint32_t notices)
{
    static void (*const reporters[REMOVAL_NOTICES])(struct removal_command *) = {
        [REMOVAL_AWAITS_STANDBYS] = report_wait_for_standbys,
        [REMOVAL_LOSES_TOLERANCE] = warn_of_no_fault_tolerance,
        [REMOVAL_LACKS_LINK] = warn_of_missing_link,
        [REMOVAL_UNLISTED] = warn_of_lock_poll_error,
        [REMOVAL_PLAN] = report_planned_lock_moves,
        [REMOVAL_UNFINISHED] = warn_of_unfinished_moves};

    for (enum removal_notice n = 0; n < REMOVAL_NOTICES; n++) {
        if (notices >> n & 1 && reporters[n]) {
            reporters[n](t);
        }
    }
    for (const struct refusal *r = refusals; r < refusals + REFUSALS; r++) {
        if (notices >> r->notice_if_forced & 1) {
            warn_of_force(t, r);
        }
    }
}

void take_out_warn_of_ca_key(struct removal_command *t)
{
    const struct invocation *inv = t->drain->inv;
    struct config *config = mem_zalloc(sizeof *config);
    struct buf ignored = BUF_INIT;
    char key[PATH_MAX];

    node_config_ca_key_path(inv, key);
    if (t->machine.operation == PLANNED_REMOVE && access(key, F_OK) == 0 &&
        config_load(node_config_path(inv), NULL, 0, config, &ignored, NULL) == 0 &&
        config->node_id == t->machine.member && config->node_id == t->cluster->self_id &&
        ca_key_file_is_usable(config->tls_ca, config->tls_cert, key)) {
        add_warning(t, json_sprintf("this host has the CA's key, which invite needs. Copy %s to "
                                    "another member, and then delete it here",
                                    key));
    }
    buf_done(&ignored);
    mem_free(config);
}

void take_out_warn_of_interruption(struct removal_command *t)
{
    add_warning(t, json_sprintf("interrupted: %s stays a member, and takes locks again",
                                departing_member_label(t).text));
}

/* ---- Other refusals and failures ---- */

static void refuse_replacement_node(struct removal_command *t)
{
    const struct removal *m = &t->machine;
    const struct member_view *found = cluster_view_find_member(t->cluster, m->newcomer);

    if (m->newcomer == m->member) {
        (void)ctl_fail(&t->error, -RD_EINVALID,
                       "the node at %s has the id of the old member, %" PRIu32
                       ": check the address, or give the new node another id in its raftd.conf",
                       t->req.address, m->member);
        return;
    }
    (void)ctl_fail(
        &t->error, -RD_EALREADY_MEMBER,
        "%s at %s is a %s already, so nothing was changed. Name a learner or a new node. "
        "To only remove the old member, run raftctl remove-server %" PRIu32,
        human_name_with_id(found->id, found->name).text, t->req.address,
        found->is_voter ? "voter" : "learner", m->member);
}

static void refuse_outage(struct removal_command *t)
{
    struct buf text = BUF_INIT;

    outage_describe(t->observation, &text);
    if (t->machine.newcomer) {
        buf_printf(&text,
                   ", so that member stays. %s has been added: start a standby there and repeat "
                   "this command",
                   cluster_view_member_label(t->cluster, t->machine.newcomer).text);
    } else {
        buf_put_str(&text, t->facts.strands_application
                               ? ". First start all services of the leader on one other voter"
                               : ". First start a working standby on another member");
    }
    (void)ctl_fail(&t->error, -RD_EWOULD_STOP_SERVICE, "%s, or use --stop-services",
                   buf_str(&text));
    buf_done(&text);
}

static void add_silent_voters_to_error(struct removal_command *t)
{
    const struct cluster_view *v = t->cluster;
    struct buf names = BUF_INIT;

    for (const struct member_view *m = v->members; m < v->members + v->member_count; m++) {
        if (m->is_voter && m->is_silent && m->id != t->machine.member) {
            buf_put_str(&names, names.size ? ", " : "");
            cluster_view_put_member_name(v, m->id, &names);
        }
    }
    if (names.size) {
        (void)ctl_fail(
            &t->error, t->error.code,
            "%s. %s %s not answer. It is safer to first start, replace or remove each such voter",
            t->error.message, buf_str(&names), strchr(buf_str(&names), ',') ? "do" : "does");
    }
    buf_done(&names);
}

static void advise_of_failure(struct removal_command *t)
{
    struct ctl_error *e = &t->error;

    if (e->code == -RD_EWOULD_LOSE_QUORUM) {
        add_silent_voters_to_error(t);
    } else if (t->machine.newcomer && e->code == -RD_ENOT_CAUGHT_UP) {
        (void)ctl_fail(e, e->code, "%s. The old member stays until you repeat this command",
                       e->message);
    }
}

int take_out_set_final_error(struct removal_command *t, enum removal_action end)
{
    if (end == REMOVAL_FAIL) {
        advise_of_failure(t);
    } else if (end == REMOVAL_REFUSE_NEWCOMER) {
        refuse_replacement_node(t);
    } else if (end == REMOVAL_REFUSE_OUTAGE) {
        refuse_outage(t);
    }
    for (const struct refusal *r = refusals; r < refusals + REFUSALS; r++) {
        if (r->final_action == end) {
            fail_with_obstacle(t, r);
        }
    }
    return t->error.code;
}
