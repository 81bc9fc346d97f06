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
    "If the member is the leader, it hands over first. The last voter cannot be removed. "
    "The exit status is 6 if too few of the remaining voters would answer, or if a holder "
    "there cannot stop. A member in maintenance counts as down. The status is 7 if no member "
    "has that name or address. A removed node cannot return with its old data.\n\n"
    "The status is also 6 if a running service would have nowhere to run, unless you give "
    "--stop-services. --force does not imply that option.\n\n"
    "First the member is drained, so its locks move. If a lock loses its last standby, the "
    "command warns and continues. It waits up to 2m for holders to stop, and up to "
    "10s for jobs and next holders. --timeout replaces both times, and then applies again to "
    "the removal.";

const char take_out_replace_details[] =
    "OLD is a name, an id or an address. NEW and HOST are the id and the address of the new "
    "node, as for add-server. The new node gets the role of OLD, and only then is OLD "
    "removed. Between these two steps, the locks of OLD "
    "move to other members, as with remove-server. If a service of OLD would have nowhere "
    "to run, the command refuses the removal with the exit status 6. Start that service on "
    "the new member, and repeat the command. The new node may need longer than the "
    "usual --timeout to catch up. If the command times out, repeat it.\n\n"
    "In place of a new node, give the name, id or address of a learner that has caught up. It "
    "becomes a voter in the place of OLD. If OLD does not answer, it loses its vote first, so "
    "the quorum never grows.";

static struct human_label departing_label(const struct take_out *t)
{
    return cluster_view_label(t->cluster, t->machine.member);
}

/* Adds a warning to the answer, and prints it unless this is a dry run. Takes ownership of
 * `text`. */
static void warn(struct take_out *t, json_t *text)
{
    if (!t->drain->inv->set[OPT_DRY_RUN]) {
        ctl_warn(t->drain->inv->command->name, "%s", json_string_value(text));
    }
    (void)json_array_append_new(t->warnings, text);
}

/* ---- The locks ---- */

static bool is_trouble(const struct drain_row *row)
{
    return drain_states[row->state].status && !drain_row_is_awaited(row);
}

static void report_lock(struct take_out *t, struct drain_row *row)
{
    if (!row->is_shown || row->is_reported) {
        return;
    }
    row->is_reported = true;
    (void)json_object_set_new(t->locks, row->label, drain_row_json(row));
    if (is_trouble(row)) {
        warn(t, json_sprintf("%s: %s", row->label, row->message));
    } else if (row->state != DEPARTURE_LEFT) {
        ctl_note(t->drain->ctl, "%s: %s%s", row->label, row->message,
                 drain_row_is_awaited(row) ? " ..." : "");
    }
}

void take_out_report_locks(struct take_out *t)
{
    DRAIN_FOREACH (row, t->drain) {
        report_lock(t, row);
    }
}

void take_out_report_leftovers(struct take_out *t)
{
    DRAIN_FOREACH (row, t->drain) {
        if (is_trouble(row) && !json_object_get(t->locks, row->label)) {
            report_lock(t, row);
        }
    }
}

/* Warns if an application has only one client with a lease, which may run on the departing member.
 * raftd does not know on which host such a client runs, for example Patroni. */
static void warn_of_lone_client(struct take_out *t)
{
    struct clients clients = {0};
    const char *directory = clients_find_lone(&clients, t->drain);

    if (directory) {
        warn(t,
             json_sprintf("only one client has keys with a lease under '%s'. If it uses the raftd "
                          "of %s, its application stops. Start a second instance on another host",
                          directory, departing_label(t).text));
    }
    clients_done(&clients);
}

void take_out_warn_of_last_instances(struct take_out *t)
{
    const struct locks_view *list = &t->drain->list;

    for (uint32_t i = 0; i < list->count; i++) {
        if (listed_instances_without(&list->locks[i], t->machine.member) == 1) {
            warn(t, json_sprintf("%s: loses its last standby. Start raftctl lock on another host",
                                 list->locks[i].label));
        } else if (listed_waits_only_on(&list->locks[i], t->machine.member)) {
            warn(t, json_sprintf("%s: loses its only instance. Start raftctl lock on another host",
                                 list->locks[i].label));
        }
    }
    if (t->machine.step == PLANNED_REMOVE && !t->list_error) {
        warn_of_lone_client(t);
    }
}

/* Issues the text as a warning unless it is empty, and frees it. */
static void warn_if_any(struct take_out *t, struct buf *text)
{
    if (text->size) {
        warn(t, json_string(buf_str(text)));
    }
    buf_done(text);
}

void take_out_warn_of_applications(struct take_out *t)
{
    struct buf text = BUF_INIT;

    /* otherwise the removal is refused */
    if (t->machine.stops_services || !outage_of_applications(t->read_status)) {
        observation_put_obstacle(t->read_status,
                                 observe_successors(t->read_status, t->machine.member), &text);
    }
    warn_if_any(t, &text);
}

/* ---- The voters that are left ---- */

void take_out_warn_of_unsteady(struct take_out *t)
{
    struct buf text = BUF_INIT;

    if (obstacle_is_in(quorum_obstacles(t->cluster, t->machine.member), OBSTACLE_UNSTEADY)) {
        observation_put_obstacle(t->read_status, OBSTACLE_UNSTEADY, &text);
    }
    warn_if_any(t, &text);
}

/* Warns if the change makes the distribution of voters over the sites unsafe. A dry run does not
 * contact the replacement node, so its id and its site may be unknown. */
void take_out_warn_of_sites(struct take_out *t)
{
    const uint32_t unknown = t->req.replaces ? UINT32_MAX : 0;
    const struct voter_change change = {t->machine.member,
                                        t->machine.newcomer ? t->machine.newcomer : unknown};
    struct cluster_view v = *t->cluster;
    struct buf text = BUF_INIT;

    if (t->req.replaces && !removal_newcomer_votes(&t->machine, &v)) {
        return;
    }
    for (struct member_view *m = v.members; m < v.members + v.count; m++) {
        /* the old member may have passed on its vote already */
        m->is_voter |= m->id == t->req.replaces;
    }
    site_warning_put(&v, change, &text);
    warn_if_any(t, &text);
}

/* ---- Obstacles, which --force turns into warnings ---- */

typedef void reason_fn(const struct take_out *t, struct buf *out);

static void put_absent(const struct take_out *t, struct buf *out)
{
    observation_put_obstacle(t->read_status, OBSTACLE_NEEDS_ABSENT, out);
}

static void put_stuck(const struct take_out *t, struct buf *out)
{
    const struct drain *d = t->drain;

    DRAIN_FOREACH (row, d) {
        const struct listed_lock *lock = locks_view_find(&d->list, row->label);

        if (row->state == DEPARTURE_STUCK ||
            (d->is_drained && lock->holder == d->member && lock->has_units)) {
            buf_printf(out, "%s: %s. ", row->label, row->message);
            break;
        }
    }
    buf_put_str(out, "After the removal, a second instance would start beside it");
}

static void put_unmoved(const struct take_out *t, struct buf *out)
{
    const struct locks_view *list = &t->drain->list;
    const char *label = "its lock";

    for (uint32_t i = 0; i < list->count; i++) {
        const struct listed_lock *lock = &list->locks[i];
        const bool takes_part =
            lock->holder == t->machine.member || listed_waiting_on(lock, t->machine.member);

        label = takes_part && lock->has_units ? lock->label : label;
    }
    buf_put_str(out, "the other voters have not shown that they can write without that member (");
    (void)health_from_status(t->cluster->status, out);
    buf_printf(out, "). So %s has not moved, and a second instance could start beside its units",
               label);
}

static const struct refusal {
    enum removal_act end;
    enum removal_notice forced;
    reason_fn *put;
    const char *advice;
} refusals[] = {
    {REMOVAL_REFUSE_ABSENT, REMOVAL_FORCES_ABSENT, put_absent,
     "Wait for the end of that maintenance"},
    {REMOVAL_REFUSE_STUCK, REMOVAL_FORCES_STUCK, put_stuck,
     "Repeat this command when that holder has stopped"},
    {REMOVAL_REFUSE_UNMOVED, REMOVAL_FORCES_UNMOVED, put_unmoved, "See raftctl status"}};
enum { REFUSALS = sizeof refusals / sizeof *refusals };

static void warn_of_force(struct take_out *t, const struct refusal *refusal)
{
    struct buf text = BUF_INIT;

    refusal->put(t, &text);
    warn(t, json_sprintf("continuing because of --force: %s", buf_str(&text)));
    buf_done(&text);
}

static void refuse(struct take_out *t, const struct refusal *refusal)
{
    const bool is_unlisted = refusal->end == REMOVAL_REFUSE_UNMOVED && t->list_error;
    struct buf text = BUF_INIT;

    refusal->put(t, &text);
    (void)ctl_fail(&t->error, is_unlisted ? t->list_error : -RD_EWOULD_LOSE_QUORUM,
                   "%s. %s, or use %s--force", buf_str(&text), refusal->advice,
                   command_takes(t->drain->inv->command, OPT_FORCE) ? "" : "remove-server ");
    t->error.hides_code = refusal->end != REMOVAL_REFUSE_ABSENT;
    buf_done(&text);
}

/* ---- Notices ---- */

static void report_wait(struct take_out *t)
{
    ctl_note(t->drain->ctl, "waiting for standbys on the new member ...");
}

static void warn_of_tolerance(struct take_out *t)
{
    const uint32_t left = t->cluster->voters - 1;

    warn(t, left == 1
                ? json_string("one voter is left, so no failure is tolerated. Three voters "
                              "tolerate one")
                : json_sprintf("%" PRIu32 " voters are left, and no failure is tolerated. %s", left,
                               left == 2 ? "Three voters tolerate one"
                                         : "Start or replace each voter that is down"));
}

static void warn_of_links(struct take_out *t)
{
    const struct quorum next =
        quorum_in(t->cluster, (struct quorum_case){.removed = t->machine.member});

    warn(t,
         json_sprintf("a link between the other voters is missing, so they will tolerate %" PRIu32
                      " failures, and not %" PRIu32 ". raftctl health names the link",
                      next.tolerates, next.with_all_links));
}

static void warn_of_unlisted(struct take_out *t)
{
    warn(t, json_sprintf("cannot move the locks of %s first: %s", departing_label(t).text,
                         t->error.message));
}

static void report_plan(struct take_out *t)
{
    take_out_report_locks(t);
    take_out_warn_of_last_instances(t);
    if (t->machine.newcomer) { /* the newcomer votes now */
        take_out_warn_of_applications(t);
    }
    if (t->machine.last == REMOVAL_MOVE && t->facts.holds_or_awaits_lock) {
        ctl_note(t->drain->ctl, "taking the locks from %s ...", departing_label(t).text);
    }
}

static void warn_of_unfinished(struct take_out *t)
{
    DRAIN_FOREACH (row, t->drain) {
        if (drain_row_is_awaited(row)) {
            warn(t, json_sprintf("%s: %s. The removal waits no longer", row->label, row->message));
        }
    }
}

void take_out_report(struct take_out *t, uint32_t notices)
{
    static void (*const reporters[REMOVAL_NOTICES])(struct take_out *) = {
        [REMOVAL_AWAITS_STANDBYS] = report_wait,
        [REMOVAL_LOSES_TOLERANCE] = warn_of_tolerance,
        [REMOVAL_LACKS_LINK] = warn_of_links,
        [REMOVAL_UNLISTED] = warn_of_unlisted,
        [REMOVAL_PLAN] = report_plan,
        [REMOVAL_UNFINISHED] = warn_of_unfinished};

    for (enum removal_notice n = 0; n < REMOVAL_NOTICES; n++) {
        if (notices >> n & 1 && reporters[n]) {
            reporters[n](t);
        }
    }
    for (const struct refusal *r = refusals; r < refusals + REFUSALS; r++) {
        if (notices >> r->forced & 1) {
            warn_of_force(t, r);
        }
    }
}

void take_out_warn_of_ca_key(struct take_out *t)
{
    const struct invocation *inv = t->drain->inv;
    struct config *config = mem_zalloc(sizeof *config);
    struct buf ignored = BUF_INIT;
    char key[PATH_MAX];

    node_config_ca_key(inv, key);
    if (t->machine.step == PLANNED_REMOVE && access(key, F_OK) == 0 &&
        config_load(node_config_path(inv), NULL, 0, config, &ignored, NULL) == 0 &&
        config->node_id == t->machine.member && config->node_id == t->cluster->self &&
        ca_has_key(config->tls_ca, config->tls_cert, key)) {
        warn(t, json_sprintf("this host has the CA's key, which invite needs. Copy %s to "
                             "another member, and then delete it here",
                             key));
    }
    buf_done(&ignored);
    mem_free(config);
}

void take_out_warn_of_interruption(struct take_out *t)
{
    warn(t, json_sprintf("interrupted: %s stays a member, and takes locks again%s",
                         departing_label(t).text,
                         t->req.replaces ? ". Repeat this command to finish the replacement" : ""));
}

/* ---- Other refusals and failures ---- */

static void refuse_newcomer(struct take_out *t)
{
    const struct removal *m = &t->machine;
    const struct member_view *found = cluster_view_find(t->cluster, m->newcomer);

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
        human_node_text(found->id, found->name).text, t->req.address,
        found->is_voter ? "voter" : "learner", m->member);
}

static void refuse_outage(struct take_out *t)
{
    struct buf text = BUF_INIT;

    outage_put(t->read_status, &text);
    if (t->machine.newcomer) {
        buf_printf(&text,
                   ", so that member stays. %s has been added: start a standby there and repeat "
                   "this command",
                   cluster_view_label(t->cluster, t->machine.newcomer).text);
    } else {
        buf_put_str(&text, t->facts.strands_application
                               ? ". First start all services of the leader on one other voter"
                               : ". First start a working standby on another member");
    }
    (void)ctl_fail(&t->error, -RD_EWOULD_STOP_SERVICE, "%s, or use --stop-services",
                   buf_str(&text));
    buf_done(&text);
}

static void name_silent_voters(struct take_out *t)
{
    const struct cluster_view *v = t->cluster;
    struct buf names = BUF_INIT;

    for (const struct member_view *m = v->members; m < v->members + v->count; m++) {
        if (m->is_voter && m->is_silent && m->id != t->machine.member) {
            buf_put_str(&names, names.size ? ", " : "");
            cluster_view_put_member(v, m->id, &names);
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

static void advise_of_failure(struct take_out *t)
{
    struct ctl_error *e = &t->error;

    if (e->code == -RD_EWOULD_LOSE_QUORUM) {
        name_silent_voters(t);
    } else if (t->machine.newcomer && e->code == -RD_ENOT_CAUGHT_UP) {
        (void)ctl_fail(e, e->code, "%s. The old member stays until you repeat this command",
                       e->message);
    }
}

int take_out_explain(struct take_out *t, enum removal_act end)
{
    if (end == REMOVAL_FAIL) {
        advise_of_failure(t);
    } else if (end == REMOVAL_REFUSE_NEWCOMER) {
        refuse_newcomer(t);
    } else if (end == REMOVAL_REFUSE_OUTAGE) {
        refuse_outage(t);
    }
    for (const struct refusal *r = refusals; r < refusals + REFUSALS; r++) {
        if (r->end == end) {
            refuse(t, r);
        }
    }
    return t->error.code;
}
