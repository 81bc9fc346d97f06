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
    struct family descendants; /* the processes that raftctl inherits when the guardian dies */
    pid_t process_group; /* the program's pid, and its process group if it has one; 0 until known */
    uint64_t fallback_kill_at; /* a working guardian has sent SIGKILL by then */
    uint64_t stop_deadline; /* the limit of `fallback_kill_at` after job_stop(); 0 if not stopped */
    bool is_ending;         /* the program was asked to end, or has ended */
    bool has_ended;         /* the program has ended, and so have its awaited descendants */
    uint64_t
        awaits_children_since; /* since when the guardian waits for `awaited_descendants` after a job's exit; or 0 */
    struct family_names awaited_descendants;
    struct family_names leftovers; /* as in the last GUARD_LEFTOVERS */
    bool has_sent_sigkill;         /* SIGKILL was sent */
    bool must_kill_group;          /* if the guardian dies: not for exec-idle, or on a terminal */
    bool guardian_died;            /* the guardian died before it had finished, or was killed */

    bool
        all_processes_gone; /* no process of the program is left. The fields below say how it ended */
    int status;
    int signal;                 /* the signal that ended the program; 0 if none */
    int start_errno;            /* the errno if the program could not be started; or 0 */
    int exec_errno;             /* the errno if the program could not be executed; or 0 */
    bool missed_start_deadline; /* the program was not executed, because its time was over */
    bool has_expired;           /* the guardian got no renewal in time, or did not act in time */
};

/* Starts the guardian and the program. Returns 0, or -errno if nothing was started. */
int job_start(struct job *j, const struct spawn *command, const struct deadline *d);

/* Sends the new deadline to the guardian. */
void job_renew_deadline(struct job *j, const struct deadline *d);
/* Begins to stop the program with SIGTERM. The program gets its whole grace period if
 * job_renew_deadline() extends the deadline that far. A second call may shorten the grace
 * period. */
void job_stop(struct job *j, const struct deadline *d, uint64_t grace_ms, uint64_t now);
/* Forwards a signal to the program through the guardian. See guard_signal() for `to_group`. */
void job_signal(struct job *j, int number, bool to_group);

/* Reads the guardian's reports, or kills the program if the guardian has died. */
void job_poll_guardian(struct job *j, uint64_t now);
/* Ends the guardian, and reaps the child that it has kept. Call it when `all_processes_gone` is set
 * and the claim is released, because until then the guardian would release the claim if raftctl
 * died. */
void job_end(struct job *j);
int job_fd(const struct job *j); /* the descriptor to poll; -1 if none */
uint64_t job_next_poll_at(const struct job *j, uint64_t now);

#endif
