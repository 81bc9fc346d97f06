#include "store/ring.h"

#include <string.h>

#include "base/crc.h"
#include "base/minmax.h"

enum {
    BLOCK = STORE_RING_BLOCK,
    HEAD = 16,
    CONTENT = BLOCK - HEAD,
    PAGE_BLOCKS = STORE_RING_PAGE / BLOCK,
    PAGE_CONTENT = PAGE_BLOCKS * CONTENT,
    BATCH_HEAD = 16,
    HAS_HARD = 1,
    FILE_SYSTEM_PART = 32,
    /* A first start has to fill the file with zeros. A larger existing file is still replayed. */
    NEW_PAGES_MAX = 1024,
};

static const char later_batch[] =
    "it has a later batch than expected: a write was lost, or data.mdb is an older copy";

static uint32_t block_checksum(const struct uuid *store, const uint8_t *block)
{
    return crc32c(crc32c(0, store->bytes, sizeof store->bytes), block + 4, BLOCK - 4);
}

uint32_t store_ring_size_in_pages(uint64_t file_system_bytes)
{
    uint64_t pages = file_system_bytes / FILE_SYSTEM_PART / STORE_RING_PAGE;

    pages = max_u64(pages, STORE_RING_PAGES_MIN);
    return (uint32_t)min_u64(pages, NEW_PAGES_MAX);
}

/* ---- Writing ---- */

uint64_t store_ring_pages_for_batch(const struct store_batch *batch)
{
    uint64_t size = BATCH_HEAD + (batch->has_hard_state ? STORE_HARD_SIZE : 0);

    for (uint32_t i = 0; i < batch->entries_count; i++) {
        size += sizeof(uint32_t) + store_record_entry_size(&batch->entries[i]);
    }
    return (size + PAGE_CONTENT - 1) / PAGE_CONTENT;
}

/* Appends the encoded content of a batch to `out`, which must already have space for it. */
static void encode_batch_content(const struct store_batch *batch, struct buf *out)
{
    const struct store_hard_state hard = store_batch_hard_state(batch);

    buf_put_u32(out, batch->has_hard_state ? HAS_HARD : 0);
    if (batch->has_hard_state) {
        store_record_put_hard_state(&hard, out->data + out->size);
        out->size += STORE_HARD_SIZE;
    }
    buf_put_u64(out, batch->first_index);
    buf_put_u32(out, batch->entries_count);
    for (uint32_t i = 0; i < batch->entries_count; i++) {
        size_t size = store_record_entry_size(&batch->entries[i]);

        buf_put_u32(out, (uint32_t)size);
        store_record_put_entry(&batch->entries[i], out->data + out->size);
        out->size += size;
    }
}

/* Encodes the content first, and then spreads it over the blocks in place, from the last block to
 * the first. */
void store_ring_encode(const struct uuid *store, uint64_t number, const struct store_batch *batch,
                       struct buf *out)
{
    size_t blocks = store_ring_pages_for_batch(batch) * PAGE_BLOCKS;

    out->size = 0;
    buf_reserve(out, blocks * BLOCK);
    encode_batch_content(batch, out);
    memset(out->data + out->size, 0, blocks * CONTENT - out->size);
    for (size_t i = blocks; i-- > 0;) {
        memmove(out->data + i * BLOCK + HEAD, out->data + i * CONTENT, CONTENT);
        out->size = i * BLOCK + 4;
        buf_put_u16(out, (uint16_t)i);
        buf_put_u16(out, (uint16_t)blocks);
        buf_put_u64(out, number);
        out->size = i * BLOCK;
        buf_put_u32(out, block_checksum(store, out->data + i * BLOCK));
    }
    out->size = blocks * BLOCK;
}

/* ---- Blocks ---- */

struct block_header {
    uint64_t offset;
    bool is_damaged;
    uint16_t index_in_batch, blocks_in_batch;
    uint64_t batch_number; /* 0: it was never written */
};

static struct block_header read_block_header(const struct store_ring *ring, uint64_t at)
{
    static const uint8_t zeros[BLOCK];
    struct block_header b = {.offset = at % ((uint64_t)ring->page_count * PAGE_BLOCKS) * BLOCK};
    const uint8_t *bytes = ring->bytes + b.offset;
    struct cursor c = cursor_over(bytes, HEAD);

    if (memcmp(bytes, zeros, BLOCK) != 0) {
        b.is_damaged = cursor_u32(&c) != block_checksum(&ring->store_id, bytes);
        b.index_in_batch = cursor_u16(&c);
        b.blocks_in_batch = cursor_u16(&c);
        b.batch_number = cursor_u64(&c);
    }
    return b;
}

/* Returns the highest batch number in the journal, and sets `r->is_intact`. A damaged block is no
 * error here, because damage matters only where a batch is expected. */
static uint64_t scan_highest_batch(const struct store_ring *ring, struct store_replay *r)
{
    uint64_t highest = 0;

    r->is_intact = true;
    for (uint64_t at = 0; at < (uint64_t)ring->page_count * PAGE_BLOCKS; at++) {
        const struct block_header b = read_block_header(ring, at);

        r->is_intact = r->is_intact && !b.is_damaged;
        if (!b.is_damaged && b.batch_number > highest) {
            highest = b.batch_number;
            r->bad_block_offset = b.offset;
        }
    }
    return highest;
}

/* Collects the content of the next expected batch into `content`. That stays empty if one of the
 * blocks is older, because the batch was then never acknowledged. Returns NULL, or what is
 * wrong. */
static const char *gather_batch(const struct store_ring *ring, struct store_replay *r,
                                struct buf *content)
{
    uint64_t start = (uint64_t)r->position.next_page * PAGE_BLOCKS;
    const struct block_header first = read_block_header(ring, start);
    uint32_t count = first.batch_number == r->position.next_batch && first.blocks_in_batch
                         ? first.blocks_in_batch
                         : 1;

    for (uint32_t i = 0; i < count; i++) {
        const struct block_header b = read_block_header(ring, start + i);

        r->bad_block_offset = b.offset;
        if (b.is_damaged || b.batch_number > r->position.next_batch) {
            return b.is_damaged ? "the checksum of a block differs" : later_batch;
        }
        if (b.batch_number < r->position.next_batch) {
            continue;
        }
        if (b.index_in_batch != i || b.blocks_in_batch != count || count % PAGE_BLOCKS) {
            return "a block is in the wrong place";
        }
        buf_put(content, ring->bytes + b.offset + HEAD, CONTENT);
    }
    r->bad_block_offset = first.offset;
    content->size = content->size == (size_t)count * CONTENT ? content->size : 0;
    return NULL;
}

/* ---- Batches ---- */

static const char *merge_into_tail(struct store_replay *r, const struct store_batch *part)
{
    const char *why = store_shape_advance(&r->log_shape, part);

    if (!why) {
        store_tail_add(&r->tail, part);
    }
    return why;
}

static const char *replay_hard_state(struct store_replay *r, struct cursor *c)
{
    struct store_batch part = {0};
    struct store_hard_state hard = {0};
    const char *why =
        store_record_get_hard_state(cursor_bytes(c, STORE_HARD_SIZE), STORE_HARD_SIZE, &hard);

    store_batch_set_hard_state(&part, hard);
    return why ? why : merge_into_tail(r, &part);
}

static const char *replay_entry(struct store_replay *r, struct cursor *c, raft_index index)
{
    struct store_entry_view view;
    uint32_t size = cursor_u32(c);
    const uint8_t *record = cursor_bytes(c, size);
    const char *why = c->has_overrun ? "an entry is longer than its batch"
                                     : store_record_get_entry(index, record, size, &view);

    if (why) {
        return why;
    }
    const struct raft_entry entry = store_record_view_to_entry(index, &view);
    why = merge_into_tail(
        r, &(struct store_batch){.first_index = index, .entries = &entry, .entries_count = 1});
    blob_unref(entry.data);
    return why;
}

static const char *replay_batch(struct store_replay *r, const struct buf *content)
{
    struct cursor c = cursor_over(content->data, content->size);
    uint32_t flags = cursor_u32(&c);
    const char *why = flags == HAS_HARD ? replay_hard_state(r, &c) : NULL;
    raft_index first = cursor_u64(&c);
    uint32_t count = cursor_u32(&c);

    if (flags > HAS_HARD || (first && !count)) {
        return "the head of a batch is not valid";
    }
    for (uint32_t i = 0; !why && i < count; i++) {
        why = replay_entry(r, &c, first + i);
    }
    r->position.next_batch++;
    r->position.next_page = (r->position.next_page + (uint32_t)(content->size / PAGE_CONTENT)) %
                            r->position.journal_pages;
    return why;
}

const char *store_ring_replay(const struct store_ring *ring, struct store_replay *r)
{
    struct buf content = BUF_INIT;
    const char *why = NULL;

    if (ring->page_count == 0 || ring->page_count != r->position.journal_pages) {
        return "it is missing, or does not have the size that data.mdb has recorded";
    }
    do {
        content.size = 0;
        why = gather_batch(ring, r, &content);
        why = why || content.size == 0 ? why : replay_batch(r, &content);
    } while (!why && content.size > 0);
    buf_done(&content);
    if (why) {
        return why;
    }
    uint64_t highest = scan_highest_batch(ring, r);
    if (highest > r->position.next_batch) {
        return later_batch;
    }
    return highest < r->position.last_batch_in_lmdb ? "it is an older copy than data.mdb" : NULL;
}

const char *store_ring_check_no_replay(const struct store_ring *ring, struct store_replay *r)
{
    uint64_t highest = scan_highest_batch(ring, r);

    return highest > 0 && highest >= r->position.next_batch ? later_batch : NULL;
}
