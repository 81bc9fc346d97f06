#include "supervisor/dry_run.h"

#include <string.h>

#include "base/minmax.h"
#include "client/answer.h"
#include "client/call.h"
#include "client/client.h"
#include "client/lock_name.h"
#include "client/output.h"
#include "supervisor/lockfile/lock_file.h"
#include "supervisor/lockfile/script_text.h"
#include "supervisor/warnings.h"

enum { ASK_MS = 1500 };

/* Asks raftd for the lock's holder. Returns the answer, which the caller owns, or NULL if the lock
 * is free or raftd has not answered. */
static json_t *ask_for_holder(const struct ctl *ctl, const struct invocation *inv,
                              const struct candidate_facts *lock)
{
    static struct ctl_error ignored; /* too large for the stack */
    struct admin_request request = {.status_record_flags = lock->status_record_flags};
    struct ctl own = *ctl;

    own.client = NULL;
    own.quiet = true;
    own.timeout_ms = min_u64(own.timeout_ms, ASK_MS);
    (void)lock_name_parse(inv->args[0], &request.key, &ignored); /* validated earlier */
    uplink_fill_setup(lock, &request);
    json_t *holder = command_request_by_name(&own, "holder", request, &ignored);
    admin_request_done(&request);
    client_close(&own.client);
    return holder;
}

void dry_run_compare_with_holder(const struct ctl *ctl, struct invocation *inv,
                                 const struct candidate_facts *lock)
{
    const enum option_id blamed = inv->given[OPT_LOCK_FILE] ? OPT_LOCK_FILE : OPT_DRY_RUN;
    json_t *holder = ask_for_holder(ctl, inv, lock);
    struct buf warning = BUF_INIT;

    if (answer_is_true(holder, "differs")) {
        uplink_append_setup_warning(holder, &warning);
        lock_file_warn(inv, blamed, 0, buf_str(&warning));
    }
    buf_done(&warning);
    json_decref(holder);
}

static json_t *json_of_names(const char *list)
{
    json_t *names = json_array();

    for (size_t size; (size = strcspn(list, " ")); list += size + (list[size] == ' ')) {
        (void)json_array_append_new(names, json_stringn(list, size));
    }
    return names;
}

/* Returns a new JSON object with the name, value and line of one key of the lock file. A script is
 * shown as the shell gets it. */
static json_t *json_of_key(enum option_id id, const char *text, uint32_t line)
{
    static struct ctl_error printable; /* too large for the stack */
    struct buf value = BUF_INIT;

    if (ctl_options[id].script_kind) {
        (void)script_put_command(text, ctl_options[id].script_kind == SCRIPT_WITH_ARGUMENTS,
                                 &value);
    } else {
        buf_put_str(&value, text);
    }
    (void)ctl_fail(&printable, 0, "%s", buf_str(&value));
    buf_done(&value);
    return json_pack("{ssssso?}", "key", ctl_options[id].name, "value", printable.message, "line",
                     line ? json_integer(line) : NULL);
}

static json_t *json_of_keys(struct invocation *inv)
{
    json_t *keys = json_array();

    for (enum option_id id = 0; id < OPT_COUNT; id++) {
        const struct option_values *values = options_value_list(inv, id);
        const char *text;

        for (uint32_t i = 0; ctl_options[id].reload_mode && (text = options_value_at(inv, id, i));
             i++) {
            (void)json_array_append_new(
                keys, json_of_key(id, text, values ? values->file_line[i] : inv->file_line[id]));
        }
        if (ctl_options[id].reload_mode && inv->text[id] && !inv->given[id]) {
            (void)json_array_append_new(keys, json_of_key(id, "no", inv->file_line[id]));
        }
    }
    return keys;
}

static void print_keys(const char *path, const json_t *keys)
{
    struct buf text = BUF_INIT;

    buf_printf(&text, "%s is read as:\n", path);
    ANSWER_FOREACH (key, keys) {
        const unsigned line = (unsigned)answer_number(key, "line", 0);

        if (line) {
            buf_printf(&text, "  line %-3u ", line);
        } else {
            buf_put_str(&text, "  option   ");
        }
        buf_printf(&text, "%s = %s\n", answer_text(key, "key"), answer_text(key, "value"));
    }
    ctl_print_stderr(&text);
}

static int print_json(const struct invocation *inv, json_t *keys, const char *companions,
                      struct ctl_error *e)
{
    json_t *warnings = json_array();

    for (uint32_t i = 0; i < inv->warnings_count; i++) {
        (void)json_array_append_new(warnings, json_string(inv->warnings[i]));
    }
    return ctl_print_json(json_pack("{sbsisiso*sOso}", "valid", 1, "addresses",
                                    (int)inv->addresses.count, "units", (int)inv->units.count,
                                    "companions", companions[0] ? json_of_names(companions) : NULL,
                                    "keys", keys, "warnings", warnings),
                          e);
}

static int print_result(const struct invocation *inv, const char *companions, struct ctl_error *e)
{
    const uint32_t addresses = inv->addresses.count, units = inv->units.count;
    struct buf text = BUF_INIT;

    buf_printf(&text, "%s is valid",
               inv->given[OPT_LOCK_FILE] ? inv->text[OPT_LOCK_FILE] : "the command line");
    if (inv->warnings_count) {
        buf_printf(&text, ", but may not work as it is written (%u warning%s)", inv->warnings_count,
                   inv->warnings_count == 1 ? "" : "s");
    }
    buf_printf(&text, ": %u address%s, %u unit%s\n", addresses, addresses == 1 ? "" : "es", units,
               units == 1 ? "" : "s");
    if (companions[0]) {
        buf_printf(&text, "These units also run only on the holder: %s\n", companions);
    }
    return ctl_print_and_free(&text, e);
}

int dry_run_report(const struct ctl *ctl, struct invocation *inv, const char *companions,
                   struct ctl_error *e)
{
    json_t *keys = json_of_keys(inv);

    if (inv->given[OPT_LOCK_FILE] && !ctl->prints_json && !ctl->quiet) {
        print_keys(inv->text[OPT_LOCK_FILE], keys);
    }
    if (!warnings_check_prefer_option(ctl, inv)) {
        ctl_note(ctl, "prefer = %s is not checked, because raftd at %s has not named its members",
                 inv->text[OPT_PREFER], ctl->socket_path);
    }
    warnings_print(inv);
    const int code =
        ctl->prints_json ? print_json(inv, keys, companions, e) : print_result(inv, companions, e);
    json_decref(keys);
    return code;
}
