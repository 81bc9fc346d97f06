/* A service is up, or down since the last moment at which it was up. Neither a move, nor a new try,
 * nor a new leader begins that time again. A second time counts towards the critical problem. It
 * begins with the first failure since then, or when no copy runs or starts. */
#include <string.h>

#include "base/minmax.h"
#include "core/survey/look.h"

enum { STANDBY_MEMORY_MS = 24 * 3600 * 1000 };

struct outage_keys {  /* of the onsets of one service */
    uint64_t down;    /* it is not up */
    uint64_t owed;    /* it has no excuse for that */
    uint64_t failed;  /* it has failed since it was last up */
    uint64_t stopped; /* on all hosts */
    uint64_t doubted; /* it has given no sign of life since a time without a leader */
};

static struct outage_keys keys_of(const struct problem_draft *draft)
{
    const uint64_t key = problem_key(draft->code, draft->subject, 0);

    return (struct outage_keys){key, ~key, key ^ 1, key ^ 2, key ^ 3};
}

/* Returns the key of the onset of a leadership. With the term 0, it is that of the time without one,
 * which core/health notes. */
static uint64_t key_of_term(raft_term term)
{
    return problem_key(PROBLEM_NO_LEADER, problem_subject(NULL), 0) + term;
}

uint64_t outage_unled_ms(const struct look *l)
{
    uint64_t age_ms;

    (void)onsets_find(l->list->onsets, key_of_term(0), &age_ms);
    return age_ms;
}

/* ---- Outages from before this process ---- */

void survey_resume(struct survey *survey, const struct past_problems *past)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < past->count && count < PROBLEMS_MAX; i++) {
        const struct past_problem *p = &past->items[i];

        if (p->was_open && past_problem_rank(p) == PAST_CRITICAL) {
            survey->resumed[count++] = (struct resumed_outage){
                problem_key(p->code, problem_subject(p->subject), 0), p->since_ms};
        }
    }
}

/* Returns NULL if the subject of the draft has no such outage. */
static struct resumed_outage *find_resumed(const struct look *l, const struct problem_draft *draft)
{
    const uint64_t key = keys_of(draft).down;

    for (uint32_t i = 0; i < PROBLEMS_MAX; i++) {
        if (l->survey->resumed[i].key == key) {
            return &l->survey->resumed[i];
        }
    }
    return NULL;
}

void outage_note_up(const struct look *l, const struct problem_draft *draft)
{
    struct resumed_outage *resumed = find_resumed(l, draft);

    if (resumed) {
        resumed->key = 0;
    }
}

/* Forgets these outages, unless this node is the first leader that it knows. Otherwise the cluster
 * may have worked without it. A service that stays away for long was stopped on purpose. */
static void expire_resumed(const struct look *l)
{
    const bool is_elected = l->members->by == l->self && !node_was_handed_over(l->node);

    if ((!l->survey->term && !is_elected) || l->leader_ms > OUTAGE_START_MS) {
        memset(l->survey->resumed, 0, sizeof l->survey->resumed);
    }
}

/* Lets the outage of the draft go on, if there is one. */
static void resume(const struct look *l, const struct problem_draft *draft,
                   struct outage_facts *facts)
{
    const struct resumed_outage *resumed = find_resumed(l, draft);

    if (resumed) {
        facts->down_ms =
            max_u64(facts->down_ms, l->in->wall_ms - min_u64(l->in->wall_ms, resumed->since_ms));
        facts->is_failing = true;
    }
}

/* ---- A look ---- */

/* A member that was cut off has missed nothing if the leader is an old one, or has taken over from
 * an old one: the cluster has worked, and the leader tells its times. Otherwise there may have been
 * no leader for all that time. */
void outage_begin_look(struct look *l)
{
    struct onsets *onsets = l->list->onsets;
    const raft_term term = l->public.term, last_term = l->survey->term;
    const bool was_handed_over = node_was_handed_over(l->node);
    uint64_t led_ms = 0;

    l->leader_ms = l->list->is_partial ? 0 : onsets_note(onsets, key_of_term(term), 0, false);
    onsets->has_new_leader = l->leader_ms < OUTAGE_NEW_LEADER_MS;
    if (l->list->is_partial) {
        return;
    }
    expire_resumed(l);
    if (!onsets->has_new_leader && l->members->by != l->self) {
        return;
    }
    l->is_first = !last_term;
    if (was_handed_over && last_term != term) {
        (void)onsets_find(onsets, key_of_term(term - 1), &led_ms);
    }
    const uint64_t blind_ms = l->is_first ? outage_unled_ms(l) : l->in->now - onsets->whole_at;

    l->blind_ms = led_ms >= OUTAGE_NEW_LEADER_MS ? 0 : blind_ms - min_u64(blind_ms, led_ms);
    l->follows_election =
        !l->is_first && last_term != term && (!was_handed_over || l->blind_ms > OUTAGE_SETTLE_MS);
}

void outage_note_doubt(const struct look *l, const struct problem_draft *draft, uint64_t overdue_ms)
{
    const uint64_t key = keys_of(draft).doubted;
    uint64_t age_ms;

    if (overdue_ms || l->blind_ms > OUTAGE_SETTLE_MS || l->is_first ||
        onsets_find(l->list->onsets, key, &age_ms)) {
        (void)onsets_note(l->list->onsets, key, max_u64(overdue_ms, l->blind_ms), false);
    }
}

uint64_t outage_doubt_ms(const struct look *l, const struct problem_draft *draft)
{
    uint64_t age_ms;

    (void)onsets_find(l->list->onsets, keys_of(draft).doubted, &age_ms);
    age_ms = max_u64(age_ms, l->blind_ms);
    return age_ms > OUTAGE_SETTLE_MS ? age_ms : 0;
}

/* Returns how much of the delay is over when a service that has been down for `age_ms` begins to
 * lack an excuse. */
static uint64_t first_owed_ms(const struct look *l, const struct outage_facts *f,
                              const struct problem_draft *draft)
{
    const bool is_recent = f->failed_ms <= draft->age_ms + OUTAGE_SLACK_MS;
    const uint64_t known_ms = max_u64(max_u64(outage_doubt_ms(l, draft), l->blind_ms),
                                      max_u64(is_recent ? f->failed_ms : 0, f->down_ms));

    return min_u64(known_ms, draft->age_ms) + (is_recent ? f->checks_ms : 0);
}

enum outage outage_note(const struct look *l, struct outage_facts facts,
                        struct problem_draft *draft)
{
    struct onsets *onsets = l->list->onsets;
    const struct outage_keys keys = keys_of(draft);
    uint64_t owed_ms;

    draft->has_own_times = true;
    draft->age_ms = facts.is_stopped ? onsets_note(onsets, keys.stopped, facts.down_ms, false) : 0;
    if (draft->age_ms >= OUTAGE_RESTART_MS && !facts.has_just_ended) {
        return OUTAGE_STOPPED; /* its next start is a first one */
    }
    resume(l, draft, &facts);
    draft->age_ms = onsets_note(onsets, keys.down, max_u64(facts.down_ms, l->blind_ms), false);
    const bool has_failed = facts.is_failing ||
                            facts.failed_ms <= draft->age_ms + OUTAGE_SLACK_MS ||
                            onsets_find(onsets, keys.failed, &owed_ms);
    const bool still_owes = onsets_find(onsets, keys.owed, &owed_ms) &&
                            (!facts.is_starting || owed_ms >= problem_table[draft->code].delay_ms);
    if (has_failed) {
        (void)onsets_note(onsets, keys.failed, draft->age_ms, false);
    } else if (!facts.is_absent && !still_owes) {
        return OUTAGE_EXCUSED;
    }
    owed_ms = onsets_note(onsets, keys.owed, first_owed_ms(l, &facts, draft), false);
    draft->lasted_ms = owed_ms - min_u64(owed_ms, facts.running_ms);
    return OUTAGE_COUNTS;
}

bool outage_is_open(const struct look *l, const struct problem_draft *draft)
{
    uint64_t age_ms;

    return onsets_find(l->list->onsets, keys_of(draft).owed, &age_ms);
}

void outage_recall(const struct look *l, struct problem_draft draft)
{
    const struct outage_keys keys = keys_of(&draft);

    draft.has_own_times = true;
    if (onsets_find(l->list->onsets, keys.down, &draft.age_ms) &&
        onsets_find(l->list->onsets, keys.owed, &draft.lasted_ms) &&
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
