#include "raftctl/data/commands.h"

#include <inttypes.h>

#include "base/mem.h"
#include "client/ctl.h"
#include "client/error.h"
#include "client/output.h"
#include "raftctl/data/child.h"
#include "raftctl/data/dir_summary.h"
#include "raftctl/data/target.h"

struct reset_request {
    const char *data_dir;
    bool force;
};

struct reset_result {
    struct dir_summary summary; /* explains a refusal */
    raft_id id;
};

/* Returns true if the store can be reset without --force: its node was removed, or it is empty and
 * not a member. */
static bool is_safe_to_reset(const struct dir_summary *l)
{
    const struct store_offline_info *f = &l->store_info;

    return dir_summary_removal_index(l) ||
           (!dir_summary_own_member(l) && f->term == 0 && f->last_index == 0);
}

/* Checks and resets the store, in the child process. An interrupted reset is not checked again,
 * because it was allowed when it began. */
static int reset_in_child(const void *arg, void *answer)
{
    const struct reset_request *a = arg;
    struct reset_result *out = answer;
    bool allowed = a->force || store_offline_is_half_reset(a->data_dir);
    int code = allowed ? 0 : dir_summary_read(a->data_dir, &out->summary);

    if (code == 0 && !allowed && !is_safe_to_reset(&out->summary)) {
        return -RD_EWOULD_LOSE_QUORUM;
    }
    return code ? code : store_offline_reset(a->data_dir, &out->id);
}

static int refuse_without_force(const struct reset_request *a, const struct dir_summary *l,
                                struct ctl_error *e)
{
    const struct store_offline_info *f = &l->store_info;

    if (!dir_summary_own_member(l)) {
        return ctl_fail(e, -RD_EWOULD_LOSE_QUORUM,
                        "%s, the data of node %" PRIu32 ", has votes of term %" PRIu64
                        " and %" PRIu64
                        " entries, which would be deleted. If its cluster is gone, or continues "
                        "without this node, repeat the command with --force",
                        a->data_dir, f->id, f->term, f->last_index);
    }
    return ctl_fail(
        e, -RD_EWOULD_LOSE_QUORUM,
        "%s is the data of node %" PRIu32 ", a member of a cluster of %" PRIu32
        " as far as it knows: %" PRIu64
        " entries and its votes would be deleted, and the entries are lost if this is their last "
        "copy. Remove the node from its cluster first (raftctl remove-server %" PRIu32
        "); if that is done, or is not possible, repeat the command with --force",
        a->data_dir, f->id, l->membership.members_count, f->last_index, f->id);
}

static int print_reset_result(const struct ctl *ctl, const struct reset_request *a, raft_id id,
                              struct ctl_error *e)
{
    if (ctl->prints_json) {
        return ctl_printf(e, "{}\n");
    }
    return ctl_printf(
        e,
        "%s: empty, a new store of node %" PRIu32
        "\nAdd it to a cluster: raftctl invite on a member, and raftctl join here."
        "\nIf it was set up without init or join: start raftd on it, then raftctl add-server.\n",
        a->data_dir, id);
}

static int reset_data_dir(const struct ctl *ctl, const struct reset_request request,
                          struct ctl_error *e)
{
    struct reset_result *out = mem_zalloc(sizeof *out);
    struct buf reason = BUF_INIT;
    int code = child_run(request.data_dir, reset_in_child, &request, out, sizeof *out, &reason);

    if (code == -RD_EWOULD_LOSE_QUORUM) {
        code = refuse_without_force(&request, &out->summary, e);
    } else if (code == -RD_ECORRUPT) {
        buf_put_str(&reason, request.force
                                 ? "; repeat the command. If that does not help, delete log/, "
                                   "state/ and UNFINISHED in it: raftd makes a new store"
                                 : "; repeat the command with --force to delete it");
        code = child_set_error(e, request.force ? code : -RD_EWOULD_LOSE_QUORUM, &reason);
    } else if (code) {
        code = child_set_error(e, code, &reason);
    } else {
        code = print_reset_result(ctl, &request, out->id, e);
    }
    buf_done(&reason);
    mem_free(out);
    return code;
}

/* Stops the node's raftd if it was removed or is empty. With --force and no raftd to ask, the data
 * may be a member's, so stopping the socket unit is left to the operator. */
static int stop_unused_raftd(const struct ctl *ctl, struct raftd_stop_guard *node, bool force,
                             struct ctl_error *e)
{
    node->may_stop_idle = node->may_stop_removed = true;
    return force && standstill_query_raftd(ctl, node->socket).kind == RAFTD_NONE
               ? standstill_check_raftd_down(ctl, node, e)
               : standstill_stop_raftd(ctl, node, e);
}

int reset_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    const bool force = inv->given[OPT_FORCE];
    struct target_data_dir target;

    if (target_choose_dir(ctl, inv, &target, e)) {
        return e->code;
    }
    int code = target.is_configured_dir ? stop_unused_raftd(ctl, &target.stop_guard, force, e) : 0;
    code = code ? code : reset_data_dir(ctl, (struct reset_request){target.data_dir, force}, e);
    standstill_restart_socket(&target.stop_guard);
    return code;
}
