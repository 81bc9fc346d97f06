#include "supervisor/unsupervised.h"

#include <string.h>

#include "client/command.h"
#include "client/output.h"

/* The program would only ask a daemon for the work, which then outlasts the claim. */
static void warn_of_remote_control(const struct invocation *inv)
{
    static const struct {
        const char *program, *safe_way;
    } remotes[] = {
        {"systemctl", "Name the unit"},
        {"docker", "Run the container with Podman in a unit, with --cgroups=split, and name that"},
        {"podman", "Run it in a unit, with --cgroups=split, and name that"}};
    char *const *argv = inv->rest;
    const bool is_shell = argv[0] && argv[1] && argv[2] && strcmp(argv[1], "-c") == 0;

    for (size_t i = 0; argv[0] && i < sizeof remotes / sizeof remotes[0]; i++) {
        const char *name = remotes[i].program, *found = is_shell ? strstr(argv[2], name) : NULL;

        /* NOLINTNEXTLINE(concurrency-mt-unsafe): that of string.h keeps nothing */
        if (strcmp(basename(argv[0]), name) == 0 || (found && found[strlen(name)] == ' ')) {
            ctl_warn(
                inv->command->name,
                "raftctl cannot stop what %s starts, so two hosts may run it at once. %s with "
                "unit = in a file for raftd-lock@.service: see raftctl(1), SERVICES UNDER A LOCK",
                name, remotes[i].safe_way);
        }
    }
}

int unsupervised_check(const struct invocation *inv, struct ctl_error *e)
{
    (void)e;
    warn_of_remote_control(inv);
    return 0;
}
