#include "core/state/image.h"

#include "base/mem.h"
#include "core/state/internal.h"
#include "core/state/rows.h"
#include "core/state/stream.h"

struct image {
    struct kv_item **keys; /* holds a reference to each key from `next` on */
    uint64_t next, count;
    struct state_rows rows; /* at first all other rows, then those of the latest key */
    uint32_t rows_read;
};

struct image *image_new(const struct state *s, uint64_t *digest)
{
    struct image *image = mem_zalloc(sizeof *image);
    struct state without_requests = *s;

    rd_assert(!s->is_being_freed);
    /* NOLINTNEXTLINE(bugprone-sizeof-expression): an array of pointers */
    image->keys = mem_alloc((s->map.count + 1) * sizeof *image->keys);
    for (struct kv_item *item = kv_lower_bound(&s->map, NULL, 0); item; item = kv_next(item)) {
        image->keys[image->count++] = kv_ref(item);
    }
    rows_set_deleted(&image->rows, &s->deleted, true);
    state_lease_rows(s, &image->rows);
    window_set_init(&without_requests.windows);
    *digest = state_digest(&without_requests);
    return image;
}

/* Returns the next row of the image, or NULL after the last one. */
static const struct state_row *next_row(struct image *image)
{
    if (image->rows_read == image->rows.count && image->next < image->count) {
        state_rows_clear(&image->rows);
        image->rows_read = 0;
        rows_put_key(&image->rows, image->keys[image->next]);
        kv_unref(image->keys[image->next++]);
    }
    return image->rows_read < image->rows.count ? &image->rows.rows[image->rows_read++] : NULL;
}

bool image_read(struct image *image, size_t bytes, struct buf *out)
{
    for (const size_t end = out->size + bytes; out->size < end;) {
        const struct state_row *row = next_row(image);
        const uint8_t *data = image->rows.bytes.data;

        if (!row) {
            return false;
        }
        stream_put_row(out, data + row->key_at, row->key_size, data + row->value_at,
                       row->value_size);
    }
    return true;
}

void image_free(struct image *image)
{
    while (image->next < image->count) {
        kv_unref(image->keys[image->next++]);
    }
    mem_free(image->keys);
    state_rows_done(&image->rows);
    mem_free(image);
}
