#include "raftctl/sidecar/check.h"

#include <errno.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "raftctl/sidecar/program.h"

enum { END_MS = 2000 }; /* for the checker to kill the last check */

/* The checker exists before the program, so the job does not count it as one of its processes. */
static int start_checker(struct check *c, const struct scene *scene, struct ctl_error *e)
{
    int ends[2] = {-1, -1};

    c->task.ctl = scene->ctl;
    c->checker = socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) == 0 ? fork() : -1;
    if (c->checker == 0) {
        (void)close(ends[0]);
        checker_run(&c->task, &scene->how, ends[1]);
    }
    int error = errno;
    (void)close(ends[1]);
    if (c->checker < 0) {
        (void)close(ends[0]);
        return ctl_fail(e, -RD_EINVALID, "cannot start the check: %s", err_text(-error));
    }
    c->resource.fds[0] = c->socket = ends[0];
    return 0;
}

static void start(struct resource *r, struct scene *scene)
{
    struct check *c = r->self;

    c->checker = -1;
    if (program_set_environment(scene, &r->error) || start_checker(c, scene, &r->error)) {
        resource_report_error(r, EVENT_FAILED)->status = SUPERVISOR_LOST;
    } else {
        resource_report(r, EVENT_UP)->is_starting = true;
    }
}

static void end_checks(struct check *c)
{
    (void)shutdown(c->socket, SHUT_WR);
    c->resource.fds[0] = -1;
}

static void take_report(struct check *c, pid_t program)
{
    struct checker_report report;

    if (program && !c->has_begun) {
        c->has_begun = true;
        (void)send(c->socket, &program, sizeof program, MSG_NOSIGNAL | MSG_DONTWAIT);
    }
    ssize_t n = recv(c->socket, &report, sizeof report, MSG_DONTWAIT);
    if (n > 0 && report.news == CHECKER_PASSED) {
        (void)resource_report(&c->resource, EVENT_UP);
    } else if (n >= 0 || errno != EAGAIN) {
        end_checks(c);
        (void)ctl_fail(&c->resource.error, -RD_ENOT_READY, "%s",
                       n > 0 ? report.why
                             : "the process exec-check, which runs the check, has died");
        struct trouble *trouble = resource_report_error(&c->resource, EVENT_FAILED);
        trouble->is_routine = true;
        trouble->ending = ENDING_CHECK_FAILED;
    }
}

/* On a terminal the checker is a child of the front (relay.h). The front never reaps it, so its id
 * is valid there, too. */
static void await_end(struct check *c)
{
    struct checker_report ignored;
    ssize_t n;

    while ((n = recv(c->socket, &ignored, sizeof ignored, MSG_DONTWAIT)) > 0) {
    }
    if (n == 0 || errno != EAGAIN || mono_now_ms() >= c->resource.due) {
        (void)kill(c->checker, SIGKILL);
        (void)waitpid(c->checker, NULL, 0);
        (void)close(c->socket);
        (void)resource_report(&c->resource, EVENT_DOWN);
    }
}

/* A program that was told to end may fail its check, and must still get its time to stop. */
static void turn(struct resource *r, struct scene *scene)
{
    struct check *c = r->self;

    if (r->due != UINT64_MAX) {
        await_end(c);
    } else if (r->fds[0] >= 0 && scene->job.is_ending) {
        end_checks(c);
    } else if (r->fds[0] >= 0) {
        take_report(c, scene->job.group);
    }
}

static void stop(struct resource *r, struct scene *scene)
{
    struct check *c = r->self;

    (void)scene;
    if (c->checker < 0) {
        (void)resource_report(r, EVENT_DOWN);
        return;
    }
    end_checks(c);
    (void)kill(c->checker, SIGCONT);
    r->fds[0] = c->socket;
    r->due = ctl_deadline(END_MS);
}

int check_open(struct check *c, const struct invocation *inv, struct ctl_error *e)
{
    static const struct resource_kind kind = {.start = start, .turn = turn, .stop = stop};
    const struct {
        enum option_id id;
        uint64_t *value;
    } settings[] = {{OPT_CHECK_INTERVAL, &c->task.rules.interval_ms},
                    {OPT_CHECK_TIMEOUT, &c->task.rules.timeout_ms},
                    {OPT_CHECK_FAILURES, &c->task.rules.failures},
                    {OPT_CHECK_START, &c->task.rules.start_ms}};

    *c = (struct check){.resource = {.kind = &kind, .self = c},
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
    return 0;
}
