/* deadline.h - what raftd's answers mean for a program that runs only on the leader, or under a
 * lock: may it start, until when may it run, and when to ask again. Below, to hold a lock is to
 * lead.
 *
 * Pure: all times are arguments, on mono_now_ms()'s clock. The duration of a claim counts from the
 * time at which the request was *sent*, because raftd may have made the answer at any time after
 * that.
 *
 *      asked                          term_at        kill_at   ends_at
 *        |------ longest_ms --------------|- quarter ---|- tenth -|
 *
 * With a short TTL, and for the leadership, each quarter is a tenth. The leadership is asked for twice
 * in that time, because its claim is already as old as the previous question.
 *
 * Threads: one. Ownership: plain data. */
#ifndef RAFTD_SUPERVISOR_RULES_DEADLINE_H
#define RAFTD_SUPERVISOR_RULES_DEADLINE_H

#include <stdint.h>

enum {
    DEADLINE_PACE_MS = 5, /* minimum time between an answer and the next question */
    DEADLINE_MARGIN_MIN_MS = 5,
};

struct deadline_answer {
    bool is_leader;
    uint64_t fence; /* 0: none */
    uint64_t remaining_ms;
};

enum deadline_verdict {
    DEADLINE_NONE,    /* this node does not lead, or the rest of its lease is too short to start */
    DEADLINE_BEGINS,  /* the program may start, within the times below */
    DEADLINE_GOES_ON, /* the program may continue */
    DEADLINE_LOST,    /* the program has to stop, and must not start again. Final */
};

struct deadline {
    uint64_t grace_ms;   /* the time that the program may take to stop */
    uint64_t least_ms;   /* the program starts only while so much of a claim is left */
    uint64_t fence;      /* of the leadership that is held; 0: none */
    uint64_t longest_ms; /* the longest claim with this fence */
    uint64_t ends_at;    /* end of the claims: the program must not run after it */
    uint64_t asked_at;
    uint64_t ask_at; /* UINT64_MAX: not before deadline_wake() */
    /* For how long raftctl did not run: since the last question, and between the last two */
    uint64_t stalled_ms[2];
    bool is_short;   /* as in struct supervisor */
    bool asks_twice; /* as often */
    bool open;       /* a question is not answered yet */
    bool lost;
};

void deadline_init(struct deadline *d, uint64_t grace_ms);

/* When to ask next. UINT64_MAX: a question is open, the time is not known, or leadership is
 * lost. */
uint64_t deadline_due(const struct deadline *d);
/* Something has changed: ask again as soon as the open question is answered. */
void deadline_wake(struct deadline *d);
void deadline_ask_by(struct deadline *d, uint64_t at); /* or earlier, if that is planned already */

void deadline_asked(struct deadline *d, uint64_t now);
enum deadline_verdict deadline_answered(struct deadline *d, const struct deadline_answer *a,
                                        uint64_t now);
/* The open question gets no claim as its answer: ask again at once. */
void deadline_skip_answer(struct deadline *d);
/* Ask again after a quarter of this time. deadline_answered() does it after a yes. */
void deadline_keep_alive(struct deadline *d, uint64_t remaining_ms, uint64_t now);
/* Leadership is lost for another reason than an answer. */
void deadline_lose(struct deadline *d);

/* If no other answer comes: when to send SIGTERM, and when SIGKILL, so that the program has ended
 * before the claim does. */
uint64_t deadline_term_at(const struct deadline *d);
uint64_t deadline_kill_at(const struct deadline *d);
/* How long raftd has not answered; 0: it answers. A question that is open for less than a
 * quarter says nothing. */
uint64_t deadline_unanswered_ms(const struct deadline *d, uint64_t now);
/* For how long raftctl has not run, if that is why the claim was not renewed; 0: it is not. */
uint64_t deadline_stalled_ms(const struct deadline *d, uint64_t now);
/* The time between SIGKILL and the end of the claim. */
uint64_t deadline_margin_ms(const struct deadline *d);

#endif
