/* exit_wait.h - decides what happens to the processes that are left when a program has exited by
 * itself with 0.
 *
 * A job is over when all of them have ended. Those that have left its session, the detached ones,
 * may be its last step or helpers that never end, so they are stopped when all of the job's
 * processes have been idle for EXIT_WAIT_IDLE_MS. The processes of a service get
 * EXIT_WAIT_SERVICE_MS to end.
 *
 * Pure: all times are arguments, on mono_now_ms()'s clock. Threads: one. Ownership: plain data. */
#ifndef RAFTD_SUPERVISOR_RULES_EXIT_WAIT_H
#define RAFTD_SUPERVISOR_RULES_EXIT_WAIT_H

#include <stdint.h>

enum { EXIT_WAIT_IDLE_MS = 10000, EXIT_WAIT_SERVICE_MS = 2000 };

struct exit_wait {
    bool is_job;
    uint64_t exited_at;
    uint64_t activity;   /* as in the last sample */
    uint64_t idle_since; /* the last change of `activity`, or the last SIGKILL */
    uint64_t kill_at;    /* when the grace period after a SIGTERM ends; 0 if none runs */
};

struct exit_wait_sample {
    bool has_processes;
    bool has_detached;
    uint64_t activity; /* changes when a process starts, ends or uses processor time */
};

enum exit_wait_decision {
    EXIT_WAIT_CONTINUE,
    EXIT_WAIT_TERMINATE, /* send SIGTERM to the detached processes, and continue */
    EXIT_WAIT_KILL,      /* send SIGKILL to those that got that SIGTERM, and continue */
    EXIT_WAIT_FINISHED,  /* no process is left */
    EXIT_WAIT_FAILED,    /* a service has left processes behind */
};

struct exit_wait exit_wait_begin(bool is_job, uint64_t now);
/* Returns what to do about the processes in `sample`. `grace_ms` is the time between SIGTERM and
 * SIGKILL. */
enum exit_wait_decision exit_wait_step(struct exit_wait *w, const struct exit_wait_sample *sample,
                                       uint64_t grace_ms, uint64_t now);
/* Returns the time of the next step. The interval grows with the wait, because most processes end
 * at once. */
uint64_t exit_wait_next_step_at(const struct exit_wait *w, uint64_t now);

#endif
