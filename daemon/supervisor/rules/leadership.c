/* leadership.c - the claim of `exec`. The request `hold` asks for the claim, `watch` opens the
 * stream of changes, and `release` reports that the program has stopped. The claim ends with its
 * connection. */
#include <inttypes.h>

#include "base/err.h"
#include "supervisor/rules/step.h"

enum {
    ANSWER_MS = 10000,         /* how long a release waits for the answer to a pending request */
    RELEASE_MS = 500,          /* for the answer to `release` */
    ELECTION_TIMEOUT_MS = 500, /* raftd's default, for an answer that names none */
};

/* Sends `hold`, and opens the `watch` stream if none is open. `hold` comes first, so that raftd
 * also treats claims in the stream as held until `release`. */
static void send_hold_request(const struct step *x)
{
    step_send_query(x, (struct raftd_query){.type = QUERY_HOLD,
                                            .has_failed_check =
                                                x->tenure->release_cause == ENDING_CHECK_FAILED});
    if (!x->supervisor->has_watch_stream) {
        step_send_query(x, (struct raftd_query){.type = QUERY_WATCH});
        x->supervisor->has_watch_stream = true;
    }
}

static void handle_stream_message(const struct step *x)
{
    const struct query_answer *a = &x->event->answer;
    const bool has_entered = x->supervisor->is_duplicate_exec && !a->is_duplicate_exec;

    x->supervisor->leader = a->leader;
    x->supervisor->is_held_by_other = a->is_other_node_leader || a->is_duplicate_exec;
    x->supervisor->is_duplicate_exec = a->is_duplicate_exec;
    STEP_PRINT(x->supervisor->holder_description, "%s", a->holder_description);
    if (x->tenure->deadline.fence || a->holds_claim || has_entered) {
        deadline_renew_now(&x->tenure->deadline);
    }
}

/* Schedules the next `hold` of a waiting exec. The stream only makes it ask sooner, so a change that
 * the stream does not show delays the start by at most one election timeout. That includes the end
 * of its wait for its name. */
static void continue_wait(const struct step *x)
{
    const struct query_answer *a = &x->event->answer;

    if (x->supervisor->is_duplicate_exec && !a->is_duplicate_exec && a->holder_description) {
        x->supervisor->is_duplicate_exec = false;
        STEP_PRINT(x->supervisor->holder_description, "%s", a->holder_description);
    }
    deadline_renew_by(&x->tenure->deadline,
                      x->now +
                          (a->election_timeout_ms ? a->election_timeout_ms : ELECTION_TIMEOUT_MS));
}

static enum deadline_decision handle_hold_answer(const struct step *x)
{
    const struct query_answer *a = &x->event->answer;
    const enum deadline_decision decision = step_apply_claim(x);

    x->tenure->is_asked_to_step_down |= a->is_asked_to_step_down;
    if (a->grace_limit_setting) {
        STEP_PRINT(x->tenure->grace_limit_setting, "%s", a->grace_limit_setting);
    }
    if (decision == DEADLINE_NONE) {
        continue_wait(x);
    } else if (decision == DEADLINE_LOST && a->holds_claim) {
        STEP_PRINT(x->supervisor->holder_description, "this node leads with fence %" PRIu64 " now",
                   a->fence);
    } else if (decision == DEADLINE_LOST && a->holder_description) {
        STEP_PRINT(x->supervisor->holder_description, "this node: %s", a->holder_description);
    }
    return decision;
}

/* Handles a refused `hold` by recording the claim as lost: raftd is stopping and renews no claim.
 * The connection stays open for the release. */
static enum deadline_decision handle_refusal(const struct step *x)
{
    STEP_PRINT(x->supervisor->holder_description, "%s", x->event->error.text);
    deadline_skip_answer(&x->tenure->deadline);
    deadline_mark_claim_lost(&x->tenure->deadline);
    return DEADLINE_LOST;
}

static bool handle_answer(const struct step *x, enum deadline_decision *out)
{
    const struct query_answer *a = &x->event->answer;
    const bool is_refused = x->event->error.code != 0;

    if (a->query_type == QUERY_WATCH && a->holder_description) {
        handle_stream_message(x);
    } else if (a->query_type == QUERY_HOLD && is_refused && x->tenure->deadline.fence) {
        *out = handle_refusal(x);
        return true;
    } else if (a->query_type == QUERY_HOLD && !is_refused &&
               x->tenure->deadline.is_request_pending) {
        *out = handle_hold_answer(x);
    }
    return !is_refused;
}

/* Returns the reason that the release reports to raftd. Only a program that has run can have
 * finished its work. An expired claim counts as a failure, which raftd ignores if the leadership
 * has ended. */
static enum release_cause choose_release_cause(const struct step *x)
{
    const struct tenure *t = x->tenure;

    if (t->deadline.is_claim_lost && !t->is_asked_to_step_down &&
        (t->stop_began_at || !supervisor_has_started_program(x->supervisor))) {
        return ENDING_DIED;
    }
    return t->release_cause || supervisor_has_started_program(x->supervisor) ? t->release_cause
                                                                             : ENDING_STOPPED;
}

/* Advances the release of the claim, and returns true when it is over. First waits for the answer
 * to a pending request, but at most until the claim expires, because after that raftd does not wait
 * for this client either. */
static bool advance_release(const struct step *x)
{
    struct tenure *t = x->tenure;
    const bool is_answer = x->event->type == EVENT_ANSWER;

    if (x->supervisor->link != LINK_OPEN || !t->deadline.fence ||
        x->event->type == EVENT_LINK_DOWN ||
        (is_answer && x->event->answer.query_type == QUERY_RELEASE)) {
        return true;
    }
    if (!t->release_by) {
        t->release_by = mono_earlier(t->deadline.ends_at, x->now + ANSWER_MS);
    }
    if (is_answer && x->event->answer.query_type == QUERY_HOLD) {
        deadline_skip_answer(&t->deadline);
    }
    if (!t->deadline.is_request_pending && !t->has_sent_release) {
        step_send_query(x, (struct raftd_query){.type = QUERY_RELEASE,
                                                .release_cause = choose_release_cause(x),
                                                .was_killed = t->was_killed});
        t->release_by = x->now + RELEASE_MS;
    }
    return x->event->type == EVENT_TIMER && x->now >= t->release_by;
}

const struct claim_kind claim_of_leadership = {
    .send_request = send_hold_request,
    .handle_answer = handle_answer,
    .release = advance_release,
    .lost_error_code = -RD_ENOT_LEADER,
    .moved_error_code = -RD_ENOT_LEADER,
    .retry_ms_max = 1000,
    .noun = "leadership",
    .held_text = "this node leads",
    .not_held_text = "this node does not lead",
    .step_down_text = "this node hands over or stops, see raftctl history",
    .no_answer_text = "raftd has not answered",
    .no_answer_explanation = ", so it hangs or gets no processor time",
    .duration_setting_name = "[raft] election_timeout",
};
