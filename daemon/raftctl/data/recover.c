#include "raftctl/data/commands.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/units.h"
#include "node/locks/eviction.h"
#include "raftctl/client/changes.h"
#include "raftctl/client/ctl.h"
#include "raftctl/client/error.h"
#include "raftctl/client/output.h"
#include "raftctl/data/child.h"
#include "raftctl/data/look.h"
#include "raftctl/data/numbers.h"
#include "raftctl/data/replay.h"
#include "raftctl/data/target.h"

struct survivor {
    raft_id id;
    char address[RAFT_ADDRESS_SIZE]; /* "": unchanged */
};

struct asked {
    const char *data_dir;
    bool force;
    struct numbers numbers;
    uint32_t count;
    struct survivor members[RAFT_VOTERS_MAX];
};

struct plan { /* the answer of the child */
    struct look look;
    struct raft_membership after;
    struct ctl_error refused; /* code 0: it can be done */
};

/* ---- Arguments ---- */

/* "3" or "3@10.0.0.3:7400" */
static int add_member(struct asked *a, char *text, struct ctl_error *e)
{
    char *address = text + strspn(text, " "); /* "1, 3" */
    const char *number = strsep(&address, "@");
    uint64_t id;

    if (units_parse_number(number, 1, UINT32_MAX, &id)) {
        return ctl_fail(e, -RD_EUSAGE,
                        "--members: '%s' is not the id of a node; give ID[,ID]... as in 1 or 1,3, "
                        "and ID@HOST:PORT for one that has moved. raftctl check shows the ids",
                        number);
    }
    for (uint32_t i = 0; i < a->count; i++) {
        if (a->members[i].id == id) {
            return ctl_fail(e, -RD_EUSAGE, "--members: node %" PRIu64 " is listed twice", id);
        }
    }
    if (a->count == RAFT_VOTERS_MAX) {
        return ctl_fail(e, -RD_EUSAGE, "--members: a cluster has at most %d voters",
                        RAFT_VOTERS_MAX);
    }
    struct survivor *s = &a->members[a->count++];
    s->id = (raft_id)id;
    return address ? changes_take_address(address, s->address, e) : 0;
}

static int parse_members(const char *list, struct asked *a, struct ctl_error *e)
{
    char *text = mem_strdup(list);
    char *next = text;
    int code = 0;

    while (code == 0 && next) {
        code = add_member(a, strsep(&next, ","), e);
    }
    mem_free(text);
    return code;
}

/* ---- In the child ---- */

static const struct survivor *listed(const struct asked *a, raft_id id)
{
    for (uint32_t i = 0; i < a->count; i++) {
        if (a->members[i].id == id) {
            return &a->members[i];
        }
    }
    return NULL;
}

static void refuse_member(const struct asked *a, struct plan *p)
{
    const struct look *l = &p->look;
    raft_id id = l->found.id;

    if (!l->has_membership) {
        (void)ctl_fail(&p->refused, -RD_EUNCONFIGURED,
                       "%s, the data of node %" PRIu32
                       ", is in no cluster: recover from the data of a member",
                       a->data_dir, id);
    } else if (look_removed(l)) {
        (void)ctl_fail(&p->refused, -RD_EREMOVED,
                       "node %" PRIu32
                       ", whose data is in %s, was removed from the cluster by entry "
                       "%" PRIu64 ": recover from the data of a member",
                       id, a->data_dir, look_removed(l));
    } else {
        (void)ctl_fail(&p->refused, -RD_EUNCONFIGURED,
                       "node %" PRIu32
                       ", whose data is in %s, is not in the newest membership it has "
                       "(entry %" PRIu64 "): recover from the data of a member",
                       id, a->data_dir, l->found.membership_index);
    }
}

/* Each node that is listed has to be a member, and this node has to be listed. */
static void check_listed(const struct asked *a, struct plan *p)
{
    const struct look *l = &p->look;
    struct buf members = BUF_INIT;

    look_put_members(&l->membership, &members);
    for (uint32_t i = 0; i < a->count && p->refused.code == 0; i++) {
        const struct raft_member *member = membership_find(&l->membership, a->members[i].id);
        if (!member) {
            (void)ctl_fail(&p->refused, -RD_ENOT_FOUND,
                           "node %" PRIu32 " is not a member; the members are %s", a->members[i].id,
                           buf_str(&members));
        } else if (membership_is_invitation(&member->store)) {
            (void)ctl_fail(&p->refused, -RD_EINVALID,
                           "node %" PRIu32 " is only invited, so it cannot vote: leave it out of "
                           "--members, and invite it again afterwards",
                           member->id);
        }
    }
    if (p->refused.code == 0 && !listed(a, l->found.id)) {
        (void)ctl_fail(&p->refused, -RD_EINVALID,
                       "--members has to list node %" PRIu32
                       ", too, because its data becomes the data of the cluster",
                       l->found.id);
    }
    buf_done(&members);
}

static void check(const struct asked *a, struct plan *p)
{
    const struct look *l = &p->look;

    if (l->state_is_bad && !look_is_whole_log(l)) {
        (void)ctl_fail(
            &p->refused, -RD_EINVALID,
            "the state on disk is damaged and the log does not hold all entries (raftctl "
            "check says more): recover from another survivor, or restore a backup");
    } else if (!look_member(l)) {
        refuse_member(a, p);
    } else {
        check_listed(a, p);
    }
}

static void apply(struct plan *p, enum raft_change_kind kind, raft_id id)
{
    const struct raft_change change = {.kind = kind, .id = id};

    membership_apply(&p->after, &change, p->after.index);
}

/* Addresses are set for each member alone, because two members may exchange theirs. */
static void set_address(struct plan *p, raft_id id, const char *address)
{
    struct raft_membership *m = &p->after;
    struct raft_member *member = &m->members[membership_find(m, id) - m->members];

    memcpy(member->address, address, strlen(address) + 1);
}

/* No two of the remaining members may have the same address. */
static void check_addresses(struct plan *p)
{
    const struct raft_membership *m = &p->after;

    for (uint32_t i = 0; i < m->members_count; i++) {
        for (uint32_t k = 0; k < i; k++) {
            if (strcmp(m->members[i].address, m->members[k].address) == 0) {
                (void)ctl_fail(&p->refused, -RD_EINVALID,
                               "--members: nodes %" PRIu32 " and %" PRIu32
                               " would have the same address, %s",
                               m->members[k].id, m->members[i].id, m->members[i].address);
            }
        }
    }
}

/* The members that are listed become the voters. The others get a tombstone. */
static void make_plan(const struct asked *a, struct plan *p)
{
    const struct raft_membership *before = &p->look.membership;
    raft_index index = p->look.found.last + 1;

    p->after = *before;
    p->after.index = index;
    for (uint32_t i = 0; i < before->members_count; i++) {
        raft_id id = before->members[i].id;
        const struct survivor *stays = listed(a, id);
        if (!stays) {
            apply(p, RAFT_CHANGE_REMOVE, id);
        } else if (!membership_is_voter(&p->after, id)) {
            apply(p, RAFT_CHANGE_PROMOTE, id);
        }
        if (stays && stays->address[0]) {
            set_address(p, id, stays->address);
        }
    }
    check_addresses(p);
}

/* No entry can raise the revision, so the other survivors get the state as a snapshot. */
static int write_snapshot(struct store_offline *o, const struct asked *a, const struct plan *p,
                          struct replay *r)
{
    replay_membership(r, &p->after);
    eviction_after_loss(r->state, a->numbers.revision, &r->rows);
    struct store_row *rows = look_store_rows(&r->rows);
    const struct store_checkpoint state = {
        .format = state_level(r->state),
        .anew = r->anew,
        .rows = rows,
        .rows_count = r->rows.count,
        .mark = {.at = {.term = a->numbers.term, .membership = membership_encode(&p->after)},
                 .revision = state_revision(r->state),
                 .digest = state_digest(r->state)}};
    int code = store_offline_replace_log(o, &state);

    blob_unref(state.mark.at.membership);
    mem_free(rows);
    return code;
}

/* Without --force it only finds out whether the plan can be carried out. */
static int carry_out(struct store_offline *o, const struct asked *a, struct plan *p)
{
    struct replay r;
    int code = replay_log(&r, o, &p->look, &p->refused);

    if (code == 0) {
        const struct numbers stored = {state_revision(r.state), p->look.found.term};
        code = numbers_check(&a->numbers, &stored, &p->refused);
    }
    if (code == 0 && a->force) {
        code = write_snapshot(o, a, p, &r);
    }
    replay_done(&r);
    return code;
}

static int job(const void *arg, void *answer)
{
    const struct asked *a = arg;
    struct plan *p = answer;
    struct store_offline *o;
    int code = store_offline_open(a->data_dir, a->force, &o);

    if (code != 0) {
        return code;
    }
    code = look_at(o, &p->look);
    if (code == 0) {
        check(a, p);
        code = p->refused.code;
    }
    if (code == 0) {
        make_plan(a, p);
        code = p->refused.code;
    }
    code = code ? code : carry_out(o, a, p);
    store_offline_close(o);
    return code;
}

/* ---- What it says ---- */

static void put_gone(const struct plan *p, struct buf *out)
{
    const struct raft_membership *before = &p->look.membership;
    const char *between = "";

    for (uint32_t i = 0; i < before->members_count; i++) {
        const struct raft_member *m = &before->members[i];
        if (!membership_find(&p->after, m->id)) {
            buf_printf(out, "%s%" PRIu32 " (%s)", between, m->id, m->address);
            between = ", ";
        }
    }
}

static int refuse_unforced(const struct ctl *ctl, const struct asked *a, const struct plan *p,
                           struct ctl_error *e)
{
    const struct store_found *f = &p->look.found;
    struct buf stay = BUF_INIT;
    struct buf gone = BUF_INIT;

    look_put_members(&p->after, &stay);
    put_gone(p, &gone);
    ctl_note(ctl, "This would change %s, the data of node %" PRIu32 ":", a->data_dir, f->id);
    ctl_note(ctl,
             "  all entries in its log become committed: up to entry %" PRIu64 " of term %" PRIu64,
             f->last, f->last_term);
    ctl_note(ctl,
             "  entry %" PRIu64 " of term %" PRIu64 " makes these the voters, and all members: %s",
             p->after.index, a->numbers.term, buf_str(&stay));
    ctl_note(ctl, "  the revision becomes %" PRIu64, a->numbers.revision);
    ctl_note(ctl, "  all holders of locks and waiting clients are evicted");
    ctl_note(ctl, "  permanently removed: %s", gone.size ? buf_str(&gone) : "none");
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

static json_t *ids_json(const struct raft_membership *m)
{
    json_t *list = json_array();

    for (uint32_t i = 0; i < m->members_count; i++) {
        (void)json_array_append_new(list, json_integer(m->members[i].id));
    }
    return list;
}

static int print(const struct ctl *ctl, const struct numbers *numbers, const struct plan *p,
                 struct ctl_error *e)
{
    struct buf out = BUF_INIT;

    if (ctl->json) {
        ctl_put_new_json(json_pack("{s:I, s:o, s:I, s:I}", "term", (json_int_t)numbers->term,
                                   "members", ids_json(&p->after), "index",
                                   (json_int_t)p->after.index, "revision",
                                   (json_int_t)numbers->revision),
                         &out);
    } else {
        buf_printf(&out,
                   "entry %" PRIu64 " of term %" PRIu64 ", revision %" PRIu64 ": the members are ",
                   p->after.index, numbers->term, numbers->revision);
        look_put_members(&p->after, &out);
        buf_put_str(&out, NUMBERS_EVICTED);
        bool removed = p->after.members_count < p->look.membership.members_count;
        buf_put_str(&out,
                    removed
                        ? "\nStart raftd on them, then add the others again, with empty "
                          "data (raftctl invite and join; add-server if they were set up by hand)."
                        : "\nStart raftd on them.");
    }
    return ctl_print_line(&out, e);
}

int recover_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    struct asked asked = {.force = inv->set[OPT_FORCE], .numbers = numbers_choose(inv)};
    struct target target;
    struct plan *plan = mem_zalloc(sizeof *plan);
    struct buf reason = BUF_INIT;
    int code = parse_members(inv->text[OPT_MEMBERS], &asked, e);

    code = code ? code : target_find(ctl, inv, &target, e);
    if (code == 0) {
        asked.data_dir = target.data_dir;
        code = child_run(asked.data_dir, job, &asked, plan, sizeof *plan, &reason);
        if (plan->refused.code) {
            *e = plan->refused;
        } else if (code) {
            code = child_fail(e, code, &reason);
        } else {
            code = asked.force ? print(ctl, &asked.numbers, plan, e)
                               : refuse_unforced(ctl, &asked, plan, e);
        }
    }
    buf_done(&reason);
    mem_free(plan);
    return code;
}
