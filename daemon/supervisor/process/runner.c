#include "supervisor/process/runner.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/check.h"
#include "base/err.h"
#include "base/fd.h"
#include "base/human.h"
#include "base/minmax.h"
#include "supervisor/process/spawn.h"

enum {
    PIECE_SIZE = 65536, /* all that a pipe holds */
    POLL_MS = 10,       /* for the end of a process where pidfd_open() is forbidden */
    SWEEPS_MAX = 50,    /* 1 ms apart. A process may be stuck in the kernel, or be another user's */
};

struct child_fds { /* -1 keeps the parent's descriptor */
    int input, output[RUNNER_STREAMS], error_pipe;
};

/* ---- In the new process ---- */

static void set_signals(const struct runner_task *t)
{
    for (int number = 1; number < NSIG; number++) {
        if (sigismember(&t->ignored_signals, number) == 1) {
            (void)signal(number, SIG_IGN);
        } else if (sigismember(&t->default_signals, number) == 1) {
            (void)signal(number, SIG_DFL);
        }
    }
    (void)pthread_sigmask(SIG_SETMASK, &t->blocked_signals, NULL);
}

static void enter_process_group(const struct runner_task *t)
{
    if (t->process_group_mode == RUNNER_NEW_SESSION) {
        (void)setsid();
    } else if (t->process_group_mode == RUNNER_NEW_GROUP) {
        (void)setpgid(0, 0);
    }
    if (t->on_child_started) {
        t->on_child_started();
    }
}

/* Executes the script in the new process. Returns only if that fails, with an errno. */
static int execute(const struct runner_task *t, pid_t parent)
{
    char *const *argv; /* the type for execvpe(), which does not change them */

    memcpy((void *)&argv, (const void *)&t->argv, sizeof argv);
    if (!t->outlives_parent && !spawn_die_with_parent(parent)) {
        return ESRCH;
    }
    set_signals(t);
    if (t->start_by && mono_now_ms() >= t->start_by) {
        return ETIME;
    }
    (void)execvpe(t->program ? t->program : argv[0], argv,
                  t->environment ? t->environment : environ);
    return errno;
}

[[noreturn]] static void exec_script_in_child(const struct runner_task *t,
                                              const struct child_fds *fds, pid_t parent)
{
    enter_process_group(t);
    (void)dup2(fds->input, STDIN_FILENO);
    (void)dup2(t->output == RUNNER_TO_STDERR ? STDERR_FILENO : fds->output[RUNNER_OUT],
               STDOUT_FILENO);
    (void)dup2(fds->output[t->output == RUNNER_TWO_PIPES ? RUNNER_ERR : RUNNER_OUT], STDERR_FILENO);
    const int code = -execute(t, parent);
    (void)!write(fds->error_pipe, &code, sizeof code);
    _exit(spawn_errno_to_exit_status(-code));
}

/* ---- The start. A function that returns false has set errno ---- */

static bool open_pipe(int *reader, int *writer)
{
    int ends[2];

    if (pipe2(ends, O_CLOEXEC) != 0) {
        return false;
    }
    *reader = ends[0];
    *writer = ends[1];
    return fcntl(*reader, F_SETFL, O_NONBLOCK) == 0;
}

/* Opens the script's standard input: a file in memory with `text`, or /dev/null. It is not a pipe,
 * because a write would block if the script does not read. Returns false on failure. */
static bool open_input(const char *text, int *fd)
{
    *fd = text ? memfd_create("input", MFD_CLOEXEC) : open("/dev/null", O_RDWR | O_CLOEXEC);
    return !text ||
           (*fd >= 0 && fd_write_all(*fd, text, strlen(text)) == 0 && lseek(*fd, 0, SEEK_SET) == 0);
}

static bool open_output(struct runner *r, int writers[RUNNER_STREAMS])
{
    const enum runner_output output = r->task.output;

    if (output == RUNNER_ONE_FILE) {
        r->output_file_fd = memfd_create("output", MFD_CLOEXEC);
        writers[RUNNER_OUT] =
            r->output_file_fd < 0 ? -1 : fcntl(r->output_file_fd, F_DUPFD_CLOEXEC, 0);
        return writers[RUNNER_OUT] >= 0;
    }
    if (output == RUNNER_INHERITED || output == RUNNER_TO_STDERR) {
        return true;
    }
    return open_pipe(&r->pipes[RUNNER_OUT], &writers[RUNNER_OUT]) &&
           (output == RUNNER_ONE_PIPE || open_pipe(&r->pipes[RUNNER_ERR], &writers[RUNNER_ERR]));
}

/* Forks the script's process, and returns false on failure. Signals are blocked until the new
 * process has set its own actions. */
static bool make_process(struct runner *r, const struct child_fds *fds)
{
    const pid_t self = getpid();
    sigset_t all, before;
    struct sigaction on_child;

    if (sigaction(SIGCHLD, NULL, &on_child) == 0 && on_child.sa_handler == SIG_IGN) {
        (void)signal(SIGCHLD, SIG_DFL); /* or the exit status would be lost */
    }
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    const pid_t pid = fork();
    if (pid == 0) {
        exec_script_in_child(&r->task, fds, self);
    }
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (pid > 0) {
        r->pid = pid;
        r->pidfd = (int)syscall(SYS_pidfd_open, pid, 0);
    }
    return pid > 0;
}

void runner_start(struct runner *r, const struct runner_task *task)
{
    struct child_fds fds = {-1, {-1, -1}, -1};
    const mono_ms now = mono_now_ms();

    *r = (struct runner){.task = *task,
                         .is_running = true,
                         .pidfd = -1,
                         .error_pipe = -1,
                         .output_file_fd = -1,
                         .pipes = {-1, -1},
                         .started_at = now,
                         .timeout_at = task->limit_ms ? now + task->limit_ms : UINT64_MAX,
                         .result = {.status = -1}};
    if (!open_input(task->input, &fds.input) || !open_output(r, fds.output) ||
        !open_pipe(&r->error_pipe, &fds.error_pipe) || !make_process(r, &fds)) {
        r->result.error = -errno;
        r->has_ended = true;
    }
    fd_close(fds.input);
    fd_close(fds.output[RUNNER_OUT]);
    fd_close(fds.output[RUNNER_ERR]);
    fd_close(fds.error_pipe);
}

/* ---- Steps ---- */

/* Reads one piece of the script's output, and closes the descriptor at its end. It reads only once,
 * so that a script that never stops writing still reaches its time limit. */
static void read_output(struct runner *r, int *fd, struct last_line *line)
{
    static char piece[PIECE_SIZE];
    const ssize_t size = *fd < 0 ? -1 : read(*fd, piece, sizeof piece);

    if (size == 0) {
        fd_close(*fd);
        *fd = -1;
    } else if (size > 0) {
        last_line_feed(line, piece, (size_t)size);
        if (r->task.captured_output) {
            buf_put(r->task.captured_output, piece, (size_t)size);
        }
    }
}

static void poll_exit(struct runner *r)
{
    siginfo_t end = {0};

    if (!r->has_ended && waitid(P_PID, (id_t)r->pid, &end, WEXITED | WNOHANG | WNOWAIT) == 0 &&
        end.si_pid) {
        r->has_ended = true;
        r->result.status = end.si_code == CLD_EXITED ? end.si_status : -1;
        r->result.signal = end.si_code == CLD_EXITED ? 0 : end.si_status;
    }
}

/* Signals the script's process group, or the process itself if it has no group of its own, or none
 * yet. */
static void send_signal(const struct runner *r, int number)
{
    if (kill(-r->pid, number) != 0 || getpgid(r->pid) != r->pid) {
        (void)kill(r->pid, number);
    }
}

static void handle_timeout(struct runner *r)
{
    if (r->task.sends_sigterm_first) {
        send_signal(r, r->result.has_timed_out ? SIGKILL : SIGTERM);
        r->timeout_at = r->result.has_timed_out ? UINT64_MAX : mono_now_ms() + RUNNER_GRACE_MS;
    }
    r->result.has_timed_out = true;
}

bool runner_step(struct runner *r)
{
    if (!r->is_running) {
        return false;
    }
    poll_exit(r);
    for (int i = 0; i < RUNNER_STREAMS; i++) {
        read_output(r, &r->pipes[i], &r->last_lines[i]);
    }
    if (!r->has_ended && mono_now_ms() >= r->timeout_at) {
        handle_timeout(r);
    }
    return r->has_ended || (r->result.has_timed_out && !r->task.sends_sigterm_first);
}

void runner_shorten_limit(struct runner *r, uint64_t ms)
{
    if (!r->result.has_timed_out) {
        r->timeout_at = mono_earlier(r->timeout_at, mono_now_ms() + ms);
    }
}

/* ---- Waiting ---- */

mono_ms runner_next_step_at(const struct runner *r)
{
    if (!r->is_running) {
        return UINT64_MAX;
    }
    return r->pidfd < 0 ? mono_earlier(r->timeout_at, mono_now_ms() + POLL_MS) : r->timeout_at;
}

void runner_fds(const struct runner *r, struct pollfd fds[RUNNER_FDS])
{
    const int all[RUNNER_FDS] = {r->pipes[RUNNER_OUT], r->pipes[RUNNER_ERR], r->pidfd};

    for (int i = 0; i < RUNNER_FDS; i++) {
        fds[i] = (struct pollfd){.fd = r->is_running ? all[i] : -1, .events = POLLIN};
    }
}

void runner_wait(const struct runner *r, struct pollfd *others, size_t count, mono_ms until)
{
    const mono_ms now = mono_now_ms(), due = mono_earlier(until, runner_next_step_at(r));
    struct pollfd all[RUNNER_FDS + RUNNER_OTHER_FDS];

    rd_assert(count <= RUNNER_OTHER_FDS);
    runner_fds(r, all);
    for (size_t i = 0; i < count; i++) {
        all[RUNNER_FDS + i] = others[i];
    }
    (void)poll(all, RUNNER_FDS + count, due > now ? (int)min_u64(due - now, INT_MAX) : 0);
    for (size_t i = 0; i < count; i++) {
        others[i] = all[RUNNER_FDS + i];
    }
}

/* ---- The end ---- */

static void end_processes(const struct runner *r)
{
    struct family *family = r->task.descendants_to_kill;

    if (!r->task.keeps_process_group || !r->has_ended || r->result.has_timed_out) {
        send_signal(r, SIGKILL);
    }
    if (!family) {
        (void)TEMP_FAILURE_RETRY(waitpid(r->pid, NULL, 0));
        return;
    }
    for (int i = 0; i < SWEEPS_MAX && family_reap(family, 0) > 0; i++) {
        family_signal(family, SIGKILL, 0);
        (void)poll(NULL, 0, 1);
    }
}

static void read_last_output(struct runner *r)
{
    if (r->output_file_fd >= 0 && lseek(r->output_file_fd, -PIECE_SIZE, SEEK_END) < 0) {
        (void)lseek(r->output_file_fd, 0, SEEK_SET);
    }
    read_output(r, &r->output_file_fd, &r->last_lines[RUNNER_OUT]);
    fd_close(r->output_file_fd);
    for (int i = 0; i < RUNNER_STREAMS; i++) {
        read_output(r, &r->pipes[i], &r->last_lines[i]);
        fd_close(r->pipes[i]);
    }
}

void runner_finish(struct runner *r)
{
    if (!r->is_running) {
        return;
    }
    if (r->pid) {
        end_processes(r);
        (void)!read(r->error_pipe, &r->result.error, sizeof r->result.error);
    }
    read_last_output(r);
    fd_close(r->pidfd);
    fd_close(r->error_pipe);
    r->result.signal = r->has_ended ? r->result.signal : SIGKILL;
    r->result.took_ms = mono_now_ms() - r->started_at;
    r->is_running = false;
}

void runner_run(struct runner *r, const struct runner_task *task)
{
    runner_start(r, task);
    while (!runner_step(r)) {
        runner_wait(r, NULL, 0, UINT64_MAX);
    }
    runner_finish(r);
}

void runner_describe_exit(const struct runner_result *end, struct buf *out)
{
    const char *name = sigabbrev_np(end->signal);

    if (end->error) {
        buf_printf(out, "it cannot be started: %s", err_text(end->error));
    } else if (end->signal) {
        buf_printf(out, "it was killed by signal %d (%s)", end->signal, name ? name : "real-time");
    } else {
        buf_printf(out, "exit status %d", end->status);
    }
}

const struct last_line *runner_last_line(const struct runner *r)
{
    return &r->last_lines[r->last_lines[RUNNER_ERR].size ? RUNNER_ERR : RUNNER_OUT];
}

void runner_describe(const struct runner *r, struct buf *out)
{
    if (r->result.has_timed_out) {
        buf_printf(out, "it did not end within %s", human_duration_text(r->task.limit_ms).text);
    } else {
        runner_describe_exit(&r->result, out);
    }
    last_line_quote(runner_last_line(r), out);
}
