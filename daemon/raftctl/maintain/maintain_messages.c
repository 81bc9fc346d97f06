/* maintain_messages.c - the messages that describe what `maintain` has found: obstacles, warnings
 * and reasons to wait. */
#include "raftctl/maintain/observation.h"

#include "client/answer.h"
#include "client/output.h"
#include "client/service_text.h"
#include "raftctl/cluster/health_check.h"
#include "raftctl/maintain/host.h"
#include "raftctl/maintain/outage.h"

static void put_few_voters(const struct observation *l, struct buf *out)
{
    (void)l;
    buf_put_str(out, "with fewer than three voters, the cluster has no quorum while this one is "
                     "down, and the services under locks stop");
}

static void put_files(const struct observation *l, struct buf *out)
{
    (void)l;
    buf_put_str(out, "the files of this member are lost or damaged, so raftd might not start "
                     "again. First rebuild it: raftctl status has the steps");
}

static void put_still_unsteady(const struct observation *l, struct buf *out)
{
    const struct cluster_view *v = &l->view.cluster;
    uint32_t count = 0;

    for (const struct member_view *m = v->members; m < v->members + v->count; m++) {
        if (m->is_unsteady && m->id != l->drain.member) {
            buf_put_str(out, count++ ? " and " : "the quorum would depend on ");
            cluster_view_put_member(v, m->id, out);
        }
    }
    buf_printf(out, ", which %s unsteady. The next time that %s drops out, writes would stop",
               count > 1 ? "are" : "is", count > 1 ? "one of them" : "it");
}

static void put_unsteady(const struct observation *l, struct buf *out)
{
    put_still_unsteady(l, out);
    if (l->drain.step == PLANNED_MAINTAIN && !l->drain.inv->set[OPT_FORCE]) {
        buf_printf(out, ". This wait ends after %s",
                   human_duration_text(observation_unsteady_wait_ms()).text);
    }
}

static void put_self_unsteady(const struct observation *l, struct buf *out)
{
    (void)l;
    buf_put_str(out, "this member is unsteady. If its network is the cause, it may be slow to "
                     "return, and no other member can go until then");
}

void observation_put_raftd(const struct observation *l, struct buf *out)
{
    if (l->error.code) {
        buf_printf(out, OUT_OF_TOUCH, l->error.message);
    } else {
        buf_put_str(out, "this member has not caught up, or cannot write");
    }
}

static void put_permit(const struct observation *l, struct buf *out)
{
    permit_put_holder(&l->view, out);
}

static void put_absent(const struct observation *l, struct buf *out)
{
    cluster_view_put_member(&l->view.cluster, l->view.cluster.in_maintenance, out);
    buf_put_str(out,
                " is in maintenance, and the remaining voters would have no quorum without it");
}

void observation_put_quorum(const struct observation *l, struct buf *out)
{
    if (l->confirm_deadline) {
        buf_put_str(out, "it is not known yet whether the other voters can write without this one");
    } else {
        buf_printf(out, "the quorum needs %s member (",
                   l->drain.member == l->view.cluster.self ? "this" : "that");
        (void)health_from_status(l->view.cluster.status, out);
        buf_put_u8(out, ')');
    }
}

static void put_drained(const struct observation *l, struct buf *out)
{
    const uint32_t member = observation_find_drained_member(l);

    cluster_view_put_member(&l->view.cluster, member, out);
    buf_put_str(out, member == l->last_holder ? " was in maintenance, and is still drained"
                                              : " is drained, so work may be under way there");
}

static void put_application(const struct application_name *name, struct buf *out)
{
    terminal_put_safe(out, name->is_given ? name->label : "the application");
}

static void put_outage(const struct observation *l, struct buf *out)
{
    const struct applications_view view = applications_view_of(&l->view.cluster);
    const size_t begin = out->size;

    APPLICATION_VIEW_EACH (a, &view) {
        if (l->duty_obstacle.applications >> (a - view.all) & 1) {
            buf_put_str(out, out->size == begin          ? ""
                             : l->duty_obstacle.is_split ? " or "
                                                         : " and ");
            terminal_put_safe(out,
                              a->name.is_given ? a->name.label : "an application that has no name");
        }
    }
    buf_put_str(out, " would run nowhere without ");
    cluster_view_put_member(&l->view.cluster, l->duty_obstacle.member, out);
}

static void put_failed(const struct observation *l, struct buf *out)
{
    put_outage(l, out);
    buf_put_str(
        out, ", because it has failed on each voter that could take over. Repair such a voter with "
             "raftctl maintain. If the cause is gone, start or restart the instance on that voter");
}

static void put_no_successor(const struct observation *l, struct buf *out)
{
    put_outage(l, out);
    buf_put_str(
        out, l->duty_obstacle.is_split
                 ? ", because no other voter has all applications. Start all of them on one voter"
                 : ". Start an instance on another voter that is not drained");
}

static void put_unprivileged(const struct observation *l, struct buf *out)
{
    put_outage(l, out);
    buf_put_str(
        out, ", unless the waiting instance of an unprivileged user is the same program. If it is "
             "not, start a privileged instance on another voter");
}

static void put_stranded(const struct observation *l, struct buf *out)
{
    outage_put(l, out);
    buf_put_str(
        out, ". First start all services of the leader on one other voter, or use --stop-services");
}

static void put_turn(const struct observation *l, struct buf *out)
{
    buf_printf(out, "a service has failed on other members, so they may go first for %s",
               human_duration_text(mono_left(mono_now_ms(), l->turn_at)).text);
}

static void put_busy(const struct observation *l, struct buf *out)
{
    buf_put(out, l->busy.data, l->busy.size);
}

static void put_no_return(const struct observation *l, struct buf *out)
{
    buf_put(out, l->no_return.data, l->no_return.size);
}

static void put_refused_start(const struct observation *l, struct buf *out)
{
    buf_put(out, l->refused_start.data, l->refused_start.size);
}

void observation_put_check(const struct observation *l, struct buf *out)
{
    buf_put(out, l->check.data, l->check.size);
}

void observation_put_obstacle(const struct observation *l, enum obstacle obstacle, struct buf *out)
{
    static observation_reason_fn *const reasons[OBSTACLES] = {
        [OBSTACLE_FEW_VOTERS] = put_few_voters,
        [OBSTACLE_FILES] = put_files,
        [OBSTACLE_OUT_OF_TOUCH] = observation_put_raftd,
        [OBSTACLE_PERMIT] = put_permit,
        [OBSTACLE_NEEDS_ABSENT] = put_absent,
        [OBSTACLE_UNSTEADY] = put_unsteady,
        [OBSTACLE_STILL_UNSTEADY] = put_still_unsteady,
        [OBSTACLE_SELF_UNSTEADY] = put_self_unsteady,
        [OBSTACLE_QUORUM] = observation_put_quorum,
        [OBSTACLE_DRAINED] = put_drained,
        [OBSTACLE_OUTAGE] = put_stranded,
        [OBSTACLE_BROKEN] = put_failed,
        [OBSTACLE_FAILED] = put_failed,
        [OBSTACLE_APPLICATION] = put_no_successor,
        [OBSTACLE_UNNAMED] = put_no_successor,
        [OBSTACLE_UNPRIVILEGED] = put_unprivileged,
        [OBSTACLE_LAST_INSTANCE] = put_no_successor,
        [OBSTACLE_TURN] = put_turn,
        [OBSTACLE_REFUSED_START] = put_refused_start,
        [OBSTACLE_BUSY] = put_busy,
        [OBSTACLE_NO_RETURN] = put_no_return,
        [OBSTACLE_CHECK] = observation_put_check};
    const char *separator = "";

    if (reasons[obstacle]) {
        reasons[obstacle](l, out);
    }
    DRAIN_FOREACH (row, &l->drain) {
        if (obstacle && row->obstacle == obstacle) {
            buf_printf(out, "%s%s: %s", separator, row->label, row->message);
            separator = "; ";
        }
    }
}

void observation_warn_of_overridden(struct observation *l, uint32_t obstacles)
{
    const struct drain *d = &l->drain;
    struct buf text = BUF_INIT;

    for (enum obstacle o = OBSTACLE_NONE; o < OBSTACLES; o++) {
        const bool is_forced = obstacle_reaction(o, d->step, false) > REACTION_WARN;

        if (obstacle_is_in(obstacles & ~l->warned_obstacles, o) &&
            (!is_forced || d->inv->set[OPT_FORCE])) {
            text.size = 0;
            observation_put_obstacle(l, o, &text);
            ctl_warn(d->inv->command->name, "%s%s",
                     is_forced ? "continuing because of --force: " : "", buf_str(&text));
            l->warned_obstacles |= obstacle_if(true, o);
        }
    }
    buf_done(&text);
}

void observation_warn_without_check(const struct observation *l)
{
    const char *directory = clients_application_directory(&l->clients);

    if (directory && !l->drain.is_checked) {
        ctl_warn("maintain",
                 "an application has keys with a lease under '%s'. If it runs on this host, no "
                 "check says whether its data is in sync: put one into %s",
                 directory, host_checks_directory());
    }
}

void observation_put_lost(const struct observation *l, struct buf *out)
{
    struct buf missed = BUF_INIT;
    const char *separator = "no standby has kept ";

    DRAIN_FOREACH (row, &l->drain) {
        if (drain_states[row->state].locks_state == MAINTENANCE_LOST) {
            buf_printf(out, "%s%s", separator, row->label);
            separator = ", ";
        }
        if (drain_lock_is_lost(&l->drain, row)) {
            buf_printf(&missed, "%s%s", missed.size ? ", " : "", row->label);
        }
    }
    buf_printf(out, ", so this member %s. raftctl history --lock says why",
               l->drain.is_drained ? "does not go" : "takes locks again");
    if (missed.size) {
        buf_printf(out, ". The service may still be down, because this member does not hold %s",
                   buf_str(&missed));
    }
    buf_done(&missed);
}

static void put_start_limit(const struct observation *l, struct buf *out)
{
    const struct applications_view view = applications_view_of(&l->view.cluster);
    const uint64_t limit_ms =
        applications_view_find(&view, l->duties.all[l->duties.worst].name.label)->start_limit_ms;

    if (limit_ms && l->view.cluster.leader != l->view.cluster.self) {
        buf_printf(
            out,
            ". First it has about %s to pass its check. If it does not, this member takes over",
            human_duration_text(limit_ms).text);
    }
}

/* Returns the service record of the application that the command waits for, or NULL if raftd
 * reports none. */
static const json_t *awaited_record(const struct observation *l)
{
    ANSWER_FOREACH (row, json_object_get(l->view.cluster.status, "applications")) {
        if (answer_is(row, "label", l->duties.all[l->duties.worst].name.label)) {
            return json_object_get(row, "record");
        }
    }
    return nullptr;
}

void observation_put_exec(const struct observation *l, struct buf *out)
{
    put_application(&l->duties.all[l->duties.worst].name, out);
    buf_put_str(out, " has to last for ");
    drain_put_proof(out, " on ");
    if (l->view.cluster.leader) {
        cluster_view_put_member(&l->view.cluster, l->view.cluster.leader, out);
    } else {
        buf_put_str(out, "the next leader");
    }
    put_start_limit(l, out);
    service_put_if_down(awaited_record(l), out);
}

void observation_put_lost_exec(const struct observation *l, struct buf *out)
{
    const struct cluster_view *v = &l->view.cluster;
    const json_t *cause = json_object_get(awaited_record(l), "cause");

    put_application(&l->duties.all[l->duties.worst].name, out);
    buf_put_str(out, " has not lasted on ");
    cluster_view_put_member(v, l->failed_leader, out);
    buf_put_str(out, v->leader == v->self
                         ? ", so this member leads again"
                         : ", and this member could not take the leadership back. The service may "
                           "still be down: see raftctl status");
    if (cause && answer_number(cause, "member", 0) == l->failed_leader) {
        service_put_cause(cause, ". Cause: ", out);
    } else if (v->leader == v->self) {
        buf_put_str(out, ". See the log of that program there");
    }
}

void observation_put_clients(const struct observation *l, struct buf *out)
{
    clients_put_worst(&l->clients, out);
    if (l->clients.worst->status == ABSENCE_AWAY) {
        buf_printf(out, ". The wait ends after %s, or with raftctl undrain",
                   human_duration_text(ABSENCE_LIMIT_MS).text);
    }
}
