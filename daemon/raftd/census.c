#include "raftd/census.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/jw.h"
#include "base/mem.h"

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
    b->is_short = b->steps++ >= CENSUS_STEPS_MAX || b->keys++ >= CENSUS_KEYS_MAX;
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
    char id[17];

    if (with_id) {
        (void)snprintf(id, sizeof id, "%" PRIx64, lease ? lease->id : 0);
        jw_str(j, "lease", lease ? id : NULL);
    }
    put_number(j, "ttl_ms", lease != NULL, lease ? lease->ttl_s * 1000 : 0);
}

/* ---- The names of locks ---- */

struct prefix { /* NAME/ */
    const uint8_t *bytes;
    size_t size;
};

struct search {
    struct budget budget;
    struct prefix *found; /* one for each contestant */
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
        s->found[s->count++] = (struct prefix){kv->key, size};
    }
    return true;
}

static int by_name(const void *left, const void *right)
{
    const struct prefix *a = left, *b = right;

    return span_order(a->bytes, a->size - 1, b->bytes, b->size - 1);
}

static void search_locks(struct search *s, const struct state *state)
{
    const struct state_lease *lease = state_lease_from(state, 0);

    for (; lease && s->budget.steps < CENSUS_STEPS_MAX; lease = lease_after(state, lease)) {
        budget_next(&s->budget);
        state_each_leased(state, lease->id, search_key, s);
    }
    s->is_partial = s->is_partial || lease;
    qsort(s->found, s->count, sizeof *s->found, by_name);
}

/* ---- One lock ---- */

struct line {
    struct budget *budget;
    size_t prefix_size;
    struct state_kv oldest;
    uint32_t contestants;
};

static bool line_key(void *line, const struct state_kv *kv)
{
    struct line *l = line;

    if (!l->oldest.key || kv->create_revision < l->oldest.create_revision) {
        l->oldest = *kv;
    }
    l->contestants += prefix_size(kv) == l->prefix_size;
    return budget_take(l->budget);
}

/* The cut does not split a character of UTF-8. */
static size_t cut_size(const struct state_kv *kv)
{
    size_t size = CENSUS_VALUE_MAX;

    if (kv->value_size <= size) {
        return kv->value_size;
    }
    while (size > CENSUS_VALUE_MAX - 3 && (kv->value[size] & 0xc0) == 0x80) {
        size--;
    }
    return size;
}

/* Any older key under NAME/ blocks the contestants. Nothing of such a key is shown. */
static void put_lock(struct jw *j, const struct state *state, const struct prefix *prefix,
                     struct budget *budget, bool with_id)
{
    struct line line = {.budget = budget, .prefix_size = prefix->size};

    budget_next(budget);
    state_each(state, prefix->bytes, prefix->size, NULL, 0, line_key, &line);
    bool is_held = !budget->is_short && prefix_size(&line.oldest) == prefix->size;
    jw_object(j, NULL);
    jw_strn(j, "name", prefix->bytes, prefix->size - 1);
    if (is_held) {
        jw_strn(j, "value", line.oldest.value, cut_size(&line.oldest));
    } else {
        jw_null(j, "value");
    }
    put_number(j, "fence", is_held, line.oldest.create_revision);
    put_lease(j, is_held ? state_lease(state, line.oldest.lease) : NULL, with_id);
    put_number(j, "waiting", !budget->is_short, line.contestants - is_held);
    jw_object_end(j);
}

/* ---- The lists ---- */

static uint32_t put_locks(struct jw *j, const struct state *state, bool with_ids)
{
    struct search s = {.found = mem_alloc(CENSUS_STEPS_MAX * sizeof *s.found)};
    struct budget budget = {0};
    size_t end = j->out->size + CENSUS_BYTES_MAX;
    uint32_t count = 0;

    search_locks(&s, state);
    jw_array(j, "locks");
    for (uint32_t i = 0; i < s.count; i++) {
        bool is_new = i == 0 || by_name(&s.found[i - 1], &s.found[i]) != 0;

        if (is_new && count < CENSUS_ROWS_MAX && j->out->size < end) {
            put_lock(j, state, &s.found[i], &budget, with_ids);
        }
        count += is_new;
    }
    jw_array_end(j);
    jw_u64(j, "locks_count", count);
    jw_bool(j, "locks_partial", s.is_partial);
    mem_free(s.found);
    return s.budget.steps + budget.steps;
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
    for (uint32_t i = 0; lease && i < CENSUS_ROWS_MAX; i++, lease = lease_after(state, lease)) {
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

uint32_t census_put(struct buf *out, const struct state *state, enum census_access access)
{
    struct jw j = jw_begin(out);
    uint32_t steps = 0;

    if (access == CENSUS_NOTHING) {
        jw_null(&j, "locks");
        jw_null(&j, "locks_count");
        jw_bool(&j, "locks_partial", false);
    } else {
        steps += put_locks(&j, state, access == CENSUS_ALL);
    }
    if (access == CENSUS_ALL) {
        steps += put_leases(&j, state);
    } else {
        jw_null(&j, "leases");
    }
    jw_u64(&j, "leases_count", state_leases(state));
    return steps;
}
