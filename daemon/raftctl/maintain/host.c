#include "raftctl/maintain/host.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/fd.h"
#include "base/human.h"
#include "client/call.h"
#include "client/interruption.h"
#include "client/output.h"
#include "config/config.h"
#include "raftctl/follow/hook_list.h"
#include "raftctl/maintain/record.h"
#include "supervisor/process/runner.h"
#include "supervisor/process/spawn.h"
#include "supervisor/rules/supervisor.h"

enum { POLL_MS = 10, ASK_MS = 30000 };

static const int termination_signals[] = {SIGHUP, SIGINT, SIGTERM, 0};

static int wait_for_exit_status(pid_t pid)
{
    int status = 0;

    while (pid > 0 && waitpid(pid, &status, 0) < 0) {
        pid = errno == EINTR ? pid : -1;
    }
    if (pid < 0) {
        return SUPERVISOR_FAILED;
    }
    return WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
}

/* Forks, after resetting SIGCHLD, because a child leaves no exit status if that signal is
 * ignored. */
static pid_t fork_child(void)
{
    (void)signal(SIGCHLD, SIG_DFL);
    return fork();
}

static void record_work_pid(pid_t pid, const char *program)
{
    struct ctl_error e;

    if (record_store_work_pid(pid, program, &e)) {
        ctl_warn("maintain", "undrain will not know that %s runs: %s", program, e.message);
    }
}

/* Records the child's process id, and then executes the program in the child. Until the exec, the
 * child shares the lock of the maintenance record, so a repeated command cannot miss the
 * process. */
[[noreturn]] static void exec_program_in_child(char *const *argv, const sigset_t *mask)
{
    record_work_pid(getpid(), argv[0]);
    interruption_set_catching(false);
    (void)pthread_sigmask(SIG_SETMASK, mask, NULL);
    (void)execvp(argv[0], argv);
    const int error = errno;
    ctl_warn("maintain", "cannot run %s: %s", argv[0], err_text(-error));
    _exit(spawn_errno_to_exit_status(error));
}

struct signal_relay {
    sigset_t blocked_signals; /* these signals are blocked */
    int last_signal;          /* the last signal received; 0: none */
    bool group_got_signal;    /* Ctrl-C has reached the whole process group */
};

static sigset_t awaited_signals(void)
{
    sigset_t set = ctl_signal_set((const int[]){SIGCHLD, 0});
    struct sigaction now;

    for (size_t i = 0; termination_signals[i]; i++) {
        if (sigaction(termination_signals[i], NULL, &now) == 0 && now.sa_handler != SIG_IGN) {
            (void)sigaddset(&set, termination_signals[i]);
        }
    }
    return set;
}

/* Forwards the last received signal to the child, unless it has got it already. raftctl also
 * becomes a subreaper, because a shell dies of a signal without passing it on to its children. */
static void forward_signal(const struct signal_relay *r, pid_t pid)
{
    if (r->last_signal) {
        (void)prctl(PR_SET_CHILD_SUBREAPER, 1UL);
    }
    if (r->last_signal && !r->group_got_signal) {
        (void)kill(pid, r->last_signal);
    }
}

static bool has_child_exited(pid_t pid)
{
    siginfo_t info = {0};

    return waitid(P_PID, (id_t)pid, &info, WEXITED | WNOHANG | WNOWAIT) || info.si_pid;
}

static int relay_signals_until_exit(struct signal_relay *r, pid_t pid)
{
    siginfo_t info;

    forward_signal(r, pid);
    while (!has_child_exited(pid)) {
        if (sigwaitinfo(&r->blocked_signals, &info) > 0 && info.si_signo != SIGCHLD) {
            r->last_signal = info.si_signo;
            r->group_got_signal = info.si_signo == SIGINT && info.si_code == SI_KERNEL;
            forward_signal(r, pid);
        }
    }
    return wait_for_exit_status(pid);
}

/* Returns the process id of an adopted child that is still in raftctl's process group, or 0 if
 * there is none. This skips the daemons that the program has started, which have left the group. */
static pid_t find_adopted_child(void)
{
    const int fd = open("/proc/thread-self/children", O_RDONLY | O_CLOEXEC);
    char text[4096] = "", *at = text;
    pid_t pid;

    (void)!read(fd, text, sizeof text - 1);
    fd_close(fd);
    do {
        pid = (pid_t)strtol(at, &at, 10);
    } while (pid && (*at != ' ' || getpgid(pid) != getpgrp()));
    return pid;
}

int host_run_program(char *const *argv)
{
    struct signal_relay r = {.blocked_signals = awaited_signals()};
    sigset_t mask;

    (void)pthread_sigmask(SIG_BLOCK, &r.blocked_signals, &mask);
    r.last_signal = interruption_caught_signal();
    pid_t pid = fork_child();
    if (pid == 0) {
        exec_program_in_child(argv, &mask);
    }
    const int status = pid < 0 ? SUPERVISOR_FAILED : relay_signals_until_exit(&r, pid);
    while (r.last_signal && (pid = find_adopted_child()) != 0) {
        record_work_pid(pid, argv[0]);
        (void)relay_signals_until_exit(&r, pid);
    }
    if (r.last_signal && !interruption_caught_signal()) {
        (void)raise(r.last_signal);
    }
    (void)pthread_sigmask(SIG_SETMASK, &mask, NULL);
    return status;
}

/* Returns a runner task for a script. The script gets no terminal, so it cannot prompt the user,
 * and Ctrl-C reaches only raftctl. */
static struct runner_task make_runner_task(const char *const *argv, uint64_t limit_ms)
{
    return (struct runner_task){.argv = argv,
                                .program = strcmp(argv[0], "sh") == 0 ? "/bin/sh" : NULL,
                                .output = RUNNER_ONE_FILE,
                                .process_group_mode = RUNNER_NEW_SESSION,
                                .limit_ms = limit_ms};
}

/* Runs one check, and returns true if it succeeds. `why` contains the name of the check on entry,
 * and the reason for a failure is appended to it. */
static bool run_one_check(struct drain *d, const char *const *argv, struct buf *why,
                          bool *has_output)
{
    const struct runner_task task = make_runner_task(argv, drain_request_timeout_ms(d));
    const mono_ms slow_at = ctl_deadline_in(PROGRESS_NO_REPORT_MS);
    struct runner r;

    runner_start(&r, &task);
    while (!runner_step(&r) && !interruption_caught_signal()) {
        if (mono_now_ms() >= slow_at && !d->has_reported_slow_check) {
            ctl_note(d->ctl, "waiting: %s has not ended yet", buf_str(why));
            d->has_reported_slow_check = true;
        }
        runner_wait(&r, NULL, 0, ctl_deadline_in(POLL_MS));
    }
    runner_finish(&r);
    *has_output = r.last_lines[RUNNER_OUT].size != 0;
    if (r.result.has_timed_out && task.limit_ms == command_timeout(d->ctl, d->inv)) {
        buf_printf(why, " fails: it takes longer than --timeout, %s",
                   human_duration_text(task.limit_ms).text);
    } else if (r.result.has_timed_out || (r.result.status && interruption_caught_signal())) {
        buf_put_str(why, " has not ended");
    } else if (r.result.status) {
        buf_put_str(why, " fails: ");
        runner_describe(&r, why);
    }
    return r.result.status == 0;
}

bool host_run_check_script(struct drain *d, const char *script, struct buf *why)
{
    why->size = 0;
    buf_put_str(why, "--check");
    return run_one_check(d, (const char *[]){"sh", "-c", script, NULL}, why, &(bool){false});
}

/* ---- Standing checks ---- */

const char *host_checks_directory(void)
{
    static char usual[PATH_MAX];
    const char *given =
        getenv("RAFTCTL_MAINTAIN_CHECKS"); /* NOLINT(concurrency-mt-unsafe): one thread */

    (void)snprintf(usual, sizeof usual, "%.*smaintain.d",
                   (int)(sizeof CONFIG_DEFAULT_PATH - sizeof "raftd.conf"), CONFIG_DEFAULT_PATH);
    return given && given[0] ? given : usual;
}

/* Returns the directory of this program's file, or "" if it is not known. */
static const char *executable_directory(void)
{
    static char path[PATH_MAX];
    const ssize_t size = readlink("/proc/self/exe", path, sizeof path - 1);
    const char *slash = size > 0 ? memrchr(path, '/', (size_t)size) : NULL;

    path[slash ? slash - path : 0] = 0;
    return path;
}

static const char *base_name(const char *path)
{
    return strrchr(path, '/') + 1;
}

static bool path_exists(const char *path)
{
    return faccessat(AT_FDCWD, path, F_OK, AT_SYMLINK_NOFOLLOW) == 0 || errno != ENOENT;
}

/* Lists the checks in a directory, which need not exist. Returns false and sets `why` if the
 * directory is unreadable or a check cannot run, because such a check must not count as passed. */
static bool list_check_scripts(const char *directory, struct hook_list *checks, struct buf *why)
{
    if (!path_exists(directory)) {
        return true;
    }
    if (hook_list_scan_path(directory, checks, &(struct ctl_error){0})) {
        buf_printf(why, "%s is no directory that this user can read", directory);
        return false;
    }
    if (checks->unusable_hook_path) {
        buf_printf(why, "the check %s %s", checks->unusable_hook_path,
                   hook_list_describe_unusable(checks));
    }
    return !checks->unusable_hook_path;
}

static int compare_base_names(const void *a, const void *b)
{
    return strcmp(base_name(*(char *const *)a), base_name(*(char *const *)b));
}

/* Adds the checks of the package. Any file of the same name in the operator's directory replaces
 * one of them, also a link to /dev/null. */
static bool add_shipped_checks(struct hook_list *checks, struct buf *why)
{
    const char *programs = executable_directory(), *slash = strrchr(programs, '/');
    struct hook_list shipped = {0};
    struct buf path = BUF_INIT;

    buf_printf(&path, "%.*s/share/raftd/maintain.d", slash ? (int)(slash - programs) : 0, programs);
    const bool is_listed = list_check_scripts(buf_str(&path), &shipped, why);
    for (uint32_t i = 0; i < shipped.count; i++) {
        path.size = 0;
        buf_printf(&path, "%s/%s", host_checks_directory(), base_name(shipped.paths[i]));
        if (!path_exists(buf_str(&path))) {
            hook_list_add(checks, shipped.paths[i]);
            qsort((void *)checks->paths, checks->count, sizeof *checks->paths, compare_base_names);
        }
    }
    hook_list_done(&shipped);
    buf_done(&path);
    return is_listed;
}

/* Runs the standing checks until one fails. A wrapper script lets each check find raftctl and the
 * raftd of this command. A shipped check that does not apply to this host prints nothing. */
bool host_run_standing_checks(struct drain *d, const char *argument, struct buf *why)
{
    static const char script[] =
        "export RAFTCTL_SOCKET=\"$1\" PATH=\"$PATH:$2\"; exec \"$0\" \"$3\"";
    struct hook_list checks = {0};
    bool has_passed = list_check_scripts(host_checks_directory(), &checks, why), has_output = false;

    d->has_host_check = checks.count != 0;
    has_passed = has_passed && add_shipped_checks(&checks, why);
    for (uint32_t i = 0; has_passed && i < checks.count; i++) {
        const char *const argv[] = {
            "sh",     "-c", script, checks.paths[i], d->ctl->socket_path, executable_directory(),
            argument, NULL};

        why->size = 0;
        buf_printf(why, "the check %s", checks.paths[i]);
        has_passed = run_one_check(d, argv, why, &has_output);
        d->has_host_check |= has_output;
    }
    hook_list_done(&checks);
    return has_passed;
}

/* ---- Queries to the system ---- */

#define ASK_LOGIND                                                                                 \
    "busctl --auto-start=no get-property org.freedesktop.login1 /org/freedesktop/login1 "          \
    "org.freedesktop.login1.Manager "

/* Runs a program, and appends its output to `output`, which may be NULL. The program ignores the
 * termination signals, because systemd also signals the processes that appear while it stops a
 * unit. */
int host_capture_output(const char *const *argv, uint64_t limit_ms, struct buf *output)
{
    struct runner_task task = make_runner_task(argv, limit_ms);
    struct runner r;

    task.ignored_signals = ctl_signal_set(termination_signals);
    task.output = RUNNER_ONE_PIPE;
    task.captured_output = output;
    runner_run(&r, &task);
    return r.result.has_timed_out ? -RD_ETIMEOUT : r.result.status ? -RD_EINVALID : 0;
}

static int run_script(const char *script, struct buf *output)
{
    return host_capture_output((const char *[]){"sh", "-c", script, NULL}, ASK_MS, output);
}

static bool script_succeeds(const char *script, struct buf *output)
{
    return run_script(script, output) == 0;
}

/* Runs a script that tests for an obstacle to a reboot, and returns true if it exits with 0. A
 * timeout is an obstacle too, and is described in `why`. */
static bool run_reboot_blocker_test(const char *program, const char *script, struct buf *output,
                                    struct buf *why)
{
    const int code = run_script(script, output);

    if (code == -RD_ETIMEOUT) {
        buf_printf(why, "%s has not said within %s whether this host can reboot", program,
                   human_duration_text(ASK_MS).text);
    }
    return code == 0;
}

/* Returns true and sets `why` if a package manager holds its lock. A package manager that has
 * started this process does not count, because it would wait for this process for ever. lslocks
 * runs twice, because it can miss a lock while other locks change. */
static bool is_package_manager_busy(struct buf *why)
{
    static const char script[] =
        "for _ in 1 2; do lslocks --raw --notruncate -o PID,COMMAND,PATH; done 2>/dev/null | "
        "grep -E '/(dpkg/lock|lock-frontend|[.]rpm[.]lock)$'";
    struct buf text = BUF_INIT;
    const char *line = run_reboot_blocker_test("lslocks", script, &text, why) ? buf_str(&text) : "";

    while (*line && !why->size) {
        char *rest;
        const pid_t pid = (pid_t)strtol(line, &rest, 10);
        const char *name = rest + strspn(rest, " "), *end = strchrnul(name, '\n');

        if (!family_has_ancestor(pid)) {
            buf_printf(why, "a reboot would interrupt the package manager: %.*s, process %d",
                       (int)strcspn(name, " \n"), name, pid);
        }
        line = end + (*end != 0);
    }
    buf_done(&text);
    return why->size;
}

bool host_has_reboot_blocker(struct buf *why)
{
    if (!is_package_manager_busy(why) &&
        run_reboot_blocker_test("busctl", ASK_LOGIND "BlockInhibited | grep -q shutdown", NULL,
                                why)) {
        buf_put_str(why, "a program blocks the shutdown: systemd-inhibit --list names it");
    }
    return why->size;
}

/* Appends a message to `why` if raftd.service runs, but would not be started after a reboot. The
 * socket unit counts only if it is enabled, because a socket that was merely started is gone after
 * the boot. */
void host_check_raftd_enabled(struct buf *why)
{
    static const char script[] =
        "unit=$(systemctl show -p ActiveState,UnitFileState,WantedBy,RequiredBy,UpheldBy "
        "raftd.service); has() { echo \"$unit\" | grep -qxE \"$1\"; }; "
        "has ActiveState=active && { has 'UnitFileState=(masked|enabled-runtime)' || "
        "! { has '(Wanted|Required|Upheld)By=.+' || "
        "systemctl show -p UnitFileState raftd-api.socket | grep -qx UnitFileState=enabled; }; }";

    if (run_reboot_blocker_test("systemctl", script, NULL, why)) {
        buf_put_str(why, "raftd.service is not enabled, so this member would stay down after the "
                         "boot. Run: systemctl enable raftd");
    }
}

uint64_t host_soft_reboot_count(uint64_t unknown)
{
    struct buf text = BUF_INIT;
    const uint64_t count = script_succeeds("systemctl show --value -p SoftRebootsCount", &text)
                               ? strtoull(buf_str(&text), NULL, 10)
                               : unknown;

    buf_done(&text);
    return count;
}

/* Returns true if a shutdown is scheduled or under way. This also asks logind, because only logind
 * knows of a shutdown that an inhibitor delays. */
bool host_is_shutting_down(void)
{
    return script_succeeds("test -e /run/systemd/shutdown/scheduled || " ASK_LOGIND
                           "PreparingForShutdown | grep -qx 'b true' || "
                           "systemctl is-system-running | grep -qx stopping",
                           NULL);
}
