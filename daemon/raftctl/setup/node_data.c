#include "raftctl/setup/node_data.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/entropy.h"
#include "base/mem.h"
#include "base/shell.h"
#include "core/state/txn.h"
#include "raftctl/data/child.h"
#include "raftctl/data/dir_summary.h"
#include "raftctl/data/standstill.h"

/* As after `bootstrap`: entry 1 is the membership, and entry 2 raises the state to level 2. */
enum { FOUNDED_INDEX = 2, FOUNDED_TERM = 1 };

/* ---- Inspecting ---- */

static enum node_data_kind classify_store(const struct dir_summary *l)
{
    const struct store_offline_info *f = &l->store_info;

    if (dir_summary_removal_index(l)) {
        return DATA_REMOVED;
    }
    if (f->term == 0 && f->last_index == 0) {
        return DATA_UNUSED;
    }
    return f->term == FOUNDED_TERM && f->log_base.index == FOUNDED_INDEX &&
                   f->last_index == FOUNDED_INDEX && l->membership.members_count == 1
               ? DATA_FOUNDED
               : DATA_MEMBER;
}

static int inspect_dir_in_child(const void *data_dir, void *answer)
{
    static const enum node_data_kind kinds[] = {[STORE_HOLDS_NOTHING] = DATA_NONE,
                                                [STORE_HOLDS_HALF_MADE] = DATA_HALF_MADE,
                                                [STORE_HOLDS_HALF_RESET] = DATA_UNUSED,
                                                [STORE_HOLDS_USED_STORE] = DATA_UNANSWERED};
    struct node_data *out = answer;
    enum store_dir_content holds;
    int code = store_offline_classify_dir(data_dir, &holds);

    if (code == 0 && holds == STORE_HOLDS_STORE) {
        struct dir_summary *l = mem_zalloc(sizeof *l);
        code = dir_summary_read(data_dir, l);
        *out = (struct node_data){0};
        if (code == 0) {
            *out = (struct node_data){.kind = classify_store(l),
                                      .id = l->store_info.id,
                                      .other_voters =
                                          membership_voter_count(&l->membership) -
                                          membership_is_voter(&l->membership, l->store_info.id)};
        }
        mem_free(l);
    } else if (code == 0) {
        *out =
            (struct node_data){.kind = kinds[holds], .raftd_runs = holds == STORE_HOLDS_USED_STORE};
    }
    return code;
}

static int run_in_child(const char *data_dir, child_job *job, const void *arg,
                        struct node_data *answer, struct ctl_error *e)
{
    struct buf reason = BUF_INIT;
    int code = child_run(data_dir, job, arg, answer, answer ? sizeof *answer : 0, &reason);

    if (code == -RD_ECORRUPT) {
        buf_printf(&reason, ". To delete this data, run: raftctl reset --force --data-dir %s",
                   shell_quote_path(data_dir).text);
    }
    code = code ? child_set_error(e, code, &reason) : 0;
    buf_done(&reason);
    return code;
}

static void inspect_via_raftd(const struct ctl *ctl, struct node_data *out)
{
    static const enum node_data_kind kinds[] = {
        [RAFTD_NONE] = DATA_UNANSWERED, [RAFTD_SILENT] = DATA_UNANSWERED,
        [RAFTD_IDLE] = DATA_UNUSED,     [RAFTD_EMPTY] = DATA_UNUSED,
        [RAFTD_MEMBER] = DATA_MEMBER,   [RAFTD_REMOVED] = DATA_REMOVED};
    const struct running_raftd_info seen = standstill_query_raftd(ctl, ctl->socket_path);

    out->kind = kinds[seen.kind];
    out->id = seen.id;
    out->other_voters = seen.other_voters;
    out->raftd_is_idle = seen.kind == RAFTD_IDLE;
}

int node_data_inspect(const struct ctl *ctl, const char *data_dir, struct node_data *out,
                      struct ctl_error *e)
{
    int code = run_in_child(data_dir, inspect_dir_in_child, data_dir, out, e);

    if (code == 0 && out->raftd_runs) {
        inspect_via_raftd(ctl, out);
    }
    return code;
}

/* ---- Discarding ---- */

struct discard_request {
    const char *data_dir;
    enum node_data_kind expected_kind;
};

static int discard_data_in_child(const void *arg, void *answer)
{
    const struct discard_request *d = arg;
    struct node_data now;
    int code = inspect_dir_in_child(d->data_dir, &now);

    (void)answer;
    if (code == 0 && now.kind != d->expected_kind) {
        return -RD_ENOT_READY;
    }
    return code ? code : store_offline_discard(d->data_dir);
}

int node_data_discard(const char *data_dir, const struct node_data *seen, struct ctl_error *e)
{
    int code = run_in_child(data_dir, discard_data_in_child,
                            &(struct discard_request){data_dir, seen->kind}, NULL, e);

    if (code == -RD_ENOT_READY) {
        return ctl_fail(e, code,
                        "raftd was started on %s meanwhile. Stop it, and repeat the command",
                        data_dir);
    }
    return code;
}

/* ---- Founding ---- */

static struct state *make_initial_state(void)
{
    struct state *state = state_new();
    struct blob *txn = state_txn_encode_single(NULL, NULL);
    struct buf command = BUF_INIT;
    struct state_result result;

    state_command_encode(&(struct state_command){.txn = txn->data, .txn_size = txn->size},
                         &command);
    state_apply(state, FOUNDED_INDEX, FOUNDED_TERM, command.data, command.size, &result, NULL,
                NULL);
    rd_assert(result.code == 0 && state_level(state) == 2);
    buf_done(&command);
    blob_unref(txn);
    return state;
}

int node_data_create_cluster(const char *data_dir, uint32_t id, const char *address,
                             struct ctl_error *e)
{
    struct new_store f = {
        .data_dir = data_dir,
        .self = {.id = id, .role = RAFT_VOTER, .added_at_index = 1},
        .state = make_initial_state(),
        .log_base = {.index = FOUNDED_INDEX, .term = FOUNDED_TERM, .membership_index = 1}};

    (void)snprintf(f.self.address, sizeof f.self.address, "%s", address);
    entropy_fill(&f.cluster, sizeof f.cluster);
    memcpy(&f.log_base.chain_hash, f.cluster.bytes, sizeof f.log_base.chain_hash);
    int code = run_in_child(data_dir, new_store_create, &f, NULL, e);
    state_free(f.state);
    return code;
}
