#include "raftctl/sidecar/check.h"

#include <errno.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "raftctl/process/checker.h"

enum { END_MS = 2000 }; /* for the checker to kill the last check */

struct check {
    struct addon addon; /* its fd is the socket while reports matter */
    struct checker_task task;
    pid_t checker;
    int socket;
    bool has_begun;
};

/* The checker exists before the program, so the job does not count it as one of its processes. */
static int won(struct addon *a, struct holder *h, const struct spawn *how, struct ctl_error *e)
{
    struct check *c = (struct check *)a;
    int ends[2] = {-1, -1};

    c->task.ctl = h->ctl;
    c->checker = socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) == 0 ? fork() : -1;
    if (c->checker == 0) {
        (void)close(ends[0]);
        checker_run(&c->task, how, ends[1]);
    }
    int error = errno;
    (void)close(ends[1]);
    if (c->checker < 0) {
        (void)close(ends[0]);
        return ctl_fail(e, -RD_EINVALID, "cannot start the check: %s", err_text(-error));
    }
    a->fd = c->socket = ends[0];
    return 0;
}

static void end_checks(struct check *c)
{
    (void)shutdown(c->socket, SHUT_WR);
    c->addon.fd = -1;
}

/* A program that was told to end may fail its check, and must still get its time to stop. */
static int turn(struct addon *a, struct holder *h, const struct job *j, struct ctl_error *e)
{
    struct check *c = (struct check *)a;
    struct checker_report r;

    if (a->fd >= 0 && j->is_ending) {
        end_checks(c);
    }
    if (a->fd < 0 || !j->group) {
        return 0;
    }
    if (!c->has_begun) {
        c->has_begun = true;
        (void)send(c->socket, &j->group, sizeof j->group, MSG_NOSIGNAL | MSG_DONTWAIT);
    }
    ssize_t n = recv(c->socket, &r, sizeof r, MSG_DONTWAIT);
    if (n < 0 && errno == EAGAIN) {
        return 0;
    }
    if (n > 0 && r.news == CHECKER_PASSED) {
        a->is_starting = false;
        return 0;
    }
    end_checks(c);
    h->lock.end = LOCK_END_CHECK_FAILED;
    return ctl_fail(e, -RD_EINVALID, "%s",
                    n > 0 ? r.why : "the process exec-check, which runs the check, has died");
}

/* On a terminal the checker is a child of the front (relay.h). The front never reaps it, so its id
 * is valid there, too. */
static int ended(struct addon *a, struct holder *h, const struct job *j, int result,
                 struct ctl_error *e)
{
    struct check *c = (struct check *)a;

    (void)j;
    end_checks(c);
    (void)kill(c->checker, SIGCONT);
    (void)poll(&(struct pollfd){.fd = c->socket}, 1, END_MS);
    (void)kill(c->checker, SIGKILL);
    (void)waitpid(c->checker, NULL, 0);
    (void)close(c->socket);
    if (result < 0 && h->lock.end == LOCK_END_CHECK_FAILED) { /* nothing was lost */
        e->code = result = -RD_ENOT_READY;
        e->is_routine = true;
    }
    return result;
}

int check_attach(const struct invocation *inv, struct addon **list, struct ctl_error *e)
{
    static const struct addon_kind kind = {.won = won, .turn = turn, .ended = ended};
    static struct check c;
    const struct {
        enum option_id id;
        uint64_t *value;
    } settings[] = {{OPT_CHECK_INTERVAL, &c.task.rules.interval_ms},
                    {OPT_CHECK_TIMEOUT, &c.task.rules.timeout_ms},
                    {OPT_CHECK_FAILURES, &c.task.rules.failures},
                    {OPT_CHECK_START, &c.task.rules.start_ms}};

    c = (struct check){.addon = {.kind = &kind, .next = *list, .fd = -1, .is_starting = true},
                       .task = {.name = inv->command->name,
                                .script = inv->text[OPT_CHECK],
                                .rules = check_rules_default}};
    for (size_t i = 0; i < sizeof settings / sizeof settings[0]; i++) {
        enum option_id id = settings[i].id;

        if (inv->set[id] && !inv->set[OPT_CHECK]) {
            return ctl_fail(e, -RD_EUSAGE, "--%s has no effect without a check. Add --check CMD",
                            ctl_options[id].name);
        }
        *settings[i].value = inv->set[id] ? inv->number[id] : *settings[i].value;
    }
    *list = inv->set[OPT_CHECK] ? &c.addon : *list;
    return 0;
}
