#include "raftctl/keys/key_list.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/minmax.h"
#include "client/output.h"
#include "client/terminal.h"
#include "core/state/internal_keys.h"

enum { NAMES_MAX = 5, NAME_SIZE_MAX = 100 }; /* in messages */

static void put_shortened_key(const void *key, size_t size, struct buf *out)
{
    terminal_put_escaped(out, key, min_u64(size, NAME_SIZE_MAX));
    buf_put_str(out, size > NAME_SIZE_MAX ? "..." : "");
}

int key_list_add_error_location(const struct key_list *l, const struct key_item *item,
                                struct ctl_error *e)
{
    struct buf name = BUF_INIT;

    if (l->is_from_json) {
        put_shortened_key(item->key->data, item->key->size, &name);
        (void)ctl_fail(e, e->code, "key '%s': %s", buf_str(&name), e->message);
    } else {
        (void)ctl_fail(e, e->code, "line %" PRIu64 ": %s", item->position_in_file, e->message);
        e->input_line = item->position_in_file;
    }
    buf_done(&name);
    return e->code;
}

static int check_key_and_value(const struct buf *key, const struct buf *value, struct ctl_error *e)
{
    if (key->size == 0 || key->size > STATE_KEY_MAX) {
        return ctl_fail(e, -RD_EINVALID, "a key has 1 to %d bytes, not %zu", STATE_KEY_MAX,
                        key->size);
    }
    if (value->size > STATE_VALUE_MAX) {
        return ctl_fail(e, -RD_ETOO_LARGE, "a value has at most 1 MiB, not %zu bytes", value->size);
    }
    if (is_internal_key(key->data, key->size)) {
        return ctl_fail(e, -RD_EINVALID,
                        "keys that begin with a zero byte and raftd/ are raftd's own");
    }
    return 0;
}

static uint64_t item_size(const struct key_item *item)
{
    return item->key->size + item->value->size + STATE_KEY_COST;
}

static void item_done(const struct key_item *item)
{
    blob_unref(item->key);
    blob_unref(item->value);
}

int key_list_add(struct key_list *l, const struct buf *key, const struct buf *value, uint64_t place,
                 struct ctl_error *e)
{
    const struct key_item item = {.key = blob_copy(key->data, key->size),
                                  .value = blob_copy(value->data, value->size),
                                  .position_in_file = place,
                                  .occurrences = 1};
    const int code =
        check_key_and_value(key, value, e) ? key_list_add_error_location(l, &item, e) : 0;

    if (code == 0) {
        l->items = mem_grow(l->items, l->count, &l->capacity, sizeof *l->items);
        l->items[l->count++] = item;
        l->quota_bytes += item_size(&item);
        return 0;
    }
    item_done(&item);
    return key_list_reject_key(l, place, e);
}

int key_list_reject_key(struct key_list *l, uint64_t place, struct ctl_error *e)
{
    if (l->skips_invalid_keys) {
        ctl_warn("import", "skipped %s", e->message);
        l->rejected_count++;
        return 0;
    }
    (void)ctl_fail(e, e->code, "%s; nothing was imported. --force skips such keys", e->message);
    e->input_line = l->is_from_json ? 0 : place;
    return e->code;
}

void key_list_skip_leased(struct key_list *l, const void *key, size_t key_size, uint64_t times)
{
    if (l->skipped_leased_count < NAMES_MAX) {
        buf_put_str(&l->skipped_leased_names, l->skipped_leased_count ? ", " : "");
        put_shortened_key(key, key_size, &l->skipped_leased_names);
    } else if (l->skipped_leased_count == NAMES_MAX) {
        buf_put_str(&l->skipped_leased_names, ", ...");
    }
    l->skipped_leased_count += times;
}

/* ---- Dropping items ---- */

static int compare_key_blobs(const struct blob *a, const struct blob *b)
{
    return key_compare(a->data, a->size, b->data, b->size);
}

static int compare_by_position(const void *left, const void *right)
{
    const struct key_item *a = left, *b = right;

    return (a->position_in_file > b->position_in_file) -
           (a->position_in_file < b->position_in_file);
}

static int compare_by_key(const void *left, const void *right)
{
    const struct key_item *a = left, *b = right;
    int order = compare_key_blobs(a->key, b->key);

    return order ? order : compare_by_position(a, b);
}

void key_list_drop_finished(struct key_list *l)
{
    uint32_t kept = 0;

    for (uint32_t k = 0; k < l->count; k++) {
        if (l->items[k].occurrences) {
            l->items[kept++] = l->items[k];
        } else {
            l->quota_bytes -= item_size(&l->items[k]);
            item_done(&l->items[k]);
        }
    }
    l->count = kept;
}

void key_list_drop_repeated(struct key_list *l)
{
    if (l->count < 2) {
        return;
    }
    qsort(l->items, l->count, sizeof *l->items, compare_by_key);
    for (struct key_item *item = l->items + 1; item < l->items + l->count; item++) {
        if (compare_key_blobs(item[-1].key, item->key) == 0) {
            item->occurrences += item[-1].occurrences;
            item[-1].occurrences = 0;
        }
    }
    qsort(l->items, l->count, sizeof *l->items, compare_by_position);
    key_list_drop_finished(l);
}

void key_list_done(struct key_list *l)
{
    for (uint32_t k = 0; k < l->count; k++) {
        item_done(&l->items[k]);
    }
    mem_free(l->items);
    buf_done(&l->skipped_leased_names);
}
