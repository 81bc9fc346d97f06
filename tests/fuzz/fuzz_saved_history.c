/* A saved history, and a state that was loaded at one of its revisions. The input chooses the
 * state, and then has steps that change the bytes. Usually the checksums are corrected afterwards.
 * Asserted:
 *   - a refusal leaves the history as it was
 *   - a loaded history ends at the state's revision, takes memory in proportion to the bytes, and
 *     can be watched, saved and loaded again
 *   - without corrected checksums, each event is one that has happened, and no watch passes one. */
#include <endian.h>
#include <string.h>

#include "base/check.h"
#include "base/crc.h"
#include "core/state/saved_history.h"
#include "core/state/watch.h"
#include "load_rows.h"
#include "target.h"

enum { ENTRIES = 12, HEAD_SIZE = 57, VERSION_SIZE = 32, KEEP_SUMS = 0x80, COST_FACTOR = 8 };
enum { OVERFLOWS = 0x40, HAS_SUMMARY = 0x20, SHORT_HISTORY = 1000, PART_REVISION_SIZE = 8 };
enum { SET, INSERT, REMOVE, CUT, STEP_KINDS, STEP_SIZE = 4 };

static const struct saved_history_owner owner = {.cluster_id.bytes = {1}, .store_id.bytes = {2}};

/* Puts and deletes of four keys, of which two are contestants. */
static struct state *state_after(uint64_t entries, struct state_rows *rows)
{
    static const char *const keys[] = {"a", "b", "l/1", "m/1"};
    struct state *s = state_new();
    struct state_txn *txn = mem_alloc(sizeof *txn);
    struct state_result result;

    state_set_history_limit(s, UINT64_MAX);
    for (uint64_t index = 1; index <= entries; index++) {
        struct buf bytes = BUF_INIT, entry = BUF_INIT;

        state_txn_init(txn);
        txn->ops[0] = (struct state_op){.type = STATE_OP_GRANT, .lease = index, .ttl_s = 1};
        for (txn->ops_count = 1; txn->ops_count <= index % 4; txn->ops_count++) {
            uint64_t dice = hash64_mix(index, txn->ops_count);
            const char *key = keys[dice % 4];

            txn->ops[txn->ops_count] =
                (struct state_op){.type = dice / 4 % 3 ? STATE_OP_PUT : STATE_OP_DELETE,
                                  .key = (const uint8_t *)key,
                                  .key_size = (uint16_t)strlen(key),
                                  .value = (const uint8_t *)"value",
                                  .value_size = dice / 4 % 3 ? (uint32_t)index % 5 : 0,
                                  .lease = dice / 4 % 3 && key[1]};
        }
        rd_assert(state_txn_encode(txn, &bytes) == 0);
        state_command_encode(&(struct state_command){.quota_bytes = UINT64_MAX,
                                                     .txn = bytes.data,
                                                     .txn_size = bytes.size},
                             &entry);
        state_apply(s, index, 1, entry.data, entry.size, &result, rows, NULL);
        rd_assert(result.code == 0);
        buf_done(&bytes);
        buf_done(&entry);
    }
    mem_free(txn);
    return s;
}

/* What a node has before it loads its history: the rows of a checkpoint, and perhaps its
 * summary. */
static struct state *restarted(const struct state *old, struct state_rows *rows, bool has_summary)
{
    struct state *s = state_new();
    struct buf summary = BUF_INIT;

    state_set_history_limit(s, UINT64_MAX);
    state_rows_deduplicate(rows);
    rd_assert(load_rows(s, rows) == 0);
    rd_assert(state_finish_load(s, state_applied_index(old), 1, state_revision(old),
                                state_digest(old)) == 0);
    if (has_summary) {
        saved_encode_for_checkpoint(old, &summary);
        saved_history_restore(s, summary.data, summary.size, false);
    }
    buf_done(&summary);
    return s;
}

static void change_bytes(struct cursor *c, struct buf *file)
{
    uint8_t kind = cursor_u8(c) % STEP_KINDS;
    size_t at = cursor_u16(c) % file->size;
    uint8_t byte = cursor_u8(c);

    if (kind == INSERT) {
        buf_put_u8(file, 0);
        memmove(file->data + at + 1, file->data + at, file->size - at - 1);
    }
    if (kind == REMOVE) {
        memmove(file->data + at, file->data + at + 1, --file->size - at);
    } else if (kind == CUT) {
        file->size = at;
    } else {
        file->data[at] = byte;
    }
}

static void skip_summary(struct cursor *c)
{
    (void)cursor_u64(c);
    for (uint16_t left = cursor_u16(c); left > 0 && !c->has_overrun; left--) {
        (void)cursor_bytes(c, (size_t)cursor_u8(c) + PART_REVISION_SIZE);
    }
}

static void skip_revision(struct cursor *c, bool *is_at_remains)
{
    (void)cursor_bytes(c, *is_at_remains ? sizeof(uint64_t) : 0);
    uint32_t left = cursor_u32(c);

    if (left == UINT32_MAX) {
        skip_summary(c);
        *is_at_remains = true;
        return;
    }
    for (; left > 0 && !c->has_overrun; left--) {
        uint8_t flags = cursor_u8(c);

        (void)cursor_bytes(c, cursor_u16(c) + (flags & 2 ? sizeof(uint64_t) : 0));
        if (flags & 1) {
            (void)cursor_bytes(c, VERSION_SIZE);
            (void)cursor_bytes(c, cursor_u32(c));
        }
    }
}

static void correct_sums(struct buf *file)
{
    struct cursor c = cursor_over(file->data, file->size);
    uint32_t crc = 0;
    size_t from = 0;
    bool is_at_remains = false;

    for ((void)cursor_bytes(&c, HEAD_SIZE); cursor_bytes(&c, sizeof crc);
         skip_revision(&c, &is_at_remains)) {
        size_t at = file->size - c.left - sizeof crc;

        crc = crc32c(crc, file->data + from, at - from);
        memcpy(file->data + at, &(uint32_t){htole32(crc)}, sizeof crc);
        from = at + sizeof crc;
    }
}

static uint64_t mix_kv(uint64_t hash, const struct state_kv *kv)
{
    hash = hash64(hash64(hash, kv->key, kv->key_size), kv->value, kv->value_size);
    return hash64_mix(hash64_mix(hash, kv->mod_revision), kv->version);
}

/* A hash of all events from this revision on. */
static uint64_t events_from(const struct state *s, uint64_t revision)
{
    const struct key_span all = {(const uint8_t *)"", (const uint8_t *)"", 1, 1};
    struct watch *w = watch_open(state_watches(s),
                                 &(struct watch_options){.span = all, .start_revision = revision});
    uint64_t budget = UINT64_MAX, hash = 0;
    struct watch_event e;
    enum watch_read_result found;

    while ((found = watch_read(w, &budget, &e)) == WATCH_EVENT) {
        rd_assert(e.kv.mod_revision >= revision && e.kv.mod_revision <= state_revision(s));
        revision = e.kv.mod_revision;
        hash = mix_kv(mix_kv(hash, &e.kv), &e.previous);
    }
    rd_assert(found == WATCH_IDLE && watch_progress_revision(w) == state_revision(s));
    watch_close(w);
    return hash;
}

/* The revision of the first event. 0: there is none; UINT64_MAX: the watch is cancelled. */
static uint64_t first_event(const struct state *s, uint8_t letter, uint64_t start)
{
    const struct key_span span = {&letter, &(uint8_t){(uint8_t)(letter + 1)}, 1, 1};
    struct watch *w = watch_open(state_watches(s),
                                 &(struct watch_options){.span = span, .start_revision = start});
    struct watch_event e;
    enum watch_read_result found = watch_read(w, &(uint64_t){UINT64_MAX}, &e);

    watch_close(w);
    return found == WATCH_EVENT ? e.kv.mod_revision : found == WATCH_IDLE ? 0 : UINT64_MAX;
}

static void check_gaps(const struct state *s, const struct state *twin, bool is_true)
{
    for (const uint8_t *letter = (const uint8_t *)"abclm"; *letter; letter++) {
        for (uint64_t start = 1; start < state_get_history_stats(s).oldest_revision; start++) {
            uint64_t found = first_event(s, *letter, start);

            rd_assert(!is_true || found == UINT64_MAX ||
                      found == first_event(twin, *letter, start));
        }
    }
}

static void check_loaded(struct state *s, const struct state *twin, struct buf *file, bool is_true)
{
    const struct state_history_stats h = state_get_history_stats(s);
    uint64_t events = events_from(s, h.oldest_revision);

    rd_assert(h.oldest_revision > 0 && h.oldest_revision <= state_revision(s));
    rd_assert(h.bytes <= COST_FACTOR * file->size);
    rd_assert(!is_true || events == events_from(twin, h.oldest_revision));
    check_gaps(s, twin, is_true);
    file->size = 0;
    saved_history_encode(s, &owner, SIZE_MAX, file);
    rd_assert(!saved_history_load(s, &owner, file->data, file->size));
    rd_assert(state_get_history_stats(s).oldest_revision == h.oldest_revision &&
              events_from(s, h.oldest_revision) == events);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct cursor c = cursor_over(data, size);
    uint8_t first = cursor_u8(&c);
    struct state_rows rows = {0};
    struct state *writer = state_after(ENTRIES, NULL);
    struct state *twin = state_after(1 + first % (ENTRIES + 2U), &rows);
    struct state *s = restarted(twin, &rows, first & HAS_SUMMARY);
    const uint64_t oldest = state_get_history_stats(s).oldest_revision,
                   events = events_from(s, oldest);
    struct buf file = BUF_INIT;

    state_set_history_limit(writer, first & OVERFLOWS ? SHORT_HISTORY : UINT64_MAX);
    saved_history_encode(writer, &owner, SIZE_MAX, &file);
    while (c.left >= STEP_SIZE && file.size > 0) {
        change_bytes(&c, &file);
    }
    if (!(first & KEEP_SUMS)) {
        correct_sums(&file);
    }
    uint8_t *exact = mem_dup(file.data, file.size + !file.size); /* for AddressSanitizer */
    if (saved_history_load(s, &owner, exact, file.size)) {
        rd_assert(state_get_history_stats(s).oldest_revision == oldest &&
                  events_from(s, oldest) == events);
        check_gaps(s, twin, true);
    } else {
        check_loaded(s, twin, &file, first & KEEP_SUMS);
    }
    mem_free(exact);
    buf_done(&file);
    state_rows_done(&rows);
    state_free(writer);
    state_free(s);
    state_free(twin);
    return 0;
}
