#include "raftd/show/lock_list.h"

#include <stdlib.h>

#include "base/jw.h"
#include "base/mem.h"
#include "native/report.h"

struct budget {
    uint32_t steps;
    uint32_t keys; /* of the current lock or lease */
    bool is_short; /* one of these keys was left out */
};

static void budget_next(struct budget *b)
{
    *b = (struct budget){.steps = b->steps + 1};
}

static bool budget_take(struct budget *b)
{
    b->is_short = b->steps++ >= LOCK_LIST_STEPS_MAX || b->keys++ >= LOCK_LIST_KEYS_MAX;
    return !b->is_short;
}

static const struct state_lease *lease_after(const struct state *state, const struct state_lease *l)
{
    return l->id == UINT64_MAX ? NULL : state_lease_from(state, l->id + 1);
}

static void put_number(struct jw *j, const char *field, bool is_known, uint64_t number)
{
    if (is_known) {
        jw_u64(j, field, number);
    } else {
        jw_null(j, field);
    }
}

static void put_lease(struct jw *j, const struct state_lease *lease, bool with_id)
{
    if (with_id) {
        native_report_lease_id(j, "lease", lease ? lease->id : 0);
    }
    put_number(j, "ttl_ms", lease != NULL, lease ? lease->ttl_s * 1000 : 0);
}

/* ---- The names of locks ---- */

struct contestant {
    const uint8_t *key;
    uint16_t key_size, prefix_size;
};

struct search {
    struct budget budget;
    struct contestant *found;
    uint32_t count;
    bool is_partial;
};

/* The size of NAME/ if the key is NAME/LEASE; else 0. */
static size_t prefix_size(const struct state_kv *kv)
{
    size_t size = kv->key_size;
    uint64_t rest = kv->lease;

    for (; rest && size && kv->key[size - 1] == (uint8_t)"0123456789abcdef"[rest % 16]; size--) {
        rest /= 16;
    }
    return kv->lease && rest == 0 && size && kv->key[size - 1] == '/' ? size : 0;
}

static bool search_key(void *search, const struct state_kv *kv)
{
    struct search *s = search;
    size_t size = prefix_size(kv);

    if (!budget_take(&s->budget)) {
        s->is_partial = true;
        return false;
    }
    if (size) {
        s->found[s->count++] = (struct contestant){kv->key, kv->key_size, (uint16_t)size};
    }
    return true;
}

static int by_name(const void *left, const void *right)
{
    const struct contestant *a = left, *b = right;

    return span_order(a->key, a->prefix_size - 1U, b->key, b->prefix_size - 1U);
}

static void search_locks(struct search *s, const struct state *state)
{
    const struct state_lease *lease = state_lease_from(state, 0);

    for (; lease && s->budget.steps < LOCK_LIST_STEPS_MAX; lease = lease_after(state, lease)) {
        budget_next(&s->budget);
        state_each_leased(state, lease->id, search_key, s);
    }
    s->is_partial = s->is_partial || lease;
    qsort(s->found, s->count, sizeof *s->found, by_name);
}

/* ---- One lock ---- */

struct line {
    struct budget budget; /* for all locks */
    const struct contestant *any;
    struct state_kv holder;
    uint32_t contestants;
};

static void line_add(struct line *l, const struct state_kv *kv)
{
    const struct state_kv *h = &l->holder;

    if (l->contestants++ == 0 || kv->create_revision < h->create_revision ||
        (kv->create_revision == h->create_revision &&
         span_order(kv->key, kv->key_size, h->key, h->key_size) < 0)) {
        l->holder = *kv;
    }
}

static bool line_key(void *line, const struct state_kv *kv)
{
    struct line *l = line;

    if (prefix_size(kv) == l->any->prefix_size) {
        line_add(l, kv);
    }
    return budget_take(&l->budget);
}

/* A partial search may have missed the holder. Then all keys under NAME/ are examined. */
static void line_find(struct line *l, const struct state *state, const struct search *s,
                      uint32_t first)
{
    struct state_kv kv;

    l->any = &s->found[first];
    l->contestants = 0;
    budget_next(&l->budget);
    if (s->is_partial) {
        state_each(state, l->any->key, l->any->prefix_size, NULL, 0, line_key, l);
        return;
    }
    for (uint32_t i = first; i < s->count && by_name(l->any, &s->found[i]) == 0; i++) {
        (void)state_get(state, s->found[i].key, s->found[i].key_size, &kv);
        line_add(l, &kv);
    }
}

/* The cut does not split a character of UTF-8. */
static size_t cut_size(const struct state_kv *kv)
{
    size_t size = LOCK_LIST_VALUE_MAX;

    if (kv->value_size <= size) {
        return kv->value_size;
    }
    while (size > LOCK_LIST_VALUE_MAX - 3 && (kv->value[size] & 0xc0) == 0x80) {
        size--;
    }
    return size;
}

static void put_lock(struct jw *j, const struct state *state, const struct line *l, bool with_id)
{
    bool is_known = !l->budget.is_short;

    jw_object(j, NULL);
    jw_strn(j, "name", l->any->key, l->any->prefix_size - 1U);
    if (is_known) {
        jw_strn(j, "value", l->holder.value, cut_size(&l->holder));
    } else {
        jw_null(j, "value");
    }
    put_number(j, "fence", is_known, l->holder.create_revision);
    put_lease(j, is_known ? state_lease(state, l->holder.lease) : NULL, with_id);
    put_number(j, "waiting", is_known, l->contestants - 1);
    if (is_known && l->holder.value_size > LOCK_LIST_VALUE_MAX) {
        jw_bool(j, "value_cut", true);
    }
    jw_object_end(j);
}

/* ---- The lists ---- */

static uint32_t put_locks(struct jw *j, const struct state *state, bool with_ids)
{
    struct search s = {.found = mem_alloc(LOCK_LIST_STEPS_MAX * sizeof *s.found)};
    struct line line = {0};
    size_t end = j->out->size + LOCK_LIST_BYTES_MAX;
    uint32_t count = 0;

    search_locks(&s, state);
    jw_array(j, "locks");
    for (uint32_t i = 0; i < s.count; i++) {
        bool is_new = i == 0 || by_name(&s.found[i - 1], &s.found[i]) != 0;

        if (is_new && count < LOCK_LIST_ROWS_MAX && j->out->size < end) {
            line_find(&line, state, &s, i);
            put_lock(j, state, &line, with_ids);
        }
        count += is_new;
    }
    jw_array_end(j);
    jw_u64(j, "locks_count", count);
    jw_bool(j, "locks_partial", s.is_partial);
    mem_free(s.found);
    return s.budget.steps + line.budget.steps;
}

static bool count_key(void *budget, const struct state_kv *kv)
{
    (void)kv;
    return budget_take(budget);
}

static uint32_t put_leases(struct jw *j, const struct state *state)
{
    const struct state_lease *lease = state_lease_from(state, 0);
    struct budget budget = {0};

    jw_array(j, "leases");
    for (uint32_t i = 0; lease && i < LOCK_LIST_ROWS_MAX; i++, lease = lease_after(state, lease)) {
        budget_next(&budget);
        state_each_leased(state, lease->id, count_key, &budget);
        jw_object(j, NULL);
        put_lease(j, lease, true);
        put_number(j, "keys", !budget.is_short, budget.keys);
        jw_object_end(j);
    }
    jw_array_end(j);
    return budget.steps;
}

uint32_t lock_list_put(struct buf *out, const struct state *state, enum lock_list_access access)
{
    struct jw j = jw_begin(out);
    uint32_t steps = 0;

    if (access == LOCK_LIST_NOTHING) {
        jw_null(&j, "locks");
        jw_null(&j, "locks_count");
        jw_bool(&j, "locks_partial", false);
    } else {
        steps += put_locks(&j, state, access == LOCK_LIST_ALL);
    }
    if (access == LOCK_LIST_ALL) {
        steps += put_leases(&j, state);
    } else {
        jw_null(&j, "leases");
    }
    jw_u64(&j, "leases_count", state_leases(state));
    return steps;
}
