#include "supervisor/process/attach_runner.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/minmax.h"
#include "supervisor/process/runner.h"
#include "supervisor/process/subprocess.h"

struct attach_runner {
    char *command;
    sigset_t script_signal_mask;
    struct attach_runner_command request; /* the most recent command */
    bool is_asked_to_exit;
    struct family descendants;
};

/* Reads all pending commands from raftctl, and keeps the newest. Blocks for the first one unless
 * `flags` has MSG_DONTWAIT. */
static void read_commands(struct attach_runner *c, int flags)
{
    ssize_t n;

    while ((n = recv(SUBPROCESS_SOCKET, &c->request, sizeof c->request, flags)) > 0) {
        flags = MSG_DONTWAIT;
    }
    c->is_asked_to_exit = n == 0 || (errno != EAGAIN && errno != EINTR);
}

/* Sends the script's process group to raftctl, so that raftctl can kill the call if this process
 * fails. */
static void send_process_group(void)
{
    const struct attach_runner_report begun = {.process_group = getpid()};

    (void)send(SUBPROCESS_SOCKET, &begun, sizeof begun, MSG_NOSIGNAL);
}

/* Runs the script of --attach until it ends. A new command from raftctl, or the end of the claim,
 * cancels the script. */
static void run_script(struct attach_runner *c, struct runner *script)
{
    const uint64_t number = c->request.call_id;
    const char *word = c->request.call == ATTACH_MOVE ? "move" : "where";
    const struct runner_task task = {
        .argv = (const char *[]){"/bin/sh", "-c", c->command, "attach", word, NULL},
        .output = RUNNER_TWO_PIPES,
        .blocked_signals = c->script_signal_mask,
        .on_child_started = send_process_group,
        .start_by = max_u64(c->request.claim_until, 1), /* 0 would mean no limit */
        .limit_ms = max_u64(c->request.limit_ms, 1),
        .descendants_to_kill = &c->descendants};
    struct pollfd commands = {.fd = SUBPROCESS_SOCKET, .events = POLLIN};

    runner_start(script, &task);
    while (!c->is_asked_to_exit && c->request.call_id == number && !runner_step(script) &&
           mono_now_ms() < c->request.claim_until) {
        runner_wait(script, &commands, 1, c->request.claim_until);
        read_commands(c, MSG_DONTWAIT);
    }
    runner_finish(script);
}

static bool line_equals(const struct last_line *line, const char *word)
{
    const size_t size = strlen(word);

    return strncmp(line->text, word, size) == 0 &&
           size + strspn(line->text + size, " \t") == line->size;
}

static void parse_answer(const struct runner *script, enum attach_answer *answer, struct buf *why)
{
    const struct last_line *out = &script->last_lines[RUNNER_OUT];

    if (line_equals(out, "here") || line_equals(out, "elsewhere")) {
        *answer = line_equals(out, "here") ? ATTACH_HERE : ATTACH_ELSEWHERE;
    } else {
        buf_put_str(why, "its standard output has neither here nor elsewhere");
        last_line_quote(out->size ? out : &script->last_lines[RUNNER_ERR], why);
    }
}

static void run_call(struct attach_runner *c)
{
    const enum attach_script_call call = c->request.call;
    struct attach_runner_report report = {.call_id = c->request.call_id};
    struct buf why = BUF_INIT;
    struct runner script;

    run_script(c, &script);
    if (!script.has_ended && mono_now_ms() >= c->request.claim_until) {
        buf_put_str(&why, "the lock was not renewed in time");
    } else if (script.result.status) {
        runner_describe(&script, &why);
        buf_put_str(&why, script.result.has_timed_out ? " (see attach-timeout)" : "");
    } else if (call == ATTACH_WHERE) {
        parse_answer(&script, &report.answer, &why);
    }
    (void)snprintf(report.error_text, sizeof report.error_text, "%s", buf_str(&why));
    (void)send(SUBPROCESS_SOCKET, &report, sizeof report, MSG_NOSIGNAL);
    buf_done(&why);
}

void attach_runner_run(void *task)
{
    static struct attach_runner c; /* too large for the stack */
    const struct attach_runner_task *t = task;

    c.command = mem_strdup(t->command);
    c.script_signal_mask = t->spawn_settings->signal_mask;
    spawn_set_title(t->spawn_settings, "exec-attach");
    if (family_open(&c.descendants) != 0) {
        return;
    }
    for (uint64_t done = 0; !c.is_asked_to_exit;) {
        if (c.request.call_id == done) {
            read_commands(&c, 0);
        } else {
            done = c.request.call_id;
            run_call(&c);
        }
    }
}
