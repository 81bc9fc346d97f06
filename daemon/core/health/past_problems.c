#include "core/health/past_problems.h"

#include <string.h>

#include "base/mem.h"
#include "base/minmax.h"
#include "base/utf8.h"
#include "core/health/records.h"

enum {
    SLACK_MS = 1000,  /* two times that differ by less are the same moment */
    UNSEEN_MS = 5000, /* if no scan saw a problem for this long, its end is unknown */
    /* A longer time between two scans means that this node was paused. All other members then seem
     * silent, so no new problem is recorded for the next DISTRUSTED_SCANS scans. */
    PAUSE_MS = 750,
    DISTRUSTED_SCANS = 2,
    REPEATS_MAX = 8, /* if slots are short, a problem with more repeats gives one up */
    /* A power cut leaves the duration as it was last saved. So the duration is saved whenever it
     * has grown by this fraction, and by at least GROWTH_MIN_MS. That makes about 50 writes in a
     * week. */
    GROWTH_PART = 4,
    GROWTH_MIN_MS = 10000,
};

static_assert((int)PAST_PROBLEMS_MAX >= (int)PROBLEMS_MAX + (int)PROBLEM_OVERFLOW_MAX,
              "each problem of a scan has a slot");
static_assert((2 * PAST_PROBLEMS_MAX + PAST_MINOR_MAX) *
                      (PROBLEM_SUBJECT_SIZE + PROBLEM_TEXT_SIZE + 128) <=
                  PAST_PROBLEMS_BYTES_MAX,
              "all problems fit");

#define PAST_EACH(p, h)                                                                            \
    for (struct past_problem * (p) = (h)->items; (p) && (p) < (h)->items + (h)->count; (p)++)

static enum past_problem_class rank_for_severity(bool is_minor, enum problem_severity severity)
{
    return is_minor ? PAST_MINOR : severity == SEVERITY_CRITICAL ? PAST_CRITICAL : PAST_WARNING;
}

enum past_problem_class past_problem_rank(const struct past_problem *p)
{
    return rank_for_severity(p->is_minor, p->severity);
}

/* Returns true if a past problem has this code and subject. A member is matched by its id, because
 * its name may change. A service is matched by its name, because it may move to another member. */
static bool matches_code_and_subject(const struct past_problem *p, enum problem_code code,
                                     uint32_t member, const char *subject)
{
    return p->code == code &&
           (problem_table[code].subject_kind == SUBJECT_MEMBER ? p->member == member
                                                               : strcmp(p->subject, subject) == 0);
}

/* ---- Slots ---- */

static void remove_problem(struct past_problems *h, struct past_problem *p)
{
    mem_free(p->subject);
    mem_free(p->text);
    mem_free(p->cause);
    memmove(p, p + 1, (size_t)(h->items + --h->count - p) * sizeof *p);
}

static uint32_t count_repeats(const struct past_problems *h, const struct past_problem *of)
{
    uint32_t count = 0;

    PAST_EACH (p, h) {
        count += matches_code_and_subject(p, of->code, of->member, of->subject);
    }
    return count;
}

/* Returns the problem of this rank to drop when a slot is needed: the shortest of those that flap,
 * or else the oldest that has ended, or else the oldest that the last scan could not see. Returns
 * NULL if all of them still last. */
static struct past_problem *find_problem_to_drop(const struct past_problems *h,
                                                 enum past_problem_class rank)
{
    struct past_problem *oldest = NULL, *shortest = NULL, *unseen = NULL;

    PAST_EACH (p, h) {
        if (past_problem_rank(p) != rank) {
            continue;
        }
        if (!p->has_ended) {
            unseen = unseen || p->last_seen_at == h->scanned_at ? unseen : p;
            continue;
        }
        oldest = oldest ? oldest : p;
        if ((!shortest || p->duration_ms < shortest->duration_ms) &&
            count_repeats(h, p) > REPEATS_MAX) {
            shortest = p;
        }
    }
    return shortest ? shortest : oldest ? oldest : unseen;
}

/* Makes sure that a slot of this rank is free, if necessary by dropping a problem. Returns false if
 * all slots hold problems that still last. */
static bool make_free_slot(struct past_problems *h, enum past_problem_class rank)
{
    uint32_t count = 0;

    PAST_EACH (p, h) {
        count += past_problem_rank(p) == rank;
    }
    if (count < (rank == PAST_MINOR ? PAST_MINOR_MAX : PAST_PROBLEMS_MAX)) {
        return true;
    }
    struct past_problem *dispensable = find_problem_to_drop(h, rank);
    if (dispensable) {
        remove_problem(h, dispensable);
    }
    return dispensable != NULL;
}

/* Copies the text and the cause of a problem into its history entry. The text is cut so that both
 * together take no more space in the file than one text. */
static void copy_text_and_cause(struct past_problem *p, const struct problem *words)
{
    mem_free(p->text);
    p->text = mem_strdup(words->text);
    if (words->cause.code) {
        p->text[utf8_truncated_size(p->text, PROBLEM_TEXT_SIZE - CAUSE_ENCODED_MAX)] = 0;
        p->cause = mem_zalloc(sizeof *p->cause);
        *p->cause = words->cause;
        p->cause_member = words->cause_member;
    }
}

/* Appends a copy of `item` to the history, with the subject, text and cause of `words`. Returns the
 * copy, or NULL if no slot is available. */
static struct past_problem *append_problem(struct past_problems *h, struct past_problem item,
                                           const struct problem *words)
{
    if (!make_free_slot(h, past_problem_rank(&item))) {
        return NULL;
    }
    item.subject = mem_strdup(words->subject);
    copy_text_and_cause(&item, words);
    h->items = mem_grow(h->items, h->count, &h->capacity, sizeof *h->items);
    h->items[h->count] = item;
    return &h->items[h->count++];
}

void past_problems_done(struct past_problems *h)
{
    while (h->count) {
        remove_problem(h, &h->items[h->count - 1]);
    }
    mem_free(h->items);
    *h = (struct past_problems){0};
}

/* ---- A scan ---- */

static void mark_for_saving(struct past_problems *h, struct past_problem *p)
{
    p->saved_duration_ms = p->duration_ms;
    h->edit_count++;
}

static uint64_t subtract_or_zero(uint64_t at_ms, uint64_t ms)
{
    return at_ms - min_u64(at_ms, ms);
}

/* Extends the duration of a problem that is still listed. If the wall clock was set, the start time
 * is shifted with it. */
static void extend_duration(struct past_problems *h, struct past_problem *p,
                            const struct problem *present, const struct past_scan *scan)
{
    p->duration_ms += scan->now - p->last_seen_at;
    p->last_seen_at = scan->now;
    p->probation_elapsed_ms = present->probation_elapsed_ms;
    /* an instance may report the cause only when it has ended */
    if (!p->cause && present->cause.code) {
        copy_text_and_cause(p, present);
        mark_for_saving(h, p);
    }
    const uint64_t since_ms = subtract_or_zero(scan->wall_ms, p->duration_ms);
    const bool was_set =
        since_ms > p->began_at_ms + SLACK_MS || p->began_at_ms > since_ms + SLACK_MS;
    const uint64_t growth_ms = max_u64(p->saved_duration_ms / GROWTH_PART, GROWTH_MIN_MS);
    p->began_at_ms = was_set ? since_ms : p->began_at_ms;
    if (was_set || (!p->is_minor && p->duration_ms >= p->saved_duration_ms + growth_ms)) {
        mark_for_saving(h, p);
    }
}

/* Records that a problem has ended. If a new instance had to run for a while to count as up, the
 * outage is taken to have ended when that instance started. */
static void record_problem_end(struct past_problems *h, struct past_problem *p,
                               const struct past_scan *scan)
{
    const uint64_t unseen_ms = scan->now - p->last_seen_at;

    p->has_ended = true;
    p->is_end_unobserved = unseen_ms > UNSEEN_MS;
    p->duration_ms = p->probation_elapsed_ms
                         ? subtract_or_zero(p->duration_ms, p->probation_elapsed_ms)
                     : p->is_end_unobserved ? p->duration_ms
                                            : p->duration_ms + unseen_ms;
    mark_for_saving(h, p);
    scan->on_change(scan->arg, p, NULL);
}

/* Returns true if a problem may still last although the scan's list lacks it, because the list
 * overflowed or had no leader's report. */
static bool may_be_missing_from_scan(const struct past_problem *p, const struct past_scan *scan)
{
    const struct problem_list *list = scan->current_problems;

    if (list->overflow && list->overflow->dropped_codes >> p->code & 1) {
        return true;
    }
    return list->lacks_leader_report && !(problem_table[p->code].flags & PROBLEM_LOCAL) &&
           p->member != scan->self;
}

/* Returns the problem at index `at`, counting through the list and then through its overflow.
 * Returns NULL after the last one. */
static const struct problem *problem_at_index(const struct problem_list *list, uint32_t at)
{
    if (at < list->count) {
        return &list->items[at];
    }
    at -= list->count;
    return list->overflow && at < list->overflow->count ? &list->overflow->items[at] : NULL;
}

static const struct problem *find_in_current_list(const struct problem_list *list,
                                                  const struct past_problem *past)
{
    const struct problem *p;

    for (uint32_t at = 0; (p = problem_at_index(list, at)); at++) {
        if (matches_code_and_subject(past, p->code, p->member, p->subject)) {
            return p;
        }
    }
    return NULL;
}

static struct past_problem *find_newest_match(const struct past_problems *h,
                                              const struct problem *present)
{
    struct past_problem *newest = NULL;

    PAST_EACH (p, h) {
        newest = matches_code_and_subject(p, present->code, present->member, present->subject)
                     ? p
                     : newest;
    }
    return newest;
}

/* Adds a problem that has passed its delay to the history, unless it is already there with the same
 * rank or a worse one. If it began before the previous entry for it ended, as after a restart of
 * this node, the two are merged. */
static void record_problem_start(struct past_problems *h, const struct problem *present,
                                 const struct past_scan *scan)
{
    struct past_problem *old = find_newest_match(h, present);
    struct past_problem item = {.code = present->code,
                                .severity = present->severity,
                                .is_minor = present->is_minor,
                                .is_from_quorum_loss = present->is_from_quorum_loss,
                                .is_start_unobserved = present->is_start_unobserved,
                                .member = present->member,
                                .began_at_ms = subtract_or_zero(scan->wall_ms, present->age_ms),
                                .duration_ms = present->age_ms,
                                .last_seen_at = scan->now,
                                .probation_elapsed_ms = present->probation_elapsed_ms};
    struct problem words = *present;
    const uint64_t until_ms = old ? old->began_at_ms + old->duration_ms : 0;

    if (old && !old->has_ended && past_problem_rank(old) >= past_problem_rank(&item)) {
        return;
    }
    if (old && (!old->has_ended || (item.began_at_ms <= until_ms + SLACK_MS &&
                                    until_ms <= scan->wall_ms + SLACK_MS))) {
        item.is_start_unobserved = old->is_start_unobserved;
        item.began_at_ms = min_u64(item.began_at_ms, old->began_at_ms);
        item.duration_ms = max_u64(item.duration_ms, scan->wall_ms - item.began_at_ms);
        item.severity = old->severity == SEVERITY_CRITICAL ? old->severity : item.severity;
        item.is_from_quorum_loss &= item.severity != SEVERITY_CRITICAL;
        if (old->cause && !words.cause.code) {
            words.cause = *old->cause;
            words.cause_member = old->cause_member;
        }
        remove_problem(h, old);
    }
    struct past_problem *p = append_problem(h, item, &words);
    if (p) {
        mark_for_saving(h, p);
        scan->on_change(scan->arg, p, present);
    }
}

/* Returns true if this scan follows a pause of this node so closely that it must not begin new
 * problems. Call it once per scan. If all scans are slow, some of them still count. */
static bool is_scan_after_pause(struct past_problems *h, mono_ms now)
{
    if (h->scans_to_skip_after_pause) {
        h->scans_to_skip_after_pause--;
    } else if (h->scanned_at && now > h->scanned_at + PAUSE_MS) {
        h->scans_to_skip_after_pause = DISTRUSTED_SCANS;
    }
    h->scanned_at = now;
    return h->scans_to_skip_after_pause > 0;
}

void past_problems_update(struct past_problems *h, const struct past_scan *scan)
{
    PAST_EACH (p, h) {
        const struct problem *present =
            p->has_ended ? NULL : find_in_current_list(scan->current_problems, p);

        if (present) {
            extend_duration(h, p, present, scan);
        } else if (!p->has_ended && !may_be_missing_from_scan(p, scan)) {
            record_problem_end(h, p, scan);
        }
    }
    if (is_scan_after_pause(h, scan->now)) {
        return;
    }
    const struct problem *found;
    for (uint32_t at = 0; (found = problem_at_index(scan->current_problems, at)); at++) {
        if (found->is_past_delay) {
            record_problem_start(h, found, scan);
        }
    }
}

/* Returns true if two failure causes are the same. The output is not compared, because a script may
 * print a new text in each run. */
static bool is_same_cause(const struct cause *a, const struct cause *b)
{
    return a->code == b->code && a->status_or_timeout == b->status_or_timeout &&
           strcmp(a->unit_name, b->unit_name) == 0 &&
           strcmp(a->systemd_result, b->systemd_result) == 0;
}

void past_problems_add_failure(struct past_problems *h, const struct problem *failure,
                               uint64_t wall_ms, uint64_t same_ms, bool ignores_member)
{
    const struct past_problem item = {.code = failure->code,
                                      .is_minor = failure->is_minor,
                                      .began_at_ms = subtract_or_zero(wall_ms, failure->age_ms),
                                      .has_ended = true};

    PAST_EACH (p, h) {
        if (matches_code_and_subject(p, failure->code, 0, failure->subject) && p->cause &&
            is_same_cause(p->cause, &failure->cause) &&
            (ignores_member || p->cause_member == failure->cause_member) &&
            max_u64(p->began_at_ms, item.began_at_ms) - min_u64(p->began_at_ms, item.began_at_ms) <=
                same_ms) {
            return;
        }
    }
    h->edit_count += append_problem(h, item, failure) != NULL;
}

void past_problems_before_stop(struct past_problems *h)
{
    PAST_EACH (p, h) {
        if (!p->has_ended) {
            mark_for_saving(h, p);
        }
    }
}

/* ---- Encoding: a record for each problem. A code is stored as its word ---- */

void past_problems_encode(const struct past_problems *h, struct buf *out)
{
    PAST_EACH (p, h) {
        const size_t at = records_begin(out);

        buf_put_u64(out, p->began_at_ms);
        buf_put_u64(out, p->duration_ms);
        buf_put_u32(out, p->member);
        buf_put_u8(out, p->severity == SEVERITY_CRITICAL);
        buf_put_u8(out, p->is_minor);
        buf_put_u8(
            out, (uint8_t)((p->is_end_unobserved || !p->has_ended) | p->is_start_unobserved << 1));
        buf_put_u8(out, !p->has_ended);
        records_put_text(out, problem_table[p->code].code_name);
        records_put_text(out, p->subject);
        records_put_text(out, p->text);
        buf_put_u8(out, p->is_from_quorum_loss);
        if (p->cause) {
            buf_put_u32(out, p->cause_member);
            cause_encode(p->cause, out);
        }
        records_end(out, at);
    }
    records_end_series(out);
}

/* Decodes one record, and appends its problem to the history. A problem with a code from a later
 * release is skipped. */
static void decode_problem(struct past_problems *h, struct cursor *in)
{
    struct past_problem item = {.has_ended = true};
    struct problem words = {};
    char code[64];

    item.began_at_ms = cursor_u64(in);
    item.duration_ms = cursor_u64(in);
    item.member = cursor_u32(in);
    item.severity = cursor_u8(in) ? SEVERITY_CRITICAL : SEVERITY_WARNING;
    item.is_minor = cursor_u8(in);
    const uint8_t unobserved = cursor_u8(in);
    item.is_end_unobserved = unobserved & 1;
    item.is_start_unobserved = unobserved & 2;
    item.was_ongoing_at_save = cursor_u8(in);
    records_read_text(in, code, sizeof code);
    records_read_text(in, words.subject, sizeof words.subject);
    records_read_text(in, words.text, sizeof words.text);
    if (in->left) { /* a record of 0.9.0 ends here */
        item.is_from_quorum_loss = cursor_u8(in);
    }
    if (in->left) {
        words.cause_member = cursor_u32(in);
        words.cause = cause_decode(in);
    }
    item.code = problem_code_from_word(code, strlen(code));
    if (!in->has_overrun && item.code < PROBLEM_CODE_COUNT) {
        (void)append_problem(h, item, &words);
    }
}

void past_problems_decode(struct past_problems *h, struct cursor *in)
{
    struct cursor record;

    while (records_next(in, &record)) {
        decode_problem(h, &record);
    }
}
