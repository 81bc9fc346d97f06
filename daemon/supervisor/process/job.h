/* job.h - starts and stops the program that `exec` runs, and records how it ended.
 *
 * This code runs in raftctl. A separate process, the guardian (guard.h), enforces the program's
 * deadline. If the guardian fails, raftctl ends the program itself. Threads: one. */
#ifndef RAFTD_SUPERVISOR_PROCESS_JOB_H
#define RAFTD_SUPERVISOR_PROCESS_JOB_H

#include "supervisor/process/family.h"
#include "supervisor/process/guard.h"
#include "supervisor/rules/deadline.h"

struct job {
    struct guard guard;
    struct family family; /* the processes that raftctl inherits when the guardian dies */
    pid_t group;          /* the program, and its group if it has one; 0: not known yet */
    uint64_t kill_by;     /* a working guardian has sent SIGKILL by then */
    uint64_t stop_by;     /* the same after job_stop(), whatever is renewed; 0: not stopped */
    bool is_ending;       /* the program was told to end, or has ended */
    bool has_ended;       /* the program itself, and the descendants that a job is awaited for */
    uint64_t
        waits_since; /* a job has exited, and the guardian waits for `awaited`; 0: it does not */
    struct family_names awaited;
    struct family_names leftovers; /* stopped after the program had exited by itself with 0 */
    bool killing;                  /* SIGKILL was sent */
    bool is_idle;                  /* exec-idle replaces the program, and dies with the guardian */
    bool forsaken;                 /* the guardian died before it had finished, or was killed */

    bool gone; /* no process of the program is left. The fields below say how it ended */
    int status;
    int signal;  /* that ended the program; 0: none */
    int failure; /* errno: the program could not be started; 0: none */
    int not_run; /* errno: the program could not be executed; 0: none */
    bool late;   /* the program was not executed, because its time was over */
    bool silent; /* the guardian got no renewal in time, or did not act in time */
};

/* Start the guardian and the program. 0, or -errno: nothing was started. */
int job_start(struct job *j, const struct spawn *command, const struct deadline *d);

/* Give the guardian the new deadline. */
void job_renew(struct job *j, const struct deadline *d);
/* End the program. It gets its whole grace if job_renew() extends the deadline that far. A second
 * call may shorten the grace. */
void job_stop(struct job *j, const struct deadline *d, uint64_t grace_ms, uint64_t now);
/* As guard_signal(). */
void job_signal(struct job *j, int number, bool to_group);

/* Take the guardian's reports, or do its work if it has died. */
void job_turn(struct job *j, uint64_t now);
/* After `gone`, and after the release: until now the guardian would release in raftctl's place. Ends
 * the guardian, and reaps the program. */
void job_end(struct job *j);
int job_fd(const struct job *j); /* -1: none */
uint64_t job_due(const struct job *j, uint64_t now);

#endif
