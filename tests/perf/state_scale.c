/* state_scale - CPU time and memory of the state, at the usual size and at ten times that.
 *
 * It prints figures and judges none. The time of a write includes its encoding and its rows. Keys
 * have 11 bytes, and values have 32. */
#include <malloc.h>
#include <stdio.h>
#include <time.h>

#include "../lib/load_rows.h"
#include "base/check.h"
#include "core/state/state.h"
#include "core/state/watch.h"

enum { KEY_SIZE = 11, PUTS = 100000, HISTORY_BYTES = 16 * 1024 * 1024 };

enum { WATCHES = 10000 };

struct bench {
    struct state *state;
    struct state_txn txn;
    struct buf bytes, entry;
    struct state_rows rows;
    uint32_t keys, leases, watches;
    struct watch *open[WATCHES];
    char key[16];
    double start_ns, start_bytes;
};

static double cpu_ns(void)
{
    struct timespec t;

    rd_assert(clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t) == 0);
    return (double)t.tv_sec * 1e9 + (double)t.tv_nsec;
}

static double heap_bytes(void)
{
    struct mallinfo2 info = mallinfo2();

    return (double)(info.uordblks + info.hblkhd);
}

static void start(struct bench *b)
{
    b->start_bytes = heap_bytes();
    b->start_ns = cpu_ns();
}

/* Prints a line, and starts the next measurement. */
static void report(struct bench *b, const char *what, uint32_t count, bool with_memory)
{
    printf("  %-48s %8.0f ns", what, (cpu_ns() - b->start_ns) / count);
    if (with_memory) {
        printf(" %5.0f bytes", (heap_bytes() - b->start_bytes) / count);
    }
    printf("\n");
    start(b);
}

static void apply(struct bench *b, struct state_op op)
{
    struct state_result result;

    b->txn.ops[0] = op;
    b->txn.ops_count = 1;
    b->bytes.size = b->entry.size = 0;
    rd_assert(state_txn_encode(&b->txn, &b->bytes) == 0);
    const struct state_command c = {
        .quota_bytes = UINT64_MAX, .txn = b->bytes.data, .txn_size = b->bytes.size};
    state_command_encode(&c, &b->entry);
    state_rows_clear(&b->rows);
    state_apply(b->state, state_applied_index(b->state) + 1, 1, b->entry.data, b->entry.size,
                &result, &b->rows, NULL);
    rd_assert(result.code == 0);
}

static const uint8_t *key_of(struct bench *b, uint32_t number)
{
    snprintf(b->key, sizeof b->key, "key/%07u", number);
    return (const uint8_t *)b->key;
}

/* Maps 0 to count - 1 to the same numbers in another order, because the factor is a prime. */
static uint32_t scatter(uint32_t number, uint32_t count)
{
    return (uint32_t)(number * UINT64_C(2654435761) % count);
}

static void put(struct bench *b, uint32_t number, uint64_t lease)
{
    static const uint8_t value[32];

    apply(b, (struct state_op){.type = STATE_OP_PUT,
                               .key = key_of(b, scatter(number, b->keys)),
                               .key_size = KEY_SIZE,
                               .value = value,
                               .value_size = sizeof value,
                               .lease = lease});
}

/* Each watch reads its events at once. */
static void measure_puts(struct bench *b, const char *what)
{
    struct watch_event event;
    uint64_t token, budget = UINT64_MAX;

    start(b);
    for (uint32_t i = 0; i < PUTS; i++) {
        put(b, i, 0);
        while (watch_take_ready(state_watches(b->state), &token)) {
            rd_assert(watch_read(b->open[token], &budget, &event) == WATCH_EVENT);
        }
    }
    report(b, what, PUTS, false);
}

/* Watches cover one key in 100, or ten as prefixes. */
static void open_watch(struct bench *b, uint32_t number, bool is_prefix)
{
    uint8_t end[STATE_KEY_MAX];
    const uint8_t *key = key_of(b, 100 * scatter(number, b->watches));
    struct watch_options wish = {.span = {key, NULL, KEY_SIZE, 0}, .owner_token = number};

    wish.span = is_prefix ? span_of_prefix(key, KEY_SIZE - 1, end) : wish.span;
    b->open[number] = watch_open(state_watches(b->state), &wish);
}

static void measure_watches(struct bench *b, bool is_prefix)
{
    start(b);
    for (uint32_t i = 0; i < b->watches; i++) {
        open_watch(b, i, is_prefix);
    }
    report(b, is_prefix ? "open a watch of a prefix" : "open a watch of a key", b->watches, true);
    measure_puts(b, "  put with these watches");
    for (uint32_t i = 0; i < b->watches; i++) {
        watch_close(b->open[i]);
        open_watch(b, i, is_prefix);
        put(b, i, 0);
    }
    report(b, "  close, open and put", b->watches, false);
    for (uint32_t i = 0; i < b->watches; i++) {
        watch_close(b->open[i]);
    }
}

static void measure_load(struct bench *b)
{
    struct state_rows rows = {0};
    struct state *s = state_new();

    state_export_rows(b->state, &rows);
    start(b);
    rd_assert(load_rows(s, &rows) == 0);
    rd_assert(state_finish_load(s, state_applied_index(b->state), 1, state_revision(b->state),
                                state_digest(b->state)) == 0);
    report(b, "load a row", rows.count, true);
    state_free(s);
    state_rows_done(&rows);
}

static void measure_revocations(struct bench *b)
{
    uint8_t end[STATE_KEY_MAX];
    const struct watch_options wish = {.span = span_of_prefix(NULL, 0, end), .no_deletes = true};

    start(b);
    for (uint32_t i = 0; i < b->leases; i++) {
        put(b, i, 1 + scatter(i, b->leases));
    }
    report(b, "put with a lease", b->leases, false);
    for (uint32_t id = 3; id <= b->leases; id++) {
        apply(b, (struct state_op){.type = STATE_OP_REVOKE, .lease = id});
    }
    report(b, "revoke a lease with one key", b->leases - 2, false);
    for (uint32_t i = 0; i < 2 * (STATE_DELETES_MAX - 1); i++) {
        put(b, b->leases + i, 1 + i % 2);
    }
    start(b);
    apply(b, (struct state_op){.type = STATE_OP_REVOKE, .lease = 1});
    report(b, "revoke a lease with 10,000 keys, per key", STATE_DELETES_MAX, false);
    for (uint32_t i = 0; i < b->watches; i++) {
        b->open[i] = watch_open(state_watches(b->state), &wish);
    }
    start(b);
    apply(b, (struct state_op){.type = STATE_OP_REVOKE, .lease = 2});
    report(b, "  with watches of all keys that ignore deletes", STATE_DELETES_MAX, false);
}

static void measure(uint32_t keys)
{
    struct bench *b = mem_zalloc(sizeof *b);

    b->state = state_new();
    b->keys = keys;
    b->leases = keys / 10;
    b->watches = keys / 100;
    printf("%u keys, %u leases, %u watches\n", b->keys, b->leases, b->watches);
    start(b);
    for (uint32_t i = 0; i < keys; i++) {
        put(b, i, 0);
    }
    report(b, "put a new key", keys, true);
    measure_puts(b, "put at level 1");
    for (uint32_t i = 0; i < b->leases; i++) {
        apply(b, (struct state_op){
                     .type = STATE_OP_GRANT, .lease = 1 + scatter(i, b->leases), .ttl_s = 60});
    }
    report(b, "grant a lease", b->leases, true);
    state_set_history_limit(b->state, HISTORY_BYTES);
    measure_puts(b, "put at level 2, while the history fills");
    measure_puts(b, "put without watches");
    measure_watches(b, false);
    measure_puts(b, "put without watches, again");
    measure_watches(b, true);
    measure_load(b);
    measure_revocations(b);
    state_free(b->state);
    state_rows_done(&b->rows);
    buf_done(&b->bytes);
    buf_done(&b->entry);
    mem_free(b);
}

int main(void)
{
    measure(100000);
    measure(1000000);
    return 0;
}
