/* A service is up, or down since the last moment at which it was up. Neither a move, nor a new try,
 * nor a new leader begins that time again. A second time begins with its first failure since then. */
#include "base/minmax.h"
#include "core/survey/look.h"

enum {
    SLACK_MS = 2 * SURVEY_LOOK_MS, /* a failure may come so long before the look that finds it */
    STANDBY_MEMORY_MS = 24 * 3600 * 1000,
};

/* Returns for how long this node has had no proof of anything. Only a leader counts that time: a
 * follower may have been cut off from a cluster that worked, and gets the leader's time anyway. */
static uint64_t blind_ms(const struct look *l)
{
    const struct onsets *onsets = l->list->onsets;

    return l->members->by == l->self && onsets->whole_at ? l->in->now - onsets->whole_at : 0;
}

bool outage_note(const struct look *l, struct outage_facts facts, struct problem_draft *draft)
{
    struct onsets *onsets = l->list->onsets;
    const uint64_t key = problem_key(draft->code, draft->subject, 0), failure_key = ~key;
    const uint64_t new_ms = max_u64(facts.down_ms, blind_ms(l));
    uint64_t known_ms;

    draft->has_own_times = true;
    draft->age_ms = onsets_note(onsets, key, new_ms, false);
    const bool is_recent = facts.failed_ms <= draft->age_ms + SLACK_MS;
    if (facts.is_stopped ||
        (!facts.is_failing && !is_recent && !onsets_find(onsets, failure_key, &known_ms))) {
        return false;
    }
    const uint64_t failed_ms = min_u64(is_recent ? facts.failed_ms : new_ms, draft->age_ms);
    draft->lasted_ms = onsets_note(onsets, failure_key, failed_ms, false);
    return true;
}

void outage_recall(const struct look *l, struct problem_draft draft)
{
    const uint64_t key = problem_key(draft.code, draft.subject, 0);

    draft.has_own_times = true;
    if (onsets_find(l->list->onsets, key, &draft.age_ms) &&
        onsets_find(l->list->onsets, ~key, &draft.lasted_ms) &&
        draft.lasted_ms >= problem_table[draft.code].delay_ms) {
        problem_add(l->list, &draft, "the %s %s was down when this member last had a leader",
                    problem_kind_word(problem_table[draft.code].kind),
                    problem_name(draft.subject).text);
    }
}

/* The memory of a lost standby ends after a day, because the operator may have meant it. */
void outage_warn_of_standby(const struct look *l, const struct problem_draft *draft, bool needs_one,
                            const char *text)
{
    uint64_t age_ms;
    const bool is_open =
        onsets_find(l->list->onsets, problem_key(draft->code, draft->subject, 0), &age_ms);

    if (l->members->count > 1 && (needs_one || (is_open && age_ms < STANDBY_MEMORY_MS))) {
        problem_add(l->list, draft, "the %s %s %s",
                    problem_kind_word(problem_table[draft->code].kind),
                    problem_name(draft->subject).text, text);
    }
}
