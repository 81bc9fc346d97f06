#include "raftctl/commands.h"

#include "raftctl/top/runs.h"
#include "supervisor/once.h"

/* Returns the usage error in a command line of `once`, or NULL if there is none. Options without a
 * command are an error, so that a command that was lost through an empty shell variable does not
 * appear to succeed. */
static const char *usage_error_of(const struct invocation *inv)
{
    const bool has_command = inv->rest[0] != NULL;
    const char *every = inv->text[OPT_EVERY];

    if (every && options_may_mean_months(every)) {
        return "the unit M of --every could mean minutes, or months as for systemd: write m or "
               "month";
    }
    if (inv->set[OPT_FORGET] && (has_command || !inv->args_count)) {
        return "--forget takes a NAME and no command";
    }
    if (has_command) {
        return inv->set[OPT_EVERY] ? NULL : "--every D is missing";
    }
    for (const enum option_id *o = inv->command->options; *o != OPT_END; o++) {
        if (inv->set[*o] && *o != OPT_FORGET) {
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
        e->status = inv->command->usage_status;
        return e->code;
    }
    return inv->rest[0] ? once_run(ctl, inv, e) : runs_show(ctl, inv, e);
}
