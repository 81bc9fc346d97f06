/* Random steps on the lock "m", compared with a model: lock.c, and lock_queue.c with
 * counts_only_candidates. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/err.h"
#include "base/prng.h"
#include "core/native/lock.h"
#include "core/native/request.h"

enum { CLIENTS = 6, NATIVE = 4, SEEDS = 60, STEPS = 300, MANY = 20 };

struct client {
    struct lock_queue_entry contest; /* those from NATIVE on are clients of etcd */
    uint64_t place; /* in the model: the revision at which it entered; 0: not in the line */
    uint64_t ahead; /* the place before its own, at its last look; 0: none */
};

static struct client clients[CLIENTS];
static struct state *s;
static struct blob *name;
static struct blob *delayed; /* a write that was admitted, and is not applied yet */
static uint64_t delayed_fence, seed;

#define check(condition)                                                                           \
    if (!(condition)) {                                                                            \
        fail_msg("seed %d, index %d: %s", (int)seed, (int)state_applied_index(s), #condition);     \
    }

/* Takes the transaction. */
static struct state_result apply(struct blob *txn, struct state_answer *answer)
{
    struct buf entry = BUF_INIT;
    struct state_result result;

    state_command_encode(
        &(struct state_command){.quota_bytes = 1 << 30, .txn = txn->data, .txn_size = txn->size},
        &entry);
    state_apply(s, state_applied_index(s) + 1, 1, entry.data, entry.size, &result, NULL, answer);
    buf_done(&entry);
    blob_unref(txn);
    return result;
}

static void run(enum state_op_type type, const void *key, size_t key_size, uint64_t lease)
{
    const struct state_op op = {
        .type = type, .key = key, .key_size = (uint16_t)key_size, .lease = lease, .ttl_s = 9};

    check(apply(state_txn_encode_single(NULL, &op), NULL).code == 0);
}

/* ---- The model ---- */

static uint64_t place_before(uint64_t place) /* 0: none */
{
    uint64_t best = 0;

    for (const struct client *c = clients; c < clients + CLIENTS; c++) {
        best = c->place < place && c->place > best ? c->place : best;
    }
    return best;
}

static bool is_taken(uint64_t place)
{
    return place && place_before(place + 1) == place;
}

static bool holds(uint64_t place)
{
    return is_taken(place) && !place_before(place);
}

/* ---- Steps ---- */

static void enter(struct client *c)
{
    struct state_answer *found = mem_zalloc(sizeof *found);
    const struct state_result r = apply(lock_queue_enter_txn(&c->contest, "v", 1, 0), found);

    check(r.code == 0);
    lock_queue_store_fence(&c->contest, found);
    answer_free(found);
    c->place = c->place ? c->place : r.revision;
    check(c->contest.own_key.fence == c->place);
}

static void resign(struct client *c)
{
    check(apply(lock_queue_resign_txn(&c->contest), NULL).code == (c->place ? 0 : -RD_ECONFLICT));
    c->place = 0;
}

static void revoke_lease(struct client *c)
{
    run(STATE_OP_REVOKE, NULL, 0, c->contest.lease);
    run(STATE_OP_GRANT, NULL, 0, c->contest.lease);
    c->place = 0;
}

/* For a client of etcd, such a key keeps its place. */
static void detach(struct client *c)
{
    if (c->contest.counts_only_candidates) {
        run(STATE_OP_PUT, c->contest.own_key.bytes, c->contest.own_key.size,
            state_applied_index(s) % 2);
        c->place = 0;
    }
}

/* A client of etcd also waits for keys that are no contestants. */
static void look(struct client *c)
{
    int verdict = lock_queue_check_position(&c->contest, s);

    check((verdict == -RD_ENO_LEASE) == !c->place);
    check(verdict != LOCK_QUEUE_HOLDS || holds(c->place));
    c->ahead = 0;
    if (verdict == LOCK_QUEUE_WAITS && c->contest.counts_only_candidates) {
        c->ahead = c->contest.key_ahead.fence;
        check(is_taken(c->ahead) && c->ahead < c->place);
    }
}

static void give_up(struct client *c)
{
    if (c->ahead) {
        int code = apply(lock_queue_stop_waiting_txn(&c->contest), NULL).code;

        check(code == (is_taken(c->ahead) ? 0 : -RD_ECONFLICT));
        c->place = code ? c->place : 0;
    }
}

static void write_later(struct client *c)
{
    const struct admin_request r = {.key = name,
                                    .value = name,
                                    .fence_lock_name = name,
                                    .has_fence = true,
                                    .fence = c->contest.own_key.fence};
    struct buf txn = BUF_INIT;
    char why[200];

    if (delayed) {
        check(apply(blob_take(&delayed), NULL).code == (holds(delayed_fence) ? 0 : -RD_ECONFLICT));
    }
    check(lock_fence_matches(s, r.fence_lock_name, r.fence, why, sizeof why) == holds(r.fence));
    if (holds(r.fence)) {
        check(native_encode_write_txn(&r, STATE_OP_PUT, s, &txn) == 0);
        delayed = blob_copy(txn.data, txn.size);
        delayed_fence = r.fence;
    }
    buf_done(&txn);
}

/* ---- The run ---- */

static void begin(unsigned other_keys)
{
    char key[32];

    s = state_new();
    name = blob_copy("m", 1);
    run(STATE_OP_GRANT, NULL, 0, 1);
    for (unsigned i = 0; i < other_keys; i++) {
        static const char *const prefixes[] = {"m/0", "m/index/", "m/-"};

        run(STATE_OP_PUT, key, (size_t)snprintf(key, sizeof key, "%s%x", prefixes[i % 3], i),
            i % 2);
    }
    for (unsigned i = 0; i < CLIENTS; i++) {
        clients[i] = (struct client){0};
        lock_queue_init(&clients[i].contest, name->data, name->size,
                        i ? 7ULL * i : STATE_LEASE_ID_MAX);
        clients[i].contest.counts_only_candidates = i < NATIVE;
        run(STATE_OP_GRANT, NULL, 0, clients[i].contest.lease);
    }
}

static void take_step(struct prng *p)
{
    static void (*const steps[])(struct client *) = {enter,  enter, enter, resign,  revoke_lease,
                                                     detach, look,  look,  give_up, write_later};
    const struct state_kv before = lock_holder(s, name);
    uint64_t mark = lock_holder_hash(&before);
    struct client *c = &clients[prng_range(p, 0, CLIENTS)];

    steps[prng_range(p, 0, sizeof steps / sizeof *steps)](c);
    const struct state_kv holder = lock_holder(s, name);
    check(holder.lease ? holds(holder.create_revision) : !place_before(UINT64_MAX));
    check((lock_holder_hash(&holder) == mark) == (holder.mod_revision == before.mod_revision));
    check(lock_queue_own_key(&c->contest, s, &(struct state_kv){0}) == (c->place != 0));
}

static void the_lock_agrees_with_its_model(void **state)
{
    static const unsigned other_keys[] = {0, 3, MANY};
    struct prng p;

    (void)state;
    for (seed = 1; seed <= SEEDS; seed++) {
        prng_seed(&p, seed);
        begin(other_keys[seed % 3]);
        for (int i = 0; i < STEPS; i++) {
            take_step(&p);
        }
        blob_unref(blob_take(&delayed));
        blob_unref(name);
        state_free(s);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_lock_agrees_with_its_model)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
