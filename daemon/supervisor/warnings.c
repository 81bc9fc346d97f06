#include "supervisor/warnings.h"

#include <inttypes.h>
#include <poll.h>
#include <string.h>

#include "base/minmax.h"
#include "base/shell.h"
#include "base/typed.h"
#include "base/units.h"
#include "client/answer.h"
#include "client/call.h"
#include "client/client.h"
#include "client/output.h"
#include "supervisor/lockfile/lock_file.h"
#include "supervisor/lockfile/script_lint.h"
#include "supervisor/lockfile/script_warnings.h"
#include "supervisor/process/subprocess.h"
#include "supervisor/units/drop_in.h"
#include "supervisor/uplink.h"

enum { ASK_MS = 1500, START_MS = 5000 };

/* Adds a warning if this host has more gates of the lock than the file has units. Only the numbers
 * are compared, because the file may name a unit by an alias. */
static void warn_of_old_gates(struct invocation *inv)
{
    struct buf warning = BUF_INIT;

    if (!inv->given[OPT_LOCK_FILE]) {
        return;
    }
    buf_printf(&warning,
               "a unit that is no longer in the file cannot start. When no host has it in its "
               "file, run raftctl lock %s --free-units. This lock has: ",
               shell_quote_word(inv->args[0]).text);
    if (drop_in_list_gates(inv->args[0], !inv->units.count, &warning) > inv->units.count) {
        lock_file_warn(inv, OPT_LOCK_FILE, 0, buf_str(&warning));
    }
    buf_done(&warning);
}

/* Appends a warning if the option's value is suspicious. A script is checked as shell code, and any
 * other value of the file for a placeholder, because no shell expands it. */
static void check_option_value(const struct invocation *inv, enum option_id id, bool is_for_systemd,
                               struct buf *warning)
{
    const struct script_use use = {ctl_options[id].script_kind == SCRIPT_WITH_ARGUMENTS,
                                   is_for_systemd};

    if (ctl_options[id].script_kind && inv->given[id]) {
        script_append_first_warning(inv->text[id], &use, warning);
    } else if (inv->file_line[id] && inv->text[id]) {
        typed_warn_of_placeholder(inv->text[id], warning);
    }
}

void warnings_find(struct invocation *inv, bool is_for_systemd)
{
    for (enum option_id id = 0; id < OPT_COUNT; id++) {
        struct buf warning = BUF_INIT;

        check_option_value(inv, id, is_for_systemd, &warning);
        if (warning.size) {
            lock_file_warn(inv, id, inv->file_line[id], buf_str(&warning));
        }
        buf_done(&warning);
    }
    if (inv->given[OPT_ATTACH]) {
        script_lint_attach(inv);
    }
    warn_of_old_gates(inv);
    if (inv->file_line[OPT_WAIT_TIMEOUT] && !inv->program_argv[0]) {
        lock_file_warn(inv, OPT_WAIT_TIMEOUT, inv->file_line[OPT_WAIT_TIMEOUT],
                       "a standby exits after this time. Delete the line. The limit for a check "
                       "is check-timeout");
    }
}

static void warn_of_bad_preferred_member(struct invocation *inv, const json_t *members)
{
    static struct ctl_error ignored; /* the value was checked */
    struct admin_request wanted = {0};
    struct buf list = BUF_INIT, warning = BUF_INIT;
    uint32_t found = 0;

    (void)uplink_fill_preferred_member(inv, &wanted, &ignored);
    ANSWER_FOREACH (member, members) {
        const uint64_t id = answer_number(member, "id", 0);

        found += id == wanted.member_id ||
                 answer_text_equals(member, "name", wanted.text_argument) ||
                 units_names_address_or_host(wanted.text_argument,
                                             answer_text_or_dash(member, "address"));
        buf_printf(&list, "%s%s (id %" PRIu64 ")", list.size ? ", " : "",
                   answer_text_or_dash(member, "name"), id);
    }
    if (found != 1) {
        buf_printf(&warning, "%s '%s', so it has no effect. Name one of: %s",
                   found ? "several members have the name" : "no member has the name or id",
                   inv->text[OPT_PREFER], buf_str(&list));
        lock_file_warn(inv, OPT_PREFER, inv->file_line[OPT_PREFER], buf_str(&warning));
    }
    buf_done(&list);
    buf_done(&warning);
}

bool warnings_check_prefer_option(const struct ctl *ctl, struct invocation *inv)
{
    static struct ctl_error ignored; /* too large for the stack */
    struct ctl own = *ctl;

    if (!inv->given[OPT_PREFER]) {
        return true;
    }
    own.client = NULL;
    own.timeout_ms = min_u64(own.timeout_ms, ASK_MS);
    json_t *answer = command_request_by_name(&own, "members", (struct admin_request){0}, &ignored);
    const json_t *members = json_object_get(answer, "members");
    const bool is_known = json_array_size(members) > 0;
    if (is_known) {
        warn_of_bad_preferred_member(inv, members);
    }
    json_decref(answer);
    client_close(&own.client);
    return is_known;
}

void warnings_print(const struct invocation *inv)
{
    for (uint32_t i = 0; i < inv->warnings_count; i++) {
        ctl_warn(inv->command->name, "warning: %s", inv->warnings[i]);
    }
}

static void find_and_warn(void *inv)
{
    warnings_find(inv, false);
    warnings_print(inv);
}

void warnings_print_at_start(const struct invocation *inv)
{
    struct invocation own = *inv;
    bool has_script = false;
    struct subprocess finder;

    for (enum option_id id = 0; id < OPT_COUNT; id++) {
        has_script |= ctl_options[id].script_kind && inv->given[id];
    }
    if (!has_script) {
        find_and_warn(&own);
    } else if (subprocess_start(&finder, find_and_warn, &own) == 0) {
        (void)poll(&(struct pollfd){.fd = finder.socket, .events = POLLIN}, 1, START_MS);
        subprocess_kill_and_reap(&finder);
    }
}
