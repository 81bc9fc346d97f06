#include "raftctl/maintain/usage.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/fd.h"
#include "base/utf8.h"
#include "client/client.h"
#include "raftctl/maintain/commands.h"
#include "raftctl/maintain/drain.h"
#include "supervisor/process/spawn.h"

enum { CONNECT_MS = 100 }; /* ssh accepts a connection at once */

const char maintain_details[] =
    "Run this as root, on all hosts at once if you like. The hosts take turns, because only one "
    "member can have the maintenance permit. The command takes the permit, drains this member and "
    "runs CMD. It returns the permit when raftd has caught up, all checks pass, and this host's "
    "applications are back.\n\n"
    "Before it begins, the command waits until no other member is in maintenance or drained, the "
    "other voters form a quorum, each service here has a standby, and the standing checks pass "
    "(those shipped with raftd and those in /etc/raftd/maintain.d). It refuses if the installed "
    "programs could not restart raftd or a service here. --stop-services skips only that test, "
    "and stops services that have no standby.\n\n"
    "A reboot needs --reboot. If CMD sets its own timer to reboot later, raftctl cannot see that "
    "and returns the permit too early. To work by hand, give neither CMD nor --reboot. The "
    "maintenance then lasts until you run undrain, even if you run maintain with a command in "
    "between.\n\n"
    "The permit never expires, so after a failure, repeat the command or run undrain. The exit "
    "status is that of CMD, 124 after --wait-timeout, or 125 if raftctl fails.\n\n"
    "Only root can run maintain, but raftd's own user and the group in [admin] group may use "
    "--release.";

static int check_options(const struct invocation *inv, struct ctl_error *e)
{
    uint32_t given = inv->program_argv[0] != NULL;

    for (const enum option_id *o = inv->command->options; *o != OPT_END; o++) {
        given += inv->given[*o];
    }
    if (inv->program_argv[0] && strcmp(inv->program_argv[-1], "--") != 0) {
        return ctl_fail(
            e, -RD_EUSAGE,
            "unexpected argument '%s': put the options first, then --, then the command",
            inv->program_argv[0]);
    }
    if ((inv->given[OPT_RELEASE] || inv->given[OPT_CLEAN_UP]) && given > 1) {
        return ctl_fail(e, -RD_EUSAGE, "--%s takes no command and no other option",
                        inv->given[OPT_RELEASE] ? "release" : "clean-up");
    }
    if (inv->given[OPT_CHECK] && !inv->program_argv[0] && !inv->given[OPT_REBOOT]) {
        return ctl_fail(e, -RD_EUSAGE,
                        "--check needs a command or --reboot, because undrain runs no check");
    }
    if (inv->given[OPT_CHECK] &&
        !utf8_is_valid(inv->text[OPT_CHECK], strlen(inv->text[OPT_CHECK]))) {
        return ctl_fail(e, -RD_EUSAGE, "--check is not UTF-8: put the script into a file");
    }
    return 0;
}

static int check_min_uptime_variable(struct ctl_error *e)
{
    const char *text = getenv(DRAIN_PROOF_VARIABLE); /* NOLINT(concurrency-mt-unsafe): one thread */

    return drain_min_uptime_ms()
               ? 0
               : ctl_fail(e, -RD_EUSAGE,
                          DRAIN_PROOF_VARIABLE
                          " is '%s': give a duration from 1ms to %ds, or unset it",
                          text, DEPARTURE_PROOF_MS / 1000);
}

/* Fails if the program `name` cannot be run. Does nothing if `name` is NULL. */
static int check_program_is_runnable(const char *name, struct ctl_error *e)
{
    const int error = name ? spawn_find_program(name) : 0;

    if (error) {
        (void)ctl_fail(e, -error, "cannot run %s: %s", name, err_text(-error));
        e->exit_status = spawn_errno_to_exit_status(error);
        e->hides_code = true;
    }
    return -error;
}

/* Returns true if ssh listens on the socket, so that raftd runs on another machine. */
static bool is_forwarded_by_ssh(const char *socket_path)
{
    struct client *client = NULL;
    char path[32], name[32] = "";

    if (client_open(socket_path, ctl_deadline_in(CONNECT_MS), &client, &(struct ctl_error){0})) {
        return false;
    }
    (void)snprintf(path, sizeof path, "/proc/%d/comm", (int)client_peer(client).pid);
    client_close(&client);
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    const bool is_ssh = fd >= 0 && read(fd, name, sizeof name - 1) > 0 && !strcmp(name, "ssh\n");

    fd_close(fd);
    return is_ssh;
}

static int check_raftd_is_local(const struct ctl *ctl, const struct invocation *inv,
                                struct ctl_error *e)
{
    if (inv->given[OPT_RELEASE] || inv->given[OPT_CLEAN_UP] ||
        !is_forwarded_by_ssh(ctl->socket_path)) {
        return 0;
    }
    return ctl_fail(e, -RD_EINVALID,
                    "the socket %s is forwarded by ssh, so the work would be done on this machine, "
                    "and not on the member. Run raftctl maintain on the member itself",
                    ctl->socket_path);
}

int usage_check(const struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    int code = check_options(inv, e);

    code = code ? code : check_raftd_is_local(ctl, inv, e);
    code = code ? code : check_min_uptime_variable(e);
    code = code ? code : check_program_is_runnable(inv->program_argv[0], e);
    return code ? code : check_program_is_runnable(inv->given[OPT_REBOOT] ? "systemctl" : NULL, e);
}
