/* A journal of four pages. The input has the position and the shape that LMDB records, and then
 * steps: write some blocks of a batch, or change a byte and usually correct the sum of its block.
 * Asserted:
 *   - the file is refused with a reason and the offset of a block, or replayed
 *   - a replay gives a tail that LMDB can take, and that leads to the reported shape
 *   - a second replay from the new position finds nothing, and the next start accepts the file. */
#include <endian.h>
#include <string.h>

#include "base/check.h"
#include "base/crc.h"
#include "store/ring.h"
#include "target.h"

enum { PAGES = 4, BLOCK = STORE_RING_BLOCK, SUM_SIZE = 4, ENTRIES_MAX = 3, SIZE_UNIT = 19 };
enum { CHANGE = 1, KEEP_SUM = 2, HARD = 4, TORN = 8 }; /* bits of a step's first byte */

static uint8_t file[PAGES * STORE_RING_PAGE];
static const struct store_ring ring = {{.bytes = {1}}, file, PAGES};

static uint8_t small(struct cursor *c)
{
    return cursor_u8(c) % 8;
}

static void change_byte(struct cursor *c, uint8_t step)
{
    uint8_t *block = file + (size_t)cursor_u8(c) * BLOCK % sizeof file;
    size_t at = cursor_u16(c) % BLOCK;

    block[at] = cursor_u8(c);
    if (!(step & KEEP_SUM)) {
        uint32_t sum = crc32c(0, ring.store_id.bytes, sizeof ring.store_id.bytes);

        sum = htole32(crc32c(sum, block + SUM_SIZE, BLOCK - SUM_SIZE));
        memcpy(block, &sum, SUM_SIZE);
    }
}

static void encode_batch(struct cursor *c, uint8_t step, uint64_t number, struct buf *pages)
{
    static const uint8_t payload[UINT8_MAX * SIZE_UNIT] = {1, 2, 3};
    struct raft_entry entries[ENTRIES_MAX];
    struct store_batch batch = {
        .has_hard_state = step & HARD, .cluster.bytes = {1}, .entries = entries};

    batch.term = small(c);
    batch.vote = small(c);
    batch.first_index = small(c);
    batch.entries_count = small(c) % (ENTRIES_MAX + 1U);
    for (uint32_t i = 0; i < batch.entries_count; i++) {
        entries[i] = (struct raft_entry){
            .index = batch.first_index + i, .term = small(c), .type = RAFT_ENTRY_COMMAND};
        entries[i].data = blob_copy(payload, (size_t)cursor_u8(c) * SIZE_UNIT);
    }
    store_ring_encode(&ring.store_id, number, &batch, pages);
    for (uint32_t i = 0; i < batch.entries_count; i++) {
        blob_unref(entries[i].data);
    }
}

static void write_batch(struct cursor *c, uint8_t step, struct store_journal_position *at)
{
    struct buf pages = BUF_INIT;
    uint32_t lost = step & TORN ? cursor_u32(c) : 0;

    encode_batch(c, step, at->next_batch++, &pages);
    for (size_t i = 0; i < pages.size / BLOCK; i++) {
        if (!(lost >> i & 1)) {
            memcpy(file + (at->next_page * STORE_RING_PAGE + i * BLOCK) % sizeof file,
                   pages.data + i * BLOCK, BLOCK);
        }
    }
    at->next_page += (uint32_t)(pages.size / STORE_RING_PAGE);
    buf_done(&pages);
}

static void check_replay(struct store_log_shape shape, const struct store_replay *r)
{
    const struct store_batch batch = store_tail_as_batch(&r->tail);
    struct store_replay again = {.position = r->position, .log_shape = r->log_shape};

    rd_assert(!store_shape_advance(&shape, &batch) && shape.last_index == r->log_shape.last_index);
    rd_assert(shape.hard_state.term == r->log_shape.hard_state.term &&
              shape.hard_state.vote == r->log_shape.hard_state.vote);
    rd_assert(r->position.next_page < PAGES);
    rd_assert(!store_ring_replay(&ring, &again) &&
              again.position.next_batch == r->position.next_batch);
    again.position.next_batch += STORE_RING_GAP;
    rd_assert(!store_ring_check_no_replay(&ring, &again) && again.is_intact == r->is_intact);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct cursor c = cursor_over(data, size);
    struct store_journal_position next = {.journal_pages = PAGES, .next_batch = 1};
    struct store_replay r = {.position = next};

    r.position.next_batch += small(&c);
    r.position.last_batch_in_lmdb = small(&c) % r.position.next_batch;
    r.position.next_page = small(&c) % PAGES;
    r.log_shape.hard_state.term = small(&c);
    r.log_shape.hard_state.vote = small(&c);
    r.log_shape.base_index = small(&c);
    r.log_shape.last_index = r.log_shape.base_index + small(&c);
    memset(file, 0, sizeof file);
    while (c.left > 0 && !c.has_overrun) {
        uint8_t step = cursor_u8(&c);

        if (step & CHANGE) {
            change_byte(&c, step);
        } else {
            write_batch(&c, step, &next);
        }
    }
    const struct store_log_shape before = r.log_shape;
    const char *why = store_ring_replay(&ring, &r);
    if (why) {
        rd_assert(*why && r.bad_block_offset < sizeof file && r.bad_block_offset % BLOCK == 0);
    } else {
        check_replay(before, &r);
    }
    store_tail_done(&r.tail);
    return 0;
}
