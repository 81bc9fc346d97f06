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
              "each problem of a look has a place");
static_assert((2 * PAST_PROBLEMS_MAX + PAST_MINOR_MAX) *
                      (PROBLEM_SUBJECT_SIZE + PROBLEM_TEXT_SIZE + 128) <=
                  PAST_PROBLEMS_BYTES_MAX,
              "all problems fit");

#define PAST_EACH(p, h)                                                                            \
    for (struct past_problem * (p) = (h)->items; (p) && (p) < (h)->items + (h)->count; (p)++)

static enum past_rank rank_of(bool is_minor, enum problem_severity severity)
{
    return is_minor ? PAST_MINOR : severity == SEVERITY_CRITICAL ? PAST_CRITICAL : PAST_WARNING;
}

enum past_rank past_problem_rank(const struct past_problem *p)
{
    return rank_of(p->is_minor, p->severity);
}

/* Returns true if a past problem has this code and subject. A member is matched by its id, because
 * its name may change. A service is matched by its name, because it may move to another member. */
static bool is_about(const struct past_problem *p, enum problem_code code, uint32_t member,
                     const char *subject)
{
    return p->code == code &&
           (problem_table[code].kind == SUBJECT_MEMBER ? p->member == member
                                                       : strcmp(p->subject, subject) == 0);
}

/* ---- Slots ---- */

static void drop(struct past_problems *h, struct past_problem *p)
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
        count += is_about(p, of->code, of->member, of->subject);
    }
    return count;
}

/* Returns the problem of this rank to drop when a slot is needed: the shortest of those that flap,
 * or else the oldest that has ended, or else the oldest that the last scan could not see. Returns
 * NULL if all of them still last. */
static struct past_problem *find_dispensable(const struct past_problems *h, enum past_rank rank)
{
    struct past_problem *oldest = NULL, *shortest = NULL, *unseen = NULL;

    PAST_EACH (p, h) {
        if (past_problem_rank(p) != rank) {
            continue;
        }
        if (!p->has_ended) {
            unseen = unseen || p->seen_at == h->scanned_at ? unseen : p;
            continue;
        }
        oldest = oldest ? oldest : p;
        if ((!shortest || p->length_ms < shortest->length_ms) &&
            count_repeats(h, p) > REPEATS_MAX) {
            shortest = p;
        }
    }
    return shortest ? shortest : oldest ? oldest : unseen;
}

/* Makes sure that a slot of this rank is free, if necessary by dropping a problem. Returns false if
 * all slots hold problems that still last. */
static bool make_room(struct past_problems *h, enum past_rank rank)
{
    uint32_t count = 0;

    PAST_EACH (p, h) {
        count += past_problem_rank(p) == rank;
    }
    if (count < (rank == PAST_MINOR ? PAST_MINOR_MAX : PAST_PROBLEMS_MAX)) {
        return true;
    }
    struct past_problem *dispensable = find_dispensable(h, rank);
    if (dispensable) {
        drop(h, dispensable);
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
        p->text[utf8_cut(p->text, PROBLEM_TEXT_SIZE - CAUSE_ENCODED_MAX)] = 0;
        p->cause = mem_zalloc(sizeof *p->cause);
        *p->cause = words->cause;
        p->cause_member = words->cause_member;
    }
}

/* Appends a copy of `item` to the history, with the subject, text and cause of `words`. Returns the
 * copy, or NULL if no slot is available. */
static struct past_problem *append(struct past_problems *h, struct past_problem item,
                                   const struct problem *words)
{
    if (!make_room(h, past_problem_rank(&item))) {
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
        drop(h, &h->items[h->count - 1]);
    }
    mem_free(h->items);
    *h = (struct past_problems){0};
}

/* ---- A scan ---- */

static void edit(struct past_problems *h, struct past_problem *p)
{
    p->edited_ms = p->length_ms;
    h->edits++;
}

static uint64_t before(uint64_t at_ms, uint64_t ms)
{
    return at_ms - min_u64(at_ms, ms);
}

/* Extends the duration of a problem that is still listed. If the wall clock was set, the start time
 * is shifted with it. */
static void extend(struct past_problems *h, struct past_problem *p, const struct problem *present,
                   const struct past_scan *scan)
{
    p->length_ms += scan->now - p->seen_at;
    p->seen_at = scan->now;
    p->proving_ms = present->proving_ms;
    /* an instance may report the cause only when it has ended */
    if (!p->cause && present->cause.code) {
        copy_text_and_cause(p, present);
        edit(h, p);
    }
    const uint64_t since_ms = before(scan->wall_ms, p->length_ms);
    const bool was_set = since_ms > p->since_ms + SLACK_MS || p->since_ms > since_ms + SLACK_MS;
    const uint64_t growth_ms = max_u64(p->edited_ms / GROWTH_PART, GROWTH_MIN_MS);
    p->since_ms = was_set ? since_ms : p->since_ms;
    if (was_set || (!p->is_minor && p->length_ms >= p->edited_ms + growth_ms)) {
        edit(h, p);
    }
}

/* Records that a problem has ended. If a new instance had to run for a while to count as up, the
 * outage is taken to have ended when that instance started. */
static void end(struct past_problems *h, struct past_problem *p, const struct past_scan *scan)
{
    const uint64_t unseen_ms = scan->now - p->seen_at;

    p->has_ended = true;
    p->is_end_unseen = unseen_ms > UNSEEN_MS;
    p->length_ms = p->proving_ms      ? before(p->length_ms, p->proving_ms)
                   : p->is_end_unseen ? p->length_ms
                                      : p->length_ms + unseen_ms;
    edit(h, p);
    scan->on_change(scan->arg, p, NULL);
}

/* Returns true if a problem may still last although the scan's list lacks it, because the list
 * overflowed or had no leader's report. */
static bool may_be_hidden(const struct past_problem *p, const struct past_scan *scan)
{
    const struct problem_list *list = scan->list;

    if (list->overflow && list->overflow->dropped_codes >> p->code & 1) {
        return true;
    }
    return list->is_partial && !(problem_table[p->code].flags & PROBLEM_LOCAL) &&
           p->member != scan->self;
}

/* Returns the problem at index `at`, counting through the list and then through its overflow.
 * Returns NULL after the last one. */
static const struct problem *problem_at(const struct problem_list *list, uint32_t at)
{
    if (at < list->count) {
        return &list->items[at];
    }
    at -= list->count;
    return list->overflow && at < list->overflow->count ? &list->overflow->items[at] : NULL;
}

static const struct problem *find_present(const struct problem_list *list,
                                          const struct past_problem *past)
{
    const struct problem *p;

    for (uint32_t at = 0; (p = problem_at(list, at)); at++) {
        if (is_about(past, p->code, p->member, p->subject)) {
            return p;
        }
    }
    return NULL;
}

static struct past_problem *find_newest(const struct past_problems *h,
                                        const struct problem *present)
{
    struct past_problem *newest = NULL;

    PAST_EACH (p, h) {
        newest = is_about(p, present->code, present->member, present->subject) ? p : newest;
    }
    return newest;
}

/* Adds a problem that has passed its delay to the history, unless it is already there with the same
 * rank or a worse one. If it began before the previous entry for it ended, as after a restart of
 * this node, the two are merged. */
static void begin(struct past_problems *h, const struct problem *present,
                  const struct past_scan *scan)
{
    struct past_problem *old = find_newest(h, present);
    struct past_problem item = {.code = present->code,
                                .severity = present->severity,
                                .is_minor = present->is_minor,
                                .is_consequence = present->is_consequence,
                                .member = present->member,
                                .since_ms = before(scan->wall_ms, present->age_ms),
                                .length_ms = present->age_ms,
                                .seen_at = scan->now,
                                .proving_ms = present->proving_ms};
    struct problem words = *present;
    const uint64_t until_ms = old ? old->since_ms + old->length_ms : 0;

    if (old && !old->has_ended && past_problem_rank(old) >= past_problem_rank(&item)) {
        return;
    }
    if (old && (!old->has_ended ||
                (item.since_ms <= until_ms + SLACK_MS && until_ms <= scan->wall_ms + SLACK_MS))) {
        item.since_ms = min_u64(item.since_ms, old->since_ms);
        item.length_ms = max_u64(item.length_ms, scan->wall_ms - item.since_ms);
        item.severity = old->severity == SEVERITY_CRITICAL ? old->severity : item.severity;
        item.is_consequence &= item.severity != SEVERITY_CRITICAL;
        if (old->cause && !words.cause.code) {
            words.cause = *old->cause;
            words.cause_member = old->cause_member;
        }
        drop(h, old);
    }
    struct past_problem *p = append(h, item, &words);
    if (p) {
        edit(h, p);
        scan->on_change(scan->arg, p, present);
    }
}

/* Returns true if this scan follows a pause of this node so closely that it must not begin new
 * problems. Call it once per scan. If all scans are slow, some of them still count. */
static bool is_scan_distrusted(struct past_problems *h, mono_ms now)
{
    if (h->distrusted_scans) {
        h->distrusted_scans--;
    } else if (h->scanned_at && now > h->scanned_at + PAUSE_MS) {
        h->distrusted_scans = DISTRUSTED_SCANS;
    }
    h->scanned_at = now;
    return h->distrusted_scans > 0;
}

void past_problems_update(struct past_problems *h, const struct past_scan *scan)
{
    PAST_EACH (p, h) {
        const struct problem *present = p->has_ended ? NULL : find_present(scan->list, p);

        if (present) {
            extend(h, p, present, scan);
        } else if (!p->has_ended && !may_be_hidden(p, scan)) {
            end(h, p, scan);
        }
    }
    if (is_scan_distrusted(h, scan->now)) {
        return;
    }
    const struct problem *found;
    for (uint32_t at = 0; (found = problem_at(scan->list, at)); at++) {
        if (found->has_lasted) {
            begin(h, found, scan);
        }
    }
}

/* Returns true if two failure causes are the same. The output is not compared, because a script may
 * print a new text in each run. */
static bool is_same_cause(const struct cause *a, const struct cause *b)
{
    return a->code == b->code && a->value == b->value && strcmp(a->unit, b->unit) == 0 &&
           strcmp(a->result, b->result) == 0;
}

void past_problems_add_failure(struct past_problems *h, const struct problem *failure,
                               uint64_t wall_ms, uint64_t same_ms, bool ignores_member)
{
    const struct past_problem item = {.code = failure->code,
                                      .is_minor = failure->is_minor,
                                      .since_ms = before(wall_ms, failure->age_ms),
                                      .has_ended = true};

    PAST_EACH (p, h) {
        if (is_about(p, failure->code, 0, failure->subject) && p->cause &&
            is_same_cause(p->cause, &failure->cause) &&
            (ignores_member || p->cause_member == failure->cause_member) &&
            max_u64(p->since_ms, item.since_ms) - min_u64(p->since_ms, item.since_ms) <= same_ms) {
            return;
        }
    }
    h->edits += append(h, item, failure) != NULL;
}

void past_problems_stop(struct past_problems *h)
{
    PAST_EACH (p, h) {
        if (!p->has_ended) {
            edit(h, p);
        }
    }
}

/* ---- Encoding: a record for each problem. A code is stored as its word ---- */

void past_problems_encode(const struct past_problems *h, struct buf *out)
{
    PAST_EACH (p, h) {
        const size_t at = records_begin(out);

        buf_put_u64(out, p->since_ms);
        buf_put_u64(out, p->length_ms);
        buf_put_u32(out, p->member);
        buf_put_u8(out, p->severity == SEVERITY_CRITICAL);
        buf_put_u8(out, p->is_minor);
        buf_put_u8(out, p->is_end_unseen || !p->has_ended);
        buf_put_u8(out, !p->has_ended);
        records_put_text(out, problem_table[p->code].word);
        records_put_text(out, p->subject);
        records_put_text(out, p->text);
        buf_put_u8(out, p->is_consequence);
        if (p->cause) {
            buf_put_u32(out, p->cause_member);
            cause_encode(p->cause, out);
        }
        records_end(out, at);
    }
    records_close(out);
}

/* Decodes one record, and appends its problem to the history. A problem with a code from a later
 * release is skipped. */
static void decode(struct past_problems *h, struct cursor *in)
{
    struct past_problem item = {.has_ended = true};
    struct problem words = {};
    char code[64];

    item.since_ms = cursor_u64(in);
    item.length_ms = cursor_u64(in);
    item.member = cursor_u32(in);
    item.severity = cursor_u8(in) ? SEVERITY_CRITICAL : SEVERITY_WARNING;
    item.is_minor = cursor_u8(in);
    item.is_end_unseen = cursor_u8(in);
    item.was_open = cursor_u8(in);
    records_take_text(in, code, sizeof code);
    records_take_text(in, words.subject, sizeof words.subject);
    records_take_text(in, words.text, sizeof words.text);
    if (in->left) { /* a record of 0.9.0 ends here */
        item.is_consequence = cursor_u8(in);
    }
    if (in->left) {
        words.cause_member = cursor_u32(in);
        words.cause = cause_decode(in);
    }
    item.code = problem_code_of(code, strlen(code));
    if (!in->bad && item.code < PROBLEM_CODE_COUNT) {
        (void)append(h, item, &words);
    }
}

void past_problems_decode(struct past_problems *h, struct cursor *in)
{
    struct cursor record;

    while (records_next(in, &record)) {
        decode(h, &record);
    }
}
