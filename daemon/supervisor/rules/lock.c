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
    START_MS = 250,        /* time between two requests of a standby with `follows_start` */
    REPLACED_MS = 100,     /* from SIGTERM to SIGKILL if the next holder may be starting */
};

/* ---- Requests ---- */

static struct query next_request(const struct step *x)
{
    const struct supervisor_settings *settings = &x->s->settings;
    struct query q = {
        .type = x->t->lease ? QUERY_ENTER_LOCK : QUERY_ADD_LEASE,
        .lease = x->t->lease,
        .ttl_ms = x->t->lease ? 0 : settings->ttl_ms,
        .runs = x->t->runs && step_is_all_ready(x->t),
        .stops = x->s->phase == PHASE_STOPPING && supervisor_has_started_program(x->s),
        .has_paused = x->t->is_paused && x->s->phase == PHASE_ACTIVE,
        .binds_to_cgroup = !x->t->has_escaped,
        .is_check_failing = x->s->check_error[0] && !x->t->runs,
        .is_proven = x->s->is_proven,
        .is_tried = x->s->trial != TRIAL_OPEN,
        .is_failing = x->t->failure == FAILURE_IS_TOLERATED && x->s->phase <= PHASE_ACTIVE,
        .confirms = x->t->confirmed,
        .is_stuck = x->t->stuck[0] != 0};

    q.has_failed = q.stops && x->t->ending != ENDING_RELEASED && x->t->ending != ENDING_STOPPED;
    q.has_failed_check = q.stops && x->t->ending == ENDING_CHECK_FAILED;
    q.type = x->t->entry_revision ? QUERY_HOLD_LOCK : q.type;
    q.why = q.is_stuck           ? x->t->stuck
            : q.is_check_failing ? x->s->check_error
                                 : x->t->unready_reason;
    q.public_reason = q.is_stuck           ? PUBLIC_WHY_STUCK
                      : q.is_check_failing ? PUBLIC_WHY_CHECK
                                           : x->t->public_unready_reason;
    if (x->s->phase == PHASE_OUTSIDE && x->t->lease) {
        q.type = QUERY_NOTE_LOCK;
        q.is_stuck = x->s->leftover[0] != 0;
        q.why = q.is_stuck ? x->s->leftover : x->s->unfit;
        q.public_reason = q.is_stuck ? PUBLIC_WHY_STUCK : x->s->public_unfit;
    }
    for (uint32_t i = 0; i < settings->resources_count; i++) { /* S5 */
        q.binds_to_cgroup = q.binds_to_cgroup && !settings->resources[i].survives_cgroup;
        q.linger_ms = (uint32_t)max_u64(q.linger_ms, settings->resources[i].linger_ms);
    }
    return q;
}

/* Returns the next request for reporting a stuck resource after the lock was lost (S6). It uses a
 * new lease, because renewing the lost one would keep the next holder waiting. */
static struct query alarm_request(const struct step *x)
{
    const uint64_t lease = x->t->alarm_lease;

    return (struct query){.type = lease ? QUERY_NOTE_LOCK : QUERY_ADD_LEASE,
                          .lease = lease,
                          .ttl_ms = lease ? 0 : x->s->settings.ttl_ms,
                          .is_stuck = lease != 0,
                          .why = lease ? x->t->stuck : "",
                          .public_reason = PUBLIC_WHY_STUCK};
}

static void send_request(const struct step *x)
{
    if (supervisor_raises_alarm(x->s)) {
        step_send(x, alarm_request(x));
        return;
    }
    if (x->s->has_stream && !x->t->lease) { /* the stream is about a lease that is gone */
        step_disconnect(x);
        step_connect(x);
        return;
    }
    /* the answer to the new value may be lost */
    if (!x->s->has_stream && x->t->value == VALUE_IS_SENT) {
        x->t->value = VALUE_IS_NEW;
    }
    if (x->t->failure == FAILURE_IS_NEW) {
        x->t->failure = FAILURE_IS_SENT;
    }
    step_send(x, next_request(x));
    if (x->t->entry_revision && !x->s->has_stream) {
        step_send(x, (struct query){.type = QUERY_WATCH_HOLDER, .lease = x->t->lease});
        x->s->has_stream = true;
    }
}

/* ---- Answers. Each handler returns what the answer means for the claim ---- */

static enum deadline_decision handle_lease(const struct step *x)
{
    const struct query_answer *a = &x->in->answer;
    uint64_t *ttl_ms = &x->s->settings.ttl_ms;

    if (a->ttl_ms >= *ttl_ms + 1000) { /* raftd has raised the TTL, and not just rounded it up */
        STEP_NOTE(
            x,
            "the TTL is %s instead of %s, so that the lock survives an election. For a shorter "
            "one, lower election_timeout in [raft] on all members to a quarter of it",
            human_duration_text(a->ttl_ms).text, human_duration_text(*ttl_ms).text);
    }
    x->t->lease = a->lease;
    *ttl_ms = a->ttl_ms ? a->ttl_ms : *ttl_ms;
    deadline_skip_answer(&x->t->deadline);
    return DEADLINE_NONE;
}

static enum deadline_decision handle_queue_entry(const struct step *x)
{
    standing_record_drain_and_pause(x);
    x->t->entry_revision = x->s->is_drained ? 0 : x->in->answer.revision;
    x->t->fit_since = x->now;
    deadline_skip_answer(&x->t->deadline);
    return DEADLINE_NONE;
}

static mono_ms next_note_at(const struct step *x)
{
    return x->now + min_u64(x->s->settings.ttl_ms / 4, NOTE_MS);
}

/* Handles the answer to `note-lock`, and schedules the next request. A refusal is ignored, because
 * the status record is only informational. */
static enum deadline_decision handle_status_record(const struct step *x)
{
    if (!x->in->trouble.code) {
        standing_record_drain_and_pause(x);
    }
    x->t->deadline.open = false;
    deadline_ask_by(&x->t->deadline, next_note_at(x));
    return DEADLINE_NONE;
}

static enum deadline_decision handle_move(const struct step *x)
{
    if (x->in->trouble.code) {
        STEP_NOTE(x, "the lock does not move to this member: %s", x->in->trouble.text);
    }
    return DEADLINE_NONE;
}

/* Sends the lock's new value to raftd if a reload has changed it. This request is separate from the
 * renewals, because a cluster with full disks renews leases, but refuses writes. */
static void send_new_value(const struct step *x)
{
    struct query q = next_request(x);

    if (x->t->value == VALUE_IS_NEW && x->s->phase < PHASE_STOPPING && !x->t->deadline.lost &&
        !x->t->is_asked && !x->s->is_drained) {
        q.type = QUERY_SET_VALUE;
        step_send(x, q);
        x->t->value = VALUE_IS_SENT;
    }
}

/* Handles the answer to storing a new value. After a success it renews at once, because raftd shows
 * the holder as starting until its next renewal. */
static enum deadline_decision handle_value_stored(const struct step *x)
{
    struct tenure *t = x->t;

    if (x->in->trouble.code || x->in->answer.is_drained) {
        if (x->in->trouble.code && !t->is_value_refused) {
            STEP_WARN(x, "the new value is not stored yet: %s", x->in->trouble.text);
        }
        t->is_value_refused = true;
        t->value = VALUE_IS_NEW;
        return DEADLINE_NONE;
    }
    t->is_value_refused = false;
    t->value = t->value == VALUE_IS_SENT ? VALUE_IS_SET : t->value;
    t->entry_revision = t->entry_revision ? x->in->answer.revision : 0;
    deadline_ask_now(&t->deadline);
    return DEADLINE_NONE;
}

/* Shortens the deadline after the lock was lost, because the next holder may be starting. SIGKILL
 * then comes soon, even if a stop has already begun. An evicted holder keeps its deadline. */
static void shorten_deadline(const struct step *x)
{
    struct deadline *d = &x->t->deadline;

    if (!x->in->answer.is_evicted) {
        x->t->is_replaced = true;
        d->ends_at = mono_earlier(d->ends_at, x->now + REPLACED_MS + deadline_margin_ms(d));
    }
}

/* Handles the loss of the lease or key. A holder loses its claim, and a waiting candidate rejoins
 * the queue in last place. The candidate first tries its old lease, because a transfer that skips
 * it removes only its key. */
static enum deadline_decision handle_loss(const struct step *x, const char *why)
{
    struct tenure *t = x->t;

    STEP_PRINT(x->s->where, "%s", why);
    deadline_skip_answer(&t->deadline);
    if (t->deadline.fence) {
        deadline_lose(&t->deadline);
        shorten_deadline(x);
        return DEADLINE_LOST;
    }
    t->lease = t->entry_revision ? t->lease : 0;
    t->entry_revision = 0;
    x->s->has_to_wait = false;
    return DEADLINE_NONE;
}

static enum deadline_decision handle_claim(const struct step *x)
{
    const struct query_answer *a = &x->in->answer;
    struct tenure *t = x->t;

    if (t->deadline.fence && a->cluster_id && strcmp(a->cluster_id, t->cluster_id) != 0) {
        /* a restored backup has the lease, too */
        return handle_loss(x, "raftd is in another cluster now");
    }
    if (x->s->phase < PHASE_STOPPING) {
        t->deadline.grace_ms = x->s->settings.grace_ms;
    }
    const enum deadline_decision decision = step_apply_claim(x);
    if (decision == DEADLINE_LOST && !(a->holds && a->fence == t->deadline.fence)) {
        shorten_deadline(x);
    }
    if (t->runs && a->holds && a->is_awaited && !t->is_awaited) {
        deadline_ask_now(&t->deadline);
    }
    t->is_asked = a->holds && a->is_asked;
    t->is_awaited = a->holds && a->is_awaited;
    t->is_served_elsewhere = !a->holds && a->is_served_elsewhere;
    t->attach_timeouts = max_u64(t->attach_timeouts, a->attach_timeouts);
    x->s->is_taken = !a->holds;
    deadline_keep_alive(&t->deadline, a->remaining_ms, x->now);
    /* the stream does not report the end of the start */
    if (x->s->settings.follows_start && !a->holds && a->is_awaited) {
        deadline_ask_by(&t->deadline, x->now + START_MS);
    }
    STEP_PRINT(x->s->where, "%s", a->where);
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
    const struct deadline *d = &x->t->deadline;

    if (d->lost && d->fence && x->in->answer.fence > d->fence) {
        shorten_deadline(x);
    }
    x->s->has_stream = x->in->answer.has_more;
    deadline_ask_by(&x->t->deadline, x->s->has_stream ? 0 : x->now + RETRY_MS);
    return DEADLINE_NONE;
}

/* Handles the answer to a request that reports a stuck resource. After a refusal, the request is
 * repeated at the usual interval. */
static void handle_alarm_answer(const struct step *x)
{
    const int refusal = x->in->trouble.code;
    const bool is_granted = !refusal && x->in->answer.to == QUERY_ADD_LEASE;

    if (is_granted || refusal == -RD_ENO_LEASE) {
        x->t->alarm_lease = is_granted ? x->in->answer.lease : 0;
    }
    x->t->alarm.open = false;
    deadline_ask_by(&x->t->alarm, is_granted ? 0 : next_note_at(x));
}

static bool handle_answer(const struct step *x, enum deadline_decision *out)
{
    static enum deadline_decision (*const handlers[])(const struct step *) = {
        [QUERY_ADD_LEASE] = handle_lease,         [QUERY_ENTER_LOCK] = handle_queue_entry,
        [QUERY_HOLD_LOCK] = handle_claim,         [QUERY_WATCH_HOLDER] = handle_stream_message,
        [QUERY_NOTE_LOCK] = handle_status_record, [QUERY_MOVE_LOCK] = handle_move,
        [QUERY_SET_VALUE] = handle_value_stored};
    const enum query_type to = x->in->answer.to;
    const struct trouble *refusal = &x->in->trouble;

    if (supervisor_raises_alarm(x->s) && (to == QUERY_ADD_LEASE || to == QUERY_NOTE_LOCK)) {
        handle_alarm_answer(x);
        return true;
    }
    if (!refusal->code || to == QUERY_WATCH_HOLDER || to == QUERY_MOVE_LOCK ||
        to == QUERY_SET_VALUE || (to == QUERY_NOTE_LOCK && refusal->code != -RD_ENO_LEASE)) {
        *out = handlers[to](x);
    } else if (refusal->code == -RD_ENO_LEASE) {
        *out = handle_loss(x, refusal->text);
    } else {
        return false;
    }
    return true;
}

/* ---- The release ---- */

static uint64_t release_timeout_ms(const struct step *x)
{
    if (x->t->is_orphan) {
        return min_u64(x->s->settings.ttl_ms, ORPHAN_MS_MAX);
    }
    return x->t->deadline.fence && !x->t->deadline.lost ? RELEASE_MS : LEAVE_MS;
}

static bool give_up(const struct step *x, const char *why)
{
    if (x->t->entry_revision && !x->t->deadline.lost) {
        STEP_WARN(x, "the next holder may have to wait until lease %" PRIx64 " expires: %s",
                  x->t->lease, why);
    }
    return true;
}

/* Connects to raftd and asks it to remove the lease. Returns true if the release has timed out. A
 * guardian may do this long after the lease has ended, so it also names the key's revision, which a
 * later lease with the same id does not have. */
static bool send_release(const struct step *x)
{
    struct tenure *t = x->t;

    if (x->now >= t->release_by) {
        STEP_PRINT(x->s->link_error, "raftd at %s did not answer in time", x->s->settings.socket);
        return give_up(x, x->s->link_error);
    }
    if (x->s->link == LINK_CLOSED && x->now >= x->s->retry.at) {
        step_connect(x);
    } else if (x->s->link == LINK_OPEN && !t->has_sent_release) {
        if (t->alarm_lease) { /* only the answer to the last removal is reported */
            step_send(x, (struct query){.type = QUERY_REMOVE_LEASE, .lease = t->alarm_lease});
        }
        step_send(x, (struct query){.type = QUERY_REMOVE_LEASE,
                                    .lease = t->lease,
                                    .only_if_revision = t->is_orphan ? t->entry_revision : 0,
                                    .ending = t->ending,
                                    .was_killed = t->was_killed});
    }
    return false;
}

static bool release(const struct step *x)
{
    const struct trouble *trouble = &x->in->trouble;
    const bool is_answer = x->in->type == EVENT_ANSWER && x->in->answer.to == QUERY_REMOVE_LEASE;

    if (!x->t->release_by) {
        x->t->release_by = x->now + release_timeout_ms(x);
        x->s->retry.at = x->now;
        return !x->t->lease || send_release(x);
    }
    if (!is_answer && x->in->type != EVENT_LINK_DOWN) {
        return send_release(x);
    }
    if (!trouble->code || trouble->code == -RD_ENO_LEASE) {
        return true;
    }
    step_disconnect(x);
    const mono_ms next = retry_later(&x->s->retry, x->now, RETRY_MS, RETRY_MS);
    return (!trouble->is_transient || next >= x->t->release_by) && give_up(x, trouble->text);
}

const struct claim_kind claim_of_lock = {
    .send_request = send_request,
    .handle_answer = handle_answer,
    .release = release,
    .survives_disconnect = true,
    .lost_code = -RD_ENO_LEASE,
    .moved_code = -RD_ETRANSFER,
    .retry_ms_max = RETRY_MS,
    .noun = "the lock",
    .held_text = "the lock is acquired",
    .not_held_text = "the lock is not acquired",
    .step_down_text = "its holder was asked to step down",
    .no_answer_text = "no answer has come; raftctl status shows whether there is a leader",
    .diagnosis = ", so it has no quorum or hangs",
    .length_setting = "--ttl",
};
