/* deadline.h - what raftd's answers mean for a program that runs only on the leader, or under a
 * lock: whether it may start, until when it may run, and when to renew the claim. Below, holding a
 * lock counts as leading.
 *
 * Pure: all times are arguments, on mono_now_ms()'s clock. The duration of a claim counts from the
 * time at which the request was *sent*, because raftd may have answered at any time after that.
 *
 * A claim of longest_claim_ms runs from request_sent_at to ends_at. SIGKILL (kill_at) is due a
 * tenth of the claim before its end, and SIGTERM (term_at) up to a quarter of the claim before
 * SIGKILL.
 *
 * With a short TTL, and for the leadership, each quarter is a tenth. The leadership is renewed
 * twice in that time, because its claim is already as old as the previous request.
 *
 * Threads: one. Ownership: plain data. */
#ifndef RAFTD_SUPERVISOR_RULES_DEADLINE_H
#define RAFTD_SUPERVISOR_RULES_DEADLINE_H

#include <stdint.h>

enum {
    DEADLINE_PACE_MS = 5, /* minimum time between an answer and the next request */
    DEADLINE_MARGIN_MIN_MS = 5,
};

struct deadline_answer {
    bool is_leader;
    uint64_t fence; /* the fencing token; 0 if there is none */
    uint64_t remaining_ms;
};

enum deadline_decision {
    DEADLINE_NONE,   /* this node does not lead, or the rest of its lease is too short to start */
    DEADLINE_BEGINS, /* the program may start */
    DEADLINE_CONTINUES, /* the program may continue */
    DEADLINE_LOST,      /* the program has to stop, and must not start again. Final */
};

struct deadline {
    uint64_t grace_ms;     /* the time that the program may take to stop */
    uint64_t min_claim_ms; /* the program starts only if at least this much of the claim is left */
    uint64_t fence;        /* the fencing token of the current claim; 0 if there is none */
    uint64_t longest_claim_ms; /* the longest claim with this fencing token */
    uint64_t ends_at;          /* end of the claims: the program must not run after it */
    uint64_t request_sent_at;
    uint64_t next_request_at; /* time of the next request; UINT64_MAX until deadline_renew_now() */
    /* How long raftctl was stalled: [0] since the last request, [1] between the last two
     * requests */
    uint64_t stalled_ms[2];
    bool has_short_ttl;         /* the claim has the timing of a short TTL */
    bool renews_twice_as_often; /* renew twice as often */
    bool is_request_pending;    /* a request is not answered yet */
    bool is_claim_lost;
};

void deadline_init(struct deadline *d, uint64_t grace_ms);

/* Returns the time at which to send the next request to raftd. Returns UINT64_MAX if a request is
 * unanswered, none is scheduled, or the claim is lost. */
uint64_t deadline_next_request_at(const struct deadline *d);
/* Schedules the next request to raftd at once, or for when the pending request has been
 * answered. */
void deadline_renew_now(struct deadline *d);
void deadline_renew_by(struct deadline *d, uint64_t at); /* keeps an earlier schedule */

void deadline_record_request(struct deadline *d, uint64_t now);
enum deadline_decision deadline_apply_answer(struct deadline *d, const struct deadline_answer *a,
                                             uint64_t now);
/* Ends the pending request without taking a claim from it, and schedules the next request at
 * once. */
void deadline_skip_answer(struct deadline *d);
/* Schedules the next renewal for a quarter of `remaining_ms` after the last request, or sooner with
 * a short TTL. deadline_apply_answer() calls this after a positive answer. */
void deadline_schedule_renewal(struct deadline *d, uint64_t remaining_ms, uint64_t now);
/* Records that the claim is lost for a reason other than an answer from raftd. */
void deadline_mark_claim_lost(struct deadline *d);

/* Return the times at which to send SIGTERM and SIGKILL unless the claim is renewed, so that the
 * program has ended before the claim does. */
uint64_t deadline_term_at(const struct deadline *d);
uint64_t deadline_kill_at(const struct deadline *d);
/* Returns for how many ms the pending request to raftd has been unanswered. Returns 0 if there is
 * no such request, or if it is younger than one renewal interval, which is normal. */
uint64_t deadline_unanswered_ms(const struct deadline *d, uint64_t now);
/* Returns for how many ms raftctl itself was stalled, if that is why the claim was not renewed, and
 * otherwise 0. */
uint64_t deadline_stalled_ms(const struct deadline *d, uint64_t now);
/* Returns the time in ms between SIGKILL and the end of the claim. */
uint64_t deadline_margin_ms(const struct deadline *d);

#endif
