#include "raftctl/data/dir_summary.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/err.h"
#include "base/mem.h"

static int load_row(void *state, const void *key, size_t key_size, const void *value,
                    size_t value_size)
{
    return state_load_row(state, key, key_size, value, value_size);
}

int dir_load_state(struct store_offline *o, struct state *state)
{
    const struct store_applied *mark = &store_offline_get_info(o)->applied;
    int code = store_offline_each_row(o, load_row, state);

    if (code == 0 && mark->last_entry.index != 0) {
        code = state_finish_load(state, mark->last_entry.index, mark->last_entry.term,
                                 mark->revision, mark->digest);
    }
    return code;
}

struct store_row *dir_state_to_store_rows(const struct state_rows *rows)
{
    struct store_row *out = mem_alloc(rows->count * sizeof *out);

    for (uint32_t i = 0; i < rows->count; i++) {
        const struct state_row *row = &rows->rows[i];
        out[i] = (struct store_row){.key = rows->bytes.data + row->key_offset,
                                    .key_size = row->key_size,
                                    .value = rows->bytes.data + row->value_offset,
                                    .value_size = row->value_size,
                                    .deleted = row->deleted};
    }
    return out;
}

enum { PART_BYTES = 4 << 20 }; /* of the rows in one transaction */

struct new_store_writer {
    const struct new_store *new_store;
    void *position; /* of state_export_rows_part() */
    struct state_rows rows;
    struct store_row *store_rows; /* they point into `rows` */
};

static bool supply_next_row_batch(void *writer, struct store_checkpoint *part)
{
    struct new_store_writer *w = writer;

    state_rows_clear(&w->rows);
    w->position = state_export_rows_part(w->new_store->state, w->position, PART_BYTES, &w->rows);
    mem_free(w->store_rows);
    part->rows = w->store_rows = dir_state_to_store_rows(&w->rows);
    part->rows_count = w->rows.count;
    return w->position != NULL;
}

static struct blob *encode_one_node_membership(const void *writer, const struct uuid *store)
{
    struct raft_member member = ((const struct new_store_writer *)writer)->new_store->self;
    struct raft_membership *m = mem_zalloc(sizeof *m);

    member.store_id = *store;
    membership_insert(m, &member);
    struct blob *data = membership_encode(m);
    mem_free(m);
    return data;
}

int new_store_create(const void *founding, void *answer)
{
    const struct new_store *f = founding;
    struct new_store_writer w = {.new_store = f};

    (void)answer;
    const struct store_initial_data b = {.id = f->self.id,
                                         .cluster = f->cluster,
                                         .applied = {.last_entry = f->log_base,
                                                     .revision = state_revision(f->state),
                                                     .digest = state_digest(f->state)},
                                         .make_membership = encode_one_node_membership,
                                         .next_rows = supply_next_row_batch,
                                         .arg = &w,
                                         .format = store_format_for_level(state_level(f->state))};
    int code = store_offline_make(f->data_dir, &b);
    mem_free(w.store_rows);
    state_rows_done(&w.rows);
    return code;
}

static void verify_rows(struct store_offline *o, struct dir_summary *out)
{
    const struct store_applied *mark = &store_offline_get_info(o)->applied;
    struct state *state = state_new();
    int code = dir_load_state(o, state);

    if (code != 0) {
        out->state_is_bad = true;
        (void)snprintf(out->state_damage_text, sizeof out->state_damage_text,
                       "the state's rows are damaged: those as of entry %" PRIu64
                       " have the digest %016" PRIx64 ", found was %016" PRIx64,
                       mark->last_entry.index, mark->digest, state_digest(state));
    }
    state_free(state);
}

int dir_summary_from_store(struct store_offline *o, struct dir_summary *out)
{
    const struct store_offline_info *f = store_offline_get_info(o);

    out->store_info = *f;
    out->store_info.log_base.membership = NULL;
    out->store_info.applied.last_entry.membership = NULL;
    out->store_info.membership = NULL;
    out->state_is_bad = f->state_error != 0;
    if (f->membership) {
        out->has_membership = true;
        if (membership_decode(f->membership->data, f->membership->size, f->membership_index,
                              &out->membership)) {
            return -RD_ECORRUPT;
        }
    }
    if (!out->state_is_bad) {
        verify_rows(o, out);
    }
    return 0;
}

int dir_summary_read(const void *data_dir, void *summary)
{
    struct store_offline *o;
    int code = store_offline_open(data_dir, false, &o);

    if (code == 0) {
        code = dir_summary_from_store(o, summary);
        store_offline_close(o);
    }
    return code;
}

const struct raft_member *dir_summary_own_member(const struct dir_summary *l)
{
    const struct raft_member *m = membership_find(&l->membership, l->store_info.id);

    return m && uuid_equal(&m->store_id, &l->store_info.store_id) ? m : NULL;
}

raft_index dir_summary_removal_index(const struct dir_summary *l)
{
    const struct raft_tombstone *t =
        membership_find_tombstone(&l->membership, l->store_info.id, &l->store_info.store_id);

    return t ? t->removal_index : 0;
}

bool dir_summary_has_whole_log(const struct dir_summary *l)
{
    return l->store_info.log_base.index == 0;
}
