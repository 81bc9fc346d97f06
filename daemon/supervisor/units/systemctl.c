#include "supervisor/units/systemctl.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/err.h"
#include "base/mem.h"
#include "supervisor/process/spawn.h"

enum { WORDS_MAX = 5 };

/* At a shutdown, a plain stop would wait for the end of raftctl's own unit. */
static const char *const commands[CHORE_TYPES][WORDS_MAX + 1] = {
    [CHORE_LOOK] = {"show"},
    [CHORE_LIST_EARLIER] = {"list-dependencies", "--after", "--all", "--plain", "--full"},
    [CHORE_RELOAD] = {"daemon-reload"},
    [CHORE_RESET] = {"reset-failed"},
    [CHORE_START] = {"start"},
    [CHORE_LAUNCH] = {"start", "--no-block"},
    [CHORE_STOP] = {"stop", "--job-mode=ignore-dependencies"}};

static _Noreturn void become_systemctl(enum chore_type chore, const struct team *t, int output,
                                       pid_t parent)
{
    char *words[WORDS_MAX + TEAM_MAX + 4] = {mem_strdup("systemctl")};
    struct buf properties = BUF_INIT;
    struct spawn command = {.argv = words};
    size_t count = 1;

    for (const char *const *word = commands[chore]; *word; word++) {
        words[count++] = mem_strdup(*word);
    }
    for (uint32_t i = 0; chore == CHORE_LOOK && unit_property(i); i++) {
        buf_printf(&properties, "%s%s", i ? "," : "--property=", unit_property(i));
    }
    if (properties.size) {
        words[count++] = mem_strdup(buf_str(&properties));
    }
    words[count++] = mem_strdup("--");
    TEAM_EACH (t, s) {
        if (chore == CHORE_LOOK ? s->is_asked : s->is_picked && chore != CHORE_RELOAD) {
            words[count++] = mem_strdup(chore == CHORE_LOOK ? s->name : s->unit.id);
        }
    }
    (void)sigemptyset(&command.mask);
    (void)dup2(output, STDOUT_FILENO);
    (void)dup2(output, STDERR_FILENO);
    (void)dprintf(output, "%s", err_text(-spawn_exec(&command, parent, UINT64_MAX)));
    _exit(1);
}

void systemctl_start(struct systemctl *c, enum chore_type chore, const struct team *t)
{
    const pid_t self = getpid();
    int ends[2] = {-1, -1};

    systemctl_give_up(c);
    const pid_t pid = pipe2(ends, O_CLOEXEC) == 0 ? fork() : -1;
    if (pid == 0) {
        become_systemctl(chore, t, ends[1], self);
    }
    if (pid < 0) {
        buf_put_str(&c->output, err_text(-errno));
        c->has_result = c->has_failed = true;
        (void)close(ends[0]);
    } else {
        c->pid = pid;
        c->fd = ends[0];
        (void)fcntl(c->fd, F_SETFL, O_NONBLOCK);
    }
    (void)close(ends[1]);
}

static void reap(struct systemctl *c)
{
    int status = -1;

    (void)close(c->fd);
    c->has_failed = waitpid(c->pid, &status, 0) != c->pid || status != 0;
    c->pid = 0;
}

bool systemctl_has_ended(struct systemctl *c)
{
    char piece[4096];
    ssize_t n = -1;

    while (c->pid && (n = read(c->fd, piece, sizeof piece)) > 0) {
        buf_put(&c->output, piece, (size_t)n);
    }
    if (n == 0) {
        reap(c);
    }
    const bool has_ended = n == 0 || c->has_result;
    c->has_result = false;
    return has_ended;
}

void systemctl_give_up(struct systemctl *c)
{
    if (c->pid) {
        (void)kill(c->pid, SIGKILL);
        reap(c);
    }
    c->has_result = c->has_failed = false;
    buf_done(&c->output);
}
