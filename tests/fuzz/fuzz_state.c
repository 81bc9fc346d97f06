/* The state: a snapshot or a backup, then entries. The input is a byte of flags. With
 * FROM_STREAM pieces follow (u16 size, bytes: head, rows..., tail), up to an empty one; then
 * operations. With MAKE_RIGHT the checksum of the head and the tail are corrected. Asserted:
 *   - pieces are read, or refused with -RD_ECORRUPT; what was read is written as the same bytes
 *   - keys come in order, within the limits, and their sums are state_bytes() and state_key_count()
 *   - a state that is built from the rows has the same digest, and gives the same results from
 *     then on
 *   - a refused entry changes only the index, and its code is one of those in state.h
 *   - a request in the window keeps its first result
 *   - a read changes nothing. */
#include <endian.h>
#include <string.h>

#include "base/buf.h"
#include "base/check.h"
#include "base/crc.h"
#include "base/err.h"
#include "base/minmax.h"
#include "core/state/answer.h"
#include "core/state/rows.h"
#include "core/state/state.h"
#include "core/state/stream.h"
#include "load_rows.h"
#include "target.h"

enum {
    FROM_STREAM = 1,
    MAKE_RIGHT = 128,
    VERSION_2 = 64, /* in the byte that chooses an operation */
    SUM_SIZE = 4,
    FORGOTTEN_MAX = 2 /* each gives 4,096 rows */
};

struct world {
    struct state *state, *twin; /* the second one was built from rows */
    struct state_rows rows;     /* all rows so far */
    struct buf last;            /* the last built transaction; the next one may nest it */
    uint64_t index, term;
    unsigned forgotten;
};

/* ---- Reading the state ---- */

struct sums {
    uint64_t keys, bytes;
    uint8_t last[STATE_KEY_MAX];
    size_t last_size;
};

static bool sum_up(void *arg, const struct state_kv *kv)
{
    struct sums *sums = arg;
    size_t both = min_u64(kv->key_size, sums->last_size);

    rd_assert(kv->key_size > 0 && kv->key_size <= STATE_KEY_MAX);
    rd_assert(kv->value_size <= STATE_VALUE_MAX);
    int order = memcmp(sums->last, kv->key, both);
    rd_assert(order < 0 || (order == 0 && sums->last_size < kv->key_size));
    memcpy(sums->last, kv->key, kv->key_size);
    sums->last_size = kv->key_size;
    sums->keys++;
    sums->bytes += kv->key_size + kv->value_size + STATE_KEY_COST;
    return true;
}

static void check_sums(const struct state *s)
{
    struct sums sums = {.bytes = state_lease_count(s) * STATE_LEASE_COST};

    state_each_key(s, NULL, 0, NULL, 0, sum_up, &sums);
    rd_assert(sums.keys == state_key_count(s) && sums.bytes == state_bytes(s));
}

/* ---- From rows ---- */

static struct state *rebuild(const struct world *w)
{
    struct state *s = state_new();

    rd_assert(load_rows(s, &w->rows) == 0);
    rd_assert(state_finish_load(s, w->index, w->term, state_revision(w->state),
                                state_digest(w->state)) == 0);
    return s;
}

/* As in the store: the last row of each key, without deleted ones. */
static void store_rows(struct state_rows *rows)
{
    struct state_rows kept = {0};

    state_rows_deduplicate(rows);
    for (uint32_t i = 0; i < rows->count; i++) {
        const struct state_row *row = &rows->rows[i];
        if (!row->deleted) {
            state_rows_put(&kept, rows->bytes.data + row->key_offset, row->key_size,
                           rows->bytes.data + row->value_offset, row->value_size);
        }
    }
    state_rows_done(rows);
    *rows = kept;
}

static void renew_twin(struct world *w)
{
    store_rows(&w->rows);
    state_free(w->twin);
    w->twin = rebuild(w);
    check_sums(w->twin);
    rd_assert(state_key_count(w->twin) == state_key_count(w->state) &&
              state_bytes(w->twin) == state_bytes(w->state));
}

/* ---- From a stream ---- */

static int take_row(void *arg, const void *key, size_t key_size, const void *value,
                    size_t value_size)
{
    struct world *w = arg;
    int code = state_load_row(w->state, key, key_size, value, value_size);

    rd_assert(code == 0 || code == -RD_ECORRUPT);
    if (code == 0) {
        state_rows_put(&w->rows, key, key_size, value, value_size);
    }
    return code;
}

static void same_bytes(struct buf *b, const uint8_t *data, size_t size)
{
    rd_assert(b->size == size && (size == 0 || memcmp(b->data, data, size) == 0));
    buf_done(b);
}

static void try_origin(const uint8_t *data, size_t size)
{
    struct backup_origin origin;
    struct buf again = BUF_INIT;

    int code = stream_parse_backup_origin(data, size, &origin);
    rd_assert(code == 0 || code == -RD_ECORRUPT);
    if (code == 0) {
        stream_put_backup_origin(&again, &origin);
        same_bytes(&again, data, size);
    }
}

static bool take_head(const uint8_t *data, size_t size, struct stream_head *head)
{
    struct buf again = BUF_INIT;

    int code = stream_parse_head(data, size, head);
    rd_assert(code == 0 || code == -RD_ECORRUPT);
    if (code == 0) {
        stream_put_head(&again, head);
        same_bytes(&again, data, size);
    }
    return code == 0;
}

static void write_row_again(struct buf *out, const uint8_t *piece, size_t size)
{
    struct cursor c = cursor_over(piece, size);

    while (c.left > 0) {
        size_t key_size = cursor_u16(&c);
        size_t value_size = cursor_u32(&c);
        const uint8_t *key = cursor_bytes(&c, key_size);
        stream_put_row(out, key, key_size, cursor_bytes(&c, value_size), value_size);
    }
}

static bool take_rows(struct world *w, const uint8_t *data, size_t size)
{
    struct buf again = BUF_INIT;

    if (stream_each_row(data, size, take_row, w)) {
        return false;
    }
    write_row_again(&again, data, size);
    same_bytes(&again, data, size);
    return true;
}

static void make_head_right(uint8_t *head, size_t size)
{
    if (size > SUM_SIZE) {
        uint32_t sum = htole32(crc32c(0, head, size - SUM_SIZE));
        memcpy(head + size - SUM_SIZE, &sum, sizeof sum);
    }
}

/* false: it is refused, and so is everything after it. */
static bool take_pieces(struct world *w, struct cursor *c, bool make_right)
{
    struct stream_head head = {0};
    uint64_t received = 0, count = 0;
    bool good = true;

    for (size_t size = cursor_u16(c); good && size > 0; size = cursor_u16(c)) {
        size = min_u64(size, c->left);
        uint8_t *piece = mem_dup(cursor_bytes(c, size), size);
        try_origin(piece, size);
        if (count == 0 && make_right) {
            make_head_right(piece, size);
        }
        good = count == 0 ? take_head(piece, size, &head) : take_rows(w, piece, size);
        received += size;
        count++;
        mem_free(piece);
    }
    if (!good || count == 0 || head.term > UINT64_MAX - UINT8_MAX ||
        head.index > UINT64_MAX - UINT16_MAX) {
        return false;
    }
    struct buf tail = BUF_INIT;
    stream_put_tail(&tail, received);
    rd_assert(stream_check_tail(tail.data, tail.size, received) == 0);
    rd_assert(stream_check_tail(tail.data, tail.size, received + 1) == -RD_ECORRUPT);
    buf_done(&tail);
    w->index = head.index;
    w->term = head.term;
    if (state_finish_load(w->state, head.index, head.term, head.revision, head.digest)) {
        rd_assert(state_digest(w->state) != head.digest);
        return make_right; /* now the right digest is known */
    }
    rd_assert(state_digest(w->state) == head.digest);
    return true;
}

/* ---- Entries ---- */

static bool is_documented(int code, unsigned level)
{
    if (code == -RD_ENO_LEASE || code == -RD_ELEASE_EXISTS || code == -RD_ENOT_FOUND ||
        code == -RD_ETOO_LARGE || code == -RD_ECOMPACTED || code == -RD_EFUTURE) {
        return level >= 2;
    }
    return code == 0 || code == -RD_ECONFLICT || code == -RD_ESTALE_FENCE ||
           code == -RD_ENO_SPACE || code == -RD_EINVALID || code == -RD_EUNKNOWN_OUTCOME;
}

static void check_result(const struct world *w, const struct state_result *r, uint64_t revision)
{
    rd_assert(is_documented(r->code, state_level(w->state)) && (r->code == 0 || !r->succeeded));
    rd_assert(r->is_duplicate || (r->index == w->index && r->term == w->term));
    rd_assert(state_revision(w->state) == revision ||
              (r->code == 0 && !r->is_duplicate && state_revision(w->state) == revision + 1));
    rd_assert(r->is_duplicate || r->revision == state_revision(w->state));
}

static void same_result(const struct state_result *a, const struct state_result *b)
{
    rd_assert(a->code == b->code && a->is_duplicate == b->is_duplicate &&
              a->succeeded == b->succeeded && a->revision == b->revision && a->index == b->index &&
              a->term == b->term && a->actual == b->actual && a->deleted == b->deleted);
}

static void apply(struct world *w, const void *data, size_t size)
{
    uint64_t revision = state_revision(w->state), bytes = state_bytes(w->state);
    unsigned level = state_level(w->state);
    struct state_answer *answer = mem_zalloc(sizeof *answer);
    struct state_result r, other;
    struct state_command c;

    w->index++;
    state_apply(w->state, w->index, w->term, data, size, &r, &w->rows, answer);
    rd_assert((r.code == 0 && !r.is_duplicate) || answer->steps_count + answer->keys_count == 0);
    answer_free(answer);
    state_apply(w->twin, w->index, w->term, data, size, &other, NULL, NULL);
    same_result(&r, &other);
    /* The end of level 1 takes a revision. */
    check_result(w, &r, revision + (level == 1 && state_level(w->state) > 1));
    rd_assert((r.code == 0 && !r.is_duplicate) || bytes == state_bytes(w->state));
    rd_assert(state_digest(w->state) == state_digest(w->twin));
    if (state_command_decode(data, size, &c) == 0 &&
        state_find_request_result(w->state, &c.request_id, &other)) {
        other.is_duplicate = r.is_duplicate;
        same_result(&r, &other);
    }
}

static void add_op(struct state_op *op, struct cursor *c)
{
    op->type = cursor_u8(c) & 3 ? STATE_OP_PUT : STATE_OP_DELETE;
    op->key_size = cursor_u8(c) & 3;
    op->key = cursor_bytes(c, op->key_size);
    op->value_size = op->type == STATE_OP_PUT ? cursor_u8(c) : 0;
    op->value = cursor_bytes(c, op->value_size);
}

static void build_txn(struct state_txn *txn, struct cursor *c)
{
    txn->compares_count = cursor_u8(c) & 3;
    txn->ops_count = cursor_u8(c) & 7;
    txn->else_count = cursor_u8(c) & 1;
    for (uint32_t i = 0; i < txn->compares_count; i++) {
        struct state_compare *compare = &txn->compares[i];
        compare->type = (enum state_compare_type)(1 + cursor_u8(c) % 3);
        compare->key_size = cursor_u8(c) & 3;
        compare->key = cursor_bytes(c, compare->key_size);
        compare->operand = cursor_u8(c);
    }
    for (uint32_t i = 0; i < txn->ops_count; i++) {
        add_op(&txn->ops[i], c);
    }
    for (uint32_t i = 0; i < txn->else_count; i++) {
        add_op(&txn->else_ops[i], c);
    }
}

static void extend_op(struct state_op *op, struct cursor *c, const struct buf *inner)
{
    static const uint8_t flags[STATE_OP_TXN + 1] = {
        [STATE_OP_PUT] = STATE_PREVIOUS | STATE_IGNORE_VALUE | STATE_IGNORE_LEASE,
        [STATE_OP_DELETE] = STATE_PREVIOUS | STATE_IN_PARTS,
        [STATE_OP_RANGE] = STATE_DESCENDING | STATE_COUNT_ONLY,
        [STATE_OP_REVOKE] = STATE_IN_PARTS,
    };
    struct state_range_query *q = &op->query;
    uint64_t *const numbers[] = {&op->max_grant_index,
                                 &q->limit,
                                 &q->revision,
                                 &q->min_mod_revision,
                                 &q->max_mod_revision,
                                 &q->min_create_revision,
                                 &q->max_create_revision,
                                 &q->sort};
    unsigned present = cursor_u8(c);

    op->type = (enum state_op_type)(1 + cursor_u8(c) % STATE_OP_TXN);
    op->flags = cursor_u8(c) & flags[op->type];
    op->end_size = cursor_u8(c) & 1;
    op->end = cursor_bytes(c, op->end_size);
    op->ttl_s = op->lease = cursor_u8(c) & 7;
    for (unsigned i = 0; i < sizeof numbers / sizeof *numbers; i++) {
        *numbers[i] = present >> i & 1 ? cursor_u8(c) & 15 : 0;
    }
    if (op->type == STATE_OP_TXN) {
        op->value = inner->data;
        op->value_size = (uint32_t)inner->size;
    }
}

/* Adds the fields of version 2. */
static void extend_txn(struct state_txn *txn, struct cursor *c, const struct buf *inner)
{
    txn->forces_version_2 = true;
    for (uint32_t i = 0; i < txn->compares_count; i++) {
        struct state_compare *compare = &txn->compares[i];
        uint8_t bits = cursor_u8(c);
        compare->type = (enum state_compare_type)(compare->type + (bits & 4 ? 3 : 0));
        compare->relation = (enum state_relation)(bits & 3);
        compare->end_size = bits >> 3 & 1;
        compare->end = cursor_bytes(c, compare->end_size);
        compare->value_size = bits >> 4 & 3;
        compare->value = cursor_bytes(c, compare->value_size);
    }
    for (uint32_t i = 0; i < txn->ops_count; i++) {
        extend_op(&txn->ops[i], c, inner);
    }
    for (uint32_t i = 0; i < txn->else_count; i++) {
        extend_op(&txn->else_ops[i], c, inner);
    }
}

static void try_read(const struct state *s, const struct buf *txn)
{
    struct state_answer *answer = mem_zalloc(sizeof *answer);
    uint64_t digest = state_digest(s);
    struct state_result r;

    state_run_read_txn(s, txn->data, txn->size, &r, answer);
    rd_assert(is_documented(r.code, 2) && state_digest(s) == digest);
    answer_free(answer);
}

/* An entry that a leader could have made. */
static void apply_built(struct world *w, struct cursor *c, bool is_version_2)
{
    struct state_txn *txn = mem_zalloc(sizeof *txn);
    struct buf bytes = BUF_INIT, entry = BUF_INIT;
    struct state_command command = {0};

    command.request_id.origin_node = cursor_u8(c) & 3;
    command.request_id.incarnation = cursor_u8(c) & 3;
    command.request_id.seq = cursor_u16(c);
    command.request_id.lowest_pending_seq = command.request_id.seq - (cursor_u16(c) & 0xfff);
    command.quota_bytes = cursor_u16(c);
    command.quota_bytes = command.quota_bytes & 1 ? UINT64_MAX : command.quota_bytes;
    build_txn(txn, c);
    if (is_version_2) {
        extend_txn(txn, c, &w->last);
    }
    if (!c->has_overrun && state_txn_encode(txn, &bytes) == 0) {
        command.txn = bytes.data;
        command.txn_size = bytes.size;
        state_command_encode(&command, &entry);
        try_read(w->state, &bytes);
        apply(w, entry.data, entry.size);
        w->last.size = 0;
        buf_put(&w->last, bytes.data, bytes.size);
    }
    buf_done(&bytes);
    buf_done(&entry);
    mem_free(txn);
}

static void apply_raw(struct world *w, struct cursor *c)
{
    size_t size = cursor_u16(c);

    size = min_u64(size, c->left);
    uint8_t *exact = mem_dup(cursor_bytes(c, size), size);
    apply(w, exact, size);
    mem_free(exact);
}

static void skip(struct world *w, struct cursor *c)
{
    w->index += 1 + cursor_u8(c);
    state_skip_entry(w->state, w->index, w->term);
    state_skip_entry(w->twin, w->index, w->term);
}

static void forget(struct world *w, struct cursor *c)
{
    uint32_t node = cursor_u8(c) & 3;

    if (w->forgotten == FORGOTTEN_MAX) {
        return;
    }
    w->forgotten++;
    state_forget_requests(w->state, node, &w->rows);
    state_forget_requests(w->twin, node, NULL);
    rd_assert(state_digest(w->state) == state_digest(w->twin));
}

static void operate(struct world *w, struct cursor *c)
{
    while (c->left > 0 && !c->has_overrun) {
        uint8_t what = cursor_u8(c);
        w->term += what >> 7;
        switch (what & 7) {
        case 0:
            apply_raw(w, c);
            break;
        case 1:
            skip(w, c);
            break;
        case 2:
            forget(w, c);
            break;
        case 3:
            renew_twin(w);
            break;
        default:
            apply_built(w, c, what & VERSION_2);
        }
    }
    renew_twin(w);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct cursor c = cursor_over(data, size);
    struct world w = {.state = state_new(), .term = 1};
    uint8_t flags = cursor_u8(&c);

    if (!(flags & FROM_STREAM) || take_pieces(&w, &c, flags & MAKE_RIGHT)) {
        check_sums(w.state);
        state_set_history_limit(w.state, 2000); /* the twin has less, which no entry may notice */
        w.twin = rebuild(&w);
        operate(&w, &c);
    }
    state_free(w.state);
    state_free(w.twin);
    state_rows_done(&w.rows);
    buf_done(&w.last);
    return 0;
}
