#include "core/state/state.h"

#include <string.h>

#include "base/crc.h"
#include "base/minmax.h"
#include "core/state/internal.h"
#include "core/state/permit.h"
#include "core/state/rows.h"
#include "core/state/watch.h"

static const uint64_t DIGEST_SEED = 0x73746174652d2d31U; /* never change it: the digest is stored */

struct state *state_new(void)
{
    struct state *s = mem_zalloc(sizeof *s);

    kv_map_init(&s->keys);
    kv_map_init(&s->last_deleted_keys);
    window_set_init(&s->request_windows);
    s->feature_level = 1;
    s->history = mem_zalloc(sizeof *s->history);
    s->watches = watch_set_new(s);
    s->running_txn = mem_zalloc(sizeof *s->running_txn);
    s->running_txn->state = s;
    return s;
}

void state_free(struct state *s)
{
    if (s) {
        run_free(s->running_txn);
        watch_set_free(s->watches);
        history_reset(s->history, 0);
        mem_free(s->history);
        kv_map_done(&s->keys);
        kv_map_done(&s->last_deleted_keys);
        lease_set_done(&s->leases);
        window_set_done(&s->request_windows);
        mem_free(s->newest_loaded_keys.items);
        mem_free(s);
    }
}

void state_set_history_limit(struct state *s, uint64_t bytes)
{
    s->history_bytes_max = bytes;
    history_trim(s->history, bytes);
}

void state_compact_history(struct state *s, uint64_t revision)
{
    struct history *h = s->history;

    history_drop_before(h, revision);
    h->compacted_revision = max_u64(revision, h->compacted_revision);
}

void state_replace(struct state *s, struct state *old)
{
    struct watch_set *unused = s->watches;
    struct history *rebuilt = s->history;

    s->watches = old->watches;
    old->watches = unused;
    s->history_bytes_max = old->history_bytes_max;
    /* the old history is complete */
    if (s->history->newest_revision == old->history->newest_revision && !old->is_being_freed) {
        s->history = old->history;
        old->history = rebuilt;
    } else {
        s->history->compacted_revision = old->history->compacted_revision;
        history_trim(s->history, s->history_bytes_max);
    }
    watch_set_move_to_state(s->watches, s);
    state_free(old);
}

static bool is_needed_by_locks(const struct kv_item *item)
{
    return kv_is_internal(item) || candidate_prefix_size(item) > 0 ||
           key_compare(item->key, item->key_size, PERMIT_KEY, sizeof PERMIT_KEY - 1) == 0;
}

bool state_free_some(struct state *s, uint32_t count)
{
    if (!s->is_being_freed) {
        s->is_being_freed = true;
        s->next_to_free = kv_lower_bound(&s->keys, NULL, 0);
    }
    count -= history_free_some(s->history, count);
    for (; count > 0 && s->next_to_free; count--) {
        struct kv_item *item = s->next_to_free;

        s->next_to_free = kv_next(item);
        if (!is_needed_by_locks(item)) {
            kv_remove_unaccounted(&s->keys, item);
        }
    }
    return count > 0;
}

bool state_is_being_freed(const struct state *s)
{
    return s->is_being_freed;
}

/* ---- What a transaction has changed ---- */

static void append_changed_rows(const struct state *s, struct state_rows *rows)
{
    const struct txn_run *r = s->running_txn;

    for (uint32_t i = 0; i < r->changes_count; i++) {
        const struct change *change = &r->changes[i];

        if (change->after) {
            rows_put_key(rows, change->after);
        } else {
            rows_delete_key(rows, change->before->key, change->before->key_size);
        }
    }
    for (uint32_t i = 0; i < r->undo_leases_count; i++) {
        const struct state_lease gone = {.id = r->undo_leases[i].id};
        const struct state_lease *lease = lease_find(&s->leases, gone.id);

        rows_set_lease(rows, lease ? lease : &gone);
    }
}

static void clear_last_deleted_keys(struct state *s, struct state_rows *rows)
{
    if (rows) {
        rows_update_tombstones(rows, &s->last_deleted_keys, false);
    }
    kv_map_done(&s->last_deleted_keys);
}

static void record_deleted_keys(struct state *s, struct state_rows *rows)
{
    clear_last_deleted_keys(s, rows);
    for (uint32_t i = 0; i < s->running_txn->changes_count; i++) {
        const struct change *change = &s->running_txn->changes[i];

        if (!change->after) { /* a key that was deleted twice is recorded once */
            (void)kv_insert_copy(&s->last_deleted_keys,
                                 &(struct state_kv){.key = change->before->key,
                                                    .key_size = change->before->key_size});
        }
    }
    if (rows) {
        rows_update_tombstones(rows, &s->last_deleted_keys, true);
    }
}

static void commit_new_revision(struct state *s, struct state_rows *rows)
{
    const struct txn_run *r = s->running_txn;

    s->revision++;
    if (s->feature_level < 2) {
        for (uint32_t i = 0; i < r->changes_count; i++) {
            change_done(&r->changes[i]);
        }
        return;
    }
    record_deleted_keys(s, rows);
    for (uint32_t i = 0; i < r->changes_count; i++) {
        history_add(s->history, &r->changes[i]);
        watch_set_notify(s->watches);
    }
    history_trim(s->history, s->history_bytes_max);
}

static void txn_apply(struct state *s, const struct state_command *c, struct state_result *r,
                      struct state_rows *rows, struct state_answer *answer)
{
    s->running_txn->is_log_entry = true;
    run_txn(s->running_txn, c, r, answer);
    if (rows) {
        append_changed_rows(s, rows);
    }
    if (s->running_txn->changes_count > 0) {
        commit_new_revision(s, rows);
    }
    r->revision = s->revision;
}

/* Raises the state to `level`. Leaving level 1 takes a revision that changes no key: the history
 * cannot begin with the revision before it, because level 1 does not record which keys a revision
 * deleted. */
static void raise_feature_level(struct state *s, unsigned level, struct state_rows *rows)
{
    if (s->feature_level == 1) {
        history_reset(s->history, ++s->revision);
    }
    s->feature_level = level;
    if (rows) {
        rows_put_level(rows, s->feature_level);
    }
}

/* ---- Entries ---- */

static void request_apply(struct state *s, const struct state_command *c, struct state_result *r,
                          struct state_rows *rows, struct state_answer *answer)
{
    const unsigned version = state_txn_version(c->txn, c->txn_size);

    if (version > s->feature_level) {
        raise_feature_level(s, version, rows);
        r->revision = s->revision;
    }
    if (c->request_id.origin_node == 0) {
        txn_apply(s, c, r, rows, answer);
        return;
    }
    switch (window_classify_request(&s->request_windows, &c->request_id, r)) {
    case WINDOW_REPEATED:
        return;
    case WINDOW_DROPPED:
        r->code = -RD_EUNKNOWN_OUTCOME;
        return;
    case WINDOW_INVALID:
        r->code = -RD_EINVALID;
        return;
    case WINDOW_NEW:
        break;
    }
    txn_apply(s, c, r, rows, answer);
    uint64_t floor = window_add_result(&s->request_windows, &c->request_id, r);
    if (rows) {
        rows_put_request_result(rows, &c->request_id, floor, r);
    }
}

void state_apply(struct state *s, uint64_t index, uint64_t term, const void *data, size_t size,
                 struct state_result *result, struct state_rows *rows, struct state_answer *answer)
{
    struct state_command c;
    struct state_result r = {.revision = s->revision, .index = index, .term = term};

    state_skip_entry(s, index, term);
    if (state_command_decode(data, size, &c)) {
        r.code = -RD_EINVALID;
    } else {
        request_apply(s, &c, &r, rows, answer);
    }
    *result = r;
}

uint64_t state_changed_lease_id(const struct state *s, uint32_t number)
{
    return number < s->running_txn->undo_leases_count ? s->running_txn->undo_leases[number].id : 0;
}

/* At level 1 the changes are already freed, and there are no lock candidates. */
bool state_next_changed_lock(const struct state *s, uint32_t *at, struct cursor *name)
{
    while (s->feature_level > 1 && *at < s->running_txn->changes_count) {
        const struct change *change = &s->running_txn->changes[(*at)++];
        const struct kv_item *item =
            candidate_prefix_size(change->before) ? change->before : change->after;
        uint16_t prefix_size = candidate_prefix_size(item);

        if (prefix_size) {
            *name = cursor_over(item->key, prefix_size - 1U);
            return true;
        }
    }
    return false;
}

bool state_key_was_just_deleted(const struct state *s, const void *key, size_t key_size)
{
    return kv_find(&s->last_deleted_keys, key, key_size) != NULL;
}

uint32_t state_examined_key_count(const struct state *s)
{
    return s->running_txn->keys_examined;
}

void state_skip_entry(struct state *s, uint64_t index, uint64_t term)
{
    rd_assert(index > s->index && !s->is_being_freed);
    rd_assert(term >= s->term);
    s->index = index;
    s->term = term;
    s->running_txn->changes_count = s->running_txn->undo_leases_count =
        s->running_txn->keys_examined = 0;
}

void state_forget_requests(struct state *s, uint32_t node, struct state_rows *rows)
{
    if (window_forget_node(&s->request_windows, node) && rows) {
        rows_delete_requests(rows, node);
    }
}

bool state_find_request_result(const struct state *s, const struct request_id *id,
                               struct state_result *result)
{
    return id->origin_node != 0 &&
           window_classify_request(&s->request_windows, id, result) == WINDOW_REPEATED;
}

/* ---- Reading ---- */

bool state_get(const struct state *s, const void *key, size_t key_size, struct state_kv *out)
{
    const struct kv_item *item = kv_find(&s->keys, key, key_size);

    if (item) {
        *out = kv_item_view(item);
    }
    return item != NULL;
}

/* Returns true if the item's key begins with `prefix`. An empty prefix may be NULL, which memcmp()
 * does not allow. */
static bool item_has_prefix(const struct kv_item *item, const void *prefix, size_t prefix_size)
{
    return item->key_size >= prefix_size &&
           (prefix_size == 0 || memcmp(item->key, prefix, prefix_size) == 0);
}

/* Passes the item to `cb`, unless it is an internal key. Returns false if `cb` wants no more
 * keys. */
static bool visit_item(const struct kv_item *item, state_kv_cb *cb, void *arg)
{
    const struct state_kv kv = kv_item_view(item);

    return kv_is_internal(item) || cb(arg, &kv);
}

void state_each_key(const struct state *s, const void *prefix, size_t prefix_size, const void *from,
                    size_t from_size, state_kv_cb *cb, void *arg)
{
    bool later = from_size > 0 && key_compare(from, from_size, prefix, prefix_size) > 0;
    struct kv_item *item = later ? kv_lower_bound(&s->keys, from, from_size)
                                 : kv_lower_bound(&s->keys, prefix, prefix_size);

    for (; item; item = kv_next(item)) {
        if (!item_has_prefix(item, prefix, prefix_size)) {
            return;
        }
        if (!visit_item(item, cb, arg)) {
            return;
        }
    }
}

void state_run_read_txn(const struct state *s, const void *txn, size_t size,
                        struct state_result *result, struct state_answer *answer)
{
    rd_assert(!s->is_being_freed);
    *result = (struct state_result){.revision = s->revision, .index = s->index, .term = s->term};
    s->running_txn->is_log_entry = false;
    run_txn(s->running_txn, &(struct state_command){.txn = txn, .txn_size = size}, result, answer);
}

const struct state_lease *state_find_lease(const struct state *s, uint64_t id)
{
    return lease_find(&s->leases, id);
}

const struct state_lease *state_lease_lower_bound(const struct state *s, uint64_t id)
{
    return lease_lower_bound(&s->leases, id);
}

void state_each_key_of_lease(const struct state *s, uint64_t id, state_kv_cb *cb, void *arg)
{
    state_each_lease_key_from(s, id, "", 0, cb, arg);
}

void state_each_lease_key_from(const struct state *s, uint64_t id, const void *from,
                               size_t from_size, state_kv_cb *cb, void *arg)
{
    for (struct kv_item *item = kv_first_leased_from_key(&s->keys, id, from, from_size); item;
         item = kv_next_leased(item)) {
        if (!visit_item(item, cb, arg)) {
            return;
        }
    }
}

uint64_t state_lease_count(const struct state *s)
{
    return s->leases.count;
}

bool state_first_lock_queue_from(const struct state *s, const void *name, size_t name_size,
                                 struct state_lock_queue *out)
{
    const struct queue_index_head head =
        queue_index_lower_bound(&s->keys.lock_queues, name, name_size);

    if (head.first_candidate) {
        *out = (struct state_lock_queue){
            .holder = kv_item_view(head.first_candidate),
            .name_size = (uint16_t)(candidate_prefix_size(head.first_candidate) - 1),
            .length = head.length};
    }
    return head.first_candidate != NULL;
}

struct state_lock_queue state_lock_queue(const struct state *s, const void *name, size_t name_size)
{
    struct state_lock_queue queue;
    bool is_found = state_first_lock_queue_from(s, name, name_size, &queue) &&
                    key_compare(queue.holder.key, queue.name_size, name, name_size) == 0;

    return is_found ? queue : (struct state_lock_queue){0};
}

static bool find_queue_neighbour(const struct state *s, const struct kv_item *item, bool is_ahead,
                                 struct state_kv *out)
{
    const struct kv_item *next = candidate_prefix_size(item)
                                     ? queue_index_neighbour(&s->keys.lock_queues, item, is_ahead)
                                     : NULL;

    if (next) {
        *out = kv_item_view(next);
    }
    return next != NULL;
}

bool state_candidate_before(const struct state *s, const void *key, size_t key_size,
                            struct state_kv *out)
{
    return find_queue_neighbour(s, kv_find(&s->keys, key, key_size), true, out);
}

bool state_candidate_after(const struct state *s, const void *key, size_t key_size,
                           struct state_kv *out)
{
    return find_queue_neighbour(s, kv_find(&s->keys, key, key_size), false, out);
}

uint64_t state_lock_queue_count(const struct state *s)
{
    return s->keys.lock_queues.count;
}

struct state_history_stats state_get_history_stats(const struct state *s)
{
    const struct history *h = s->history;

    return (struct state_history_stats){h->oldest_revision, h->end_change - h->first_change,
                                        h->bytes};
}

struct watch_set *state_watches(const struct state *s)
{
    return s->watches;
}

unsigned state_level(const struct state *s)
{
    return s->feature_level;
}

uint64_t state_revision(const struct state *s)
{
    return s->revision;
}

uint64_t state_applied_index(const struct state *s)
{
    return s->index;
}

uint64_t state_term(const struct state *s)
{
    return s->term;
}

uint64_t state_key_count(const struct state *s)
{
    return s->keys.count - kv_count_internal(&s->keys, NULL);
}

uint64_t state_digest(const struct state *s)
{
    uint64_t hash = hash64_mix(DIGEST_SEED, s->revision);

    hash = hash64_mix(hash, s->keys.digest);
    hash = hash64_mix(hash, s->request_windows.digest);
    /* Each of these is 0 at level 1. */
    return hash + (s->feature_level > 1 ? hash64_mix(DIGEST_SEED, s->feature_level) : 0) +
           s->leases.digest + s->last_deleted_keys.digest;
}

/* ---- After a loss of data ---- */

void state_skip_revisions(struct state *s, uint64_t revisions, struct state_rows *rows)
{
    rd_assert(revisions > 0 && watch_count(s->watches) == 0);
    s->revision += revisions;
    clear_last_deleted_keys(s, rows);
    history_reset(s->history, s->feature_level > 1 ? s->revision : 0);
}

void state_write_without_entry(struct state *s, const struct state_op *op, struct state_rows *rows)
{
    const struct state_kv kv = {.key = op->key,
                                .key_size = op->key_size,
                                .value = op->value,
                                .value_size = op->value_size,
                                .create_revision = s->revision,
                                .mod_revision = s->revision,
                                .version = 1,
                                .lease = op->lease};
    struct kv_item *old = kv_find(&s->keys, op->key, op->key_size);
    struct kv_item *item = op->type == STATE_OP_PUT ? kv_item_new(&kv) : NULL;

    kv_replace(&s->keys, old, item);
    kv_unref(old);
    if (rows && item) {
        rows_put_key(rows, item);
    } else if (rows) {
        rows_delete_key(rows, op->key, op->key_size);
    }
}

void state_forget_all_requests(struct state *s)
{
    window_set_done(&s->request_windows);
}

void state_append_lease_rows(const struct state *s, struct state_rows *rows)
{
    for (const struct state_lease *lease = lease_lower_bound(&s->leases, 0); lease;
         lease = lease_lower_bound(&s->leases, lease->id + 1)) {
        rows_set_lease(rows, lease);
    }
    if (s->feature_level > 1) {
        rows_put_level(rows, s->feature_level);
    }
}

void *state_export_rows_part(const struct state *s, void *position, size_t bytes,
                             struct state_rows *rows)
{
    struct kv_item *item = position;

    if (!item) {
        rows_update_tombstones(rows, &s->last_deleted_keys, true);
        item = kv_lower_bound(&s->keys, NULL, 0);
    }
    for (; item && rows->bytes.size < bytes; item = kv_next(item)) {
        rows_put_key(rows, item);
    }
    if (!item) {
        state_append_lease_rows(s, rows);
    }
    return item;
}

void state_export_rows(const struct state *s, struct state_rows *rows)
{
    (void)state_export_rows_part(s, NULL, SIZE_MAX, rows);
}

/* ---- Rebuilding ---- */

/* Remembers a loaded key if it has the highest mod_revision so far, because a later search among
 * millions of keys would stall the event loop. The list is kept sorted; these keys are few, and
 * come almost in order. */
static void track_newest_loaded_key(struct state *s, struct kv_item *item)
{
    const uint64_t newest =
        s->newest_loaded_keys.count ? s->newest_loaded_keys.items[0]->mod_revision : 0;

    if (item->mod_revision < newest) {
        return;
    }
    uint32_t at = item->mod_revision == newest ? s->newest_loaded_keys.count : 0;
    /* NOLINTNEXTLINE(bugprone-sizeof-expression): an array of pointers */
    struct kv_item **items =
        mem_grow(s->newest_loaded_keys.items, at, &s->newest_loaded_keys.capacity, sizeof *items);

    s->newest_loaded_keys.items = items;
    s->newest_loaded_keys.count = at + 1;
    for (; at > 0 &&
           key_compare(items[at - 1]->key, items[at - 1]->key_size, item->key, item->key_size) > 0;
         at--) {
        items[at] = items[at - 1];
    }
    items[at] = item;
}

static int load_key(struct state *s, const struct state_kv *kv)
{
    if (kv_find(&s->keys, kv->key, kv->key_size)) {
        return -RD_ECORRUPT;
    }
    struct kv_item *item = kv_item_new(kv);

    kv_replace(&s->keys, NULL, item);
    track_newest_loaded_key(s, item);
    return 0;
}

int state_load_row(struct state *s, const void *key, size_t key_size, const void *value,
                   size_t value_size)
{
    struct state_kv kv;
    struct state_lease lease;
    struct request_id id;
    struct state_result result;

    rd_assert(s->index == 0);
    if (rows_parse_key(key, key_size, value, value_size, &kv) == 0) {
        return load_key(s, &kv);
    }
    if (rows_parse_request(key, key_size, value, value_size, &id, &result) == 0) {
        return window_restore_result(&s->request_windows, &id, &result);
    }
    if (rows_parse_tombstone(key, key_size, value, value_size, &kv) == 0) {
        return kv_insert_copy(&s->last_deleted_keys, &kv);
    }
    if (rows_parse_lease(key, key_size, value, value_size, &lease) == 0 &&
        !lease_find(&s->leases, lease.id)) {
        lease_put(&s->leases, lease);
        return 0;
    }
    return s->feature_level == 1
               ? rows_parse_level(key, key_size, value, value_size, &s->feature_level)
               : -RD_ECORRUPT;
}

/* Rebuilds the history of the newest revision from the loaded rows, so that a client can always
 * watch from the revision that it has just read. Deletes come first, because the revision may have
 * put a deleted key again. saved_history_restore() usually replaces this with the true changes. */
static void rebuild_history(struct state *s)
{
    history_reset(s->history, s->revision);
    for (struct kv_item *item = kv_lower_bound(&s->last_deleted_keys, NULL, 0); item;
         item = kv_next(item)) {
        history_add(s->history, &(struct change){s->revision, kv_ref(item), NULL});
    }
    const bool has_puts = s->newest_loaded_keys.count > 0 &&
                          s->newest_loaded_keys.items[0]->mod_revision == s->revision;

    for (uint32_t i = 0; has_puts && i < s->newest_loaded_keys.count; i++) {
        history_add(s->history,
                    &(struct change){s->revision, NULL, kv_ref(s->newest_loaded_keys.items[i])});
    }
}

int state_finish_load(struct state *s, uint64_t index, uint64_t term, uint64_t revision,
                      uint64_t digest)
{
    rd_assert(s->index == 0);
    s->index = index;
    s->term = term;
    s->revision = revision;
    if (s->feature_level > 1) {
        rebuild_history(s);
    }
    mem_free(s->newest_loaded_keys.items);
    s->newest_loaded_keys = (typeof(s->newest_loaded_keys)){0};
    return state_digest(s) == digest ? 0 : -RD_ECORRUPT;
}
