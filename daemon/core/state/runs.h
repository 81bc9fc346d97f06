/* runs.h - the record of a job's last run, for `raftctl once`. It is an internal key
 * (internal_keys.h) without a lease, and has the name of the job's lock.
 *
 * Names have 1 to STATE_NAME_MAX bytes. Threads: that of the state. Ownership: a record that was
 * read borrows from the state until its next change. */
#ifndef RAFTD_CORE_STATE_RUNS_H
#define RAFTD_CORE_STATE_RUNS_H

#include "core/state/state.h"

enum { RUNS_HOST_MAX = 255 }; /* bytes. A longer name is cut */

enum job_run_phase { /* the numbers are stored */
                     RUN_BEGUN =
                         1, /* running while the lock has its `fence`; later the outcome is unknown */
                     RUN_ENDED = 2,
                     RUN_NOT_STARTED = 3,
};

struct
    job_run_times { /* milliseconds since 1970, by the clocks of clients. See core/native/period.h */
    uint64_t timer_fired_at;       /* when the timer fired */
    uint64_t time_in_period;       /* a time in the period for which the run counts, in UTC */
    uint64_t local_time_in_period; /* the same by the calendar of its time zone; 0: it had none */
    uint64_t
        skew_seen_at; /* when a client with a very different clock found this run; 0: none has */
    uint64_t
        fast_clock_last_time; /* the last time of a clock that is known to be far ahead; 0: none is */
    bool follows_clock_jump; /* the run before it had a very different clock */
};

struct job_run_record {
    const uint8_t *job_name, *host;
    uint16_t name_size;
    uint8_t host_size;
    uint64_t revision; /* of the key; 0: there is no record */
    enum job_run_phase phase;
    uint64_t id; /* chosen by the client */
    uint64_t fence;
    uint32_t member;
    uint32_t exit_status;
    uint64_t period_ms; /* 0: a calendar month */
    uint64_t started_at_ms, duration_ms;
    struct job_run_times times;
    uint64_t last_success_at_ms; /* the end of the last success before this run; 0: none is known */
    uint32_t earlier_failures;   /* runs between that success and this run */
};

/* Returns the record of the job's last run. If there is none, only the name is set, and it borrows
 * `name`. */
struct job_run_record runs_find_last_run(const struct state *s, const void *name, size_t name_size);
/* Calls cb for each record, in the order of the names, until it returns false. */
void runs_each(const struct state *s, bool (*cb)(void *arg, const struct job_run_record *r),
               void *arg);

/* Adds a put or delete of the record to `txn`, which applies only if the key still has
 * `r->revision`. Returns the encoded transaction, with one reference for the caller. */
struct blob *runs_encode_record_txn(const struct job_run_record *r, enum state_op_type type,
                                    struct state_txn *txn);

#endif
