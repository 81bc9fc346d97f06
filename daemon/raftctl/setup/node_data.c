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

static enum node_data_kind kind_of(const struct dir_summary *l)
{
    const struct store_found *f = &l->found;

    if (dir_summary_removed_at(l)) {
        return DATA_REMOVED;
    }
    if (f->term == 0 && f->last == 0) {
        return DATA_UNUSED;
    }
    return f->term == FOUNDED_TERM && f->base.index == FOUNDED_INDEX && f->last == FOUNDED_INDEX &&
                   l->membership.members_count == 1
               ? DATA_FOUNDED
               : DATA_MEMBER;
}

static int inspect_job(const void *data_dir, void *answer)
{
    static const enum node_data_kind kinds[] = {[STORE_HOLDS_NOTHING] = DATA_NONE,
                                                [STORE_HOLDS_HALF_MADE] = DATA_HALF_MADE,
                                                [STORE_HOLDS_HALF_RESET] = DATA_UNUSED,
                                                [STORE_HOLDS_USED_STORE] = DATA_UNANSWERED};
    struct node_data *out = answer;
    enum store_dir_content holds;
    int code = store_offline_peek(data_dir, &holds);

    if (code == 0 && holds == STORE_HOLDS_STORE) {
        struct dir_summary *l = mem_zalloc(sizeof *l);
        code = dir_summary_read(data_dir, l);
        *out = (struct node_data){0};
        if (code == 0) {
            *out = (struct node_data){.kind = kind_of(l),
                                      .id = l->found.id,
                                      .other_voters =
                                          membership_voters(&l->membership) -
                                          membership_is_voter(&l->membership, l->found.id)};
        }
        mem_free(l);
    } else if (code == 0) {
        *out =
            (struct node_data){.kind = kinds[holds], .is_running = holds == STORE_HOLDS_USED_STORE};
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
                   shell_path(data_dir).text);
    }
    code = code ? child_fail(e, code, &reason) : 0;
    buf_done(&reason);
    return code;
}

static void ask_raftd(const struct ctl *ctl, struct node_data *out)
{
    static const enum node_data_kind kinds[] = {
        [RAFTD_NONE] = DATA_UNANSWERED, [RAFTD_SILENT] = DATA_UNANSWERED,
        [RAFTD_IDLE] = DATA_UNUSED,     [RAFTD_EMPTY] = DATA_UNUSED,
        [RAFTD_MEMBER] = DATA_MEMBER,   [RAFTD_REMOVED] = DATA_REMOVED};
    const struct running_raftd_info seen = standstill_query_raftd(ctl, ctl->socket);

    out->kind = kinds[seen.kind];
    out->id = seen.id;
    out->other_voters = seen.other_voters;
    out->is_idle = seen.kind == RAFTD_IDLE;
}

int node_data_inspect(const struct ctl *ctl, const char *data_dir, struct node_data *out,
                      struct ctl_error *e)
{
    int code = run_in_child(data_dir, inspect_job, data_dir, out, e);

    if (code == 0 && out->is_running) {
        ask_raftd(ctl, out);
    }
    return code;
}

/* ---- Discarding ---- */

struct discarding {
    const char *data_dir;
    enum node_data_kind seen;
};

static int discard_job(const void *arg, void *answer)
{
    const struct discarding *d = arg;
    struct node_data now;
    int code = inspect_job(d->data_dir, &now);

    (void)answer;
    if (code == 0 && now.kind != d->seen) {
        return -RD_ENOT_READY;
    }
    return code ? code : store_offline_discard(d->data_dir);
}

int node_data_discard(const char *data_dir, const struct node_data *seen, struct ctl_error *e)
{
    int code =
        run_in_child(data_dir, discard_job, &(struct discarding){data_dir, seen->kind}, NULL, e);

    if (code == -RD_ENOT_READY) {
        return ctl_fail(e, code,
                        "raftd was started on %s meanwhile. Stop it, and repeat the command",
                        data_dir);
    }
    return code;
}

/* ---- Founding ---- */

static struct state *first_state(void)
{
    struct state *state = state_new();
    struct blob *txn = state_txn_of(NULL, NULL);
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
        .self = {.id = id, .role = RAFT_VOTER, .session = 1},
        .state = first_state(),
        .at = {.index = FOUNDED_INDEX, .term = FOUNDED_TERM, .membership_index = 1}};

    (void)snprintf(f.self.address, sizeof f.self.address, "%s", address);
    entropy_fill(&f.cluster, sizeof f.cluster);
    memcpy(&f.at.chain, f.cluster.bytes, sizeof f.at.chain);
    int code = run_in_child(data_dir, new_store_create, &f, NULL, e);
    state_free(f.state);
    return code;
}
