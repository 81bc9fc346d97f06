#include "raftctl/commands.h"

#include "raftctl/top/runs.h"
#include "supervisor/once.h"

/* Returns the usage error in a command line of `once`, or NULL if there is none. Options without a
 * command are an error, so that a command that was lost through an empty shell variable does not
 * appear to succeed. */
static const char *usage_error_of(const struct invocation *inv)
{
    const bool has_command = inv->program_argv[0] != NULL;
    const char *every = inv->text[OPT_EVERY];

    if (every && options_unit_may_be_months(every)) {
        return "the unit M of --every could mean minutes, or months as for systemd: write m or "
               "month";
    }
    if (inv->given[OPT_FORGET] && (has_command || !inv->args_count)) {
        return "--forget takes a NAME and no command";
    }
    if (has_command) {
        return inv->given[OPT_EVERY] ? NULL : "--every D is missing";
    }
    for (const enum option_id *o = inv->command->options; *o != OPT_END; o++) {
        if (inv->given[*o] && *o != OPT_FORGET) {
            return "the command is missing after --. To see the last run, give only NAME";
        }
    }
    return NULL;
}

int once_run_or_show(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    const char *mistake = usage_error_of(inv);

    if (mistake) {
        (void)ctl_fail(e, -RD_EUSAGE, "%s", mistake);
        e->exit_status = inv->command->usage_exit_status;
        return e->code;
    }
    return inv->program_argv[0] ? once_run(ctl, inv, e) : job_runs_show_or_forget(ctl, inv, e);
}
