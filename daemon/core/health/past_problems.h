/* past_problems.h - the start and the duration of the last problems that this node has seen.
 *
 * The history is only for people: no decision depends on it. Critical problems, warnings and minor
 * problems have separate slots, so one kind never pushes out another. Durations come from the
 * monotonic clock.
 *
 * Pure. Threads: one history, one thread. Ownership: all zeros is an empty history. It owns its
 * items until past_problems_done(). */
#ifndef RAFTD_CORE_HEALTH_PAST_PROBLEMS_H
#define RAFTD_CORE_HEALTH_PAST_PROBLEMS_H

#include "base/buf.h"
#include "base/mono.h"
#include "core/health/problem.h"

enum past_problem_class { PAST_MINOR, PAST_WARNING, PAST_CRITICAL, PAST_RANKS };

enum {
    PAST_PROBLEMS_MAX = 64, /* slots for warnings, and as many for critical problems */
    PAST_MINOR_MAX = 8,
    PAST_PROBLEMS_BYTES_MAX = 192 << 10, /* maximum encoded size; 0.10.0 reads no larger file */
};

struct past_problem {
    enum problem_code code;
    enum problem_severity severity; /* the worst severity that it has had */
    bool is_minor;
    bool is_from_quorum_loss; /* it was a consequence of a lost quorum */
    uint32_t member;
    char *subject, *text; /* `text` is from the time when it reached that severity */
    struct cause *cause;  /* the first cause that was reported, or NULL */
    uint32_t cause_member;
    uint64_t began_at_ms; /* wall clock */
    uint64_t duration_ms;
    bool has_ended;
    bool is_start_unobserved;
    bool is_end_unobserved;   /* this node was stopped or cut off, so it may have lasted longer */
    bool was_ongoing_at_save; /* it still lasted when the previous process saved it */
    /* While the problem lasts: */
    mono_ms last_seen_at;          /* the last scan that found it; `duration_ms` is as of then */
    uint64_t probation_elapsed_ms; /* as of that scan */
    uint64_t saved_duration_ms;    /* `duration_ms` at the last edit */
};

struct past_problems {
    struct past_problem *items; /* in the order in which they were recorded */
    uint32_t count, capacity;
    uint64_t edit_count; /* grows when the history should be saved */
    mono_ms scanned_at;
    uint32_t
        scans_to_skip_after_pause; /* scans still to be distrusted after a pause of this node */
};

struct past_scan {
    const struct problem_list *current_problems;
    uint32_t self; /* the id of this node */
    mono_ms now;
    uint64_t wall_ms;
    /* Called when a problem begins or becomes critical, and with `present` NULL when it ends. */
    void (*on_change)(void *arg, const struct past_problem *past, const struct problem *present);
    void *arg;
};

void past_problems_update(struct past_problems *h, const struct past_scan *scan);
/* Records a failure of a service as a problem without a duration. It is skipped if the history has
 * the same cause within `same_ms`, so each poll may report it again. A cause on another member
 * counts as the same only if `ignores_member` is set. */
void past_problems_add_failure(struct past_problems *h, const struct problem *failure,
                               uint64_t wall_ms, uint64_t same_ms, bool ignores_member);
/* Marks the history as changed if any problem still lasts, so that its final duration is saved.
 * Call it before the last save. */
void past_problems_before_stop(struct past_problems *h);
void past_problems_done(struct past_problems *h);
enum past_problem_class past_problem_rank(const struct past_problem *p);

void past_problems_encode(const struct past_problems *h, struct buf *out);
/* Decodes problems into an empty history, up to the first damaged record. A problem that still
 * lasted when it was saved is marked as having an unseen end, until a scan finds that it has lasted
 * all the time. */
void past_problems_decode(struct past_problems *h, struct cursor *in);

#endif
