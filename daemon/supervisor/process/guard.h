/* guard.h - the guardian: a small process between raftctl and the program that `exec` runs. It
 * ensures that no process of the program runs after the deadline, whatever happens to raftctl.
 * raftctl sends it commands over a socket, and reads its reports.
 *
 * The program leads a process group of its own, except on a terminal (spawn.h). The guardian shares
 * its group with neither, so a signal to a group does not stop or kill it.
 *
 * The guardian sends SIGTERM and then SIGKILL at the times in raftctl's last command. If raftctl
 * has ended, it sends SIGKILL at once. It is the subreaper of all processes that the program
 * starts, so it also finds those that left the group, and reports GUARD_GONE only when none is
 * left.
 *
 * When the program has ended, the guardian stops the processes that are left. But if the program has
 * exited by itself with 0, they may still be doing its work, so the guardian first waits for them
 * (rules/exit_wait.h). The deadline applies to that wait, too.
 *
 * After GUARD_GONE the guardian stays until guard_kill_guardian(). If raftctl dies before that, the
 * guardian calls `on_raftctl_died` (spawn.h), which releases a lock. A guardian without a program
 * does only this, or calls `kill_at_deadline` where it would send SIGKILL.
 *
 * The guardian always leaves one child in the program's own group unreaped: the program, or after
 * its exit a substitute. When the guardian has ended, raftctl inherits that child and reaps it.
 * Until then the id of the group cannot be reused, so both may kill the group at any time.
 *
 * If the guardian dies, the kernel kills the program and its own group.
 *
 * A kill must not wait for a disk. So a guardian with a program or with `kill_at_deadline` locks
 * its memory, and until the kill it uses only what pin.h lists. If the guardian of a program cannot
 * lock its memory, the kernel kills it at watchdog_kill_at, unless it has sent SIGKILL by then.
 *
 * Limits: processes outside the program's own group are signalled one by one. The guardian cannot
 * kill processes that run as another user (sudo).
 *
 * Threads: one. Times are on mono_now_ms()'s clock. */
#ifndef RAFTD_SUPERVISOR_PROCESS_GUARD_H
#define RAFTD_SUPERVISOR_PROCESS_GUARD_H

#include <stdint.h>
#include <sys/types.h>

#include "supervisor/process/family.h"
#include "supervisor/process/spawn.h"

struct guard_times { /* valid until new times are sent */
    uint64_t term_at;
    uint64_t kill_at;
    uint64_t watchdog_kill_at; /* after kill_at, and before the claim ends; 0 for never */
};

enum guard_report_type {
    GUARD_FAILED,  /* value: errno. The program was not started, and the guardian has ended */
    GUARD_STARTED, /* value: the program's process. It may not have called exec yet */
    GUARD_LATE,    /* the deadline passed before the exec: the program was not run */
    GUARD_NOT_RUN, /* value: errno of the exec */
    GUARD_EXPIRED, /* term_at passed, and the guardian ends the program */
    GUARD_KILLING, /* SIGKILL was sent */
    GUARD_WAITING, /* a job has exited, and its descendants `process_names` still run. It may be repeated */
    GUARD_LEFTOVERS, /* the program has exited by itself with 0, and `process_names` are being stopped. A job may repeat it */
    GUARD_ENDED,     /* the program has ended, and no wait follows. value: by this signal, or 0 */
    GUARD_GONE,      /* value: exit status, or 128 + signal. No process of the program is left */
};

struct guard_report {
    enum guard_report_type type;
    int value;
    struct family_names process_names;
};

struct guard {
    pid_t pid; /* the guardian, a child of raftctl; 0 if there is none */
    int fd;    /* readable when guard_next_report() has a report */
};

/* Starts the guardian process, which starts the program. Returns 0, or -errno. */
int guard_start(const struct spawn *command, const struct guard_times *times, uint64_t grace_ms,
                struct guard *out);

/* Kills and reaps the guardian. Call it only when no process of the program is left. */
void guard_kill_guardian(struct guard *g);

/* These functions send commands to the guardian. They never fail: a guardian that cannot receive
 * one has ended, or hangs and is killed later (job.h). */
void guard_renew(const struct guard *g, const struct guard_times *times);
void guard_set_grace(const struct guard *g, uint64_t grace_ms); /* also during a stop */
void guard_stop_program(
    const struct guard *g); /* SIGTERM now, SIGKILL after the grace or at kill_at */
/* Has the guardian forward a signal from relay_next_signal() to the program's process group.
 * `to_group` says that the signal seems to have been sent to raftctl's whole group. */
void guard_signal(const struct guard *g, int number, bool to_group);

/* Receives the guardian's next report without blocking. Returns 1 for a report, 0 if there is none
 * now, or -EPIPE if the guardian has ended and no report is left. */
int guard_next_report(const struct guard *g, struct guard_report *out);

#endif
