/* The status record of a lock candidate (core/state/status_record.h), and what the candidate learns
 * about the others. */
#include <inttypes.h>

#include "base/minmax.h"
#include "base/utf8.h"
#include "core/native/handlers.h"
#include "core/native/lock.h"
#include "core/node/locks/lock_analysis.h"
#include "core/raft/membership.h"
#include "core/state/internal_keys.h"
#include "core/state/status_record.h"

enum { FAILURES_MS = 24 * 3600 * 1000 }; /* older failures on a preferred member are forgiven */

struct cursor native_lock_name(const struct call *call)
{
    const struct blob *name = native_request(call)->key;

    return cursor_over(name->data, name->size);
}

/* Returns the member that the request prefers as the holder, or 0 if it names none or no such
 * member exists. */
static raft_id preferred_member(const struct call *call)
{
    const struct admin_request *r = native_request(call);
    const struct node *node = call->calls->config.node;
    const raft_id id =
        r->text_argument[0] ? node_member_named(node, r->text_argument) : r->member_id;

    return id && membership_find(raft_membership(node_raft(node)), id) ? id : 0;
}

/* Returns true if a shutdown keeps the client from the lock. A new client is not a standby, so a
 * job that is part of the shutdown can still take a free lock. */
static bool is_excluded_by_shutdown(const struct call *call, bool is_standby)
{
    const struct cluster_stop stop = node_stop_get(call->calls->config.node).cluster;

    return stop.stops_locks || (stop.bars_starts && is_standby);
}

bool native_member_is_drained(const struct call *call)
{
    return call->calls->is_drained || is_excluded_by_shutdown(call, false) ||
           node_is_leaving(call->calls->config.node, call->calls->config.id);
}

struct lock_pause native_find_pause(const struct call *call)
{
    return pauses_find(call_state(call), native_lock_name(call));
}

/* Returns the status flags that say why the client has to stay outside the queue, or 0 if it need
 * not. */
static uint32_t queue_exclusion_flags(const struct call *call, bool is_standby)
{
    const struct lock_pause pause = native_find_pause(call);
    const uint32_t flags =
        (native_member_is_drained(call) || is_excluded_by_shutdown(call, is_standby)
             ? CANDIDATE_DRAINED
             : 0U) |
        (pause_excludes_member(&pause, call->calls->config.id) ? CANDIDATE_PAUSED : 0U);

    return native_request(call)->status_record_flags & CANDIDATE_DRAINABLE ? flags : 0;
}

bool native_must_stay_outside(const struct call *call)
{
    return queue_exclusion_flags(call, false) != 0;
}

void native_put_drain_fields(const struct call *call, bool is_standby, struct jw *j)
{
    const bool is_excluded = queue_exclusion_flags(call, is_standby) != 0;

    jw_bool_if_true(j, "drained", is_excluded);
    jw_bool_if_true(j, "shutdown", is_excluded && is_excluded_by_shutdown(call, is_standby));
    jw_bool_if_true(j, "paused_here",
                    native_find_pause(call).pinned_member == call->calls->config.id);
}

static struct cursor make_printable(struct blob *text, size_t size)
{
    if (size) {
        utf8_make_printable(text->data, size);
    }
    return cursor_over(size ? text->data : NULL, size);
}

static struct cursor truncated_why_text(struct blob *why)
{
    size_t size = why ? min_u64(why->size, STATUS_RECORD_WHY_MAX) : 0;

    while (size > STATUS_RECORD_WHY_MAX - 4 && !utf8_is_valid(why->data, size)) {
        size--; /* a character was cut */
    }
    return make_printable(why, size);
}

static struct cursor truncated_unit_list(struct blob *units)
{
    size_t size = units ? min_u64(units->size, STATUS_RECORD_UNITS_MAX) : 0;

    while (size && size < units->size && units->data[size] != ' ') {
        size--; /* a name was cut */
    }
    return make_printable(units, size);
}

static struct cursor request_setup_parts(const struct admin_request *r)
{
    return make_printable(r->setup_parts, r->setup_parts ? r->setup_parts->size : 0);
}

/* Adds the write of the candidate's status record to `txn`. A candidate that has nothing to report
 * gets no record. */
void native_put_status_record(const struct call *call, uint32_t flags, struct blob *why,
                              struct buf *memory, struct state_txn *txn)
{
    const struct admin_request *r = native_request(call);
    const struct status_record note = {
        .lease = call->lease,
        .flags = flags | (r->status_record_flags & CANDIDATE_CLIENT_FLAGS) |
                 (preferred_member(call) == call->calls->config.id ? CANDIDATE_PREFERRED : 0) |
                 (flags ? queue_exclusion_flags(call, true) : 0),
        .member = call->calls->config.id,
        .setup_hash = r->setup_hash,
        .confirmed_choice = r->confirmed_choice,
        .lock_name = native_lock_name(call),
        .why_not_working = truncated_why_text(why),
        .public_why = truncated_why_text(r->public_why),
        .unit_names = truncated_unit_list(r->unit_names),
        .setup_description = request_setup_parts(r),
        .instance_facts = cursor_over(r->instance_facts ? r->instance_facts->data : NULL,
                                      r->instance_facts ? r->instance_facts->size : 0)};

    if (note.member && (admin_request_facts(r).label[0] || note.setup_hash ||
                        note.unit_names.left || note.flags & ~(uint32_t)CANDIDATE_ABILITIES ||
                        status_record_find(call_state(call), note.lock_name, note.lease).flags)) {
        status_record_put(call_state(call), &note, memory, txn);
    }
}

/* Returns true if a candidate waits behind `at` that passes its check and could take over. */
static bool has_healthy_waiter_behind(const struct call *call, struct state_kv at)
{
    const struct state *state = call_state(call);
    struct standby_facts facts = call_standby_facts(call);

    for (uint32_t i = 0;
         i < LOCK_WAITING_MAX && state_candidate_after(state, at.key, at.key_size, &at); i++) {
        const uint32_t flags = status_record_find(state, native_lock_name(call), at.lease).flags;

        if ((flags & (CANDIDATE_PROVEN | CANDIDATE_UNCONFIRMED | CANDIDATE_TRIED)) ==
                CANDIDATE_PROVEN &&
            !(standby_obstacles(&facts, &at, 0) & STANDBY_KNOWN)) {
            return true;
        }
    }
    return false;
}

/* Returns true if a candidate waits behind `at` that has not had its turn and could take over. A
 * check that fails there is no obstacle, because it may pass with the lock. A candidate that
 * differs from the holder counts only if `at` holds the lock and no other candidate waits, because
 * skip_mismatched_waiters_txn() would move it back. */
static bool has_untried_waiter_behind(const struct call *call, struct state_kv at, bool holds)
{
    const uint32_t obstacles = STANDBY_KNOWN & ~(uint32_t)STANDBY_FAILS_CHECK;
    const struct state *state = call_state(call);
    struct standby_facts facts = call_standby_facts(call);
    bool has_alike = !holds, has_differing = false;

    for (uint32_t i = 0;
         i < LOCK_WAITING_MAX && state_candidate_after(state, at.key, at.key_size, &at); i++) {
        const uint32_t found = standby_obstacles(&facts, &at, 0) & (obstacles | STANDBY_DIFFERS);
        const bool is_tried =
            status_record_find(state, native_lock_name(call), at.lease).flags & CANDIDATE_TRIED;

        if (!found && !is_tried) {
            return true;
        }
        has_alike |= !found;
        has_differing |= found == STANDBY_DIFFERS && !is_tried;
    }
    return has_differing && !has_alike;
}

/* Adds the JSON fields `outdone` and `last_resort`, which say whether a better candidate waits
 * behind `own`. They are left out while its work runs. */
static void put_better_waiter_fields(const struct call *call, const struct state_kv *own,
                                     bool holds, struct jw *j)
{
    const struct admin_request *r = native_request(call);
    const bool is_tried = r->status_record_flags & CANDIDATE_TRIED;

    if (r->status_record_flags & CANDIDATE_STARTS && !r->work_is_running) {
        const bool has_better = has_healthy_waiter_behind(call, *own) ||
                                (is_tried && has_untried_waiter_behind(call, *own, holds));

        jw_bool_if_true(j, "outdone", has_better);
        jw_bool_if_true(j, "last_resort", holds && is_tried && !has_better);
    }
}

/* Returns the history record of the request's lock, or NULL if the history does not know the
 * lock. */
static const struct lock_record *lock_history_record(const struct call *call)
{
    const struct cursor name = native_lock_name(call);

    return lock_history_find(node_lock_history(call->calls->config.node), name.data, name.left);
}

/* Returns how many holders on this member have recently failed, since the last one that left
 * without a failure. */
static uint64_t count_failures_on_member(const struct call *call)
{
    const struct lock_record *r = lock_history_record(call);
    uint64_t failures = 0;

    for (uint32_t i = 0; r && r->log && i < r->log->count; i++) {
        const struct lock_change *change = &r->log->changes[i];

        if (change->previous_member == call->calls->config.id && lock_cause_is_end(change->cause)) {
            const bool is_recent = change->at_ms + FAILURES_MS > r->changed_at_ms;

            failures = lock_analysis_is_failure(change) && is_recent ? failures + 1 : 0;
        }
    }
    return failures;
}

static bool has_same_setup(const struct call *call, const struct status_record *other)
{
    const struct admin_request *r = native_request(call);

    return status_record_same_setup(
        &(struct status_record){.setup_hash = r->setup_hash,
                                .setup_description = request_setup_parts(r)},
        other);
}

static bool setup_differs_from_holder(const struct call *call,
                                      const struct status_record *of_holder)
{
    return of_holder->flags && !has_same_setup(call, of_holder);
}

/* Returns true if more candidates have the addresses and units of this request than have those of
 * the holder. */
static bool own_setup_outnumbers_holder(const struct call *call, struct state_kv at,
                                        const struct status_record *of_holder)
{
    const struct state *state = call_state(call);
    int lead = -1;

    for (uint32_t i = 0;
         i < LOCK_WAITING_MAX && state_candidate_after(state, at.key, at.key_size, &at); i++) {
        const struct status_record n = status_record_find(state, native_lock_name(call), at.lease);

        if (n.flags) {
            lead += has_same_setup(call, &n) - status_record_same_setup(&n, of_holder);
        }
    }
    return lead > 0;
}

/* Returns true if a candidate on the preferred member may ask for the lock. It may not if the
 * holder is preferred too, because two candidates that each prefer their own member would take the
 * lock from each other. A candidate that differs from the holder must have more candidates like
 * it. */
static bool may_preempt_holder(const struct call *call, const struct state_kv *holder)
{
    const struct status_record of_holder =
        status_record_find(call_state(call), native_lock_name(call), holder->lease);

    return !(of_holder.flags & CANDIDATE_PREFERRED) &&
           (!setup_differs_from_holder(call, &of_holder) ||
            own_setup_outnumbers_holder(call, *holder, &of_holder));
}

static void put_preferred_member_fields(const struct call *call, const struct state_kv *holder,
                                        struct jw *j)
{
    const raft_id preferred = preferred_member(call);

    if (!preferred) {
        jw_null(j, "preferred");
        return;
    }
    jw_bool(j, "preferred",
            preferred == call->calls->config.id && may_preempt_holder(call, holder));
    jw_u64(j, "failures", count_failures_on_member(call));
}

void native_put_setup_difference(const struct call *call, const struct state_kv *holder,
                                 struct jw *j)
{
    const struct admin_request *r = native_request(call);
    const struct status_record of_holder =
        status_record_find(call_state(call), native_lock_name(call), holder->lease);

    if (setup_differs_from_holder(call, &of_holder)) {
        jw_bool(j, "differs", true);
        lock_put_setup_difference(
            j, "difference",
            &(struct status_record){.setup_hash = r->setup_hash,
                                    .setup_description = request_setup_parts(r)},
            &of_holder);
    }
}

/* Returns true if the lock follows the leader, and this member leads. A drain is then not reported
 * to the holder yet, because the holder would move the lock to a follower. */
static bool lock_stays_with_leader(const struct call *call)
{
    struct raft_view view;

    raft_view_get(node_raft(call->calls->config.node), &view);
    return native_request(call)->status_record_flags & CANDIDATE_FOLLOWS_LEADER &&
           view.state == RAFT_LEADER && !native_find_pause(call).revision &&
           !is_excluded_by_shutdown(call, false);
}

void native_put_candidate_status(const struct call *call, const struct state_kv *own,
                                 const struct state_kv *holder, struct jw *j)
{
    const struct admin_request *r = native_request(call);

    if (own->lease != holder->lease || !lock_stays_with_leader(call)) {
        native_put_drain_fields(call, own->lease != holder->lease, j);
    }
    native_put_setup_difference(call, holder, j);
    put_better_waiter_fields(call, own, own->lease == holder->lease, j);
    if (r->status_record_flags & CANDIDATE_RETESTS && own->lease != holder->lease) {
        jw_u64(j, "choice", standby_chosen_revision(call_state(call), own));
    } else if (r->status_record_flags & CANDIDATE_RETESTS) {
        jw_u64(j, "attach_timeouts", lock_analysis_attach_timeouts(lock_history_record(call)));
    }
    if (r->text_argument[0] || r->member_id) {
        put_preferred_member_fields(call, holder, j);
    }
}

/* ---- Refusals ---- */

void native_put_member_label(struct buf *out, const struct call *call, raft_id id)
{
    buf_put_str(out, node_label(call->calls->config.node, id).text);
}

void native_refuse_with_candidate(struct call *call, int code, const char *subject, uint64_t lease,
                                  const char *rest)
{
    raft_id member = candidate_flags_find(call_state(call), lease).member;
    struct buf *why = call_text_buffer(call);

    buf_printf(why, "%s (lease %" PRIx64, subject, lease);
    if (member) {
        buf_put_str(why, ", on ");
        native_put_member_label(why, call, member);
    }
    buf_printf(why, ") %s", rest);
    call_fail(call, code, buf_str(why));
}

bool native_refuse_if_paused(struct call *call, int code, const char *consequence)
{
    const struct lock_pause pause = native_find_pause(call);

    if (!pause.revision) {
        return false;
    }
    struct buf *why = call_text_buffer(call);
    buf_put_str(why,
                pause.pinned_member ? "the lock is paused on " : "the lock is paused and stopped");
    if (pause.pinned_member) {
        native_put_member_label(why, call, pause.pinned_member);
    }
    buf_printf(why, ", %s. raftctl resume ends the pause", consequence);
    call_fail(call, code, buf_str(why));
    return true;
}
