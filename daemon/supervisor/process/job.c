#include "supervisor/process/job.h"

#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "base/mono.h"
#include "base/utf8.h"

enum { SWEEP_MS = 5 };

/* Returns the time at which raftctl steps in if the guardian has not sent SIGKILL: half of the
 * safety margin after `kill_at`. */
static uint64_t fallback_kill_at(const struct deadline *d, uint64_t kill_at)
{
    return kill_at + deadline_margin_ms(d) / 2;
}

static struct guard_times guard_times_from_deadline(const struct deadline *d)
{
    const uint64_t kill_at = deadline_kill_at(d);

    return (struct guard_times){.term_at = deadline_term_at(d),
                                .kill_at = kill_at,
                                .watchdog_kill_at = fallback_kill_at(d, kill_at)};
}

int job_start(struct job *j, const struct spawn *command, const struct deadline *d)
{
    struct guard_times times = guard_times_from_deadline(d);
    int code = family_open(&j->descendants);

    if (code == 0) {
        /* Without a program, raftctl would inherit only the daemons of checks and of --notify. */
        (void)prctl(PR_SET_CHILD_SUBREAPER, command->argv[0] != NULL, 0, 0, 0);
        j->must_kill_group = command->argv[0] && !command->has_terminal;
        family_ignore_children(&j->descendants);
        j->fallback_kill_at = times.watchdog_kill_at;
        code = guard_start(command, &times, d->grace_ms, &j->guard);
    }
    return code;
}

void job_renew_deadline(struct job *j, const struct deadline *d)
{
    struct guard_times times = guard_times_from_deadline(d);

    j->fallback_kill_at =
        mono_earlier(times.watchdog_kill_at, j->stop_deadline ? j->stop_deadline : UINT64_MAX);
    guard_renew(&j->guard, &times);
}

void job_stop(struct job *j, const struct deadline *d, uint64_t grace_ms, uint64_t now)
{
    j->is_ending = true;
    j->stop_deadline = fallback_kill_at(d, now + grace_ms);
    j->fallback_kill_at = mono_earlier(j->fallback_kill_at, j->stop_deadline);
    guard_set_grace(&j->guard, grace_ms);
    guard_stop_program(&j->guard);
}

void job_signal(struct job *j, int number, bool to_group)
{
    j->is_ending = j->is_ending || number == SIGTERM;
    guard_signal(&j->guard, number, to_group);
}

static struct family_names printable(struct family_names names)
{
    utf8_make_printable(names.text, strlen(names.text));
    return names;
}

static void apply_guardian_report(struct job *j, const struct guard_report *r, uint64_t now)
{
    switch (r->type) {
    case GUARD_FAILED:
        j->start_errno = r->value;
        j->all_processes_gone = true;
        break;
    case GUARD_STARTED:
        j->process_group = r->value;
        break;
    case GUARD_LATE:
        j->missed_start_deadline = true;
        break;
    case GUARD_NOT_RUN:
        j->exec_errno = r->value;
        break;
    case GUARD_EXPIRED:
        j->has_expired = true;
        break;
    case GUARD_KILLING:
        j->has_sent_sigkill = true;
        break;
    case GUARD_WAITING:
        j->is_ending = true;
        j->awaits_children_since = j->awaits_children_since ? j->awaits_children_since : now;
        j->awaited_descendants = printable(r->process_names);
        break;
    case GUARD_LEFTOVERS:
        j->leftovers = printable(r->process_names);
        break;
    case GUARD_ENDED:
        j->awaits_children_since = 0;
        j->signal = r->value;
        j->is_ending = j->has_ended = true;
        break;
    case GUARD_GONE:
        j->status = r->value;
        j->all_processes_gone = true;
        break;
    }
}

/* Kills all processes of the program, which raftctl has inherited because the guardian ended too
 * early. The process group is killed only once: afterwards it can get no new process, and its id
 * may be reused when its last member is reaped. */
static void kill_all(struct job *j)
{
    if (!j->guardian_died && j->process_group && j->must_kill_group) {
        (void)kill(-j->process_group, SIGKILL);
    }
    j->guardian_died = true;
    family_signal(&j->descendants, SIGKILL, 0);
    j->all_processes_gone = family_reap(&j->descendants, 0) == 0;
}

void job_poll_guardian(struct job *j, uint64_t now)
{
    struct guard_report r;
    int code = 0;

    while (!j->guardian_died && !j->all_processes_gone &&
           (code = guard_next_report(&j->guard, &r)) > 0) {
        apply_guardian_report(j, &r, now);
    }
    if (!j->all_processes_gone && (code < 0 || j->guardian_died)) {
        j->has_expired |= !j->guardian_died &&
                          now >= j->fallback_kill_at; /* the guardian's timer has killed it */
        kill_all(j);
    } else if (!j->all_processes_gone && now >= j->fallback_kill_at) {
        j->has_expired =
            true; /* the guardian is stopped or gets no CPU time, so it cannot report */
        (void)kill(j->guard.pid, SIGKILL);
    }
}

/* Ends the guardian, and reaps the child that it has kept. A guardian that failed is not killed, because
 * kill_all() has reaped it, so its id may belong to another process. */
void job_end(struct job *j)
{
    if (j->guardian_died) {
        (void)close(j->guard.fd);
    } else {
        guard_kill_guardian(&j->guard);
    }
    (void)family_reap(&j->descendants, 0);
    family_close(&j->descendants);
}

int job_fd(const struct job *j)
{
    return j->guardian_died ? -1 : j->guard.fd;
}

uint64_t job_next_poll_at(const struct job *j, uint64_t now)
{
    return j->guardian_died || now >= j->fallback_kill_at ? now + SWEEP_MS : j->fallback_kill_at;
}
