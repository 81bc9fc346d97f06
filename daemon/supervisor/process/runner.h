/* runner.h - the one way to run a script or a tool: its start, its time limit, and its end in
 * words.
 *
 *      runner_start(&r, &task);
 *      while (!runner_step(&r)) { runner_wait(&r, ...); }
 *      runner_finish(&r);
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
    RUNNER_ONE_FILE, /* in memory. A daemon that it leaves behind gets no SIGPIPE */
    RUNNER_INHERITED,
    RUNNER_TO_STDERR,
};

enum runner_group { RUNNER_NEW_GROUP, RUNNER_NEW_SESSION, RUNNER_SAME_GROUP };

struct runner_task { /* `text` and `family` are borrowed until the finish, the rest for the start */
    const char *const *argv;  /* ends with NULL */
    const char *program;      /* as for execvp(); NULL: argv[0] */
    char *const *environment; /* NULL: that of this process */
    const char *input;        /* NULL: /dev/null */
    enum runner_output output;
    struct buf *text; /* gets all that comes through the pipes; may be NULL */

    sigset_t blocked, ignored, reset; /* its signals. Those in `reset` get their default action */
    enum runner_group group;
    void (*announce)(void); /* runs in the new process when that has its group; may be NULL */

    mono_ms start_by;     /* it is not executed from then on; 0: no such time */
    uint64_t limit_ms;    /* 0: none */
    bool has_grace;       /* at the limit it gets SIGTERM first, and its real end is awaited */
    bool outlives_parent; /* otherwise it is killed when this process ends */
    bool spares_group;    /* if it ends in time, the rest of its process group keeps running */
    /* The finish kills all descendants that this family does not spare. NULL: only the group. */
    struct family *family;
};

struct runner_end {
    int status;   /* its exit status; -1: it has none */
    int signal;   /* that has ended it; 0: none */
    int error;    /* -errno: it could not be started */
    bool is_late; /* it has reached its limit */
    uint64_t took_ms;
};

struct runner { /* all zeros: nothing runs */
    struct runner_task task;
    bool runs;      /* from the start to the finish */
    bool has_ended; /* the process. Only the finish reaps it, so the id of its group stays valid */
    pid_t pid;      /* 0: none could be made */
    int pidfd, error_pipe, file, pipes[RUNNER_STREAMS]; /* -1: none */
    mono_ms began, due;
    struct last_line lines[RUNNER_STREAMS];
    struct runner_end end; /* valid after the finish */
};

/* A start that fails is a run that ends at once, with `error`. It does not wait for the exec, which
 * may hang on a disk. */
void runner_start(struct runner *r, const struct runner_task *task);
/* Takes its output, and sends a signal that is due. True: it is time for the finish. Never
 * waits. */
bool runner_step(struct runner *r);
/* Kills what is left, and reaps it. Before runner_step() is true, this cancels the run. */
void runner_finish(struct runner *r);
void runner_run(struct runner *r, const struct runner_task *task); /* all three, and it waits */

void runner_limit(struct runner *r, uint64_t ms); /* shortens the remaining time to at most `ms` */

/* The next step is due at this time (UINT64_MAX: never), or when one of these is readable. */
mono_ms runner_due(const struct runner *r);
void runner_fds(const struct runner *r, struct pollfd fds[RUNNER_FDS]);
/* Waits for that, or for an event of up to RUNNER_OTHER_FDS others, or until `until`. */
void runner_wait(const struct runner *r, struct pollfd *others, size_t count, mono_ms until);

/* Returns the last line of its standard error, or else of its standard output. */
const struct last_line *runner_last_line(const struct runner *r);

/* These append a part of a sentence. The first says how the process has ended: "exit status 3". The
 * second names the limit if it was reached, and quotes the last line of the output. */
void runner_put_end(const struct runner_end *end, struct buf *out);
void runner_describe(const struct runner *r, struct buf *out);

#endif
