/* runner.h - the one way to run a script or a tool: its start, its time limit, and a description of
 * its end. Call runner_start(), then runner_wait() until runner_step() returns true, and then
 * runner_finish().
 *
 * The guardian (guard.h) does not use this, because it may use only locked memory. Threads: one. */
#ifndef RAFTD_SUPERVISOR_PROCESS_RUNNER_H
#define RAFTD_SUPERVISOR_PROCESS_RUNNER_H

#include <poll.h>
#include <signal.h>

#include "base/buf.h"
#include "base/mono.h"
#include "supervisor/process/family.h"
#include "supervisor/process/last_line.h"

enum { RUNNER_GRACE_MS = 2000 }; /* between SIGTERM and SIGKILL */
enum { RUNNER_OUT, RUNNER_ERR, RUNNER_STREAMS };
enum { RUNNER_FDS = RUNNER_STREAMS + 1, RUNNER_OTHER_FDS = 2 };

enum runner_output {
    RUNNER_ONE_PIPE, /* for standard output and standard error */
    RUNNER_TWO_PIPES,
    RUNNER_ONE_FILE, /* in memory, so a daemon that is left behind gets no SIGPIPE */
    RUNNER_INHERITED,
    RUNNER_TO_STDERR,
};

enum runner_process_group { RUNNER_NEW_GROUP, RUNNER_NEW_SESSION, RUNNER_SAME_GROUP };

struct
    runner_task { /* `captured_output` and `descendants_to_kill` are borrowed until the finish, the rest for the start */
    const char *const *argv;  /* ends with NULL */
    const char *program;      /* as for execvp(); NULL for argv[0] */
    char *const *environment; /* NULL for that of this process */
    const char *input;        /* the standard input; NULL for /dev/null */
    enum runner_output output;
    struct buf *captured_output; /* gets all that comes through the pipes; may be NULL */

    /* the script's signals. Those in `default_signals` get their default action */
    sigset_t blocked_signals, ignored_signals, default_signals;
    enum runner_process_group process_group_mode;
    void (*on_child_started)(
        void); /* runs in the new process when that has its group; may be NULL */

    mono_ms start_by;         /* the script is not executed after this time; 0 for no limit */
    uint64_t limit_ms;        /* 0 for no limit */
    bool sends_sigterm_first; /* at the limit, send SIGTERM first, and wait for the real end */
    bool outlives_parent;     /* otherwise the script is killed when this process ends */
    bool
        keeps_process_group; /* if the script ends in time, the rest of its process group keeps running */
    /* runner_finish() kills all descendants that this family does not spare. If NULL, it kills only
     * the process group. */
    struct family *descendants_to_kill;
};

struct runner_result {
    int status;         /* the exit status; -1 if there is none */
    int signal;         /* the signal that has ended the script; 0 if none */
    int error;          /* -errno if the script could not be started */
    bool has_timed_out; /* the script has reached its time limit */
    uint64_t took_ms;
};

struct runner { /* all zeros if nothing runs */
    struct runner_task task;
    bool is_running; /* from the start to the finish */
    /* the process has ended. Only the finish reaps it, so its group's id stays valid */
    bool has_ended;
    pid_t pid; /* 0 if no process could be made */
    int pidfd, error_pipe, output_file_fd, pipes[RUNNER_STREAMS]; /* -1 if unused */
    mono_ms started_at, timeout_at;
    struct last_line last_lines[RUNNER_STREAMS];
    struct runner_result result; /* valid after the finish */
};

/* Starts the script without waiting for the exec, which may hang on a disk. A failed start looks
 * like a run that ends at once, with `end.error` set. */
void runner_start(struct runner *r, const struct runner_task *task);
/* Reads the script's output, and sends a signal if one is due. Returns true when it is time for
 * runner_finish(). Never blocks. */
bool runner_step(struct runner *r);
/* Kills what is left of the script, and reaps it. If runner_step() has not returned true yet, this
 * cancels the run. */
void runner_finish(struct runner *r);
void runner_run(struct runner *r, const struct runner_task *task); /* blocks from start to finish */

void runner_shorten_limit(struct runner *r,
                          uint64_t ms); /* shortens the remaining time to at most `ms` */

/* These return the time (UINT64_MAX for never) and the descriptors that make the next runner_step()
 * due. */
mono_ms runner_next_step_at(const struct runner *r);
void runner_fds(const struct runner *r, struct pollfd fds[RUNNER_FDS]);
/* Waits until the next runner_step() is due, one of `others` (at most RUNNER_OTHER_FDS) has an
 * event, or `until` has come. */
void runner_wait(const struct runner *r, struct pollfd *others, size_t count, mono_ms until);

/* Returns the last line of the script's standard error, or else of its standard output. */
const struct last_line *runner_last_line(const struct runner *r);

/* These append a part of a sentence. runner_describe_exit() says how the process has ended: "exit
 * status 3". runner_describe() also names the limit if it was reached, and quotes the last line of
 * the output. */
void runner_describe_exit(const struct runner_result *end, struct buf *out);
void runner_describe(const struct runner *r, struct buf *out);

#endif
