#include "raftctl/data/replay.h"

#include <inttypes.h>

#include "base/mem.h"

struct reading {
    struct replay *replay;
    struct ctl_error *error;
};

void replay_membership(struct replay *r, const struct raft_membership *m)
{
    for (uint32_t i = 0; i < m->tombstones_count; i++) {
        if (m->tombstones[i].index == m->index) {
            state_forget(r->state, m->tombstones[i].id, &r->rows);
        }
    }
}

static int apply_membership(struct replay *r, const struct raft_entry *entry)
{
    struct raft_membership *m = mem_zalloc(sizeof *m);
    int code = membership_decode(entry->data->data, entry->data->size, entry->index, m);

    if (code == 0) {
        replay_membership(r, m);
    }
    mem_free(m);
    return code;
}

static int apply_command(struct replay *r, const struct raft_entry *entry)
{
    struct state_command c;
    struct state_result result;

    if (state_command_decode(entry->data->data, entry->data->size, &c) ||
        state_txn_version(c.txn, c.txn_size) == 0) {
        return -RD_EINVALID;
    }
    state_apply(r->state, entry->index, entry->term, entry->data->data, entry->data->size, &result,
                &r->rows, NULL);
    return 0;
}

static int entry_cb(void *arg, const struct raft_entry *entry)
{
    const struct reading *reading = arg;
    struct replay *r = reading->replay;
    bool is_command = entry->type == RAFT_ENTRY_COMMAND;

    if (entry->index <= state_index(r->state) || entry->type == RAFT_ENTRY_NOOP) {
        return 0;
    }
    if (!entry->data || (is_command ? apply_command : apply_membership)(r, entry)) {
        return ctl_fail(reading->error, -RD_EINVALID,
                        "this raftctl cannot read entry %" PRIu64
                        ": use the version that wrote it, or a later one",
                        entry->index);
    }
    return 0;
}

int replay_log(struct replay *r, struct store_offline *o, const struct look *l, struct ctl_error *e)
{
    *r = (struct replay){.state = state_new(),
                         .anew = l->state_is_bad || l->found.mark.at.index == 0};
    int code = r->anew ? 0 : look_load(o, r->state);

    return code ? code : store_offline_entries(o, entry_cb, &(struct reading){r, e});
}

void replay_done(struct replay *r)
{
    state_free(r->state);
    state_rows_done(&r->rows);
}
