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
    sigset_t mask;
    struct attach_runner_command request; /* the most recent command */
    bool is_dismissed;
    struct family family;
};

/* Reads all pending commands from raftctl, and keeps the newest. Blocks for the first one unless
 * `flags` has MSG_DONTWAIT. */
static void read_commands(struct attach_runner *c, int flags)
{
    ssize_t n;

    while ((n = recv(SUBPROCESS_SOCKET, &c->request, sizeof c->request, flags)) > 0) {
        flags = MSG_DONTWAIT;
    }
    c->is_dismissed = n == 0 || (errno != EAGAIN && errno != EINTR);
}

/* Sends the script's process group to raftctl, so that raftctl can kill the call if this process
 * fails. */
static void send_process_group(void)
{
    const struct attach_runner_report begun = {.group = getpid()};

    (void)send(SUBPROCESS_SOCKET, &begun, sizeof begun, MSG_NOSIGNAL);
}

/* Runs the script of --attach until it ends. A new command from raftctl, or the end of the claim,
 * cancels the script. */
static void run_script(struct attach_runner *c, struct runner *script)
{
    const uint64_t number = c->request.number;
    const char *word = c->request.call == ATTACH_MOVE ? "move" : "where";
    const struct runner_task task = {
        .argv = (const char *[]){"/bin/sh", "-c", c->command, "attach", word, NULL},
        .output = RUNNER_TWO_PIPES,
        .blocked = c->mask,
        .announce = send_process_group,
        .start_by = max_u64(c->request.claim_until, 1), /* 0 would mean no limit */
        .limit_ms = max_u64(c->request.limit_ms, 1),
        .family = &c->family};
    struct pollfd commands = {.fd = SUBPROCESS_SOCKET, .events = POLLIN};

    runner_start(script, &task);
    while (!c->is_dismissed && c->request.number == number && !runner_step(script) &&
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
    const struct last_line *out = &script->lines[RUNNER_OUT];

    if (line_equals(out, "here") || line_equals(out, "elsewhere")) {
        *answer = line_equals(out, "here") ? ATTACH_HERE : ATTACH_ELSEWHERE;
    } else {
        buf_put_str(why, "its standard output has neither here nor elsewhere");
        last_line_quote(out->size ? out : &script->lines[RUNNER_ERR], why);
    }
}

static void run_call(struct attach_runner *c)
{
    const enum attach_call call = c->request.call;
    struct attach_runner_report report = {.number = c->request.number};
    struct buf why = BUF_INIT;
    struct runner script;

    run_script(c, &script);
    if (!script.has_ended && mono_now_ms() >= c->request.claim_until) {
        buf_put_str(&why, "the lock was not renewed in time");
    } else if (script.end.status) {
        runner_describe(&script, &why);
        buf_put_str(&why, script.end.is_late ? " (see attach-timeout)" : "");
    } else if (call == ATTACH_WHERE) {
        parse_answer(&script, &report.answer, &why);
    }
    (void)snprintf(report.why, sizeof report.why, "%s", buf_str(&why));
    (void)send(SUBPROCESS_SOCKET, &report, sizeof report, MSG_NOSIGNAL);
    buf_done(&why);
}

void attach_runner_run(void *task)
{
    static struct attach_runner c; /* too large for the stack */
    const struct attach_runner_task *t = task;

    c.command = mem_strdup(t->command);
    c.mask = t->how->mask;
    spawn_set_title(t->how, "exec-attach");
    if (family_open(&c.family) != 0) {
        return;
    }
    for (uint64_t done = 0; !c.is_dismissed;) {
        if (c.request.number == done) {
            read_commands(&c, 0);
        } else {
            done = c.request.number;
            run_call(&c);
        }
    }
}
