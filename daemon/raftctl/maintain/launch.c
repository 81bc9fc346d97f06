#include "raftctl/maintain/launch.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/accounts.h"
#include "base/fd.h"
#include "base/mem.h"
#include "base/utf8.h"
#include "client/answer.h"
#include "raftctl/maintain/host.h"

#define DELETED " (deleted)"
#define SYSTEMD_PATH "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

static json_t *raw_json_string(const char *text, size_t size)
{
    return json_stringn_nocheck(size ? text : "", size);
}

static json_t *split_to_json_array(const char *text, size_t size, char separator)
{
    json_t *parts = json_array();

    for (const char *end = text + size, *stop; text < end; text = stop + 1) {
        stop = memchr(text, separator, (size_t)(end - text));
        stop = stop ? stop : end;
        (void)json_array_append_new(parts, raw_json_string(text, (size_t)(stop - text)));
    }
    return parts;
}

/* Stores NAME=VALUE in the object. Any other text is ignored. */
static void store_assignment(json_t *object, const char *text)
{
    struct buf name = BUF_INIT;

    buf_put(&name, text, strcspn(text, "= \t"));
    text += name.size + strspn(text + name.size, " \t");
    if (name.size && *text == '=') {
        (void)json_object_set_new_nocheck(object, buf_str(&name),
                                          raw_json_string(text + 1, strlen(text + 1)));
    }
    buf_done(&name);
}

/* ---- Running processes ---- */

/* Returns the NUL-separated strings of /proc/PID/NAME as a JSON array, which is empty if the file
 * cannot be read. */
static json_t *read_proc_strings(pid_t pid, const char *name)
{
    struct buf text = BUF_INIT;
    char block[4096];

    (void)snprintf(block, sizeof block, "/proc/%d/%s", pid, name);
    const int fd = open(block, O_RDONLY | O_CLOEXEC);
    for (ssize_t size; (size = read(fd, block, sizeof block)) > 0;) {
        buf_put(&text, block, (size_t)size);
    }
    fd_close(fd);
    json_t *words = split_to_json_array(buf_str(&text), text.size, 0);
    buf_done(&text);
    return words;
}

static json_t *environment_of_process(pid_t pid)
{
    json_t *environment = json_object(), *variables = read_proc_strings(pid, "environ");

    ANSWER_FOREACH (variable, variables) {
        store_assignment(environment, json_string_value(variable));
    }
    json_decref(variables);
    return environment;
}

bool launch_changes_env_variable(const struct launch_spec *launch, const char *variable)
{
    json_t *running = environment_of_process(launch->pid);
    const char *before = answer_text(running, variable),
               *after = answer_text(launch->environment, variable);
    const bool differs =
        json_object_size(running) && strcmp(before ? before : "", after ? after : "") != 0;

    json_decref(running);
    return differs;
}

/* Sets `path` to the program's file. Returns true if the process runs an earlier file of that
 * name. */
static bool read_executable_path(pid_t pid, char path[PATH_MAX])
{
    char link[64];

    (void)snprintf(link, sizeof link, "/proc/%d/exe", pid);
    const ssize_t size = readlink(link, path, PATH_MAX - 1);
    const ssize_t kept = size - (ssize_t)strlen(DELETED);
    const bool is_outdated = kept > 0 && memcmp(path + kept, DELETED, strlen(DELETED)) == 0;

    path[is_outdated ? kept : size > 0 ? size : 0] = 0;
    return is_outdated;
}

bool launch_binary_was_replaced(pid_t pid)
{
    char path[PATH_MAX];

    return read_executable_path(pid, path);
}

/* ---- The list ---- */

static void launch_done(struct launch_spec *launch)
{
    mem_free(launch->systemd_unit);
    mem_free(launch->program);
    mem_free(launch->working_dir);
    mem_free(launch->groups);
    buf_done(&launch->unit_error);
    json_decref(launch->arguments);
    json_decref(launch->environment);
}

/* Adds the launch to the list, which takes ownership. The launch is freed instead if it has no
 * command line, or if this process cannot become its user. */
static void add_launch(struct launch_spec_list *l, struct launch_spec *launch)
{
    if (json_array_size(launch->arguments) && (geteuid() == 0 || geteuid() == launch->user)) {
        l->items = mem_grow(l->items, l->count, &l->capacity, sizeof *l->items);
        l->items[l->count++] = *launch;
    } else {
        launch_done(launch);
    }
}

void launches_done(struct launch_spec_list *l)
{
    for (uint32_t i = 0; i < l->count; i++) {
        launch_done(&l->items[i]);
    }
    mem_free(l->items);
    *l = (struct launch_spec_list){0};
}

static bool has_base_name(const char *path, const char *name)
{
    const char *slash = strrchr(path, '/');

    return strcmp(slash ? slash + 1 : path, name) == 0;
}

bool launch_has_program_name(const struct launch_spec *launch, const char *name)
{
    return has_base_name(launch->program, name);
}

void launches_add_process(struct launch_spec_list *l, pid_t pid, uid_t user, gid_t group)
{
    struct launch_spec launch = {.pid = pid, .user = user, .group = group};
    struct account account;
    char path[PATH_MAX];

    for (uint32_t i = 0; i < l->count; i++) {
        if (l->items[i].pid == pid) {
            return;
        }
    }
    (void)read_executable_path(pid, path);
    launch.program = mem_strdup(path);
    (void)snprintf(path, sizeof path, "/proc/%d/cwd", pid);
    launch.working_dir = mem_strdup(path);
    launch.arguments = read_proc_strings(pid, "cmdline");
    launch.environment = environment_of_process(pid);
    if (accounts_find_user(NULL, user, &account) == 0) {
        launch.groups = accounts_list_user_groups(&account, &launch.groups_count);
    }
    add_launch(l, &launch);
}

/* ---- The environment of a unit ---- */

/* Appends one word without its quotes and backslashes, up to an unquoted character of `ends`.
 * Blanks around the value of an assignment are dropped. As in systemd, a quote within an unquoted
 * value is an ordinary character. Returns the rest of the text. */
static const char *unquote(const char *at, const char *ends, struct buf *out)
{
    size_t size = 0; /* without trailing blanks */
    char quote = 0;
    bool is_value = false, is_unquoted_value = false;

    for (; *at && (quote || !strchr(ends, *at)); at++) {
        const bool is_blank = !quote && strchr(" \t\r", *at);

        if (quote ? *at == quote : !is_unquoted_value && strchr("\"'", *at)) {
            quote = (char)(quote ? 0 : *at);
        } else if (*at == '\\' && at[1] && quote != '\'') {
            at++;
            buf_put(out, at, *at != '\n');
        } else if (!is_blank || (size && out->data[size - 1] != '=')) {
            buf_put_u8(out, (uint8_t)*at);
            is_unquoted_value |= is_value && !quote && !is_blank;
            is_value |= *at == '=';
        }
        size = is_blank ? size : out->size;
    }
    out->size = size;
    return at;
}

/* Stores all NAME=VALUE assignments of `text` in `environment`. `separators` is a blank for
 * Environment=, and a newline for a file. */
static void store_all_assignments(json_t *environment, const char *text, const char *separators)
{
    struct buf word = BUF_INIT;

    while (*(text += strspn(text, " \t\r\n"))) {
        word.size = 0;
        text = strchr("#;", *text) ? strchrnul(text, '\n') : unquote(text, separators, &word);
        store_assignment(environment, buf_str(&word));
    }
    buf_done(&word);
}

static bool are_variables_utf8(json_t *variables)
{
    const char *name;
    json_t *value;

    json_object_foreach(variables, name, value)
    {
        if (!utf8_is_valid(name, strlen(name)) ||
            !utf8_is_valid(json_string_value(value), json_string_length(value))) {
            return false;
        }
    }
    return true;
}

/* Adds the variables of one EnvironmentFile=, whose wildcards the shell expands. systemd skips an
 * optional file that it cannot load, and does not start a unit that requires such a file. */
static void load_environment_file(struct launch_spec *launch, const json_t *file, uint64_t limit_ms)
{
    static const char script[] =
        "IFS=; s=0; for file in $0; do cat \"$file\" || s=1; echo; done 2>/dev/null; exit $s";
    const char *pattern = answer_text(file, "pattern");
    json_t *variables = json_object();
    struct buf text = BUF_INIT;
    const int code =
        host_capture_output((const char *[]){"sh", "-c", script, pattern, NULL}, limit_ms, &text);

    store_all_assignments(variables, buf_str(&text), "\n");
    const bool is_text = are_variables_utf8(variables);
    if (is_text) {
        (void)json_object_update(launch->environment, variables);
    }
    if ((code || !is_text) && !answer_is_true(file, "is_optional") && !launch->unit_error.size) {
        buf_printf(&launch->unit_error, "its EnvironmentFile=%s %s. Correct the file or the unit",
                   pattern, code ? "is missing or cannot be read" : "is not UTF-8");
    }
    json_decref(variables);
    buf_done(&text);
}

/* Builds the environment with which systemd would start the unit. As in systemd, the environment
 * files override Environment=, which overrides the manager's variables. */
static void build_unit_environment(const json_t *unit, struct launch_spec *launch,
                                   uint64_t limit_ms)
{
    struct buf text = BUF_INIT;

    launch->environment = json_pack("{s:s}", "PATH", SYSTEMD_PATH);
    if (host_capture_output((const char *[]){"systemctl", "show-environment", NULL}, limit_ms,
                            &text) == 0) {
        store_all_assignments(launch->environment, buf_str(&text), "\n");
    }
    store_all_assignments(launch->environment, answer_text_or_dash(unit, "Environment"), " ");
    ANSWER_FOREACH (file, json_object_get(unit, "files")) {
        load_environment_file(launch, file, limit_ms);
    }
    buf_done(&text);
}

/* ---- Units. Each is an object with the properties that `systemctl show` prints ---- */

static const char *unit_property(const json_t *unit, const char *name)
{
    return answer_text(unit, name) ? answer_text(unit, name) : "";
}

/* Sets `out` to the text between `before` and `after`, or to "" if either is missing, and returns
 * it. */
static const char *text_between(const char *text, const char *before, const char *after,
                                struct buf *out)
{
    const char *begin = strstr(text, before);
    const char *end = begin ? strstr(begin + strlen(before), after) : NULL;

    out->size = 0;
    if (end) {
        buf_put(out, begin + strlen(before), (size_t)(end - begin) - strlen(before));
    }
    return buf_str(out);
}

/* Returns the arguments of a unit's command line as a JSON array, or NULL if they cannot be
 * determined. systemctl prints the line without quotes and with unexpanded variables. The running
 * process has the exact arguments, unless the unit has been edited since. In that case, only a line
 * without a variable and without a nested command can be split safely. */
static json_t *unit_command_arguments(const char *line, pid_t pid)
{
    json_t *running = read_proc_strings(pid, "cmdline");
    struct buf joined = BUF_INIT;

    ANSWER_FOREACH (word, running) {
        buf_printf(&joined, "%s%s", joined.size ? " " : "", json_string_value(word));
    }
    const bool is_current = strchr(line, '$') || strcmp(buf_str(&joined), line) == 0;
    buf_done(&joined);
    if (is_current) {
        return running;
    }
    json_decref(running);
    return strstr(line, " -- ") ? NULL : split_to_json_array(line, strlen(line), ' ');
}

static bool is_number(const char *text)
{
    return !text[strspn(text, "0123456789")];
}

static bool resolve_group_id(const char *word, gid_t *out)
{
    struct account account = {.gid = (gid_t)strtoul(word, NULL, 10)};
    const bool is_found = is_number(word) || accounts_find_group(word, 0, &account) == 0;

    *out = account.gid;
    return is_found;
}

/* Sets the user and the groups of the launch from the unit's properties. Returns false if the user
 * or one of the groups is unknown. */
static bool resolve_unit_account(const json_t *unit, struct launch_spec *launch)
{
    const char *user = unit_property(unit, "User"), *group = unit_property(unit, "Group"),
               *others = unit_property(unit, "SupplementaryGroups");
    struct account account;

    if (accounts_find_user(is_number(user) ? NULL : user, (uid_t)strtoul(user, NULL, 10),
                           &account) ||
        (*group && !resolve_group_id(group, &account.gid))) {
        return false;
    }
    json_t *names = split_to_json_array(others, strlen(others), ' ');
    bool is_known = true;

    launch->user = account.uid;
    launch->group = account.gid;
    launch->groups = accounts_list_user_groups(&account, &launch->groups_count);
    launch->groups = mem_realloc(
        launch->groups, (launch->groups_count + json_array_size(names) + 1) * sizeof(gid_t));
    ANSWER_FOREACH (name, names) {
        is_known &=
            resolve_group_id(json_string_value(name), &launch->groups[launch->groups_count++]);
    }
    json_decref(names);
    return is_known;
}

/* Returns true if raftctl can run the unit's program as systemd would. A check with another root
 * directory or fewer capabilities than the unit could refuse by mistake. No check binds a port, so
 * the capability for port 53 makes no difference. */
static bool can_run_like_systemd(const json_t *unit)
{
    const char *capabilities = unit_property(unit, "AmbientCapabilities");

    return !*unit_property(unit, "RootDirectory") && !*unit_property(unit, "RootImage") &&
           (!*capabilities || strcmp(capabilities, "cap_net_bind_service") == 0);
}

static void add_unit(struct launch_spec_list *l, const json_t *unit, uint64_t limit_ms)
{
    const char *start = unit_property(unit, "ExecStartEx"),
               *state = unit_property(unit, "ActiveState"),
               *directory = strchr(unit_property(unit, "WorkingDirectory"), '/');
    struct buf part = BUF_INIT;
    struct launch_spec launch = {
        .program = mem_strdup(text_between(start, "path=", " ; argv[]=", &part)),
        .pid = (pid_t)strtol(unit_property(unit, "MainPID"), NULL, 10),
        .needs_daemon_reload = answer_text_equals(unit, "NeedDaemonReload", "yes")};
    const bool is_privileged = strstr(text_between(start, " ; flags=", ";", &part), "privileged") ||
                               strstr(buf_str(&part), "no-setuid");

    if ((launch_has_program_name(&launch, "raftd") ||
         launch_has_program_name(&launch, "raftctl")) &&
        strcmp(state, "inactive") != 0 && strcmp(state, "failed") != 0 &&
        can_run_like_systemd(unit) && (is_privileged || resolve_unit_account(unit, &launch))) {
        launch.systemd_unit = mem_strdup(unit_property(unit, "Id"));
        launch.working_dir = mem_strdup(directory ? directory : "/");
        launch.arguments =
            unit_command_arguments(text_between(start, "argv[]=", " ; flags=", &part), launch.pid);
        build_unit_environment(unit, &launch, limit_ms);
    }
    add_launch(l, &launch);
    buf_done(&part);
}

/* Stores one line of `systemctl show` in the unit's object. EnvironmentFiles= appears once for each
 * file, so those lines are collected in an array. */
static void parse_property_line(json_t *unit, const char *line)
{
    struct buf path = BUF_INIT;

    if (strstr(line, "EnvironmentFiles=") == line) {
        (void)text_between(line, "=", " (ignore_errors=", &path);
        (void)json_array_append_new(
            json_object_get(unit, "files"),
            json_pack("{s:o,s:b}", "pattern", raw_json_string(buf_str(&path), path.size),
                      "is_optional", strstr(line, " (ignore_errors=yes)") != NULL));
    } else {
        store_assignment(unit, line);
    }
    buf_done(&path);
}

bool launches_add_units(struct launch_spec_list *l, uint64_t limit_ms)
{
    static const char properties[] =
        "--property=Id,ActiveState,MainPID,NeedDaemonReload,ExecStartEx,Environment,"
        "EnvironmentFiles,WorkingDirectory,User,Group,SupplementaryGroups,AmbientCapabilities,"
        "RootDirectory,RootImage";
    struct buf text = BUF_INIT;
    const int code = host_capture_output(
        (const char *[]){"systemctl", "show", properties, "*.service", NULL}, limit_ms, &text);
    json_t *unit = json_pack("{s:[]}", "files");

    buf_put_str(&text, "\n\n"); /* an empty line ends each unit */
    json_t *lines = split_to_json_array(buf_str(&text), code ? 0 : text.size, '\n');
    ANSWER_FOREACH (line, lines) {
        if (json_string_length(line)) {
            parse_property_line(unit, json_string_value(line));
        } else {
            add_unit(l, unit, limit_ms);
            json_decref(unit);
            unit = json_pack("{s:[]}", "files");
        }
    }
    json_decref(unit);
    json_decref(lines);
    buf_done(&text);
    return code != -RD_ETIMEOUT;
}
