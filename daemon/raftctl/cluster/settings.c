#include "raftctl/cluster/commands.h"

#include <stdio.h>
#include <string.h>

#include "base/log.h"
#include "client/answer.h"
#include "client/call.h"
#include "client/error.h"
#include "client/node_config.h"
#include "client/output.h"
#include "client/terminal.h"
#include "client/wait.h"
#include "raftctl/cluster/changes.h"
#include "raftctl/cluster/site_warning.h"

enum { HELLO_MS = 1000, POLL_MS = 50 };

int fill_log_level(const struct invocation *inv, struct admin_request *req, struct ctl_error *e)
{
    enum log_level level;

    if (!log_level_by_name(inv->args[0], &level)) {
        return ctl_fail(e, -RD_EUSAGE, "'%s' is not one of: error, warning, notice, info, debug",
                        inv->args[0]);
    }
    (void)snprintf(req->text_argument, sizeof req->text_argument, "%s", log_level_name(level));
    return 0;
}

void render_log_level(const struct command_result *r, struct buf *out)
{
    enum log_level level = LOG_INFO;

    (void)out;
    (void)log_level_by_name(r->inv->args[0], &level);
    ctl_note(r->ctl, "this node logs at %s until it restarts", log_level_name(level));
}

void render_prepared_shutdown(const struct command_result *r, struct buf *out)
{
    (void)out;
    ctl_note(r->ctl, "no standby starts on this host until raftd restarts");
}

/* Appends a line with `title` and the comma-separated names in `keys`, or nothing if `keys` is
 * empty. */
static void put_setting_names(struct buf *out, const char *title, const json_t *keys)
{
    for (size_t i = 0; i < json_array_size(keys); i++) {
        const char *key = json_string_value(json_array_get(keys, i));
        buf_put_str(out, i ? ", " : title);
        terminal_put_safe(out, key ? key : "-");
    }
    if (json_array_size(keys)) {
        buf_put_u8(out, '\n');
    }
}

void render_reload(const struct command_result *r, struct buf *out)
{
    const json_t *changed = json_object_get(r->answer, "changed");
    const json_t *waiting = json_object_get(r->answer, "needs_restart");

    put_setting_names(out, "changed: ", changed);
    put_setting_names(out, "needs a restart: ", waiting);
    if (json_array_size(changed) == 0) {
        ctl_note(r->ctl, "the configuration is read: %s",
                 json_array_size(waiting) ? "nothing of it can change while raftd runs"
                                          : "nothing has changed");
    }
}

struct settings_awaiting_restart {
    const json_t *names; /* as SECTION.KEY */
    bool restricts_access;
};

static void flag_if_restricts_access(void *pending_keys, const struct config_option_info *info)
{
    struct settings_awaiting_restart *pending = pending_keys;
    char name[sizeof info->env_variable];

    (void)snprintf(name, sizeof name, "%s.%s", info->section, info->key);
    ANSWER_FOREACH (each, pending->names) {
        pending->restricts_access |= info->restricts_access && json_is_string(each) &&
                                     strcmp(json_string_value(each), name) == 0;
    }
}

/* Returns the exit status of `reload`: 1 if a changed setting that restricts access needs a
 * restart. `systemctl reload` shows only the exit status, so a port would otherwise stay open
 * unnoticed. */
int exit_status_of_reload(const json_t *answer, struct ctl_error *e)
{
    struct settings_awaiting_restart pending = {json_object_get(answer, "needs_restart"), false};

    (void)e;
    config_each_option(flag_if_restricts_access, &pending);
    return pending.restricts_access;
}

/* Returns true if raftd has not received this member's hello yet, which has its settings. */
static bool is_member_hello_pending(const json_t *status, uint64_t id)
{
    bool is_heard = false;

    ANSWER_FOREACH (m, json_object_get(status, "members")) {
        is_heard = is_heard || (answer_number(m, "id", 0) == id && answer_text(m, "version"));
    }
    return status && !is_heard;
}

/* Prints raftd's warnings about settings that differ between the members. It first waits briefly
 * for the new member's hello, because a follower connects to that member only after the change. */
void warn_of_different_settings(struct ctl *ctl, const struct invocation *inv, const json_t *answer)
{
    const uint64_t id = answer_number(answer, "added", answer_number(answer, "id", 0));
    const mono_ms until = ctl_deadline_in(HELLO_MS);
    struct ctl_error ignored;
    json_t *status = NULL;

    do {
        json_decref(status);
        status = command_request_by_name(ctl, "status", (struct admin_request){0}, &ignored);
    } while (is_member_hello_pending(status, id) && wait_before_retry(until, POLL_MS));
    ANSWER_FOREACH (text, json_object_get(json_object_get(status, "health"), "differences")) {
        if (json_is_string(text)) {
            command_warn_if_new(ctl, inv->command, json_string_value(text));
        }
    }
    json_decref(status);
}

void warn_about_new_member(struct ctl *ctl, const struct invocation *inv, const json_t *answer)
{
    warn_if_member_silent(ctl, inv, answer);
    warn_of_different_settings(ctl, inv, answer);
    warn_if_site_holds_quorum(ctl, inv, answer);
}
