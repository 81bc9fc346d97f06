#include "supervisor/process/leftovers.h"

#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/utf8.h"

enum {
    SETTLE_MS = 100, /* for a new process to call setsid() or exec(), or to end */
    POLL_MS = 5,
    NAMESAKES_MAX = 8, /* bounds a check that leaves a process each time */
    FLAGS_FIELD = 7,   /* of /proc/PID/stat, after the name */
    FORKED_WITHOUT_EXEC = 0x40,
};

struct process {
    struct leftover_name name;
    bool is_fork_without_exec;
};

/* Returns a process's name, and whether it has forked without an exec, from /proc/PID/stat. The
 * line is "PID (NAME) STATE ...", and NAME may contain anything. */
static struct process read_process_info(pid_t pid)
{
    struct process p = {.name = {"a process"}};
    char path[32], line[256] = "";

    (void)snprintf(path, sizeof path, "/proc/%d/stat", pid);
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    (void)!read(fd, line, sizeof line - 1);
    (void)close(fd);
    const char *name = strchr(line, '('), *at = strrchr(line, ')');
    if (name && at && at > name + 1) {
        (void)snprintf(p.name.text, sizeof p.name.text, "%.*s", (int)(at - name - 1), name + 1);
        utf8_make_printable(p.name.text, strlen(p.name.text));
    }
    for (int i = 0; at && i < FLAGS_FIELD; i++) {
        at = strchr(at + 1, ' ');
    }
    p.is_fork_without_exec = at && (strtoul(at, NULL, 10) & FORKED_WITHOUT_EXEC);
    return p;
}

static void exempt_from_kill(struct family *f, pid_t pid)
{
    if (f->ignored_count < FAMILY_MAX) {
        f->ignored_pids[f->ignored_count++] = pid;
    }
}

/* Decides whether a leftover process is kept, or killed as a subshell or as one of too many with
 * its name. `earlier` is the number of processes that were spared before this check. */
static enum leftover_class classify_leftover(const struct family *f, uint32_t earlier,
                                             const struct process *p, bool is_in_group)
{
    uint32_t namesakes = 0;

    if (p->is_fork_without_exec && is_in_group) {
        return LEFTOVER_SUBSHELL;
    }
    for (uint32_t i = 0; i < earlier && namesakes < NAMESAKES_MAX; i++) {
        const struct process other = read_process_info(f->ignored_pids[i]);

        namesakes += strcmp(other.name.text, p->name.text) == 0;
    }
    return namesakes < NAMESAKES_MAX ? LEFTOVER_KEPT : LEFTOVER_SURPLUS;
}

struct leftovers leftovers_classify(struct family *f, pid_t shell, bool has_ended, bool may_stay)
{
    const uint32_t earlier = f->ignored_count;
    struct leftovers found = {0};

    for (int ms = 0; family_reap(f, shell) && has_ended && may_stay && ms < SETTLE_MS;
         ms += POLL_MS) {
        (void)poll(NULL, 0, POLL_MS);
    }
    for (uint32_t i = 0; i < f->count; i++) {
        const bool is_in_group = getpgid(f->pids[i]) == shell;

        if (f->pids[i] == shell || (is_in_group && !has_ended)) {
            continue;
        }
        const struct process p = read_process_info(f->pids[i]);
        const enum leftover_class fate =
            may_stay ? classify_leftover(f, earlier, &p, is_in_group) : LEFTOVER_GUARDED;
        found.names[fate] = p.name;
        if (fate == LEFTOVER_KEPT) {
            exempt_from_kill(f, f->pids[i]);
        }
    }
    return found;
}

void leftovers_discard_output(struct family *f, const struct spawn *how, int output)
{
    const pid_t pid = fork();
    char text[4096];

    if (pid == 0) {
        spawn_set_title(how, "exec-drain");
        (void)dup2(output, STDIN_FILENO);
        (void)fcntl(STDIN_FILENO, F_SETFL, 0);
        spawn_close_fds_from(STDOUT_FILENO);
        while (read(STDIN_FILENO, text, sizeof text) > 0) {
        }
        _exit(0);
    }
    if (pid > 0) {
        exempt_from_kill(f, pid);
    }
}

void leftovers_reap(struct family *f, pid_t shell)
{
    for (uint32_t i = f->ignored_count; i-- > 0;) {
        if (waitpid(f->ignored_pids[i], NULL, WNOHANG) != 0) {
            f->ignored_pids[i] = f->ignored_pids[--f->ignored_count];
        }
    }
    (void)family_reap(f, shell);
}
