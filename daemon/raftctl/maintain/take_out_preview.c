/* take_out_preview.c - --dry-run of the commands that take a voter out. */
#include <inttypes.h>

#include "base/units.h"
#include "raftctl/maintain/outage.h"
#include "raftctl/maintain/rules/quorum.h"
#include "raftctl/maintain/take_out.h"

static const struct member_view *find_member_by_address(const struct cluster_view *v,
                                                        const char *address)
{
    for (const struct member_view *m = v->members; m < v->members + v->member_count; m++) {
        if (m->address && units_same_address(m->address, address)) {
            return m;
        }
    }
    return NULL;
}

/* Returns the set of quorum obstacles that the removal would meet. A new node that would get a vote
 * counts as a healthy voter. */
static uint32_t obstacles_of_quorum(const struct removal_command *t)
{
    struct cluster_view v = *t->cluster;
    const struct member_view *newcomer = cluster_view_find_member(&v, t->machine.newcomer);

    if (t->req.replaced_member_id && !newcomer && removal_newcomer_will_vote(&t->machine, &v) &&
        v.member_count < CLUSTER_VIEW_MEMBERS_MAX) {
        v.members[v.member_count++] =
            (struct member_view){.id = UINT32_MAX, .is_voter = true, .can_write = true};
    }
    return quorum_removal_obstacles(&v, t->machine.member);
}

/* Checks the replacement node against the membership alone, because a dry run does not contact
 * it. */
static int check_replacement_node(struct removal_command *t)
{
    struct removal *m = &t->machine;
    const struct member_view *owner = find_member_by_address(t->cluster, t->req.address);

    if (m->newcomer_is_one_arg && owner && (m->newcomer || !owner->is_silent) &&
        take_out_set_newcomer(t, owner->id)) {
        return t->error.code;
    }
    const struct member_view *namesake = cluster_view_find_member(t->cluster, m->newcomer);
    if (removal_newcomer_is_mistake(m, t->cluster)) {
        return take_out_set_final_error(t, REMOVAL_REFUSE_NEWCOMER);
    }
    if (namesake && namesake != owner) {
        return ctl_fail(&t->error, -RD_EALREADY_MEMBER,
                        "%s is a member already, at another address: use another id",
                        human_name_with_id(namesake->id, namesake->name).text);
    }
    if (owner && owner != namesake) {
        return ctl_fail(&t->error, -RD_EINVALID,
                        "%s has the address %s: check the address, or remove that member first",
                        human_name_with_id(owner->id, owner->name).text, t->req.address);
    }
    if (owner && owner->is_silent && !owner->is_voter &&
        removal_newcomer_will_vote(m, t->cluster)) {
        return ctl_fail(&t->error, -RD_EUNREACHABLE,
                        "%s does not answer, so it cannot become a voter: see raftctl status",
                        human_name_with_id(owner->id, owner->name).text);
    }
    return 0;
}

/* Turns the replacement node into a voter in the view, if it would be one by the time of the
 * removal. */
static void assume_newcomer_promoted(struct removal_command *t)
{
    struct cluster_view *v = t->cluster;

    for (struct member_view *m = v->members; m < v->members + v->member_count; m++) {
        if (m->id == t->machine.newcomer && !m->is_voter &&
            removal_newcomer_will_vote(&t->machine, v)) {
            m->is_voter = true;
            v->voter_count++;
        }
    }
}

/* Checks that the member exists and can be removed or replaced. Returns 0, or the code of
 * `t->error`. */
static int check_member_is_removable(struct removal_command *t)
{
    const uint32_t member = t->machine.member;

    if (!cluster_view_find_member(t->cluster, member)) {
        return ctl_fail(&t->error, -RD_ENOT_FOUND,
                        "no member has the id %" PRIu32 ": see raftctl members", member);
    }
    if (t->req.replaced_member_id) {
        return check_replacement_node(t);
    }
    if (!quorum_simulate(t->cluster, (struct quorum_scenario){.removed_id = member})
             .writable_voters) {
        return ctl_fail(
            &t->error, t->cluster->voter_count == 1 ? -RD_ELAST_VOTER : -RD_EWOULD_LOSE_QUORUM,
            "no other voter could lead, so not even --force would help: add a voter first");
    }
    return 0;
}

/* Returns the bit of OBSTACLE_OUTAGE if the removal would stop a service, and otherwise 0. The
 * services of a new node are known only when it is a member, so until then this only adds a
 * warning. */
static uint32_t obstacle_of_outage(struct removal_command *t)
{
    const struct member_view *newcomer = cluster_view_find_member(t->cluster, t->machine.newcomer);
    struct buf text = BUF_INIT;

    take_out_find_outage(t);
    if (!removal_causes_outage(&t->machine, &t->facts)) {
        return 0;
    }
    if (!t->req.replaced_member_id || newcomer) {
        return obstacle_bit_if(true, OBSTACLE_OUTAGE);
    }
    outage_describe(t->observation, &text);
    buf_put_str(&text, ", unless the new node has a standby. Without one, the command adds that "
                       "node and then refuses the removal");
    (void)json_array_append_new(t->warnings, json_string(buf_str(&text)));
    buf_done(&text);
    return 0;
}

static int preview_removal(struct removal_command *t, uint32_t *obstacles, struct ctl_error *e)
{
    if (check_member_is_removable(t) ||
        (t->machine.operation == PLANNED_REMOVE && take_out_poll_locks(t))) {
        *e = t->error;
        return e->code;
    }
    const struct member_view *member = cluster_view_find_member(t->cluster, t->machine.member);
    const bool is_silent = member && member->is_silent;

    assume_newcomer_promoted(t);
    take_out_warn_of_ca_key(t);
    take_out_print_notices(
        t, t->req.replaced_member_id ? 0 : removal_tolerance_notices(&t->machine, t->cluster));
    take_out_warn_of_last_instances(t);
    take_out_warn_of_sites(t);
    *obstacles = obstacles_of_quorum(t) | obstacle_of_outage(t) |
                 (t->drain->obstacles & ~obstacle_bit_if(is_silent, OBSTACLE_STUCK));
    return 0;
}

/* Makes a dry run of a removal. The command line is checked first, so that a mistake in it is
 * reported even if the cluster cannot serve reads. */
int take_out_preview(struct observation *l, uint32_t *obstacles, json_t *warnings,
                     struct ctl_error *e)
{
    struct removal_command t = {.observation = l};
    int code = removal_command_open(&t, e);

    code = code ? code : drain_linearizable_read(t.drain, e);
    code = code ? code : drain_fetch_status(t.drain, t.cluster, e);
    code = code ? code : preview_removal(&t, obstacles, e);
    (void)json_array_extend(warnings, t.warnings);
    removal_command_close(&t);
    return code;
}
