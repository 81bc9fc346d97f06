#include "raftd/show/lock_list.h"

#include <string.h>

#include "base/minmax.h"
#include "base/utf8.h"
#include "core/native/lock.h"
#include "core/native/once.h"
#include "core/native/report.h"
#include "core/node/locks/lock_analysis.h"
#include "core/scan/lock_scan.h"
#include "core/state/internal_keys.h"
#include "raftd/show/lock_changes.h"
#include "raftd/show/service_json.h"

static const struct state_lease *lease_after(const struct state *state, const struct state_lease *l)
{
    return l->id == UINT64_MAX ? NULL : state_lease_lower_bound(state, l->id + 1);
}

static void put_lease(struct jw *j, const struct state *state, uint64_t id, bool with_id)
{
    const struct state_lease *lease = state_find_lease(state, id);

    if (with_id) {
        native_report_lease_id(j, "lease", id);
    }
    jw_u64(j, "ttl_ms", lease ? lease->ttl_s * 1000 : 0);
}

/* ---- A lock ---- */

static void begin_lock_object(struct jw *j, const void *name, size_t name_size)
{
    jw_object(j, NULL);
    jw_strn(j, "name", name, name_size);
    if (!utf8_is_valid(name, name_size)) {
        jw_str_or_base64(j, "name", name, name_size); /* as name_base64 */
    }
}

static void put_waiting_members(struct jw *j, const struct state *state,
                                const struct state_lock_queue *line)
{
    struct state_kv at = line->holder;

    jw_array(j, "waiting_members");
    for (uint32_t i = 0;
         i < LOCK_LIST_WAITING_MAX && state_candidate_after(state, at.key, at.key_size, &at); i++) {
        lock_changes_put_member_id(j, NULL, candidate_flags_find(state, at.lease).member);
    }
    jw_array_end(j);
}

/* Writes the field `why`, unless it is empty. Unprivileged clients get `public_why`, because `why`
 * may quote a script's output, which may contain a secret. */
static void put_why_if_visible(struct jw *j, const struct lock_list_context *v, struct cursor why,
                               struct cursor public_why)
{
    const struct cursor shown = v->access_level == LOCK_LIST_ALL ? why : public_why;

    if (shown.left) {
        jw_strn(j, "why", shown.data, shown.left);
    }
}

static void put_units(struct jw *j, struct cursor units)
{
    size_t begin = 0;

    jw_array(j, "units");
    for (size_t end = 0; end <= units.left; end++) {
        if (end < units.left && units.data[end] != ' ') {
            continue;
        }
        if (end > begin) {
            jw_strn(j, NULL, units.data + begin, end - begin);
        }
        begin = end + 1;
    }
    jw_array_end(j);
}

static void put_differing_setups(struct jw *j, const struct state *state, struct cursor name,
                                 const struct lock_hosts *h)
{
    const struct status_record of_holder = status_record_find(state, name, h->queue.holder.lease);

    jw_array(j, "differing");
    for (uint32_t i = 0; i < h->mismatched_count; i++) {
        const struct status_record own =
            status_record_find(state, name, h->mismatched_waiters[i].lease);

        jw_object(j, NULL);
        lock_changes_put_member_id(j, "member", h->mismatched_waiters[i].member);
        jw_u64(j, "place", h->mismatched_waiters[i].queue_position);
        lock_put_setup_difference(j, "why", &own, &of_holder);
        jw_object_end(j);
    }
    jw_array_end(j);
}

/* Writes the fields that describe the hosts of a lock: its standbys, pause, service record and
 * units, and the candidates that are not ready or whose setup differs. Returns the number of steps
 * that it took. */
static uint32_t put_lock_host_fields(struct jw *j, const struct lock_list_context *v,
                                     struct cursor name)
{
    struct lock_hosts h;

    lock_hosts_read(v->node, v->now, name, &h);
    if (h.queue.length) {
        jw_u64(j, "standbys", h.standby_count);
    }
    if (h.preferred_member) {
        jw_u64(j, "preferred", h.preferred_member);
    }
    lock_put_pause(j, v->node, name);
    service_json_put(j, services_find(node_services(v->node), SERVICE_LOCK, name),
                     (struct service_json_context){v->node, (service_time)v->now,
                                                   v->access_level == LOCK_LIST_ALL,
                                                   v->has_leader_report});
    jw_bool_if_true(j, "service", h.is_service);
    jw_bool_if_true(j, "no_standby", h.lacks_standby);
    jw_bool_if_true(j, "leftover", h.has_stuck_former_holder);
    if (h.systemd_units.left) {
        put_units(j, h.systemd_units);
    }
    if (h.unready_count) {
        jw_array(j, "unready");
        for (const struct lock_unready_host *u = h.unready_hosts;
             u < h.unready_hosts + h.unready_count; u++) {
            jw_object(j, NULL);
            lock_changes_put_member_id(j, "member", u->member);
            jw_str(j, "state", u->state);
            jw_u64_or_null(j, "place", u->queue_position != 0, u->queue_position);
            put_why_if_visible(j, v, u->why, u->public_why);
            jw_object_end(j);
        }
        jw_array_end(j);
    }
    if (h.mismatched_count) {
        put_differing_setups(j, node_state(v->node), name, &h);
    }
    return h.scan_cost;
}

/* Writes a held lock as a JSON object, with up to `changes` recent changes. Returns the number of
 * steps that it took. */
static uint32_t put_held_lock(struct jw *j, const struct lock_list_context *v,
                              const struct state_lock_queue *line, uint32_t changes)
{
    const struct state_kv *holder = &line->holder;
    const struct cursor name = cursor_over(holder->key, line->name_size);
    const struct lock_record *record =
        lock_history_find_by_holder(node_lock_history(v->node), holder);
    const struct lock_candidate_state flags =
        lock_read_flags(node_state(v->node), name, holder->lease);
    const struct status_record status_record =
        status_record_find(node_state(v->node), name, holder->lease);

    begin_lock_object(j, holder->key, line->name_size);
    jw_strn(j, "value", holder->value, lock_history_shown_value_size(holder));
    jw_u64(j, "fence", holder->create_revision);
    put_lease(j, node_state(v->node), holder->lease, v->access_level == LOCK_LIST_ALL);
    jw_u64(j, "waiting", line->length - 1);
    jw_bool_if_true(j, "value_cut", lock_history_shown_value_size(holder) < holder->value_size);
    lock_put_flags(j, v->node, &flags);
    put_why_if_visible(j, v, status_record.why_not_working, status_record.public_why);
    lock_put_held_since(j, node_lock_history(v->node), holder);
    if (!changes && record &&
        record->change_seen_at_ms) { /* the overview must be equal on all nodes */
        jw_u64(j, "seen_ms", record->change_seen_at_ms);
    }
    put_waiting_members(j, node_state(v->node), line);
    uint32_t steps = put_lock_host_fields(j, v, name);
    lock_changes_put_recent(j, record, changes, v->leader_history, v->wall_now_ms);
    jw_object_end(j);
    return 1 + steps;
}

static void put_free_lock(struct jw *j, const struct lock_list_context *v,
                          const struct lock_facts *f, uint32_t changes)
{
    const struct lock_record *r = f->record;
    const struct lock_change *last = r ? &r->log->changes[r->log->count - 1] : NULL;

    begin_lock_object(j, f->name.data, f->name.left);
    jw_u64_or_null(j, "since_ms", r != NULL, r ? r->changed_at_ms : 0);
    jw_bool_if_true(j, "since_bound", r && r->cause == LOCK_CAUSE_UNSEEN);
    jw_str(j, "cause", last ? lock_analysis_cause_word(last) : NULL);
    lock_changes_put_member_id(j, "previous", last ? last->previous_member : 0);
    jw_bool(j, "abandoned", f->is_abandoned);
    jw_bool_if_true(j, "all_out", f->are_all_hosts_out);
    (void)put_lock_host_fields(j, v, f->name);
    lock_changes_put_recent(j, r, changes, v->leader_history, v->wall_now_ms);
    jw_object_end(j);
}

/* ---- Which locks are listed ---- */

struct lock_selection { /* locks that were selected from a scan */
    const struct lock_facts *locks[LOCK_LIST_SELECTED_MAX];
    uint32_t count;
    uint32_t total_matching; /* includes the locks that did not fit */
};

enum lock_list_group { ABANDONED, FREE_IN_TROUBLE, FREE, HELD_IN_TROUBLE, OTHER };

/* Returns the group that decides whether and where a lock is listed. A free lock whose history
 * still has a holder is not listed, because the state may be older than the history after a
 * start. */
static enum lock_list_group classify_lock(const struct lock_facts *f)
{
    if (f->is_held) {
        return f->is_moving || f->is_flapping || f->is_stuck || f->has_stuck_former_holder ||
                       f->is_paused || f->is_down || f->lacks_standby
                   ? HELD_IN_TROUBLE
                   : OTHER;
    }
    if (f->record && f->record->fence) {
        return OTHER;
    }
    return f->is_abandoned                                          ? ABANDONED
           : f->is_flapping || f->are_all_hosts_out || f->is_paused ? FREE_IN_TROUBLE
                                                                    : FREE;
}

/* Selects up to LOCK_LIST_SELECTED_MAX locks of the groups from `first` to `last`, ordered by group
 * and then by name. */
static struct lock_selection select_locks(const struct lock_scan *scan, enum lock_list_group first,
                                          enum lock_list_group last)
{
    struct lock_selection c = {0};

    for (enum lock_list_group group = first; group <= last; group++) {
        for (uint32_t i = 0; i < scan->count; i++) {
            if (classify_lock(&scan->locks[i]) == group &&
                c.total_matching++ < LOCK_LIST_SELECTED_MAX) {
                c.locks[c.count++] = &scan->locks[i];
            }
        }
    }
    return c;
}

/* ---- The lists ---- */

struct lock_page {
    struct cursor start_name;                  /* the name to start at */
    uint32_t changes_per_lock;                 /* how many changes to show for each lock */
    struct lock_selection locks_with_problems; /* listed even if locks before them are left out */
    struct state_lock_queue
        first_omitted_lock; /* output: the first lock that was left out; length 0: none */
};

static uint32_t put_held_locks(struct jw *j, const struct lock_list_context *v, struct lock_page *l)
{
    const struct state *state = node_state(v->node);
    size_t end = j->out->size + LOCK_LIST_BYTES_MAX;
    uint8_t after[STATE_SHORT_KEY_MAX];
    struct state_lock_queue line;
    uint32_t steps = 0, rows = 0, done = 0; /* done: troubled locks written so far */
    bool has_more =
        state_first_lock_queue_from(state, l->start_name.data, l->start_name.left, &line);

    jw_array(j, "locks");
    for (; has_more && rows + l->locks_with_problems.count - done < LOCK_LIST_ROWS_MAX &&
           j->out->size < end;
         rows++) {
        steps += put_held_lock(j, v, &line, l->changes_per_lock);
        if (done < l->locks_with_problems.count) {
            const struct cursor name = l->locks_with_problems.locks[done]->name;

            done += key_compare(name.data, name.left, line.holder.key, line.name_size) == 0;
        }
        memcpy(after, line.holder.key, line.name_size);
        after[line.name_size] = 0; /* the lowest name after it */
        has_more = state_first_lock_queue_from(state, after, line.name_size + 1U, &line);
    }
    l->first_omitted_lock = has_more ? line : (struct state_lock_queue){0};
    for (; done < l->locks_with_problems.count; done++) {
        const struct cursor name = l->locks_with_problems.locks[done]->name;

        line = state_lock_queue(state, name.data, name.left);
        steps += put_held_lock(j, v, &line, l->changes_per_lock);
    }
    jw_array_end(j);
    jw_u64(j, "locks_count", state_lock_queue_count(state));
    jw_bool(j, "locks_partial", false);
    return steps;
}

static void put_free_locks(struct jw *j, const struct lock_list_context *v,
                           const struct lock_selection *c, uint32_t changes)
{
    jw_array(j, "free_locks");
    for (uint32_t i = 0; i < c->count; i++) {
        put_free_lock(j, v, c->locks[i], changes);
    }
    jw_array_end(j);
    jw_u64(j, "free_locks_count", c->total_matching);
}

static void put_null_lock_lists(struct jw *j)
{
    jw_null(j, "locks");
    jw_null(j, "locks_count");
    jw_bool(j, "locks_partial", false);
    jw_null(j, "free_locks");
    jw_null(j, "free_locks_count");
}

void lock_list_put_page(struct jw *j, const struct lock_list_context *v, struct cursor from)
{
    struct lock_page l = {.start_name = from};

    if (v->access_level == LOCK_LIST_NOTHING) {
        put_null_lock_lists(j);
        return;
    }
    (void)put_held_locks(j, v, &l);
    if (l.first_omitted_lock.length) {
        jw_str_or_base64(j, "next", l.first_omitted_lock.holder.key,
                         l.first_omitted_lock.name_size);
    }
    if (from.left == 0) {
        struct lock_scan scan;

        lock_scan_all(v->node, v->now, v->wall_now_ms, &scan);
        const struct lock_selection free_locks = select_locks(&scan, ABANDONED, FREE);
        put_free_locks(j, v, &free_locks, 0);
    }
    jw_u64(j, "now_ms", v->wall_now_ms);
    lock_changes_put_member_names(j, v->node);
}

static uint32_t put_locks_with_changes(struct jw *j, const struct lock_list_context *v)
{
    struct lock_scan scan;

    lock_scan_all(v->node, v->now, v->wall_now_ms, &scan);
    const struct lock_selection free_locks = select_locks(&scan, ABANDONED, FREE);
    uint64_t held = state_lock_queue_count(node_state(v->node));
    uint64_t share = LOCK_LIST_CHANGES / (held + free_locks.count + 1);
    struct lock_page l = {.changes_per_lock = (uint32_t)min_u64(
                              max_u64(share, LOCK_LIST_CHANGES_MIN), LOCK_LIST_CHANGES_MAX)};

    l.locks_with_problems = select_locks(&scan, HELD_IN_TROUBLE, HELD_IN_TROUBLE);
    uint32_t steps = put_held_locks(j, v, &l);
    put_free_locks(j, v, &free_locks, l.changes_per_lock);
    return steps + scan.scan_cost;
}

/* ---- Leases ---- */

static bool count_key_up_to_limit(void *keys, const struct state_kv *kv)
{
    (void)kv;
    return ++*(uint32_t *)keys <= LOCK_LIST_KEYS_MAX;
}

static uint32_t put_leases(struct jw *j, const struct state *state)
{
    const struct state_lease *lease = state_lease_lower_bound(state, 0);
    uint32_t steps = 0;

    jw_array(j, "leases");
    for (uint32_t i = 0; lease && i < LOCK_LIST_ROWS_MAX; i++, lease = lease_after(state, lease)) {
        uint32_t keys = steps < LOCK_LIST_STEPS_MAX ? 0 : LOCK_LIST_KEYS_MAX;

        state_each_key_of_lease(state, lease->id, count_key_up_to_limit, &keys);
        steps += 1 + (steps < LOCK_LIST_STEPS_MAX ? keys : 0);
        jw_object(j, NULL);
        put_lease(j, state, lease->id, true);
        jw_u64_or_null(j, "keys", keys <= LOCK_LIST_KEYS_MAX && !state_is_being_freed(state), keys);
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
        run_put_json(j, NULL, state, &l.rows[i]);
    }
    jw_array_end(j);
    jw_u64(j, "jobs_count", l.total_jobs);
    jw_u64(j, "jobs_failed", l.failed_jobs);
    return (uint32_t)(l.total_jobs / LOCK_LIST_JOBS_PER_STEP);
}

uint32_t lock_list_put(struct buf *out, const struct lock_list_context *v)
{
    const struct state *state = node_state(v->node);
    struct jw j = jw_begin(out);
    uint32_t steps = 0;

    if (v->access_level == LOCK_LIST_NOTHING) {
        put_null_lock_lists(&j);
    } else {
        steps = put_locks_with_changes(&j, v);
    }
    if (v->access_level == LOCK_LIST_ALL) {
        steps += put_leases(&j, state);
    } else {
        jw_null(&j, "leases");
    }
    jw_u64(&j, "leases_count", state_lease_count(state));
    return steps +
           put_jobs(&j, state, v->access_level == LOCK_LIST_NOTHING ? 0 : LOCK_LIST_JOBS_MAX);
}
