#include "core/state/image.h"

#include "base/mem.h"
#include "core/state/internal.h"
#include "core/state/rows.h"
#include "core/state/stream.h"

struct state_image {
    struct kv_item **keys; /* holds a reference to each key from `next_key_index` on */
    uint64_t next_key_index, keys_count;
    struct state_rows rows; /* at first all other rows, then those of the latest key */
    uint32_t rows_read;
};

struct state_image *image_new(const struct state *s, uint64_t *digest)
{
    struct state_image *image = mem_zalloc(sizeof *image);
    struct state without_requests = *s;

    rd_assert(!s->is_being_freed);
    /* NOLINTNEXTLINE(bugprone-sizeof-expression): an array of pointers */
    image->keys = mem_alloc((s->keys.count + 1) * sizeof *image->keys);
    for (struct kv_item *item = kv_lower_bound(&s->keys, NULL, 0); item; item = kv_next(item)) {
        image->keys[image->keys_count++] = kv_ref(item);
    }
    rows_update_tombstones(&image->rows, &s->last_deleted_keys, true);
    state_append_lease_rows(s, &image->rows);
    window_set_init(&without_requests.request_windows);
    *digest = state_digest(&without_requests);
    return image;
}

/* Returns the next row of the image, or NULL after the last one. */
static const struct state_row *next_row(struct state_image *image)
{
    if (image->rows_read == image->rows.count && image->next_key_index < image->keys_count) {
        state_rows_clear(&image->rows);
        image->rows_read = 0;
        rows_put_key(&image->rows, image->keys[image->next_key_index]);
        kv_unref(image->keys[image->next_key_index++]);
    }
    return image->rows_read < image->rows.count ? &image->rows.rows[image->rows_read++] : NULL;
}

bool image_read_rows(struct state_image *image, size_t bytes, struct buf *out)
{
    for (const size_t end = out->size + bytes; out->size < end;) {
        const struct state_row *row = next_row(image);
        const uint8_t *data = image->rows.bytes.data;

        if (!row) {
            return false;
        }
        stream_put_row(out, data + row->key_offset, row->key_size, data + row->value_offset,
                       row->value_size);
    }
    return true;
}

void image_free(struct state_image *image)
{
    while (image->next_key_index < image->keys_count) {
        kv_unref(image->keys[image->next_key_index++]);
    }
    mem_free(image->keys);
    state_rows_done(&image->rows);
    mem_free(image);
}
