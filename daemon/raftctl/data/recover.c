#include "raftctl/data/commands.h"

#include <inttypes.h>
#include <string.h>

#include "base/mem.h"
#include "base/units.h"
#include "client/ctl.h"
#include "client/error.h"
#include "client/output.h"
#include "core/node/locks/eviction.h"
#include "raftctl/cluster/changes.h"
#include "raftctl/data/child.h"
#include "raftctl/data/counters.h"
#include "raftctl/data/dir_summary.h"
#include "raftctl/data/leased.h"
#include "raftctl/data/target.h"

struct survivor {
    raft_id id;
    char address[RAFT_ADDRESS_SIZE]; /* "": unchanged */
};

struct recover_request {
    const char *data_dir;
    bool force;
    struct counters_options counter_options;
    uint32_t count;
    struct survivor survivors[RAFT_VOTERS_MAX];
};

struct recover_plan { /* the answer of the child */
    struct dir_summary summary;
    struct raft_membership new_membership;
    struct revision_and_term counters;
    struct leased_keys leased_keys;
    struct ctl_error error; /* code 0: the recovery is possible */
};

/* ---- Arguments ---- */

static const struct survivor *find_survivor(const struct recover_request *a, raft_id id)
{
    for (uint32_t i = 0; i < a->count; i++) {
        if (a->survivors[i].id == id) {
            return &a->survivors[i];
        }
    }
    return NULL;
}

/* Parses one item of --members, "3" or "3@10.0.0.3:7400", and adds it to the survivors. */
static int parse_survivor(struct recover_request *a, char *text, struct ctl_error *e)
{
    char *address = text + strspn(text, " "); /* allows "1, 3" */
    const char *number = strsep(&address, "@");
    uint64_t id;

    if (units_parse_number(number, 1, UINT32_MAX, &id)) {
        return ctl_fail(e, -RD_EUSAGE,
                        "--members: '%s' is not the id of a node; give ID[,ID]... as in 1 or 1,3, "
                        "and ID@HOST:PORT for one that has moved. raftctl check shows the ids",
                        number);
    }
    if (find_survivor(a, (raft_id)id)) {
        return ctl_fail(e, -RD_EUSAGE, "--members: node %" PRIu64 " is listed twice", id);
    }
    if (a->count == RAFT_VOTERS_MAX) {
        return ctl_fail(e, -RD_EUSAGE, "--members: a cluster has at most %d voters",
                        RAFT_VOTERS_MAX);
    }
    struct survivor *s = &a->survivors[a->count++];
    s->id = (raft_id)id;
    return address ? changes_parse_address(address, s->address, e) : 0;
}

static int parse_members(const char *list, struct recover_request *a, struct ctl_error *e)
{
    char *text = mem_strdup(list);
    char *next = text;
    int code = 0;

    while (code == 0 && next) {
        code = parse_survivor(a, strsep(&next, ","), e);
    }
    mem_free(text);
    return code;
}

/* ---- In the child: the plan ---- */

/* Appends the members that are not in `except`, as "1 (10.0.0.1:7400), 2 (10.0.0.2:7400)", and
 * returns the text of `out`. `except` may be NULL. */
static const char *put_members(const struct raft_membership *m,
                               const struct raft_membership *except, struct buf *out)
{
    const char *between = "";

    for (const struct raft_member *one = m->members; one < m->members + m->members_count; one++) {
        if (!except || !membership_find(except, one->id)) {
            buf_printf(out, "%s%" PRIu32 " (%s)", between, one->id, one->address);
            between = ", ";
        }
    }
    return buf_str(out);
}

static int check_data_is_recoverable(const struct recover_request *a, const struct dir_summary *l,
                                     struct ctl_error *e)
{
    raft_id id = l->store_info.id;

    if (l->state_is_bad && !dir_summary_has_whole_log(l)) {
        return ctl_fail(
            e, -RD_EINVALID,
            "the state on disk is damaged and the log does not hold all entries (raftctl "
            "check says more): recover from another survivor, or restore a backup");
    }
    if (dir_summary_own_member(l)) {
        return 0;
    }
    if (!l->has_membership) {
        return ctl_fail(e, -RD_EUNCONFIGURED,
                        "%s, the data of node %" PRIu32
                        ", is in no cluster: recover from the data of a member",
                        a->data_dir, id);
    }
    if (dir_summary_removal_index(l)) {
        return ctl_fail(e, -RD_EREMOVED,
                        "node %" PRIu32 ", whose data is in %s, was removed from the cluster by "
                        "entry %" PRIu64 ": recover from the data of a member",
                        id, a->data_dir, dir_summary_removal_index(l));
    }
    return ctl_fail(e, -RD_EUNCONFIGURED,
                    "node %" PRIu32 ", whose data is in %s, is not in the newest membership it "
                    "has (entry %" PRIu64 "): recover from the data of a member",
                    id, a->data_dir, l->store_info.membership_index);
}

/* Fails unless each node of --members is a member that has joined, and this node is among them. */
static int check_survivors(const struct recover_request *a, const struct dir_summary *l,
                           struct ctl_error *e)
{
    for (const struct survivor *s = a->survivors; s < a->survivors + a->count; s++) {
        const struct raft_member *member = membership_find(&l->membership, s->id);
        if (!member) {
            struct buf all = BUF_INIT;
            (void)ctl_fail(e, -RD_ENOT_FOUND,
                           "node %" PRIu32 " is not a member; the members are %s", s->id,
                           put_members(&l->membership, NULL, &all));
            buf_done(&all);
            return e->code;
        }
        if (membership_is_invitation(&member->store_id)) {
            return ctl_fail(e, -RD_EINVALID,
                            "node %" PRIu32 " is only invited, so it cannot vote: leave it out of "
                            "--members, and invite it again afterwards",
                            member->id);
        }
    }
    if (!find_survivor(a, l->store_info.id)) {
        return ctl_fail(e, -RD_EINVALID,
                        "--members has to list node %" PRIu32
                        ", too, because its data becomes the data of the cluster",
                        l->store_info.id);
    }
    return 0;
}

/* Fails if two of the remaining members would have the same address. */
static int check_addresses_unique(struct recover_plan *p)
{
    const struct raft_membership *m = &p->new_membership;

    for (uint32_t i = 0; i < m->members_count; i++) {
        for (uint32_t k = 0; k < i; k++) {
            if (strcmp(m->members[i].address, m->members[k].address) == 0) {
                (void)ctl_fail(&p->error, -RD_EINVALID,
                               "--members: nodes %" PRIu32 " and %" PRIu32
                               " would have the same address, %s",
                               m->members[k].id, m->members[i].id, m->members[i].address);
            }
        }
    }
    return p->error.code;
}

/* Computes the new membership: the listed members become the voters, and the others get a
 * tombstone. */
static int plan_new_membership(const struct recover_request *a, struct recover_plan *p)
{
    const struct raft_membership *before = &p->summary.membership;
    struct raft_membership *m = &p->new_membership;

    *m = *before;
    m->index = p->summary.store_info.last_index + 1;
    for (uint32_t i = 0; i < before->members_count; i++) {
        const raft_id id = before->members[i].id;
        const struct survivor *stays = find_survivor(a, id);
        const struct raft_change change = {.kind = stays ? RAFT_CHANGE_PROMOTE : RAFT_CHANGE_REMOVE,
                                           .id = id};

        if (!stays || !membership_is_voter(m, id)) {
            membership_apply(m, &change, m->index);
        }
        /* Addresses are set for each member alone, because two members may exchange theirs. */
        if (stays && stays->address[0]) {
            struct raft_member *member = &m->members[membership_find(m, id) - m->members];
            memcpy(member->address, stays->address, strlen(stays->address) + 1);
        }
    }
    return check_addresses_unique(p);
}

/* ---- In the child: the state after all entries of the log, committed or not ---- */

struct log_replay {
    struct state *state;
    struct state_rows changed_rows; /* the changes to the rows on disk */
    bool rebuilds_all_rows;         /* the rows on disk cannot be used, and `rows` has all */
    struct ctl_error *error;
};

/* Applies the membership entry `m->index` to the state, which forgets the members that it
 * removes. */
static void forget_removed_members(struct log_replay *r, const struct raft_membership *m)
{
    for (uint32_t i = 0; i < m->tombstones_count; i++) {
        if (m->tombstones[i].removal_index == m->index) {
            state_forget_requests(r->state, m->tombstones[i].id, &r->changed_rows);
        }
    }
}

static int apply_membership(struct log_replay *r, const struct raft_entry *entry)
{
    struct raft_membership *m = mem_zalloc(sizeof *m);
    int code = membership_decode(entry->data->data, entry->data->size, entry->index, m);

    if (code == 0) {
        forget_removed_members(r, m);
    }
    mem_free(m);
    return code;
}

static int apply_command(struct log_replay *r, const struct raft_entry *entry)
{
    struct state_command c;
    struct state_result result;

    if (state_command_decode(entry->data->data, entry->data->size, &c) ||
        state_txn_version(c.txn, c.txn_size) == 0) {
        return -RD_EINVALID;
    }
    state_apply(r->state, entry->index, entry->term, entry->data->data, entry->data->size, &result,
                &r->changed_rows, NULL);
    return 0;
}

static int replay_log_entry(void *arg, const struct raft_entry *entry)
{
    struct log_replay *r = arg;
    bool is_command = entry->type == RAFT_ENTRY_COMMAND;

    if (entry->index <= state_applied_index(r->state) || entry->type == RAFT_ENTRY_NOOP) {
        return 0;
    }
    if (!entry->data || (is_command ? apply_command(r, entry) : apply_membership(r, entry))) {
        return ctl_fail(r->error, -RD_EINVALID,
                        "this raftctl cannot read entry %" PRIu64
                        ": use the version that wrote it, or a later one",
                        entry->index);
    }
    return 0;
}

/* Replaces the log by a checkpoint of the recovered state, with the new membership, term and
 * revision. No log entry can raise the revision, so the other survivors have to get the state as a
 * snapshot. */
static int write_snapshot(struct store_offline *o, const struct recover_plan *p,
                          struct log_replay *r)
{
    forget_removed_members(r, &p->new_membership);
    eviction_after_data_loss(r->state, p->counters.revision, &r->changed_rows);
    struct store_row *rows = dir_state_to_store_rows(&r->changed_rows);
    const struct store_checkpoint state = {
        .format = store_format_for_level(state_level(r->state)),
        .replaces_all_rows = r->rebuilds_all_rows,
        .rows = rows,
        .rows_count = r->changed_rows.count,
        .applied = {.last_entry = {.term = p->counters.term,
                                   .membership = membership_encode(&p->new_membership)},
                    .revision = state_revision(r->state),
                    .digest = state_digest(r->state)}};
    int code = store_offline_replace_log(o, &state);

    blob_unref(state.applied.last_entry.membership);
    mem_free(rows);
    return code;
}

/* Replays the whole log, chooses the new revision and term, and with --force writes the result.
 * Without --force, it only finds out whether that is possible. */
static int replay_log_and_write(struct store_offline *o, const struct recover_request *a,
                                struct recover_plan *p)
{
    struct log_replay r = {.state = state_new(),
                           .rebuilds_all_rows = p->summary.state_is_bad ||
                                                p->summary.store_info.applied.last_entry.index == 0,
                           .error = &p->error};
    int code = r.rebuilds_all_rows ? 0 : dir_load_state(o, r.state);

    code = code ? code : store_offline_each_entry(o, replay_log_entry, &r);
    if (code == 0) {
        const struct counters_stored stored = {state_revision(r.state), p->summary.store_info.term,
                                               p->summary.store_info.last_raftd_version};
        code = counters_choose(&a->counter_options, &stored, &p->counters, &p->error);
        leased_collect_keys(r.state, &p->leased_keys);
    }
    if (code == 0 && a->force) {
        code = write_snapshot(o, p, &r);
    }
    state_free(r.state);
    state_rows_done(&r.changed_rows);
    return code;
}

static int recover_in_child(const void *arg, void *answer)
{
    const struct recover_request *a = arg;
    struct recover_plan *p = answer;
    struct store_offline *o;
    int code = store_offline_open(a->data_dir, a->force, &o);

    if (code != 0) {
        return code;
    }
    code = dir_summary_from_store(o, &p->summary);
    code = code ? code : check_data_is_recoverable(a, &p->summary, &p->error);
    code = code ? code : check_survivors(a, &p->summary, &p->error);
    code = code ? code : plan_new_membership(a, p);
    code = code ? code : replay_log_and_write(o, a, p);
    store_offline_close(o);
    return code;
}

/* ---- Output ---- */

/* Prints the advice about leased keys. It prints each line separately, because ctl_note() shows a
 * line feed as '?'. */
static void print_leased_keys_advice(const struct ctl *ctl, const struct leased_keys *leased)
{
    struct buf advice = BUF_INIT;

    leased_put_advice(leased, false, &advice);
    for (const char *at = buf_str(&advice); at; at = strchr(at + 1, '\n')) {
        ctl_note(ctl, "%.*s", (int)strcspn(at + 1, "\n"), at + 1);
    }
    buf_done(&advice);
}

static int show_plan_and_require_force(const struct ctl *ctl, const struct recover_request *a,
                                       const struct recover_plan *p, struct ctl_error *e)
{
    const struct store_offline_info *f = &p->summary.store_info;
    struct buf stay = BUF_INIT;
    struct buf gone = BUF_INIT;

    (void)put_members(&p->summary.membership, &p->new_membership, &gone);
    ctl_note(ctl, "This would change %s, the data of node %" PRIu32 ":", a->data_dir, f->id);
    ctl_note(ctl,
             "  all entries in its log become committed: up to entry %" PRIu64 " of term %" PRIu64,
             f->last_index, f->last_term);
    ctl_note(
        ctl, "  entry %" PRIu64 " of term %" PRIu64 " makes these the voters, and all members: %s",
        p->new_membership.index, p->counters.term, put_members(&p->new_membership, NULL, &stay));
    ctl_note(ctl, "  the revision becomes %" PRIu64, p->counters.revision);
    ctl_note(ctl, "  all holders of locks and waiting clients are evicted");
    ctl_note(ctl, "  permanently removed: %s", gone.size ? buf_str(&gone) : "none");
    print_leased_keys_advice(ctl, &p->leased_keys);
    if (p->counters.could_use_short_revision) {
        ctl_note(ctl, COUNTERS_LONG_TEXT);
    }
    int code =
        gone.size
            ? ctl_fail(e, -RD_EWOULD_LOSE_QUORUM,
                       "entries that only the other nodes have are lost, acknowledged or not. "
                       "The removed nodes (%s) must never start with their old data again, "
                       "or there will be two clusters. If their data is gone for good, and "
                       "this is the newest data of all survivors (see raftctl check), repeat "
                       "the command with --force",
                       buf_str(&gone))
            : ctl_fail(e, -RD_EWOULD_LOSE_QUORUM,
                       "entries that only other nodes have are lost, acknowledged or not. No "
                       "node is removed: if the cluster only needs a leader, start its "
                       "members instead. If this is the newest data of them (see raftctl "
                       "check), repeat the command with --force");
    buf_done(&stay);
    buf_done(&gone);
    return code;
}

static json_t *member_ids_json(const struct raft_membership *m)
{
    json_t *list = json_array();

    for (uint32_t i = 0; i < m->members_count; i++) {
        (void)json_array_append_new(list, json_integer(m->members[i].id));
    }
    return list;
}

static int print_recovery_result(const struct ctl *ctl, const struct recover_plan *p,
                                 struct ctl_error *e)
{
    const struct revision_and_term *n = &p->counters;
    struct buf out = BUF_INIT;

    if (ctl->prints_json) {
        json_t *answer =
            json_pack("{s:I, s:o, s:I, s:I}", "term", (json_int_t)n->term, "members",
                      member_ids_json(&p->new_membership), "index",
                      (json_int_t)p->new_membership.index, "revision", (json_int_t)n->revision);
        return ctl_print_json(leased_add_json(&p->leased_keys, answer), e);
    }
    buf_printf(&out,
               "entry %" PRIu64 " of term %" PRIu64 ", revision %" PRIu64 ": the members are ",
               p->new_membership.index, n->term, n->revision);
    (void)put_members(&p->new_membership, NULL, &out);
    buf_put_str(&out, COUNTERS_EVICTED_TEXT);
    leased_put_advice(&p->leased_keys, false, &out);
    buf_printf(&out, "\nStart raftd on them%s.",
               p->new_membership.members_count < p->summary.membership.members_count
                   ? ", then add the others again, with empty data (raftctl invite and join; "
                     "add-server if they were set up by hand)"
                   : "");
    return ctl_print_line_and_free(&out, e);
}

int recover_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    struct recover_request request = {.force = inv->given[OPT_FORCE],
                                      .counter_options = counters_read_options(inv)};
    struct target_data_dir target;
    struct recover_plan *plan = mem_zalloc(sizeof *plan);
    struct buf reason = BUF_INIT;
    int code = parse_members(inv->text[OPT_MEMBERS], &request, e);

    code = code ? code : target_choose_unused_dir(ctl, inv, &target, e);
    if (code == 0) {
        request.data_dir = target.data_dir;
        code = child_run(request.data_dir, recover_in_child, &request, plan, sizeof *plan, &reason);
        if (plan->error.code) {
            *e = plan->error;
        } else if (code) {
            code = child_set_error(e, code, &reason);
        } else {
            code = request.force ? print_recovery_result(ctl, plan, e)
                                 : show_plan_and_require_force(ctl, &request, plan, e);
        }
    }
    buf_done(&reason);
    mem_free(plan);
    return code;
}
