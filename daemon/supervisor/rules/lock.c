/* lock.c - the claim of `lock` and `once`. It gets a lease, joins the queue, and then repeats
 * `hold-lock`, which renews the lease. The lease is known before the key exists, so each request
 * can be repeated on a new connection. `watch-holder` is the stream of changes. Outside the queue,
 * it sends `note-lock` instead. */
#include <inttypes.h>
#include <string.h>

#include "base/err.h"
#include "base/human.h"
#include "base/minmax.h"
#include "supervisor/rules/standing.h"

enum {
    RELEASE_MS = 3000,     /* timeout of a release; covers an election or a restart of raftd */
    LEAVE_MS = 1000,       /* timeout of a release if the lock is not held */
    ORPHAN_MS_MAX = 60000, /* limit of the guardian's attempts to release, for any TTL */
    NOTE_MS = 1000,        /* maximum time between two requests outside the queue */
    START_MS = 250,        /* time between two requests of a standby with `polls_holder_start` */
    REPLACED_MS = 100,     /* from SIGTERM to SIGKILL if the next holder may be starting */
};

/* ---- Requests ---- */

static struct raftd_query build_next_request(const struct step *x)
{
    const struct supervisor_settings *settings = &x->supervisor->settings;
    struct raftd_query q = {
        .type = x->tenure->lease ? QUERY_ENTER_LOCK : QUERY_ADD_LEASE,
        .lease = x->tenure->lease,
        .ttl_ms = x->tenure->lease ? 0 : settings->ttl_ms,
        .is_service_ready = x->tenure->has_become_ready && step_all_resources_ready(x->tenure),
        .is_stopping = (x->supervisor->phase == PHASE_STOPPING &&
                        supervisor_has_started_program(x->supervisor)) ||
                       x->tenure->has_forwarded_sigterm,
        .is_holder_paused = x->tenure->is_paused && x->supervisor->phase == PHASE_ACTIVE,
        .binds_to_cgroup = !x->tenure->has_left_cgroup,
        .is_check_failing = x->supervisor->check_error[0] && !x->tenure->has_become_ready,
        .has_passed_as_standby = x->supervisor->has_passed_as_standby,
        .has_failed_as_holder = x->supervisor->holder_turn != TRIAL_OPEN,
        .is_failing_last_resort = x->tenure->check_failure == FAILURE_IS_TOLERATED &&
                                  x->supervisor->phase <= PHASE_ACTIVE,
        .confirmed_move_id = x->tenure->confirmed_move_id,
        .is_stop_stuck = x->tenure->stuck_text[0] != 0};

    q.has_failed = q.is_stopping && x->tenure->release_cause != ENDING_RELEASED &&
                   x->tenure->release_cause != ENDING_STOPPED;
    q.has_failed_check = q.is_stopping && x->tenure->release_cause == ENDING_CHECK_FAILED;
    q.type = x->tenure->entry_revision ? QUERY_HOLD_LOCK : q.type;
    q.why_not_ready = q.is_stop_stuck      ? x->tenure->stuck_text
                      : q.is_check_failing ? x->supervisor->check_error
                                           : x->tenure->unready_reason;
    q.public_reason = q.is_stop_stuck      ? PUBLIC_WHY_STUCK
                      : q.is_check_failing ? PUBLIC_WHY_CHECK
                                           : x->tenure->public_unready_reason;
    if (x->supervisor->phase == PHASE_OUTSIDE && x->tenure->lease) {
        q.type = QUERY_NOTE_LOCK;
        q.is_stop_stuck = x->supervisor->stuck_unit_text[0] != 0;
        q.why_not_ready =
            q.is_stop_stuck ? x->supervisor->stuck_unit_text : x->supervisor->unfit_text;
        q.public_reason = q.is_stop_stuck ? PUBLIC_WHY_STUCK : x->supervisor->public_unfit_text;
    }
    for (uint32_t i = 0; i < settings->resources_count; i++) { /* S5 */
        q.binds_to_cgroup = q.binds_to_cgroup && !settings->resources[i].survives_cgroup;
        q.linger_ms = (uint32_t)max_u64(q.linger_ms, settings->resources[i].linger_ms);
    }
    return q;
}

/* Returns the next request for reporting a stuck resource after the lock was lost (S6). It uses a
 * new lease, because renewing the lost one would keep the next holder waiting. */
static struct raftd_query build_stuck_alarm_request(const struct step *x)
{
    const uint64_t lease = x->tenure->stuck_alarm_lease;

    return (struct raftd_query){.type = lease ? QUERY_NOTE_LOCK : QUERY_ADD_LEASE,
                                .lease = lease,
                                .ttl_ms = lease ? 0 : x->supervisor->settings.ttl_ms,
                                .is_stop_stuck = lease != 0,
                                .why_not_ready = lease ? x->tenure->stuck_text : "",
                                .public_reason = PUBLIC_WHY_STUCK};
}

static void send_request(const struct step *x)
{
    if (supervisor_is_lost_and_stuck(x->supervisor)) {
        step_send_query(x, build_stuck_alarm_request(x));
        return;
    }
    if (x->supervisor->has_watch_stream &&
        !x->tenure->lease) { /* the stream is about a lease that is gone */
        step_disconnect(x);
        step_connect(x);
        return;
    }
    /* the answer to the new value may be lost */
    if (!x->supervisor->has_watch_stream && x->tenure->value_update == VALUE_IS_SENT) {
        x->tenure->value_update = VALUE_IS_NEW;
    }
    if (x->tenure->check_failure == FAILURE_IS_NEW) {
        x->tenure->check_failure = FAILURE_IS_SENT;
    }
    step_send_query(x, build_next_request(x));
    if (x->tenure->entry_revision && !x->supervisor->has_watch_stream) {
        step_send_query(
            x, (struct raftd_query){.type = QUERY_WATCH_HOLDER, .lease = x->tenure->lease});
        x->supervisor->has_watch_stream = true;
    }
}

/* ---- Answers. Each handler returns what the answer means for the claim ---- */

static enum deadline_decision handle_lease_granted(const struct step *x)
{
    const struct query_answer *a = &x->event->answer;
    uint64_t *ttl_ms = &x->supervisor->settings.ttl_ms;

    if (a->ttl_ms >= *ttl_ms + 1000) { /* raftd has raised the TTL, and not just rounded it up */
        STEP_NOTE(
            x,
            "the TTL is %s instead of %s, so that the lock survives an election. For a shorter "
            "one, lower election_timeout in [raft] on all members to a quarter of it",
            human_duration_text(a->ttl_ms).text, human_duration_text(*ttl_ms).text);
    }
    x->tenure->lease = a->lease;
    *ttl_ms = a->ttl_ms ? a->ttl_ms : *ttl_ms;
    deadline_skip_answer(&x->tenure->deadline);
    return DEADLINE_NONE;
}

static enum deadline_decision handle_queue_entry(const struct step *x)
{
    standing_record_drain_and_pause(x);
    x->tenure->entry_revision = x->supervisor->is_drained ? 0 : x->event->answer.revision;
    x->tenure->fit_since = x->now;
    deadline_skip_answer(&x->tenure->deadline);
    return DEADLINE_NONE;
}

static mono_ms next_status_record_at(const struct step *x)
{
    return x->now + min_u64(x->supervisor->settings.ttl_ms / 4, NOTE_MS);
}

/* Handles the answer to `note-lock`, and schedules the next request. A refusal is ignored, because
 * the status record is only informational. */
static enum deadline_decision handle_status_record(const struct step *x)
{
    if (!x->event->error.code) {
        standing_record_drain_and_pause(x);
    }
    x->tenure->deadline.is_request_pending = false;
    deadline_renew_by(&x->tenure->deadline, next_status_record_at(x));
    return DEADLINE_NONE;
}

static enum deadline_decision handle_move_answer(const struct step *x)
{
    if (x->event->error.code) {
        STEP_NOTE(x, "the lock does not move to this member: %s", x->event->error.text);
    }
    return DEADLINE_NONE;
}

/* Sends the lock's new value to raftd if a reload has changed it. This request is separate from the
 * renewals, because a cluster with full disks renews leases, but refuses writes. */
static void send_new_value(const struct step *x)
{
    struct raftd_query q = build_next_request(x);

    if (x->tenure->value_update == VALUE_IS_NEW && x->supervisor->phase < PHASE_STOPPING &&
        !x->tenure->deadline.is_claim_lost && !x->tenure->is_asked_to_step_down &&
        !x->supervisor->is_drained) {
        q.type = QUERY_SET_VALUE;
        step_send_query(x, q);
        x->tenure->value_update = VALUE_IS_SENT;
    }
}

/* Handles the answer to storing a new value. After a success it renews at once, because raftd shows
 * the holder as starting until its next renewal. */
static enum deadline_decision handle_value_stored(const struct step *x)
{
    struct tenure *t = x->tenure;

    if (x->event->error.code || x->event->answer.is_drained) {
        if (x->event->error.code && !t->is_value_refused) {
            STEP_WARN(x, "the new value is not stored yet: %s", x->event->error.text);
        }
        t->is_value_refused = true;
        t->value_update = VALUE_IS_NEW;
        return DEADLINE_NONE;
    }
    t->is_value_refused = false;
    t->value_update = t->value_update == VALUE_IS_SENT ? VALUE_IS_SET : t->value_update;
    t->entry_revision = t->entry_revision ? x->event->answer.revision : 0;
    deadline_renew_now(&t->deadline);
    return DEADLINE_NONE;
}

/* Shortens the deadline after the lock was lost, because the next holder may be starting. SIGKILL
 * then comes soon, even if a stop has already begun. An evicted holder keeps its deadline. */
static void shorten_deadline(const struct step *x)
{
    struct deadline *d = &x->tenure->deadline;

    if (!x->event->answer.is_evicted) {
        x->tenure->is_replaced = true;
        d->ends_at = mono_earlier(d->ends_at, x->now + REPLACED_MS + deadline_margin_ms(d));
    }
}

/* Handles the loss of the lease or key. A holder loses its claim, and a waiting candidate rejoins
 * the queue in last place. The candidate first tries its old lease, because a transfer that skips
 * it removes only its key. */
static enum deadline_decision handle_lease_or_key_loss(const struct step *x, const char *why)
{
    struct tenure *t = x->tenure;

    STEP_PRINT(x->supervisor->holder_description, "%s", why);
    deadline_skip_answer(&t->deadline);
    if (t->deadline.fence) {
        deadline_mark_claim_lost(&t->deadline);
        shorten_deadline(x);
        return DEADLINE_LOST;
    }
    t->lease = t->entry_revision ? t->lease : 0;
    t->entry_revision = 0;
    x->supervisor->is_claim_denied = false;
    return DEADLINE_NONE;
}

static enum deadline_decision handle_hold_lock_answer(const struct step *x)
{
    const struct query_answer *a = &x->event->answer;
    struct tenure *t = x->tenure;

    if (t->deadline.fence && a->cluster_id && strcmp(a->cluster_id, t->cluster_id) != 0) {
        /* a restored backup has the lease, too */
        return handle_lease_or_key_loss(x, "raftd is in another cluster now");
    }
    if (x->supervisor->phase < PHASE_STOPPING) {
        t->deadline.grace_ms = x->supervisor->settings.grace_ms;
    }
    const enum deadline_decision decision = step_apply_claim(x);
    if (decision == DEADLINE_LOST && !(a->holds_claim && a->fence == t->deadline.fence)) {
        shorten_deadline(x);
    }
    if (t->has_become_ready && a->holds_claim && a->is_start_awaited && !t->is_start_awaited) {
        deadline_renew_now(&t->deadline);
    }
    t->is_asked_to_step_down = a->holds_claim && a->is_asked_to_step_down;
    t->is_start_awaited = a->holds_claim && a->is_start_awaited;
    t->is_served_elsewhere = !a->holds_claim && a->is_served_elsewhere;
    t->attach_timeouts = max_u64(t->attach_timeouts, a->attach_timeouts);
    x->supervisor->is_held_by_other = !a->holds_claim;
    deadline_schedule_renewal(&t->deadline, a->remaining_ms, x->now);
    /* the stream does not report the end of the start */
    if (x->supervisor->settings.polls_holder_start && !a->holds_claim && a->is_start_awaited) {
        deadline_renew_by(&t->deadline, x->now + START_MS);
    }
    STEP_PRINT(x->supervisor->holder_description, "%s", a->holder_description);
    standing_handle_answer(x);
    send_new_value(x);
    return decision;
}

/* Handles a message of the `watch-holder` stream by scheduling a request. raftd ends the stream if
 * it has no quorum. The request then opens a new stream soon, because no change of the holder would
 * be noticed until the next renewal. After the deadline no request is sent, so only the stream can
 * report the next holder. */
static enum deadline_decision handle_stream_message(const struct step *x)
{
    const struct deadline *d = &x->tenure->deadline;

    if (d->is_claim_lost && d->fence && x->event->answer.fence > d->fence) {
        shorten_deadline(x);
    }
    x->supervisor->has_watch_stream = x->event->answer.has_more;
    deadline_renew_by(&x->tenure->deadline,
                      x->supervisor->has_watch_stream ? 0 : x->now + RETRY_MS);
    return DEADLINE_NONE;
}

/* Handles the answer to a request that reports a stuck resource. After a refusal, the request is
 * repeated at the usual interval. */
static void handle_alarm_answer(const struct step *x)
{
    const int refusal = x->event->error.code;
    const bool is_granted = !refusal && x->event->answer.query_type == QUERY_ADD_LEASE;

    if (is_granted || refusal == -RD_ENO_LEASE) {
        x->tenure->stuck_alarm_lease = is_granted ? x->event->answer.lease : 0;
    }
    x->tenure->stuck_alarm.is_request_pending = false;
    deadline_renew_by(&x->tenure->stuck_alarm, is_granted ? 0 : next_status_record_at(x));
}

static bool handle_answer(const struct step *x, enum deadline_decision *out)
{
    static enum deadline_decision (*const handlers[])(const struct step *) = {
        [QUERY_ADD_LEASE] = handle_lease_granted,    [QUERY_ENTER_LOCK] = handle_queue_entry,
        [QUERY_HOLD_LOCK] = handle_hold_lock_answer, [QUERY_WATCH_HOLDER] = handle_stream_message,
        [QUERY_NOTE_LOCK] = handle_status_record,    [QUERY_MOVE_LOCK] = handle_move_answer,
        [QUERY_SET_VALUE] = handle_value_stored};
    const enum query_type to = x->event->answer.query_type;
    const struct error_details *refusal = &x->event->error;

    if (supervisor_is_lost_and_stuck(x->supervisor) &&
        (to == QUERY_ADD_LEASE || to == QUERY_NOTE_LOCK)) {
        handle_alarm_answer(x);
        return true;
    }
    if (!refusal->code || to == QUERY_WATCH_HOLDER || to == QUERY_MOVE_LOCK ||
        to == QUERY_SET_VALUE || (to == QUERY_NOTE_LOCK && refusal->code != -RD_ENO_LEASE)) {
        *out = handlers[to](x);
    } else if (refusal->code == -RD_ENO_LEASE) {
        *out = handle_lease_or_key_loss(x, refusal->text);
    } else {
        return false;
    }
    return true;
}

/* ---- The release ---- */

static uint64_t release_timeout_ms(const struct step *x)
{
    if (x->tenure->has_raftctl_died) {
        return min_u64(x->supervisor->settings.ttl_ms, ORPHAN_MS_MAX);
    }
    return x->tenure->deadline.fence && !x->tenure->deadline.is_claim_lost ? RELEASE_MS : LEAVE_MS;
}

static bool give_up_release(const struct step *x, const char *why)
{
    if (x->tenure->entry_revision && !x->tenure->deadline.is_claim_lost) {
        STEP_WARN(x, "the next holder may have to wait until lease %" PRIx64 " expires: %s",
                  x->tenure->lease, why);
    }
    return true;
}

/* Connects to raftd and asks it to remove the lease. Returns true if the release has timed out. A
 * guardian may do this long after the lease has ended, so it also names the key's revision, which a
 * later lease with the same id does not have. */
static bool send_release(const struct step *x)
{
    struct tenure *t = x->tenure;

    if (x->now >= t->release_by) {
        STEP_PRINT(x->supervisor->link_error, "raftd at %s did not answer in time",
                   x->supervisor->settings.socket);
        return give_up_release(x, x->supervisor->link_error);
    }
    if (x->supervisor->link == LINK_CLOSED && x->now >= x->supervisor->reconnect_backoff.at) {
        step_connect(x);
    } else if (x->supervisor->link == LINK_OPEN && !t->has_sent_release) {
        if (t->stuck_alarm_lease) { /* only the answer to the last removal is reported */
            step_send_query(
                x, (struct raftd_query){.type = QUERY_REMOVE_LEASE, .lease = t->stuck_alarm_lease});
        }
        step_send_query(
            x, (struct raftd_query){.type = QUERY_REMOVE_LEASE,
                                    .lease = t->lease,
                                    .only_if_revision = t->has_raftctl_died ? t->entry_revision : 0,
                                    .release_cause = t->release_cause,
                                    .was_killed = t->was_killed});
    }
    return false;
}

static bool advance_release(const struct step *x)
{
    const struct error_details *trouble = &x->event->error;
    const bool is_answer =
        x->event->type == EVENT_ANSWER && x->event->answer.query_type == QUERY_REMOVE_LEASE;

    if (!x->tenure->release_by) {
        x->tenure->release_by = x->now + release_timeout_ms(x);
        x->supervisor->reconnect_backoff.at = x->now;
        return !x->tenure->lease || send_release(x);
    }
    if (!is_answer && x->event->type != EVENT_LINK_DOWN) {
        return send_release(x);
    }
    if (!trouble->code || trouble->code == -RD_ENO_LEASE) {
        return true;
    }
    step_disconnect(x);
    const mono_ms next = retry_later(&x->supervisor->reconnect_backoff, x->now, RETRY_MS, RETRY_MS);
    return (!trouble->is_transient || next >= x->tenure->release_by) &&
           give_up_release(x, trouble->text);
}

const struct claim_kind claim_of_lock = {
    .send_request = send_request,
    .handle_answer = handle_answer,
    .release = advance_release,
    .survives_disconnect = true,
    .lost_error_code = -RD_ENO_LEASE,
    .moved_error_code = -RD_ETRANSFER,
    .retry_ms_max = RETRY_MS,
    .noun = "the lock",
    .held_text = "the lock is acquired",
    .not_held_text = "the lock is not acquired",
    .step_down_text = "its holder was asked to step down",
    .no_answer_text = "no answer has come; raftctl status shows whether there is a leader",
    .no_answer_explanation = ", so it has no quorum or hangs",
    .duration_setting_name = "--ttl",
};
