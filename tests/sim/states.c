/* The rows of the state on a host's disk. They are written after the log, all together or not at
 * all. */
#include "outage.h"
#include "sim.h"

#include <string.h>

#include "base/check.h"
#include "base/crc.h"
#include "base/err.h"
#include "core/state/stream.h"

struct sim_row {
    struct blob *key, *value;
    uint64_t hash; /* of the key, for fast comparisons */
};

static void row_done(struct sim_row *row)
{
    blob_unref(row->key);
    blob_unref(row->value);
}

static void rows_clear(struct sim_rows *rows)
{
    for (uint32_t i = 0; i < rows->count; i++) {
        row_done(&rows->items[i]);
    }
    rows->count = 0;
}

void states_done(struct sim_rows *rows)
{
    rows_clear(rows);
    raft_point_done(&rows->mark.log_point);
    mem_free(rows->items);
    state_rows_done(&rows->staged);
    blob_unref(rows->history);
    blob_unref(rows->summary);
}

void states_copy(const struct sim_rows *from, struct sim_rows *to)
{
    *to = *from;
    to->items = from->count ? mem_dup(from->items, from->count * sizeof *from->items) : NULL;
    to->capacity = from->count;
    to->staged = (struct state_rows){0};
    state_rows_append(&to->staged, &from->staged);
    (void)blob_ref(to->mark.log_point.membership);
    (void)blob_ref(to->history);
    (void)blob_ref(to->summary);
    for (uint32_t i = 0; i < to->count; i++) {
        (void)blob_ref(to->items[i].key);
        (void)blob_ref(to->items[i].value);
    }
}

static uint32_t find(const struct sim_rows *rows, const void *key, size_t size)
{
    uint64_t hash = hash64(0, key, size);
    uint32_t i = 0;

    while (i < rows->count && !(rows->items[i].hash == hash && rows->items[i].key->size == size &&
                                memcmp(rows->items[i].key->data, key, size) == 0)) {
        i++;
    }
    return i;
}

static void write_row(struct sim_rows *rows, const struct state_rows *from, uint32_t number)
{
    const struct state_row *row = &from->rows[number];
    const uint8_t *bytes = from->bytes.data;
    uint32_t at = find(rows, bytes + row->key_offset, row->key_size);

    if (at < rows->count) {
        row_done(&rows->items[at]);
        rows->items[at] = rows->items[--rows->count];
    }
    if (row->deleted) {
        return;
    }
    if (rows->count == rows->capacity) {
        rows->capacity = rows->capacity ? rows->capacity * 2 : 32;
        rows->items = mem_realloc(rows->items, rows->capacity * sizeof *rows->items);
    }
    rows->items[rows->count++] =
        (struct sim_row){.key = blob_copy(bytes + row->key_offset, row->key_size),
                         .value = blob_copy(bytes + row->value_offset, row->value_size),
                         .hash = hash64(0, bytes + row->key_offset, row->key_size)};
}

void states_write(struct sim_rows *rows, const struct node_checkpoint *checkpoint)
{
    if (checkpoint->is_staged_part) {
        if (checkpoint->replaces_all) {
            state_rows_clear(&rows->staged);
        }
        state_rows_append(&rows->staged, &checkpoint->rows);
        return;
    }
    if (checkpoint->replaces_all || checkpoint->activates_staged_rows) {
        rows_clear(rows);
    }
    if (checkpoint->activates_staged_rows) {
        for (uint32_t i = 0; i < rows->staged.count; i++) {
            write_row(rows, &rows->staged, i);
        }
        state_rows_clear(&rows->staged);
    }
    for (uint32_t i = 0; i < checkpoint->rows.count; i++) {
        write_row(rows, &checkpoint->rows, i);
    }
    raft_point_done(&rows->mark.log_point);
    rows->mark = checkpoint->position;
    if (checkpoint->history_summary.size > 0) {
        blob_unref(rows->summary);
        rows->summary =
            blob_copy(checkpoint->history_summary.data, checkpoint->history_summary.size);
    }
    (void)blob_ref(rows->mark.log_point.membership);
}

void states_turn(struct sim *s, struct sim_host *h)
{
    bool wanted = !h->checkpoint && node_checkpoint_wanted(h->node);

    if (!wanted ||
        (!node_checkpoint_is_urgent(h->node) && !sim_chance(s, s->knobs.checkpoint_chance))) {
        return;
    }
    h->checkpoint = node_checkpoint_take(h->node);
    sim_trace(s, h, "checkpoints its state as of %llu%s",
              (unsigned long long)h->checkpoint->position.log_point.index,
              h->checkpoint->is_staged_part              ? ", a part of a snapshot"
              : h->checkpoint->position.is_from_snapshot ? ", a snapshot"
                                                         : "");
    sim_us took = sim_range(s, s->knobs.disk_min, 4 * s->knobs.disk_max);
    if (h->checkpoint->position.is_from_snapshot && sim_chance(s, s->knobs.install_slow)) {
        took = sim_range(s, took, sim_timeouts(s, 5)); /* long enough for an election meanwhile */
    }
    sim_push(s, SIM_EV_CHECKPOINTED, s->now + took, (uint8_t)(h->id - 1))->life = h->life;
}

void states_note_installed(struct sim *s, struct sim_host *h)
{
    if (h->loading && node_checkpoint_index(h->node) >= h->loading) {
        s->stats.snapshots++;
        h->told_state = h->loading; /* independent of what the log saves meanwhile */
        h->loading = 0;
    } else if (h->loading && h->crash == SIM_CRASH_NONE && !s->recovering &&
               sim_chance(s, s->knobs.install_crash / 8)) {
        h->crash = SIM_CRASH_AT_OUTPUT;
    }
}

bool states_crash_is_due(struct sim *s, const struct sim_host *h)
{
    const bool is_part = h->checkpoint->is_staged_part; /* one of many */

    return (h->checkpoint->position.is_from_snapshot || is_part) && !s->recovering &&
           sim_chance(s, s->knobs.install_crash / (is_part ? 8 : 1));
}

void states_checkpointed(struct sim *s, struct sim_host *h)
{
    bool is_full = h->low && h->stall_until > s->now;
    bool is_part = h->checkpoint->is_staged_part;
    /* The leader pauses after each failed snapshot, so these faults stop with all others. */
    bool fails = sim_chance(s, is_part ? 10000 : 50000) && !(is_part && s->recovering);
    bool fits = !fails && !is_full;
    bool later =
        states_crash_is_due(s, h); /* the node knows of the checkpoint, and replaces its log */

    sim_trace(s, h, "its state %s on disk as of %llu", fits ? "is" : "does not fit",
              (unsigned long long)h->checkpoint->position.log_point.index);
    if (fits) {
        states_write(&h->store->rows, h->checkpoint);
        h->loading =
            h->checkpoint->position.is_from_snapshot ? h->checkpoint->position.log_point.index : 0;
    }
    h->checkpoint = NULL;
    (fits ? node_checkpointed : node_checkpoint_failed)(h->node);
    states_note_installed(s, h);
    if (later && h->crash == SIM_CRASH_NONE) {
        h->crash = (enum sim_crash)sim_range(s, SIM_CRASH_AT_OUTPUT, SIM_CRASH_AT_PERSISTED + 1);
    }
}

void states_crash(struct sim *s, struct sim_host *h)
{
    if (h->checkpoint && sim_chance(s, 500000)) {
        states_write(&h->store->rows, h->checkpoint);
    }
    h->checkpoint = NULL;
}

void states_restore(struct sim_host *h)
{
    const struct sim_rows *rows = &h->store->rows;

    for (uint32_t i = 0; i < rows->count; i++) {
        const struct sim_row *row = &rows->items[i];
        rd_assert(node_restore_row(h->node, row->key->data, row->key->size, row->value->data,
                                   row->value->size) == 0);
    }
}

void states_restored(struct sim *s, struct sim_host *h)
{
    const struct state_position *mark = &h->store->rows.mark;

    if (mark->log_point.index && node_restore_applied(h->node, mark)) {
        sim_violation(s, h, "restart: its state as of %llu does not fit its log, or its digest",
                      (unsigned long long)mark->log_point.index);
    }
}

raft_index states_durable(const struct sim_store *store)
{
    const struct vdisk *d = &store->disk;
    const struct state_position *mark = &store->rows.mark;
    const struct raft_entry *e = vdisk_entry(d, mark->log_point.index);
    bool holds = e ? e->term == mark->log_point.term : d->base.index == mark->log_point.index;

    return mark->is_from_snapshot && !holds && mark->log_point.index > d->base.index
               ? mark->log_point.index
               : vdisk_last(d);
}

struct state *states_replay(const struct sim_store *store, raft_index last)
{
    const struct state_position *mark = &store->rows.mark;
    struct state *state = state_new();
    struct state_result result;

    for (uint32_t i = 0; i < store->rows.count; i++) {
        const struct sim_row *row = &store->rows.items[i];
        rd_assert(state_load_row(state, row->key->data, row->key->size, row->value->data,
                                 row->value->size) == 0);
    }
    if (mark->log_point.index) {
        rd_assert(state_finish_load(state, mark->log_point.index, mark->log_point.term,
                                    mark->revision, mark->digest) == 0);
    }
    for (raft_index index = mark->log_point.index + 1; index <= last; index++) {
        const struct raft_entry *e = vdisk_entry(&store->disk, index);

        if (e->type == RAFT_ENTRY_COMMAND) {
            state_apply(state, index, e->term, e->data->data, e->data->size, &result, NULL, NULL);
        }
    }
    return state;
}

/* ---- Snapshots of them ---- */

struct copy { /* the rows at the moment when the copy was opened */
    struct sim_row *items;
    uint32_t count, next;
};

static void *source_open(void *arg, raft_id to, struct state_position *mark)
{
    struct sim_host *h = arg;
    const struct sim_rows *rows = &h->store->rows;

    h->history.was_shed |= to == h->id;
    if (rows->mark.log_point.index == 0 || sim_chance(h->sim, 50000)) {
        return NULL;
    }
    struct copy *c = mem_zalloc(sizeof *c);
    c->count = rows->count;
    c->items = mem_alloc((rows->count + 1) * sizeof *c->items);
    for (uint32_t i = 0; i < rows->count; i++) {
        c->items[i] = (struct sim_row){.key = blob_ref(rows->items[i].key),
                                       .value = blob_ref(rows->items[i].value)};
    }
    *mark = rows->mark;
    mark->is_from_snapshot = false;
    (void)blob_ref(mark->log_point.membership);
    return c;
}

static int source_read(void *arg, void *snapshot, size_t bytes_max, struct buf *out)
{
    const struct sim_host *h = arg;
    struct copy *c = snapshot;
    size_t until = out->size + bytes_max;

    if (sim_chance(h->sim, 2000)) {
        return -RD_ENOT_READY; /* the copy was open for too long */
    }
    while (c->next < c->count && out->size < until) {
        const struct sim_row *row = &c->items[c->next++];
        stream_put_row(out, row->key->data, row->key->size, row->value ? row->value->data : NULL,
                       row->value ? row->value->size : 0);
    }
    return c->next < c->count;
}

static void source_close(void *arg, void *snapshot)
{
    struct copy *c = snapshot;

    (void)arg;
    for (uint32_t i = 0; i < c->count; i++) {
        row_done(&c->items[i]);
    }
    mem_free(c->items);
    mem_free(c);
}

void states_source(struct sim_host *h)
{
    const struct snapshot_source source = {h, source_open, source_read, source_close};

    node_set_snapshot_source(h->node, &source);
}
