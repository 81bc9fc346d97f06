#include "raftd/show/lock_list.h"

#include <string.h>

#include "base/utf8.h"
#include "native/lock.h"
#include "native/once.h"
#include "native/report.h"
#include "node/locks/lock_verdict.h"
#include "raftd/show/lock_changes.h"
#include "state/own.h"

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

/* ---- A lock ---- */

static void put_name(struct jw *j, const void *name, size_t name_size)
{
    jw_object(j, NULL);
    jw_strn(j, "name", name, name_size);
    if (!utf8_is_valid(name, name_size)) {
        jw_bytes(j, "name", name, name_size); /* as name_base64 */
    }
}

static void put_waiting(struct jw *j, const struct state *state, const struct state_line *line)
{
    struct state_kv at = line->first;

    jw_array(j, "waiting_members");
    for (uint32_t i = 0; i < LOCK_LIST_WAITING_MAX && state_behind(state, at.key, at.key_size, &at);
         i++) {
        lock_changes_put_member(j, NULL, own_contestant(state, at.lease).member);
    }
    jw_array_end(j);
}

static uint32_t count_standbys(const struct state *state, const struct state_line *line)
{
    struct state_kv at = line->first;
    uint32_t count = 0;

    for (uint32_t i = 0; i < LOCK_WAITING_MAX && state_behind(state, at.key, at.key_size, &at);
         i++) {
        const struct own_contestant c = own_contestant(state, at.lease);

        count += !c.is_evicted && !c.is_unfit && !lock_fails_check(state, &line->first, &at);
    }
    return count;
}

/* `changes`: how many of them are shown. */
static void put_lock(struct jw *j, const struct lock_view *v, const struct state_line *line,
                     uint32_t changes)
{
    const struct state_kv *holder = &line->first;
    const struct lock_record *record = lock_history_of(node_lock_history(v->node), holder);

    put_name(j, holder->key, line->name_size);
    jw_strn(j, "value", holder->value, lock_history_cut(holder));
    jw_u64(j, "fence", holder->create_revision);
    put_lease(j, node_state(v->node), holder->lease, v->access == LOCK_LIST_ALL);
    jw_u64(j, "waiting", line->length - 1);
    jw_flag(j, "value_cut", lock_history_cut(holder) < holder->value_size);
    lock_put_marks(j, v->node, holder->lease);
    lock_put_since(j, node_lock_history(v->node), holder);
    put_waiting(j, node_state(v->node), line);
    jw_u64(j, "standbys", count_standbys(node_state(v->node), line));
    lock_changes_put_recent(j, record, changes, v->now_ms);
    jw_object_end(j);
}

static void put_free_lock(struct jw *j, const struct lock_view *v, const struct lock_record *r,
                          uint32_t changes)
{
    const struct lock_change *last = &r->log->changes[r->log->count - 1];

    put_name(j, r->name, r->name_size);
    jw_u64(j, "since_ms", r->since_ms);
    jw_flag(j, "since_bound", r->cause == LOCK_CAUSE_UNSEEN);
    jw_str(j, "cause", lock_verdict_word(last));
    lock_changes_put_member(j, "previous", last->previous);
    jw_bool(j, "abandoned", lock_verdict_is_abandoned(r, v->now_ms));
    lock_changes_put_recent(j, r, changes, v->now_ms);
    jw_object_end(j);
}

/* ---- Which locks are listed ---- */

struct choice { /* of the locks that have a log, by name */
    const struct lock_record *records[LOCK_LIST_CHOSEN_MAX];
    uint32_t count;
    uint32_t all; /* those that did not fit, too */
};

typedef bool lock_test(const struct lock_view *v, const struct lock_record *r);

static void choose(const struct lock_view *v, lock_test *test, struct choice *c)
{
    const struct lock_history *h = node_lock_history(v->node);

    for (uint32_t i = 0; i < h->count; i++) {
        if (test(v, h->logged[i]) && c->all++ < LOCK_LIST_CHOSEN_MAX) {
            c->records[c->count++] = h->logged[i];
        }
    }
}

/* After a start, the state may still be older than the history. */
static bool is_free(const struct lock_view *v, const struct lock_record *r)
{
    return !r->fence && lock_verdict_is_visible(r, v->now_ms) &&
           state_line(node_state(v->node), r->name, r->name_size).length == 0;
}

static bool is_abandoned(const struct lock_view *v, const struct lock_record *r)
{
    return lock_verdict_is_abandoned(r, v->now_ms) && is_free(v, r);
}

static bool flaps(const struct lock_view *v, const struct lock_record *r)
{
    return lock_verdict_flaps(r, v->now_ms).is_flapping;
}

static bool flaps_freely(const struct lock_view *v, const struct lock_record *r)
{
    return is_free(v, r) && !is_abandoned(v, r) && flaps(v, r);
}

static bool is_simply_free(const struct lock_view *v, const struct lock_record *r)
{
    return is_free(v, r) && !is_abandoned(v, r) && !flaps(v, r);
}

static bool is_held_in_trouble(const struct lock_view *v, const struct lock_record *r)
{
    const struct state_line line = state_line(node_state(v->node), r->name, r->name_size);

    if (line.length == 0) {
        return false;
    }
    const struct own_contestant c = own_contestant(node_state(v->node), line.first.lease);
    return c.is_evicted || c.is_asked || c.is_starting || flaps(v, r);
}

struct lock_troubles lock_list_troubles(const struct lock_view *v)
{
    struct choice abandoned = {0}, flapping = {0};

    choose(v, is_abandoned, &abandoned);
    choose(v, flaps, &flapping);
    return (struct lock_troubles){abandoned.all, flapping.all};
}

static struct choice choose_free(const struct lock_view *v)
{
    struct choice c = {0};

    choose(v, is_abandoned, &c);
    choose(v, flaps_freely, &c);
    choose(v, is_simply_free, &c);
    return c;
}

/* ---- The lists ---- */

struct listing {
    struct cursor from;     /* the lowest name */
    uint32_t changes;       /* of each lock */
    struct choice troubled; /* these are listed even if locks before them are left out */
    struct state_line next; /* the result: the first lock that is left out; length 0: none */
};

static uint32_t put_locks(struct jw *j, const struct lock_view *v, struct listing *l)
{
    const struct state *state = node_state(v->node);
    size_t end = j->out->size + LOCK_LIST_BYTES_MAX;
    uint8_t after[STATE_KEY_MAX];
    struct state_line line;
    uint32_t rows = 0, done = 0; /* done: of the troubled ones */
    bool has_more = state_line_from(state, l->from.data, l->from.left, &line);

    jw_array(j, "locks");
    for (; has_more && rows + l->troubled.count - done < LOCK_LIST_ROWS_MAX && j->out->size < end;
         rows++) {
        const struct lock_record *r = done < l->troubled.count ? l->troubled.records[done] : NULL;

        put_lock(j, v, &line, l->changes);
        done += r && span_order(r->name, r->name_size, line.first.key, line.name_size) == 0;
        memcpy(after, line.first.key, line.name_size);
        after[line.name_size] = 0; /* the lowest name after it */
        has_more = state_line_from(state, after, line.name_size + 1U, &line);
    }
    l->next = has_more ? line : (struct state_line){0};
    for (; done < l->troubled.count; done++, rows++) {
        line = state_line(state, l->troubled.records[done]->name,
                          l->troubled.records[done]->name_size);
        put_lock(j, v, &line, l->changes);
    }
    jw_array_end(j);
    jw_u64(j, "locks_count", state_lines(state));
    jw_bool(j, "locks_partial", false);
    return rows;
}

static void put_free_locks(struct jw *j, const struct lock_view *v, const struct choice *c,
                           uint32_t changes)
{
    jw_array(j, "free_locks");
    for (uint32_t i = 0; i < c->count; i++) {
        put_free_lock(j, v, c->records[i], changes);
    }
    jw_array_end(j);
    jw_u64(j, "free_locks_count", c->all);
}

static void put_hidden(struct jw *j)
{
    jw_null(j, "locks");
    jw_null(j, "locks_count");
    jw_bool(j, "locks_partial", false);
    jw_null(j, "free_locks");
    jw_null(j, "free_locks_count");
}

void lock_list_put_page(struct jw *j, const struct lock_view *v, struct cursor from)
{
    struct listing l = {.from = from};

    if (v->access == LOCK_LIST_NOTHING) {
        put_hidden(j);
        return;
    }
    (void)put_locks(j, v, &l);
    if (l.next.length) {
        jw_bytes(j, "next", l.next.first.key, l.next.name_size);
    }
    if (from.left == 0) {
        const struct choice free_locks = choose_free(v);

        put_free_locks(j, v, &free_locks, 0);
    }
    jw_u64(j, "now_ms", v->now_ms);
    lock_changes_put_names(j, v->node);
}

static uint32_t put_with_changes(struct jw *j, const struct lock_view *v)
{
    const struct choice free_locks = choose_free(v);
    uint64_t held = state_lines(node_state(v->node));
    uint64_t share = LOCK_LIST_CHANGES / (held + free_locks.count + 1);
    struct listing l = {.changes = share < LOCK_LIST_CHANGES_MIN   ? LOCK_LIST_CHANGES_MIN
                                   : share > LOCK_LIST_CHANGES_MAX ? LOCK_LIST_CHANGES_MAX
                                                                   : (uint32_t)share};

    choose(v, is_held_in_trouble, &l.troubled);
    uint32_t rows = put_locks(j, v, &l);
    put_free_locks(j, v, &free_locks, l.changes);
    return rows + node_lock_history(v->node)->count;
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
        jw_u64_or_null(j, "keys", keys <= LOCK_LIST_KEYS_MAX, keys);
        jw_object_end(j);
    }
    jw_array_end(j);
    return steps;
}

static uint32_t put_jobs(struct jw *j, const struct state *state, uint32_t limit)
{
    struct run_list l = {.state = state, .limit = limit};

    run_list_fill(&l);
    jw_array(j, "jobs");
    for (uint32_t i = 0; i < l.count; i++) {
        run_put(j, NULL, state, &l.rows[i]);
    }
    jw_array_end(j);
    jw_u64(j, "jobs_count", l.all);
    jw_u64(j, "jobs_failed", l.failed);
    return (uint32_t)(l.all / LOCK_LIST_JOBS_PER_STEP);
}

uint32_t lock_list_put(struct buf *out, const struct lock_view *v)
{
    const struct state *state = node_state(v->node);
    struct jw j = jw_begin(out);
    uint32_t steps = 0;

    if (v->access == LOCK_LIST_NOTHING) {
        put_hidden(&j);
    } else {
        steps = put_with_changes(&j, v);
    }
    if (v->access == LOCK_LIST_ALL) {
        steps += put_leases(&j, state);
    } else {
        jw_null(&j, "leases");
    }
    jw_u64(&j, "leases_count", state_leases(state));
    return steps + put_jobs(&j, state, v->access == LOCK_LIST_NOTHING ? 0 : LOCK_LIST_JOBS_MAX);
}
