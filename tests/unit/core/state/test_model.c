/* Two states are compared with the model. The first applies every entry and gives rows. The second
 * sometimes misses entries, and is rebuilt from these rows. A seed as the argument repeats one
 * run. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "../../../lib/chance.h"
#include "../../../lib/scale.h"
#include "base/prng.h"
#include "build.h"
#include "draw.h"

enum {
    SEED_LEVEL_1 = 0x5eed0100, /* these runs stay at level 1 */
    SEED_LEVEL_2 = 0x5eed0106,
    SEED_END = SEED_LEVEL_2 + 1000000 / STEPS,
    ROWS_MAX = (NODES + 1) * STATE_WINDOW_MAX,
    EVENTS_MAX = 4 * STEPS,
    WATCHERS = 10,
};

/* ---- Outcomes: the test checks that all of them occurred ---- */

/* clang-format off */
#define OUTCOMES(X) \
    X(done) X(other_branch) X(repeated) X(conflict) X(stale) X(space) X(dropped) X(invalid) \
    X(no_lease) X(lease_exists) X(not_found) X(compacted) X(future) X(past_read) X(limited) \
    X(previous) X(span_delete) X(grant) X(revoked_keys) X(nested_else) X(deepest) X(put_event) \
    X(delete_event) X(rebuilt_event) X(future_start) X(later) X(cancelled) X(long_idle) \
    X(restart) X(same_revision) X(next_revision) X(gap) X(made_up)
/* clang-format on */
#define FIELD(name) unsigned name;

static struct outcomes {
    OUTCOMES(FIELD)
} seen;

static void count_result(const struct state_result *r)
{
    seen.repeated += r->is_duplicate;
    seen.done += r->code == 0 && r->succeeded;
    seen.other_branch += r->code == 0 && !r->succeeded;
    seen.conflict += r->code == -RD_ECONFLICT;
    seen.stale += r->code == -RD_ESTALE_FENCE;
    seen.space += r->code == -RD_ENO_SPACE;
    seen.dropped += r->code == -RD_EUNKNOWN_OUTCOME;
    seen.invalid += r->code == -RD_EINVALID;
    seen.no_lease += r->code == -RD_ENO_LEASE;
    seen.lease_exists += r->code == -RD_ELEASE_EXISTS;
    seen.not_found += r->code == -RD_ENOT_FOUND;
    seen.compacted += r->code == -RD_ECOMPACTED;
    seen.future += r->code == -RD_EFUTURE;
}

static void count_step(const struct answer_step *step)
{
    seen.limited += step->has_more_keys;
    seen.previous += step->type != STATE_OP_RANGE && step->keys_count > 0;
    seen.span_delete += step->type == STATE_OP_DELETE && step->matched_count > 1;
    seen.grant += step->type == STATE_OP_GRANT;
    seen.revoked_keys += step->type == STATE_OP_REVOKE && step->matched_count > 1;
    seen.nested_else += step->type == STATE_OP_TXN && !step->succeeded;
    seen.deepest += step->nesting_depth == STATE_DEPTH_MAX;
}

/* ---- What a store would hold ---- */

struct kept_row {
    size_t key_size, value_size;
    uint8_t key[1 + STATE_SHORT_KEY_MAX], value[128];
};

struct kept { /* each row key has its own place */
    struct kept_row rows[ROWS_MAX];
    bool exists[ROWS_MAX];
    unsigned count, used[ROWS_MAX];
};

static unsigned kept_place(const uint8_t *key, size_t size)
{
    switch (key[0]) {
    case 'k':
        return model_key_of(key + 1, size - 1);
    case 'd':
        return KEYS + model_key_of(key + 1, size - 1);
    case 'm':
        return 2 * KEYS;
    case 'l':
        return 2U * KEYS + key[8];
    default:
        return (unsigned)(key[4] * STATE_WINDOW_MAX + key[5] * 256 + key[6]);
    }
}

static void kept_take(struct kept *k, const struct state_rows *rows)
{
    for (uint32_t i = 0; i < rows->count; i++) {
        const struct state_row *row = &rows->rows[i];
        const uint8_t *key = rows->bytes.data + row->key_offset;
        unsigned at = kept_place(key, row->key_size);

        assert_true(at < ROWS_MAX);
        /* One transaction may grant and revoke a lease. */
        assert_true(!row->deleted || k->exists[at] || key[0] == 'l');
        k->exists[at] = !row->deleted;
        if (row->deleted) {
            continue;
        }
        if (k->rows[at].key_size == 0) {
            k->used[k->count++] = at;
        }
        assert_true(row->value_size <= sizeof k->rows[at].value);
        k->rows[at].key_size = row->key_size;
        k->rows[at].value_size = row->value_size;
        memcpy(k->rows[at].key, key, row->key_size);
        memcpy(k->rows[at].value, rows->bytes.data + row->value_offset, row->value_size);
    }
}

/* A new state from the rows, loaded in random order. */
static struct state *kept_load(struct kept *k, struct prng *p, const struct state *like)
{
    struct state *s = state_new();

    for (unsigned i = k->count; i > 0; i--) {
        uint64_t other = prng_range(p, 0, i);
        unsigned at = k->used[other];
        const struct kept_row *row = &k->rows[at];

        k->used[other] = k->used[i - 1];
        k->used[i - 1] = at;
        if (k->exists[at]) {
            assert_int_equal(
                state_load_row(s, row->key, row->key_size, row->value, row->value_size), 0);
        }
    }
    assert_int_equal(state_finish_load(s, state_applied_index(like), state_term(like),
                                       state_revision(like), state_digest(like)),
                     0);
    return s;
}

/* ---- The comparison ---- */

static void assert_same_kv(const struct state_kv *a, const struct state_kv *b)
{
    assert_true(a->key_size == b->key_size && a->value_size == b->value_size);
    assert_true(a->key_size == 0 || memcmp(a->key, b->key, a->key_size) == 0);
    assert_true(a->value_size == 0 || memcmp(a->value, b->value, a->value_size) == 0);
    assert_true(a->create_revision == b->create_revision && a->mod_revision == b->mod_revision);
    assert_true(a->version == b->version && a->lease == b->lease);
}

struct listing {
    struct state_kv keys[KEYS];
    unsigned count;
};

static bool listing_add(void *arg, const struct state_kv *kv)
{
    struct listing *l = arg;

    assert_true(l->count < KEYS);
    l->keys[l->count++] = *kv;
    return true;
}

/* Compares the keys of a lease, or all keys if it is 0. Returns their number. */
static unsigned assert_same_keys(const struct model *m, const struct state *s, uint64_t lease)
{
    struct listing l = {0};
    unsigned count = 0;

    if (lease) {
        state_each_key_of_lease(s, lease, listing_add, &l);
    } else {
        state_each_key(s, NULL, 0, NULL, 0, listing_add, &l);
    }
    for (const struct state_kv *kv = m->now.keys; kv < m->now.keys + KEYS; kv++) {
        if (kv->key && (lease == 0 || kv->lease == lease)) {
            assert_same_kv(&l.keys[count++], kv);
        }
    }
    assert_int_equal(l.count, count);
    return count;
}

static void assert_same_data(const struct model *m, const struct state *s)
{
    unsigned leases = 0;

    for (uint64_t id = 1; id <= LEASES; id++) {
        const struct state_lease *a = state_find_lease(s, id), *b = &m->now.leases[id];

        assert_int_equal(a ? a->id : 0, b->id);
        assert_true(!a ||
                    (a->ttl_s == b->ttl_s && a->grant_index == b->grant_index && !a->is_revoked));
        assert_same_keys(m, s, id);
        leases += a != NULL;
    }
    assert_int_equal(state_lease_count(s), leases);
    assert_int_equal(state_key_count(s), assert_same_keys(m, s, 0));
    assert_int_equal(state_bytes(s), model_bytes(&m->now));
    assert_int_equal(state_revision(s), m->revision);
    assert_int_equal(state_level(s), m->level);
}

static void assert_same_result(const struct state_result *a, const struct state_result *b)
{
    assert_int_equal(a->code, b->code);
    assert_int_equal(a->is_duplicate, b->is_duplicate);
    assert_int_equal(a->succeeded, b->succeeded);
    assert_int_equal(a->revision, b->revision);
    assert_int_equal(a->index, b->index);
    assert_int_equal(a->term, b->term);
    assert_int_equal(a->actual, b->actual);
    assert_int_equal(a->deleted, b->deleted);
}

static void assert_same_answer(const struct model *m, const struct state_answer *answer)
{
    assert_int_equal(answer->steps_count, m->steps_count);
    assert_int_equal(answer->keys_count, m->found_count);
    for (uint32_t i = 0; i < m->steps_count; i++) {
        const struct answer_step *a = &answer->steps[i], *b = &m->steps[i];

        assert_true(a->type == b->type && a->nesting_depth == b->nesting_depth &&
                    a->succeeded == b->succeeded);
        assert_true(a->has_more_keys == b->has_more_keys && a->matched_count == b->matched_count);
        assert_true(a->first_key_index == b->first_key_index && a->keys_count == b->keys_count);
        count_step(a);
    }
    for (uint32_t i = 0; i < m->found_count; i++) {
        struct state_kv kv = answer_key_at(answer, i);
        assert_same_kv(&kv, &m->found[i]);
    }
}

/* ---- What each node has for itself: history and watches ---- */

struct watcher {
    struct watch *watch;
    struct watch_options wish; /* `start_revision` is never 0 */
    uint32_t pace;             /* chance per million that it reads in a step */
    unsigned at;               /* it needs no event before this one */
    uint64_t from; /* unless it is idle, it may be cancelled when this revision is dropped */
    bool idle, taken;
};

struct node {
    struct state *state;
    struct watch_event
        events[EVENTS_MAX]; /* all of level 2; the history has those from `first` on */
    unsigned first, count;
    uint64_t oldest, bytes, bytes_max;
    struct watcher watchers[WATCHERS];
};

static void node_add(struct node *n, struct watch_event event)
{
    assert_true(n->count < EVENTS_MAX);
    n->events[n->count++] = event;
    n->bytes += STATE_CHANGE_COST + model_cost(&event.previous);
}

static void node_check_history(struct node *n, uint64_t newest)
{
    struct state_history_stats h = state_get_history_stats(n->state);

    for (; n->bytes > n->bytes_max && n->events[n->first].kv.mod_revision < newest; n->oldest++) {
        while (n->events[n->first].kv.mod_revision == n->oldest) {
            n->bytes -= STATE_CHANGE_COST + model_cost(&n->events[n->first++].previous);
        }
    }
    assert_int_equal(h.oldest_revision, n->oldest);
    assert_int_equal(h.changes_count, n->count - n->first);
    assert_int_equal(h.bytes, n->bytes);
}

/* Rows only show which keys the newest revision deleted, and which it left changed. */
static void node_lose_history(struct node *n, const struct model *m)
{
    struct watch_event deletes[KEYS] = {0};

    while (n->count > 0 && n->events[n->count - 1].kv.mod_revision == m->revision) {
        struct watch_event e = n->events[--n->count];
        if (e.deleted) {
            e.previous = (struct state_kv){.key = e.kv.key, .key_size = e.kv.key_size};
            deletes[model_key_of(e.kv.key, e.kv.key_size)] = e;
        }
    }
    n->first = n->count;
    n->bytes = 0;
    n->oldest = m->revision;
    for (unsigned i = 0; i < KEYS; i++) {
        if (deletes[i].deleted) {
            node_add(n, deletes[i]);
        }
    }
    for (unsigned i = 0; i < KEYS; i++) {
        if (m->now.keys[i].mod_revision == m->revision) {
            node_add(n, (struct watch_event){.kv = m->now.keys[i]});
        }
    }
}

/* The next event that it must get, or NULL. */
static const struct watch_event *watcher_due(const struct node *n, struct watcher *w)
{
    for (; w->at < n->count; w->at++) {
        const struct watch_event *e = &n->events[w->at];
        if (e->kv.mod_revision >= w->wish.start_revision &&
            !(e->deleted ? w->wish.no_deletes : w->wish.no_puts) &&
            model_span_has(w->wish.span, &e->kv)) {
            w->from = w->idle ? e->kv.mod_revision : w->from;
            w->idle = false;
            return e;
        }
    }
    return NULL;
}

static void watcher_open(struct node *n, struct watcher *w, struct draw *d)
{
    const struct watcher *other = &n->watchers[prng_range(d->p, 0, WATCHERS)];

    *w = (struct watcher){.wish.owner_token = (uint64_t)(w - n->watchers), .at = n->count};
    w->wish.span = other->watch && prng_chance(d->p, 300000) ? other->wish.span : draw_span(d->p);
    w->wish.no_puts = prng_chance(d->p, 200000);
    w->wish.no_deletes = prng_chance(d->p, 200000);
    w->wish.start_revision = prng_chance(d->p, 600000) ? draw_revision(d) : 0;
    w->wish.start_revision += w->wish.start_revision && prng_chance(d->p, 200000) ? 10 : 0;
    w->pace = prng_chance(d->p, 500000) ? 500000 : 30000;
    w->watch = watch_open(state_watches(n->state), &w->wish);
    assert_non_null(w->watch);
    w->from = w->wish.start_revision =
        w->wish.start_revision ? w->wish.start_revision : d->m->revision + 1;
    w->idle = w->from > d->m->revision;
    seen.future_start += w->from > d->m->revision + 1;
    while (w->at > 0 && n->events[w->at - 1].kv.mod_revision >= w->from) {
        w->at--;
    }
}

static void watcher_close(struct watcher *w)
{
    watch_close(w->watch);
    w->watch = NULL;
}

/* True: it got an event. */
static bool watcher_read(struct node *n, struct watcher *w, uint64_t *budget)
{
    const struct watch_event *due = watcher_due(n, w);
    struct watch_event e;

    assert_true(!due || watch_progress_revision(w->watch) < due->kv.mod_revision);
    assert_true(watch_progress_revision(w->watch) + 1 >= w->from);
    switch (watch_read(w->watch, budget, &e)) {
    case WATCH_EVENT:
        if (e.kv.mod_revision < n->oldest && (!due || e.kv.mod_revision < due->kv.mod_revision)) {
            /* It is from level 1, or from the revisions that a snapshot has skipped. */
            assert_true(e.kv.version == 2 && e.kv.create_revision < e.kv.mod_revision);
            assert_true(e.kv.mod_revision >= w->wish.start_revision && !w->wish.no_puts);
            assert_true(w->wish.span.end_size == 0 && model_span_has(w->wish.span, &e.kv));
            seen.made_up++;
            return true;
        }
        assert_true(due && e.deleted == due->deleted);
        assert_same_kv(&e.kv, &n->events[w->at].kv);
        const bool is_made_up =
            e.kv.mod_revision < n->oldest && e.kv.version == 2 && !e.previous.key;

        seen.made_up += is_made_up;
        assert_same_kv(&e.previous,
                       is_made_up ? &(struct state_kv){0} : &n->events[w->at].previous);
        w->at++;
        w->from = e.kv.mod_revision;
        seen.put_event += !e.deleted;
        seen.delete_event += e.deleted;
        seen.rebuilt_event += e.deleted && e.previous.version == 0;
        return true;
    case WATCH_IDLE:
        assert_null(due);
        assert_true(watch_progress_revision(w->watch) >= state_revision(n->state));
        seen.long_idle += w->idle && w->from < n->oldest;
        w->idle = true;
        break;
    case WATCH_LATER:
        assert_true(*budget == 0 && !w->idle);
        seen.later++;
        break;
    case WATCH_CANCELLED:
        assert_true(!w->idle && watch_progress_revision(w->watch) + 1 < n->oldest);
        seen.cancelled++;
        watcher_close(w);
    }
    w->taken = false;
    return false;
}

static void node_watch(struct node *n, struct draw *d)
{
    struct watch_set *set = state_watches(n->state);
    uint32_t open = 0;

    for (uint64_t token; watch_take_ready(set, &token);) {
        struct watcher *w = &n->watchers[token];
        assert_true(w->watch && (watcher_due(n, w) || !w->idle));
        w->taken = true;
    }
    assert_false(watch_any_ready(set));
    for (struct watcher *w = n->watchers; w < n->watchers + WATCHERS; w++) {
        assert_true(!w->watch || w->taken || !watcher_due(n, w));
        if (!w->watch) {
            watcher_open(n, w, d);
        } else if (prng_chance(d->p, w->taken ? w->pace : 20000)) {
            uint64_t budget = prng_range(d->p, 0, 12);
            while (watcher_read(n, w, &budget) && prng_chance(d->p, 900000)) {
            }
            if (prng_chance(d->p, 30000)) {
                watcher_close(w);
            }
        }
        open += w->watch != NULL;
    }
    assert_int_equal(watch_count(set), open);
}

/* ---- Runs ---- */

struct run {
    struct prng p;
    struct model model;
    struct draw draw;
    struct kept kept;
    struct origin origins[NODES + 1];
    struct node nodes[2];
    unsigned present; /* nodes that apply entries */
    struct state_rows rows;
};

static void run_read(struct run *r, const struct node *n)
{
    struct draw *d = &r->draw;
    struct state_answer *answer = mem_zalloc(sizeof *answer);
    struct state_result result;

    d->only_reads = d->q.is_version_2 = true;
    draw_txns(d);
    struct state_result expected =
        model_run(&r->model, &d->q, r->model.level == 2 ? n->oldest : r->model.revision);
    state_run_read_txn(n->state, d->bytes[0].data, d->bytes[0].size, &result, answer);
    assert_same_result(&result, &expected);
    assert_same_answer(&r->model, answer);
    count_result(&result);
    uint64_t revision = d->q.txns[0].ops[0].query.revision;
    seen.past_read += result.succeeded && revision && revision < result.revision;
    answer_free(answer);
}

static void run_apply(struct run *r, const struct state_result *expected)
{
    const struct model *m = &r->model;
    const struct model_request *q = &r->draw.q;
    struct buf entry = entry_encode(&q->id, q->quota, &q->txns[0]);
    struct state_answer *answer = mem_zalloc(sizeof *answer);
    uint64_t asked = prng_range(&r->p, 0, r->present);

    state_rows_clear(&r->rows);
    for (unsigned i = 0; i < r->present; i++) {
        struct state *s = r->nodes[i].state;
        struct state_result result;

        state_apply(s, q->index, q->term, entry.data, entry.size, &result, i == 0 ? &r->rows : NULL,
                    i == asked ? answer : NULL);
        assert_same_result(&result, expected);
        assert_int_equal(state_examined_key_count(s), state_examined_key_count(r->nodes[0].state));
        for (uint32_t k = 0; k <= m->leases_count; k++) {
            assert_int_equal(state_changed_lease_id(s, k), k < m->leases_count ? m->leases[k] : 0);
        }
    }
    buf_done(&entry);
    assert_same_answer(m, answer);
    answer_free(answer);
    kept_take(&r->kept, &r->rows);
}

static void run_write(struct run *r, bool is_version_2)
{
    struct model_request *q = &r->draw.q;
    uint64_t revision = r->model.revision;

    if (prng_chance(&r->p, 20000)) {
        q->index++;
        for (unsigned i = 0; i < r->present; i++) {
            state_skip_entry(r->nodes[i].state, q->index, q->term);
        }
    }
    q->index += prng_range(&r->p, 1, 3);
    q->term += prng_chance(&r->p, 5000);
    q->id = draw_id(&r->p, r->origins);
    q->quota =
        prng_chance(&r->p, 300000) ? prng_range(&r->p, 0, 4000) : 3000 + 1000U * is_version_2;
    q->is_version_2 = is_version_2;
    r->draw.only_reads = false;
    draw_txns(&r->draw);
    struct state_result expected = model_apply(&r->model, q);
    run_apply(r, &expected);
    count_result(&expected);
    for (struct node *n = r->nodes; n < r->nodes + 2 && r->model.level == 2; n++) {
        n->oldest = n->oldest ? n->oldest : revision + 1;
        for (uint32_t i = 0; i < r->model.events_count; i++) {
            node_add(n, r->model.events[i]);
        }
    }
}

/* The second node restarts or gets a snapshot. */
static void run_rebuild(struct run *r)
{
    struct node *n = &r->nodes[1];
    struct state *s = kept_load(&r->kept, &r->p, r->nodes[0].state);
    uint64_t known = state_revision(n->state), missed = r->model.revision - known;
    bool restarts = prng_chance(&r->p, 200000);

    if (restarts) {
        state_free(n->state);
        state_set_history_limit(s, n->bytes_max);
        memset(n->watchers, 0, sizeof n->watchers);
        seen.restart++;
    } else {
        state_replace(s, n->state);
        ++*(missed == 0 ? &seen.same_revision : missed == 1 ? &seen.next_revision : &seen.gap);
    }
    n->state = s;
    if (r->model.level == 2 && (restarts || missed)) {
        node_lose_history(n, &r->model);
    }
    for (struct watcher *w = n->watchers; w < n->watchers + WATCHERS; w++) {
        if (missed && w->idle && w->wish.start_revision <= r->model.revision) {
            w->idle = false;
            w->from = known + 1;
        }
    }
    assert_same_data(&r->model, s);
}

static void run_step(struct run *r, bool allows_level_2)
{
    static const uint64_t limits[] = {0, 500, 3000, 20000, 100000};
    struct node *any = &r->nodes[prng_range(&r->p, 0, r->present)];

    if (allows_level_2 && prng_chance(&r->p, 250000)) {
        run_read(r, any);
    } else {
        run_write(r, allows_level_2 && prng_chance(&r->p, 800000));
    }
    if (r->present == 1 && prng_chance(&r->p, 400000)) {
        run_rebuild(r);
        r->present = 2;
    }
    for (struct node *n = r->nodes; n < r->nodes + r->present; n++) {
        assert_true(state_digest(n->state) == state_digest(r->nodes[0].state));
        node_check_history(n, r->model.revision);
        if (r->model.level == 2) {
            node_watch(n, &r->draw);
        }
    }
    if (prng_chance(&r->p, 4000)) {
        any->bytes_max = limits[prng_range(&r->p, 0, sizeof limits / sizeof *limits)];
        state_set_history_limit(any->state, any->bytes_max);
        node_check_history(any, r->model.revision);
    }
    r->present = prng_chance(&r->p, 5000) ? 1 : r->present;
}

static uint64_t running; /* the seed; 0: none */

static void run_seed(uint64_t seed)
{
    struct run *r = mem_zalloc(sizeof *r);
    uint64_t level_2_from = seed >= SEED_LEVEL_1 && seed < SEED_LEVEL_2 ? STEPS : seed % 4 * 20;

    running = seed;
    prng_seed(&r->p, seed);
    names_make(&r->p);
    r->draw.p = &r->p;
    r->draw.m = &r->model;
    r->model.level = 1;
    r->draw.q.index = r->draw.q.term = 1;
    for (; r->present < 2; r->present++) {
        r->nodes[r->present].state = state_new();
        state_skip_entry(r->nodes[r->present].state, 1, 1);
    }
    for (unsigned i = 0; i <= NODES; i++) {
        r->origins[i] = (struct origin){1, 0, 1};
    }
    for (unsigned step = 0; step < STEPS; step++) {
        run_step(r, step >= level_2_from);
        if (step % 16 == 0) {
            assert_same_data(&r->model, r->nodes[0].state);
        }
    }
    for (unsigned i = 0; i < TXNS_MAX; i++) {
        buf_done(&r->draw.bytes[i]);
    }
    state_free(r->nodes[0].state);
    state_free(r->nodes[1].state);
    state_rows_done(&r->rows);
    mem_free(r);
    running = 0;
}

static int print_failed_seed(void **unused)
{
    (void)unused;
    if (running) {
        print_message("failed with seed %#llx\n", (unsigned long long)running);
    }
    return 0;
}

static void print_seeds(unsigned first, unsigned end)
{
    print_message("seeds %#x to %#x, %u operations\n", first, end - 1, (end - first) * STEPS);
}

static void level_1_behaves_as_the_model(void **unused)
{
    const unsigned end = SEED_LEVEL_1 + scaled(SEED_LEVEL_2 - SEED_LEVEL_1);

    (void)unused;
    print_seeds(SEED_LEVEL_1, end);
    for (uint64_t seed = SEED_LEVEL_1; seed < end; seed++) {
        seen = (struct outcomes){0};
        run_seed(seed);
        assert_true(seen.done > 1000 && seen.other_branch > 50 && seen.repeated > 50 &&
                    seen.conflict > 50);
        assert_true(seen.stale > 20 && seen.space > 50 && seen.dropped > 50);
    }
}

static bool is_frequent(unsigned count)
{
    return count > scaled(50);
}

#define AND_IS_FREQUENT(name) &&is_frequent(seen.name)

static bool all_are_frequent(void)
{
    return true OUTCOMES(AND_IS_FREQUENT);
}

static void assert_occurred(const char *name, unsigned count)
{
    print_message("%s %u\n", name, count);
    assert_true(is_frequent(count));
}

#define OCCURRED(name) assert_occurred(#name, seen.name);

/* A short run takes further seeds while a rare outcome is missing. */
static void level_2_behaves_as_the_model(void **unused)
{
    const unsigned end = SEED_LEVEL_2 + scaled(SEED_END - SEED_LEVEL_2);
    unsigned seed = SEED_LEVEL_2;

    (void)unused;
    seen = (struct outcomes){0};
    while (seed < end || (seed < SEED_END && !all_are_frequent())) {
        run_seed(seed++);
    }
    print_seeds(SEED_LEVEL_2, seed);
    OUTCOMES(OCCURRED)
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(level_1_behaves_as_the_model, print_failed_seed),
        cmocka_unit_test_teardown(level_2_behaves_as_the_model, print_failed_seed),
    };

    if (argc == 2) { /* repeats a single seed */
        run_seed(strtoull(argv[1], NULL, 0));
        return 0;
    }
    return cmocka_run_group_tests(tests, NULL, NULL);
}
