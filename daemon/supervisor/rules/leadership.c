/* leadership.c - the claim of `exec`. The request `hold` asks for the claim, `watch` opens the
 * stream of changes, and `release` reports that the program has stopped. The claim ends with its
 * connection. */
#include <inttypes.h>

#include "base/err.h"
#include "supervisor/rules/step.h"

enum {
    ANSWER_MS = 10000, /* how long a release waits for the answer to a pending request */
    RELEASE_MS = 500,  /* for the answer to `release` */
};

/* Sends `hold`, and opens the `watch` stream if none is open. `hold` comes first, so that raftd
 * also treats claims in the stream as held until `release`. */
static void send_request(const struct step *x)
{
    step_send(x, (struct query){.type = QUERY_HOLD,
                                .has_failed_check = x->t->ending == ENDING_CHECK_FAILED});
    if (!x->s->has_stream) {
        step_send(x, (struct query){.type = QUERY_WATCH});
        x->s->has_stream = true;
    }
}

static void handle_stream_message(const struct step *x)
{
    const struct query_answer *a = &x->in->answer;
    const bool has_entered = x->s->is_duplicate && !a->is_duplicate;

    x->s->leader = a->leader;
    x->s->is_taken = a->is_taken || a->is_duplicate;
    x->s->is_duplicate = a->is_duplicate;
    STEP_PRINT(x->s->where, "%s", a->where);
    if (x->t->deadline.fence || a->holds || has_entered) {
        deadline_ask_now(&x->t->deadline);
    }
}

static enum deadline_decision handle_claim(const struct step *x)
{
    const struct query_answer *a = &x->in->answer;
    const enum deadline_decision decision = step_apply_claim(x);

    x->t->is_asked |= a->is_asked;
    if (a->stop_limit) {
        STEP_PRINT(x->t->stop_limit, "%s", a->stop_limit);
    }
    if (decision == DEADLINE_LOST && a->holds) {
        STEP_PRINT(x->s->where, "this node leads with fence %" PRIu64 " now", a->fence);
    } else if (decision == DEADLINE_LOST && a->where) {
        STEP_PRINT(x->s->where, "this node: %s", a->where);
    }
    return decision;
}

/* Handles a refused `hold` by recording the claim as lost: raftd is stopping and renews no claim.
 * The connection stays open for the release. */
static enum deadline_decision handle_refusal(const struct step *x)
{
    STEP_PRINT(x->s->where, "%s", x->in->trouble.text);
    deadline_skip_answer(&x->t->deadline);
    deadline_lose(&x->t->deadline);
    return DEADLINE_LOST;
}

static bool handle_answer(const struct step *x, enum deadline_decision *out)
{
    const struct query_answer *a = &x->in->answer;
    const bool is_refused = x->in->trouble.code != 0;

    if (a->to == QUERY_WATCH && a->where) {
        handle_stream_message(x);
    } else if (a->to == QUERY_HOLD && is_refused && x->t->deadline.fence) {
        *out = handle_refusal(x);
        return true;
    } else if (a->to == QUERY_HOLD && !is_refused && x->t->deadline.open) {
        *out = handle_claim(x);
    }
    return !is_refused;
}

/* Returns the reason that the release reports to raftd. Only a program that has run can have
 * finished its work. An expired claim counts as a failure, which raftd ignores if the leadership
 * has ended. */
static enum ending ending_of(const struct step *x)
{
    const struct tenure *t = x->t;

    if (t->deadline.lost && !t->is_asked &&
        (t->stopped_at || !supervisor_has_started_program(x->s))) {
        return ENDING_DIED;
    }
    return t->ending || supervisor_has_started_program(x->s) ? t->ending : ENDING_STOPPED;
}

/* Advances the release of the claim, and returns true when it is over. First waits for the answer
 * to a pending request, but at most until the claim expires, because after that raftd does not wait
 * for this client either. */
static bool release(const struct step *x)
{
    struct tenure *t = x->t;
    const bool is_answer = x->in->type == EVENT_ANSWER;

    if (x->s->link != LINK_OPEN || !t->deadline.fence || x->in->type == EVENT_LINK_DOWN ||
        (is_answer && x->in->answer.to == QUERY_RELEASE)) {
        return true;
    }
    if (!t->release_by) {
        t->release_by = mono_earlier(t->deadline.ends_at, x->now + ANSWER_MS);
    }
    if (is_answer && x->in->answer.to == QUERY_HOLD) {
        deadline_skip_answer(&t->deadline);
    }
    if (!t->deadline.open && !t->has_sent_release) {
        step_send(x, (struct query){.type = QUERY_RELEASE,
                                    .ending = ending_of(x),
                                    .was_killed = t->was_killed});
        t->release_by = x->now + RELEASE_MS;
    }
    return x->in->type == EVENT_TIMER && x->now >= t->release_by;
}

const struct claim_kind claim_of_leadership = {
    .send_request = send_request,
    .handle_answer = handle_answer,
    .release = release,
    .lost_code = -RD_ENOT_LEADER,
    .moved_code = -RD_ENOT_LEADER,
    .retry_ms_max = 1000,
    .noun = "leadership",
    .held_text = "this node leads",
    .not_held_text = "this node does not lead",
    .step_down_text = "this node hands over or stops, see raftctl history",
    .no_answer_text = "raftd has not answered",
    .diagnosis = ", so it hangs or gets no processor time",
    .length_setting = "[raft] election_timeout",
};
