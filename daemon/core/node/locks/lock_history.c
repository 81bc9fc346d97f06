#include "core/node/locks/lock_history.h"

#include <string.h>

#include "base/check.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "base/password.h"
#include "core/node/locks/lock_analysis.h"
#include "core/state/forgotten.h"
#include "core/state/internal_keys.h"
#include "core/state/runs.h"
#include "core/state/status_record.h"

enum { FLOOR_MS = 60 * 1000 };

/* ---- Records ---- */

static int compare_by_name(const struct lock_record *a, const struct lock_record *b)
{
    return key_compare(a->name, a->name_size, b->name, b->name_size);
}

static void log_free(struct lock_log *log)
{
    if (log) {
        for (uint32_t i = 0; i < log->count; i++) {
            mem_free(log->changes[i].failure);
        }
        mem_free(log->changes);
        mem_free(log);
    }
}

static void record_free(struct lock_record *r)
{
    log_free(r->log);
    mem_free(r);
}

TREE_FUNCTIONS(lock_records, lock_record, link, compare_by_name)
TREE_CLEAR(lock_records, lock_record, link, record_free)

void lock_history_done(struct lock_history *h)
{
    lock_records_clear(&h->records);
    *h = (struct lock_history){0};
}

static struct lock_record *find_record(const struct lock_history *h, const void *name,
                                       size_t name_size)
{
    struct lock_record *r = RB_ROOT(&h->records);

    while (r) {
        int order = key_compare(name, name_size, r->name, r->name_size);

        if (order == 0) {
            break;
        }
        r = order < 0 ? RB_LEFT(r, link) : RB_RIGHT(r, link);
    }
    return r;
}

const struct lock_record *lock_history_find(const struct lock_history *h, const void *name,
                                            size_t name_size)
{
    return find_record(h, name, name_size);
}

static bool is_held_by(const struct lock_record *r, const struct state_kv *holder)
{
    return r->fence == holder->create_revision && r->lease == holder->lease;
}

const struct lock_record *lock_history_find_by_holder(const struct lock_history *h,
                                                      const struct state_kv *holder)
{
    uint16_t prefix_size = state_candidate_prefix_size(holder);
    const struct lock_record *r =
        prefix_size ? find_record(h, holder->key, prefix_size - 1U) : NULL;

    return r && is_held_by(r, holder) ? r : NULL;
}

static struct lock_record *add_record_copy(struct lock_history *h, const struct lock_record *like,
                                           const void *name)
{
    struct lock_record *r = mem_alloc(sizeof *r + like->name_size);

    *r = *like;
    memcpy(r->name, name, r->name_size);
    RB_INSERT(lock_records, &h->records, r);
    return r;
}

static void drop_if_unused(struct lock_history *h, struct lock_record *r)
{
    if (!r->fence && !r->log) {
        mem_free(RB_REMOVE(lock_records, &h->records, r));
    }
}

/* ---- Which records have a log ---- */

static void add_to_records_with_log(struct lock_history *h, struct lock_record *r)
{
    uint32_t at = h->log_count++;

    rd_assert(at < LOCK_HISTORY_NAMES);
    for (; at > 0 && compare_by_name(h->records_with_log[at - 1], r) > 0; at--) {
        h->records_with_log[at] = h->records_with_log[at - 1];
    }
    h->records_with_log[at] = r;
}

static void drop_log(struct lock_history *h, struct lock_record *r)
{
    h->unreported_changes += r->log->unreported_changes;
    log_free(r->log);
    r->log = NULL;
    drop_if_unused(h, r);
}

/* Returns the threshold of lock_analysis_last_loss_rank() above which a log is kept regardless of
 * its score. At most LOCK_HISTORY_LATEST logs are above it, including a new log with
 * `new_claim`. */
static uint64_t recency_threshold(const struct lock_history *h, uint64_t new_claim)
{
    uint64_t best[LOCK_HISTORY_LATEST + 1] = {new_claim}; /* the greatest first */

    for (uint32_t i = 0; i < h->log_count; i++) {
        uint64_t claim = lock_analysis_last_loss_rank(h->records_with_log[i]);

        for (uint32_t at = LOCK_HISTORY_LATEST + 1; at-- > 0 && best[at] < claim;) {
            best[at] = at > 0 && best[at - 1] < claim ? best[at - 1] : claim;
        }
    }
    return best[LOCK_HISTORY_LATEST];
}

/* Makes space for the new log of `r`, if necessary by dropping the log with the lowest score.
 * Returns false if no log has a lower score and `r` does not qualify for a reserved slot. */
static bool make_space_for_log(struct lock_history *h, const struct lock_record *r, uint64_t now_ms)
{
    uint64_t score = lock_analysis_keep_score(r, now_ms), claim = lock_analysis_last_loss_rank(r);
    uint32_t lowest = 0;

    if (h->log_count < LOCK_HISTORY_NAMES) {
        return true;
    }
    if (!claim && now_ms < h->score_cache_expiry_ms && score <= h->cached_min_keep_score) {
        return false;
    }
    uint64_t void_claim = recency_threshold(h, claim);

    h->cached_min_keep_score = UINT64_MAX;
    h->score_cache_expiry_ms = now_ms + FLOOR_MS;
    for (uint32_t i = 0; i < h->log_count; i++) {
        bool stays = lock_analysis_last_loss_rank(h->records_with_log[i]) > void_claim;
        uint64_t other =
            stays ? UINT64_MAX : lock_analysis_keep_score(h->records_with_log[i], now_ms);
        bool is_younger = h->records_with_log[i]->log->first_seen_ms >
                          h->records_with_log[lowest]->log->first_seen_ms;

        lowest =
            other < h->cached_min_keep_score || (other == h->cached_min_keep_score && is_younger)
                ? i
                : lowest;
        h->cached_min_keep_score = min_u64(other, h->cached_min_keep_score);
    }
    if (score <= h->cached_min_keep_score && claim <= void_claim) {
        return false;
    }
    drop_log(h, h->records_with_log[lowest]);
    for (h->log_count--; lowest < h->log_count; lowest++) {
        h->records_with_log[lowest] = h->records_with_log[lowest + 1];
    }
    return true;
}

bool lock_history_restore(struct lock_history *h, const struct lock_record *record,
                          const void *name)
{
    if (find_record(h, name, record->name_size)) {
        log_free(record->log);
        return false;
    }
    add_to_records_with_log(h, add_record_copy(h, record, name));
    h->has_local_times = false;
    return true;
}

/* ---- Changes ---- */

struct history_event {
    const struct state *state;
    const struct state_command *command; /* NULL if the entries were not seen */
    uint64_t at_ms;
    uint64_t local_wall_ms; /* 0 if the entry is not new */
};

/* Returns the size of the public part of a holder's value, at most LOCK_HISTORY_VALUE_MAX. The cut
 * does not split a UTF-8 character. */
size_t lock_history_shown_value_size(const struct state_kv *kv)
{
    const size_t public_size = password_offset(kv->value, kv->value_size);
    size_t size = LOCK_HISTORY_VALUE_MAX;

    if (public_size <= size) {
        return public_size;
    }
    while (size > LOCK_HISTORY_VALUE_MAX - 3 && (kv->value[size] & 0xc0) == 0x80) {
        size--;
    }
    return size;
}

static void copy_holder_value(struct lock_change *change, const struct state_kv *holder)
{
    change->value_size = (uint8_t)lock_history_shown_value_size(holder);
    change->is_value_cut = change->value_size < holder->value_size;
    if (change->value_size) {
        memcpy(change->value, holder->value, change->value_size);
    }
}

/* Returns true if a lease has this flag, or had it until the current entry. The flags of a lease
 * are deleted in the same entry as the lease. */
static bool lease_had_flag(const struct state *state, enum candidate_flag mark, uint64_t lease)
{
    struct internal_key memory;
    const struct state_op op = candidate_flag_op(STATE_OP_PUT, mark, lease, &memory);
    struct state_kv found;

    return state_get(state, op.key, op.key_size, &found) ||
           state_key_was_just_deleted(state, op.key, op.key_size);
}

static void set_end_cause(const struct lock_record *r, const struct history_event *e,
                          struct lock_change *out)
{
    const struct instance_facts facts = lock_end_failure_facts(e->command);
    enum lock_end end = lock_end_from_entry(e->command);

    /* A holder that could not renew its lease in time stops its work, and then tries to release the
     * lock. The cause must not depend on whether that release or the expiry is committed first. */
    if (end == LOCK_END_STOPPED && facts.cause.code == CAUSE_CLAIM_LOST) {
        end = LOCK_END_EXPIRED;
    }
    out->failure = facts.cause.code ? mem_dup(&facts, sizeof facts) : NULL;
    out->expired_ttl_ms = end == LOCK_END_EXPIRED ? r->ttl_ms : 0;
    out->free_before_ms = out->fence ? 0 : LOCK_HISTORY_NO_GAP;
    out->was_killed = end == LOCK_END_KILLED;
    out->cause = (uint8_t)(out->was_killed ? LOCK_END_STOPPED : end);
    if (lease_had_flag(e->state, CANDIDATE_FLAG_EVICTED, r->lease)) {
        out->cause = LOCK_END_EVICTED;
    } else if (!lock_analysis_is_failure(out) &&
               lease_had_flag(e->state, CANDIDATE_FLAG_ASKED, r->lease)) {
        out->cause = LOCK_END_MOVED;
    }
}

static void set_acquired_cause(const struct lock_record *r, struct lock_change *out)
{
    out->cause = LOCK_CAUSE_ACQUIRED;
    if (r->log && !r->log->may_lack_changes && r->cause != LOCK_CAUSE_UNSEEN) {
        out->free_before_ms = out->at_ms > r->changed_at_ms ? out->at_ms - r->changed_at_ms : 0;
    }
}

static void append_change(struct lock_log *log, const struct lock_change *change)
{
    struct lock_change *last = log->count ? &log->changes[log->count - 1] : NULL;

    if (last && last->cause == LOCK_CAUSE_UNSEEN && last->at_ms > change->at_ms) {
        last->at_ms = change->at_ms; /* a tighter upper bound */
    }
    if (last && log->count == LOCK_HISTORY_CHANGES) {
        mem_free(log->changes[0].failure);
        memmove(log->changes, log->changes + 1, --log->count * sizeof *change);
        log->is_truncated = true;
    }
    log->changes = mem_grow(log->changes, log->count, &log->capacity, sizeof *change);
    log->changes[log->count++] = *change;
    log->may_lack_changes = false;
}

struct lock_change lock_history_last_change(const struct lock_record *r,
                                            const struct state_kv *holder)
{
    struct lock_change last = {.at_ms = r->changed_at_ms,
                               .local_wall_ms = r->change_seen_at_ms,
                               .fence = r->fence,
                               .free_before_ms = LOCK_HISTORY_NO_GAP,
                               .member = r->member,
                               .is_value_cut = true,
                               .cause = r->cause};

    if (holder) {
        copy_holder_value(&last, holder);
    }
    return last;
}

static void begin_log(struct lock_record *r, const struct state_kv *holder, uint64_t now_ms)
{
    r->log = mem_zalloc(sizeof *r->log);
    r->log->first_seen_ms = r->fence ? r->busy_since_ms : now_ms;
    r->log->is_truncated = r->fence && lock_cause_is_end(r->cause);
    if (r->fence) {
        const struct lock_change first = lock_history_last_change(r, holder);

        append_change(r->log, &first);
    }
}

static void set_record_holder(struct lock_record *r, const struct history_event *e,
                              const struct state_kv *holder)
{
    const struct state_lease *lease = state_find_lease(e->state, holder->lease);
    const struct candidate_flags marks =
        lease ? candidate_flags_find(e->state, holder->lease) : (struct candidate_flags){0};

    if (!r->fence) {
        r->busy_since_ms = e->at_ms;
        r->had_waiter = false;
    }
    r->fence = holder->create_revision;
    r->lease = holder->lease;
    r->changed_at_ms = e->at_ms;
    r->change_seen_at_ms = e->local_wall_ms;
    r->ttl_ms = lease ? lease->ttl_s * 1000 : 0;
    r->member = marks.member;
    r->holder_reports_stops = marks.yields_when_asked;
    r->is_service =
        lease &&
        status_record_find(e->state, cursor_over(r->name, r->name_size), holder->lease).flags &
            CANDIDATE_SERVICE;
}

static bool is_once_job_lock(const struct state *state, const struct lock_record *r)
{
    return r->name_size > 0 && r->name_size <= STATE_NAME_MAX &&
           runs_find_last_run(state, r->name, r->name_size).revision != 0;
}

/* Returns true if the holder between the changes `begin` and `end` expired without ever running. A
 * client that yields runs only after a renewal as the holder, so its lease would have lasted a
 * whole TTL. A tenth of the TTL is allowed for a renewal that was under way. */
static bool has_never_run(const struct lock_record *r, const struct lock_change *begin,
                          const struct lock_change *end)
{
    return r->holder_reports_stops && lock_change_is_unreported_expiry(end) &&
           lock_cause_is_end(begin->cause) && !begin->is_evicted && begin->term == end->term &&
           end->at_ms + end->expired_ttl_ms / 10 < begin->at_ms + end->expired_ttl_ms;
}

static void erase_holder_that_never_ran(struct lock_change *begin, struct lock_change *end)
{
    if (end->fence) {
        end->free_before_ms =
            begin->free_before_ms + max_u64(end->at_ms, begin->at_ms) - begin->at_ms;
    }
    end->expired_ttl_ms = 0;
    *begin = (struct lock_change){.at_ms = begin->at_ms,
                                  .free_before_ms = LOCK_HISTORY_NO_GAP,
                                  .expired_ttl_ms = begin->expired_ttl_ms,
                                  .term = begin->term,
                                  .local_wall_ms = begin->local_wall_ms,
                                  .revision = begin->revision,
                                  .previous_member = begin->previous_member,
                                  .failure = begin->failure,
                                  .cause = begin->cause};
}

static void record_change(struct lock_record *r, const struct history_event *e,
                          const struct state_kv *holder)
{
    struct lock_change change = {.at_ms = e->at_ms,
                                 .fence = holder->create_revision,
                                 .free_before_ms = LOCK_HISTORY_NO_GAP,
                                 .term = e->command ? state_term(e->state) : 0,
                                 .local_wall_ms = e->local_wall_ms,
                                 .revision = e->command ? state_revision(e->state) : 0,
                                 .was_service = r->is_service,
                                 .holder_reported_stops = r->holder_reports_stops,
                                 .previous_member = r->member,
                                 .cause = LOCK_CAUSE_UNSEEN};

    if (e->command && r->fence) {
        set_end_cause(r, e, &change);
    } else if (e->command) {
        set_acquired_cause(r, &change);
    }
    if (!r->log) {
        begin_log(r, NULL, e->at_ms);
    }
    if (!change.fence) {
        r->log->is_abandoned =
            lock_analysis_end_abandons(r, &change) && !is_once_job_lock(e->state, r);
    }
    if (r->fence && has_never_run(r, &r->log->changes[r->log->count - 1], &change)) {
        erase_holder_that_never_ran(&r->log->changes[r->log->count - 1], &change);
    }
    set_record_holder(r, e, holder);
    r->cause = change.cause;
    change.member = r->member;
    change.is_evicted = e->command && change.fence && lease_is_evicted(e->state, r->lease);
    copy_holder_value(&change, holder);
    append_change(r->log, &change);
    r->log->unreported_changes += e->local_wall_ms != 0;
    r->log->holder_count += e->local_wall_ms && change.fence;
    r->log->failure_count += e->local_wall_ms && lock_analysis_is_failure(&change);
}

/* Finishes an update of a record's log. A log that is new (`had_log` is false) is dropped again
 * unless make_space_for_log() finds space for it. */
static void finish_log_update(struct lock_history *h, struct lock_record *r, bool had_log,
                              uint64_t now_ms)
{
    uint64_t score = lock_analysis_keep_score(r, now_ms);

    if (!had_log && !make_space_for_log(h, r, now_ms)) {
        drop_log(h, r);
        return;
    }
    if (!had_log) {
        add_to_records_with_log(h, r);
    }
    h->cached_min_keep_score = min_u64(score, h->cached_min_keep_score);
    h->has_local_times &= r->log->changes[r->log->count - 1].local_wall_ms != 0;
    h->edit_count++;
}

static void update_record(struct lock_history *h, const struct history_event *e,
                          const uint8_t *name, uint16_t name_size)
{
    const struct state_lock_queue line = state_lock_queue(e->state, name, name_size);
    struct lock_record *r = find_record(h, name, name_size);

    if (!r && line.length == 0) {
        return;
    }
    r = r ? r : add_record_copy(h, &(struct lock_record){.name_size = name_size}, name);
    bool had_log = r->log != NULL;

    if (!is_held_by(r, &line.holder)) {
        record_change(r, e, &line.holder);
    } else if (r->had_waiter || line.length < 2) {
        return;
    } else if (!had_log) {
        begin_log(r, &line.holder, e->at_ms);
    }
    r->had_waiter |= line.length > 1;
    finish_log_update(h, r, had_log, e->at_ms);
}

/* ---- Locks that are forgotten ---- */

/* Returns true if `raftctl forget` has covered this lock, and it was not used since. A lock that
 * was taken again has a later fencing token. A client may also have joined the queue just before
 * the record of forgotten locks was written. */
static bool is_forgotten(const struct lock_record *r, const struct state *state)
{
    const uint64_t revision = forgotten_lock_revision(state, cursor_over(r->name, r->name_size));
    const struct state_lock_queue line = state_lock_queue(state, r->name, r->name_size);

    for (uint32_t i = 0; i < r->log->count; i++) {
        if (r->log->changes[i].fence > revision) {
            return false;
        }
    }
    return revision && !(line.length && is_held_by(r, &line.holder));
}

static void drop_forgotten(struct lock_history *h, const struct state *state)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < h->log_count; i++) {
        struct lock_record *r = h->records_with_log[i];

        if (is_forgotten(r, state)) {
            record_free(RB_REMOVE(lock_records, &h->records, r));
            h->edit_count++;
        } else {
            h->records_with_log[kept++] = r;
        }
    }
    h->log_count = kept;
}

/* ---- Ages ---- */

static uint64_t shift_timestamp(uint64_t at_ms, int64_t step_ms)
{
    return (int64_t)at_ms + step_ms > 0 ? (uint64_t)((int64_t)at_ms + step_ms) : 1;
}

void lock_history_on_clock_step(struct lock_history *h, mono_ms now, uint64_t now_ms)
{
    enum { STEP_MIN_MS = 1000 }; /* the two clocks are not read at the same moment */
    const int64_t drift_ms = h->clock_offset ? (int64_t)(now_ms - now - h->clock_offset) : 0;
    const int64_t step_ms = drift_ms > STEP_MIN_MS || drift_ms < -STEP_MIN_MS ? drift_ms : 0;

    h->clock_offset = now_ms - now;
    for (uint32_t i = 0; i < h->log_count && (step_ms || !h->has_local_times); i++) {
        const struct lock_log *log = h->records_with_log[i]->log;

        for (struct lock_change *c = log->changes; c < log->changes + log->count; c++) {
            c->local_wall_ms = c->local_wall_ms ? shift_timestamp(c->local_wall_ms, step_ms)
                                                : lock_change_guess_time(c, now_ms);
        }
    }
    h->has_local_times = true;
}

/* ---- Following the state ---- */

static void continue_search(struct lock_history *h, const struct history_event *e)
{
    struct lock_search *search = &h->held_lock_search;
    struct state_lock_queue line;

    for (uint32_t i = 0; i < LOCK_HISTORY_SEARCH_STEP && search->is_running; i++) {
        search->is_running =
            state_first_lock_queue_from(e->state, search->next_name, search->next_name_size, &line);
        if (search->is_running) {
            update_record(h, e, line.holder.key, line.name_size);
            memcpy(search->next_name, line.holder.key, line.name_size);
            search->next_name[line.name_size] = 0; /* the lowest name after it */
            search->next_name_size = line.name_size + 1U;
        }
    }
}

/* Returns true if the lock may have a holder that the search through the state has not found
 * yet. */
static bool awaits_search(const struct lock_history *h, struct cursor name)
{
    if (!h->held_lock_search.is_running ||
        key_compare(name.data, name.left, h->held_lock_search.next_name,
                    h->held_lock_search.next_name_size) < 0) {
        return false;
    }
    const struct lock_record *r = find_record(h, name.data, name.left);
    return !r || !r->fence;
}

/* Returns the first record from `r` on whose lock is held, or NULL. update_record() may free the
 * record of any free lock, so only a held one is safe as the next record of an iteration. */
static struct lock_record *next_held_record(struct lock_record *r)
{
    while (r && !r->fence) {
        r = RB_NEXT(lock_records, , r);
    }
    return r;
}

static void compare_with_state(struct lock_history *h, const struct history_event *e)
{
    uint64_t revision = state_revision(e->state);

    for (uint32_t i = 0; i < h->log_count && revision > h->revision; i++) {
        h->records_with_log[i]->log->may_lack_changes = !h->records_with_log[i]->fence;
    }
    for (struct lock_record *r = next_held_record(RB_MIN(lock_records, &h->records)), *next; r;
         r = next) {
        next = next_held_record(RB_NEXT(lock_records, , r));
        update_record(h, e, r->name, r->name_size);
    }
    drop_forgotten(h, e->state);
    h->held_lock_search = (struct lock_search){.is_running = true};
    h->revision = revision;
    h->is_current = true;
}

void lock_history_catch_up(struct lock_history *h, const struct state *state, uint64_t now_ms)
{
    const struct history_event e = {.state = state, .at_ms = now_ms};
    uint64_t revision = state_revision(state);

    if (revision > h->revision || (revision == h->revision && !h->is_current)) {
        compare_with_state(h, &e);
    }
    continue_search(h, &e);
}

void lock_history_on_entry(struct lock_history *h, const struct state *state,
                           const struct state_command *command, uint64_t now_ms)
{
    struct cursor name;

    if (!h->is_current) {
        lock_history_catch_up(h, state, command->time_ms);
        return;
    }
    h->revision = state_revision(state);
    if (forgotten_in_last_revision(state)) {
        drop_forgotten(h, state);
    }
    for (uint32_t at = 0; state_next_changed_lock(state, &at, &name);) {
        const struct history_event seen = {state, command, command->time_ms, now_ms};
        const struct history_event unseen = {.state = state, .at_ms = command->time_ms};

        update_record(h, awaits_search(h, name) ? &unseen : &seen, name.data, (uint16_t)name.left);
    }
}
