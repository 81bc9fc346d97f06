#include "raftd/show/lock_list.h"

#include <string.h>

#include "native/report.h"

static const struct state_lease *lease_after(const struct state *state, const struct state_lease *l)
{
    return l->id == UINT64_MAX ? NULL : state_lease_from(state, l->id + 1);
}

static void put_lease(struct jw *j, const struct state *state, uint64_t id, bool with_id)
{
    const struct state_lease *lease = state_lease(state, id);

    if (with_id) {
        native_report_lease_id(j, "lease", id);
    }
    jw_u64(j, "ttl_ms", lease ? lease->ttl_s * 1000 : 0);
}

/* ---- Locks ---- */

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

static void put_lock(struct jw *j, const struct state *state, const struct state_line *line,
                     bool with_id)
{
    const struct state_kv *holder = &line->first;

    jw_object(j, NULL);
    jw_strn(j, "name", holder->key, line->name_size);
    jw_strn(j, "value", holder->value, cut_size(holder));
    jw_u64(j, "fence", holder->create_revision);
    put_lease(j, state, holder->lease, with_id);
    jw_u64(j, "waiting", line->length - 1);
    if (holder->value_size > LOCK_LIST_VALUE_MAX) {
        jw_bool(j, "value_cut", true);
    }
    jw_object_end(j);
}

/* With `tells_next`, the field `next` has the name of the first lock that is left out. */
static uint32_t put_locks(struct jw *j, const struct state *state, enum lock_list_access access,
                          struct cursor from, bool tells_next)
{
    size_t end = j->out->size + LOCK_LIST_BYTES_MAX;
    uint8_t after[STATE_KEY_MAX];
    struct state_line line;
    uint32_t rows = 0;

    if (access == LOCK_LIST_NOTHING) {
        jw_null(j, "locks");
        jw_null(j, "locks_count");
        jw_bool(j, "locks_partial", false);
        return 0;
    }
    bool has_more = state_line_from(state, from.data, from.left, &line);

    jw_array(j, "locks");
    for (; has_more && rows < LOCK_LIST_ROWS_MAX && j->out->size < end; rows++) {
        put_lock(j, state, &line, access == LOCK_LIST_ALL);
        memcpy(after, line.first.key, line.name_size);
        after[line.name_size] = 0; /* the lowest name after it */
        has_more = state_line_from(state, after, line.name_size + 1U, &line);
    }
    jw_array_end(j);
    jw_u64(j, "locks_count", state_lines(state));
    jw_bool(j, "locks_partial", false);
    if (has_more && tells_next) {
        jw_bytes(j, "next", line.first.key, line.name_size);
    }
    return rows;
}

void lock_list_put_page(struct jw *j, const struct state *state, enum lock_list_access access,
                        struct cursor from)
{
    (void)put_locks(j, state, access, from, true);
}

/* ---- Leases ---- */

static bool count_key(void *keys, const struct state_kv *kv)
{
    (void)kv;
    return ++*(uint32_t *)keys <= LOCK_LIST_KEYS_MAX;
}

static uint32_t put_leases(struct jw *j, const struct state *state)
{
    const struct state_lease *lease = state_lease_from(state, 0);
    uint32_t steps = 0;

    jw_array(j, "leases");
    for (uint32_t i = 0; lease && i < LOCK_LIST_ROWS_MAX; i++, lease = lease_after(state, lease)) {
        uint32_t keys = steps < LOCK_LIST_STEPS_MAX ? 0 : LOCK_LIST_KEYS_MAX;

        state_each_leased(state, lease->id, count_key, &keys);
        steps += 1 + (steps < LOCK_LIST_STEPS_MAX ? keys : 0);
        jw_object(j, NULL);
        put_lease(j, state, lease->id, true);
        if (keys <= LOCK_LIST_KEYS_MAX) {
            jw_u64(j, "keys", keys);
        } else {
            jw_null(j, "keys");
        }
        jw_object_end(j);
    }
    jw_array_end(j);
    return steps;
}

uint32_t lock_list_put(struct buf *out, const struct state *state, enum lock_list_access access)
{
    struct jw j = jw_begin(out);
    uint32_t steps = put_locks(&j, state, access, cursor_over(NULL, 0), false);

    if (access == LOCK_LIST_ALL) {
        steps += put_leases(&j, state);
    } else {
        jw_null(&j, "leases");
    }
    jw_u64(&j, "leases_count", state_leases(state));
    return steps;
}
