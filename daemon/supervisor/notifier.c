#include "supervisor/notifier.h"

#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/human.h"
#include "base/minmax.h"
#include "client/output.h"
#include "supervisor/lockfile/script_text.h"
#include "supervisor/process/runner.h"

enum {
    SCRIPT_MS = 30000,
    SLOW_MS = 1000,
    FINISH_MS = 5000,
    FINISH_MS_MAX = 45000, /* twice this is within TimeoutStopSec= of raftd-lock@.service */
    SILENT_MS = 2000,
    ROLE_SIZE = 8,
};

static void run_script(const struct resource_context *c, const char *role)
{
    struct buf command = BUF_INIT, why = BUF_INIT;
    struct runner r;

    (void)script_put_command(c->invocation->text[OPT_NOTIFY], true, &command);
    const char *argv[] = {
        "sh", "-c", buf_str(&command), "notify", "INSTANCE", c->invocation->args[0], role, NULL};
    const struct runner_task task = {
        .argv = argv,
        .program = "/bin/sh",
        .output = RUNNER_TO_STDERR,
        .blocked_signals = c->spawn.signal_mask,
        .limit_ms = options_number(c->invocation, OPT_NOTIFY_TIMEOUT, SCRIPT_MS),
        .sends_sigterm_first = true,
        .outlives_parent = true,
        .keeps_process_group = true};
    runner_run(&r, &task);
    if (r.result.has_timed_out) {
        ctl_warn("lock",
                 "--notify for %s was ended after %s. If it needs longer, raise --notify-timeout",
                 role, human_duration_text(task.limit_ms).text);
    } else if (r.result.status) {
        runner_describe(&r, &why);
        ctl_warn("lock", "--notify for %s failed: %s", role, buf_str(&why));
    }
    buf_done(&command);
    buf_done(&why);
}

/* Waits for the next role from raftctl, and returns false when the socket is closed. With
 * `is_late`, after a slow script, it skips to the newest role. Meanwhile, the kernel reaps what the
 * scripts have left behind. */
static bool await_role(char *role, bool is_late)
{
    (void)signal(SIGCHLD, SIG_IGN);
    while (waitpid(-1, NULL, WNOHANG) > 0) {
    }
    const bool has_role = recv(SUBPROCESS_SOCKET, role, ROLE_SIZE, 0) > 0;
    while (is_late && recv(SUBPROCESS_SOCKET, role, ROLE_SIZE, MSG_DONTWAIT) > 0) {
    }
    (void)signal(SIGCHLD, SIG_DFL);
    return has_role;
}

/* Waits until the notifier of a dead raftctl has exited, so that its script for MASTER does not end
 * after the following script for BACKUP. */
static void await_predecessor(pid_t pid)
{
    struct pollfd end = {.fd = pid ? (int)syscall(SYS_pidfd_open, pid, 0) : -1, .events = POLLIN};

    if (end.fd >= 0) {
        (void)poll(&end, 1, -1);
        (void)close(end.fd);
    }
}

/* The main function of exec-notify: runs the script for each role. The process is a subreaper, so
 * that a daemon of the script does not count as a process of the program. */
static void notifier_main(void *notifier)
{
    const struct notifier *n = notifier;
    const struct resource_context *c = n->context;
    char role[ROLE_SIZE];

    spawn_set_title(&c->spawn, "exec-notify");
    (void)prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0);
    await_predecessor(n->predecessor_pid);
    for (mono_ms late_at = UINT64_MAX; await_role(role, mono_now_ms() >= late_at);) {
        late_at = ctl_deadline_in(SLOW_MS);
        run_script(c, role);
    }
}

static void publish_pid(const struct notifier *n)
{
    if (n->shared_pid) {
        *n->shared_pid = n->subprocess.pid;
    }
}

/* Sends the pending role to the subprocess, which is started if needed. The role waits for an
 * outdated subprocess to end, so that two scripts never run at the same time. */
static void send_pending_role(struct notifier *n)
{
    char none;

    if ((n->has_unsent_role || n->has_old_subprocess) &&
        subprocess_receive(&n->subprocess, &none, sizeof none) < 0) {
        subprocess_kill_and_reap(&n->subprocess);
        publish_pid(n);
        n->has_old_subprocess = false;
    }
    if (!n->has_unsent_role || n->has_old_subprocess ||
        !n->context->invocation->given[OPT_NOTIFY]) {
        n->has_unsent_role &= n->has_old_subprocess;
        return;
    }
    n->has_unsent_role = false;
    const int code = n->subprocess.pid ? 0 : subprocess_start(&n->subprocess, notifier_main, n);
    if (code) {
        ctl_warn("lock", "cannot run --notify for %s: %s", n->role, err_text(code));
    } else {
        publish_pid(n);
        subprocess_send(&n->subprocess, n->role, strlen(n->role) + 1);
    }
}

static void set_role(struct notifier *n, const struct resource_context *c, const char *role)
{
    n->context = c;
    n->role = role;
    n->has_unsent_role = c->invocation->given[OPT_NOTIFY];
}

/* ---- The resource ---- */

static void start_notifier_resource(struct resource *r, struct resource_context *c)
{
    (void)c;
    (void)resource_report(r, EVENT_UP);
}

/* Ends the delay of the release when the script for BACKUP is over. The subprocess signals that by
 * exiting, so it is asked to exit as soon as it has got the role. */
static void poll_release_delay(struct resource *r, struct resource_context *c)
{
    struct notifier *n = r->self;
    const struct deadline *d = &c->supervisor->tenure.deadline;

    if (!n->delays_release) {
        return;
    }
    send_pending_role(n);
    if (!n->has_old_subprocess) {
        notifier_reload(n);
    }
    if (n->warn_of_delay_at && mono_now_ms() >= n->warn_of_delay_at) {
        n->warn_of_delay_at = 0;
        ctl_note(c->ctl, "raftctl: lock: waiting for --notify to end before the lock is released");
    }
    r->next_poll_at =
        n->warn_of_delay_at ? mono_earlier(n->warn_of_delay_at, d->ends_at) : d->ends_at;
    if (!n->subprocess.pid || d->is_claim_lost || mono_now_ms() >= d->ends_at) {
        n->delays_release = false;
        (void)resource_report(r, EVENT_DOWN);
    }
}

static void stop_notifier_resource(struct resource *r, struct resource_context *c)
{
    struct notifier *n = r->self;
    const struct tenure *t = &c->supervisor->tenure;
    const bool has_failed = t->deadline.is_claim_lost || (t->release_cause != ENDING_RELEASED &&
                                                          t->release_cause != ENDING_STOPPED);

    n->delays_release = n->role && strcmp(n->role, "MASTER") == 0 && !has_failed;
    if (n->delays_release) {
        n->warn_of_delay_at = ctl_deadline_in(SILENT_MS);
        set_role(n, c, "BACKUP");
    } else {
        (void)resource_report(r, EVENT_DOWN);
    }
}

/* Returns the longest time in ms for which --notify can delay a release. That is twice the timeout,
 * because the script for MASTER may still be running when the stop begins. */
uint64_t notifier_max_delay_ms(const struct invocation *inv)
{
    return inv->given[OPT_NOTIFY] ? 2 * options_number(inv, OPT_NOTIFY_TIMEOUT, SCRIPT_MS) : 0;
}

/* ---- For the loop ---- */

void notifier_open(struct notifier *n)
{
    static const struct resource_kind kind = {.start = start_notifier_resource,
                                              .poll = poll_release_delay,
                                              .stop = stop_notifier_resource};
    void *shared =
        mmap(NULL, sizeof(pid_t), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);

    *n = (struct notifier){.resource = {.kind = &kind, .self = n},
                           .shared_pid = shared == MAP_FAILED ? NULL : shared};
}

void notifier_take_over(struct notifier *n)
{
    *n = (struct notifier){.resource = n->resource,
                           .predecessor_pid = n->shared_pid ? *n->shared_pid : 0};
}

void notifier_update_role(struct notifier *n, const struct resource_context *c)
{
    const char *role = supervisor_keepalived_role(c->supervisor);
    const bool repeats = c->renotify_at != n->renotified_at && mono_now_ms() >= c->renotify_at;

    n->renotified_at = repeats ? c->renotify_at : n->renotified_at;
    if (role && (!n->role || strcmp(role, n->role) != 0 || (repeats && !strcmp(role, "MASTER")))) {
        set_role(n, c, role);
    }
    if (!n->delays_release) { /* otherwise poll_release_delay() has to see the end of the subprocess */
        send_pending_role(n);
    }
}

void notifier_reload(struct notifier *n)
{
    subprocess_ask_to_exit(&n->subprocess);
    n->has_old_subprocess = n->subprocess.pid != 0;
}

static bool await_subprocess(const struct notifier *n, uint64_t ms)
{
    struct pollfd end = {.fd = n->subprocess.socket, .events = POLLIN};

    if (poll(&end, 1, SILENT_MS) != 0) {
        return true;
    }
    ctl_warn("lock", "waiting up to %s for --notify to end", human_duration_text(ms).text);
    return poll(&end, 1, (int)(ms - SILENT_MS)) != 0;
}

/* Waits for a limited time until the last --notify script has ended, because a service manager
 * would kill the script when raftctl exits. */
void notifier_finish(struct notifier *n)
{
    if (!n->context) {
        return;
    }
    const uint64_t limit_ms = options_number(n->context->invocation, OPT_NOTIFY_TIMEOUT, FINISH_MS);
    const uint64_t ms =
        limit_ms ? min_u64(max_u64(limit_ms, FINISH_MS), FINISH_MS_MAX) : FINISH_MS_MAX;
    if (n->has_unsent_role && await_subprocess(n, ms)) {
        send_pending_role(n);
    }
    subprocess_ask_to_exit(&n->subprocess);
    if (n->subprocess.pid && !await_subprocess(n, ms)) {
        ctl_warn("lock", "--notify still runs after %s. raftctl ends without it",
                 human_duration_text(ms).text);
    }
}
