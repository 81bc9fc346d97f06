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

static json_t *text_of(const char *text, size_t size)
{
    return json_stringn_nocheck(size ? text : "", size);
}

static json_t *split(const char *text, size_t size, char separator)
{
    json_t *parts = json_array();

    for (const char *end = text + size, *stop; text < end; text = stop + 1) {
        stop = memchr(text, separator, (size_t)(end - text));
        stop = stop ? stop : end;
        (void)json_array_append_new(parts, text_of(text, (size_t)(stop - text)));
    }
    return parts;
}

/* Stores NAME=VALUE in the object. Any other text is ignored. */
static void assign(json_t *object, const char *text)
{
    struct buf name = BUF_INIT;

    buf_put(&name, text, strcspn(text, "= \t"));
    text += name.size + strspn(text + name.size, " \t");
    if (name.size && *text == '=') {
        (void)json_object_set_new_nocheck(object, buf_str(&name),
                                          text_of(text + 1, strlen(text + 1)));
    }
    buf_done(&name);
}

/* ---- Running processes ---- */

/* Returns the NUL-separated strings of /proc/PID/NAME as a JSON array, which is empty if the file
 * cannot be read. */
static json_t *words_of_process(pid_t pid, const char *name)
{
    struct buf text = BUF_INIT;
    char block[4096];

    (void)snprintf(block, sizeof block, "/proc/%d/%s", pid, name);
    const int fd = open(block, O_RDONLY | O_CLOEXEC);
    for (ssize_t size; (size = read(fd, block, sizeof block)) > 0;) {
        buf_put(&text, block, (size_t)size);
    }
    fd_close(fd);
    json_t *words = split(buf_str(&text), text.size, 0);
    buf_done(&text);
    return words;
}

static json_t *environment_of_process(pid_t pid)
{
    json_t *environment = json_object(), *variables = words_of_process(pid, "environ");

    ANSWER_FOREACH (variable, variables) {
        assign(environment, json_string_value(variable));
    }
    json_decref(variables);
    return environment;
}

bool launch_changes_variable(const struct launch *launch, const char *variable)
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
static bool read_program(pid_t pid, char path[PATH_MAX])
{
    char link[64];

    (void)snprintf(link, sizeof link, "/proc/%d/exe", pid);
    const ssize_t size = readlink(link, path, PATH_MAX - 1);
    const ssize_t kept = size - (ssize_t)strlen(DELETED);
    const bool is_outdated = kept > 0 && memcmp(path + kept, DELETED, strlen(DELETED)) == 0;

    path[is_outdated ? kept : size > 0 ? size : 0] = 0;
    return is_outdated;
}

bool launch_is_outdated(pid_t pid)
{
    char path[PATH_MAX];

    return read_program(pid, path);
}

/* ---- The list ---- */

static void launch_done(struct launch *launch)
{
    mem_free(launch->unit);
    mem_free(launch->program);
    mem_free(launch->directory);
    mem_free(launch->groups);
    buf_done(&launch->mistake);
    json_decref(launch->arguments);
    json_decref(launch->environment);
}

/* Adds the launch to the list, which takes ownership. The launch is freed instead if it has no
 * command line, or if this process cannot become its user. */
static void add_launch(struct launches *l, struct launch *launch)
{
    if (json_array_size(launch->arguments) && (geteuid() == 0 || geteuid() == launch->user)) {
        l->all = mem_grow(l->all, l->count, &l->capacity, sizeof *l->all);
        l->all[l->count++] = *launch;
    } else {
        launch_done(launch);
    }
}

void launches_done(struct launches *l)
{
    for (uint32_t i = 0; i < l->count; i++) {
        launch_done(&l->all[i]);
    }
    mem_free(l->all);
    *l = (struct launches){0};
}

static bool is_named(const char *path, const char *name)
{
    const char *slash = strrchr(path, '/');

    return strcmp(slash ? slash + 1 : path, name) == 0;
}

bool launch_is_program(const struct launch *launch, const char *name)
{
    return is_named(launch->program, name);
}

void launches_add_process(struct launches *l, pid_t pid, uid_t user, gid_t group)
{
    struct launch launch = {.pid = pid, .user = user, .group = group};
    struct account account;
    char path[PATH_MAX];

    for (uint32_t i = 0; i < l->count; i++) {
        if (l->all[i].pid == pid) {
            return;
        }
    }
    (void)read_program(pid, path);
    launch.program = mem_strdup(path);
    (void)snprintf(path, sizeof path, "/proc/%d/cwd", pid);
    launch.directory = mem_strdup(path);
    launch.arguments = words_of_process(pid, "cmdline");
    launch.environment = environment_of_process(pid);
    if (accounts_user(NULL, user, &account) == 0) {
        launch.groups = accounts_groups_of(&account, &launch.groups_count);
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
static void assign_all(json_t *environment, const char *text, const char *separators)
{
    struct buf word = BUF_INIT;

    while (*(text += strspn(text, " \t\r\n"))) {
        word.size = 0;
        text = strchr("#;", *text) ? strchrnul(text, '\n') : unquote(text, separators, &word);
        assign(environment, buf_str(&word));
    }
    buf_done(&word);
}

static bool is_utf8(json_t *variables)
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
static void assign_file(struct launch *launch, const json_t *file, uint64_t limit_ms)
{
    static const char script[] =
        "IFS=; s=0; for file in $0; do cat \"$file\" || s=1; echo; done 2>/dev/null; exit $s";
    const char *pattern = answer_text(file, "pattern");
    json_t *variables = json_object();
    struct buf text = BUF_INIT;
    const int code =
        host_capture_output((const char *[]){"sh", "-c", script, pattern, NULL}, limit_ms, &text);

    assign_all(variables, buf_str(&text), "\n");
    const bool is_text = is_utf8(variables);
    if (is_text) {
        (void)json_object_update(launch->environment, variables);
    }
    if ((code || !is_text) && !answer_is_true(file, "is_optional") && !launch->mistake.size) {
        buf_printf(&launch->mistake, "its EnvironmentFile=%s %s. Correct the file or the unit",
                   pattern, code ? "is missing or cannot be read" : "is not UTF-8");
    }
    json_decref(variables);
    buf_done(&text);
}

/* Builds the environment with which systemd would start the unit. As in systemd, the environment
 * files override Environment=, which overrides the manager's variables. */
static void find_environment(const json_t *unit, struct launch *launch, uint64_t limit_ms)
{
    struct buf text = BUF_INIT;

    launch->environment = json_pack("{s:s}", "PATH", SYSTEMD_PATH);
    if (host_capture_output((const char *[]){"systemctl", "show-environment", NULL}, limit_ms,
                            &text) == 0) {
        assign_all(launch->environment, buf_str(&text), "\n");
    }
    assign_all(launch->environment, answer_or_dash(unit, "Environment"), " ");
    ANSWER_FOREACH (file, json_object_get(unit, "files")) {
        assign_file(launch, file, limit_ms);
    }
    buf_done(&text);
}

/* ---- Units. Each is an object with the properties that `systemctl show` prints ---- */

static const char *property(const json_t *unit, const char *name)
{
    return answer_text(unit, name) ? answer_text(unit, name) : "";
}

/* Sets `out` to the text between `before` and `after`, or to "" if either is missing, and returns
 * it. */
static const char *between(const char *text, const char *before, const char *after, struct buf *out)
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
static json_t *words_of_unit(const char *line, pid_t pid)
{
    json_t *running = words_of_process(pid, "cmdline");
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
    return strstr(line, " -- ") ? NULL : split(line, strlen(line), ' ');
}

static bool is_number(const char *text)
{
    return !text[strspn(text, "0123456789")];
}

static bool find_group(const char *word, gid_t *out)
{
    struct account account = {.group = (gid_t)strtoul(word, NULL, 10)};
    const bool is_found = is_number(word) || accounts_group(word, 0, &account) == 0;

    *out = account.group;
    return is_found;
}

/* Sets the user and the groups of the launch from the unit's properties. Returns false if the user
 * or one of the groups is unknown. */
static bool find_account(const json_t *unit, struct launch *launch)
{
    const char *user = property(unit, "User"), *group = property(unit, "Group"),
               *others = property(unit, "SupplementaryGroups");
    struct account account;

    if (accounts_user(is_number(user) ? NULL : user, (uid_t)strtoul(user, NULL, 10), &account) ||
        (*group && !find_group(group, &account.group))) {
        return false;
    }
    json_t *names = split(others, strlen(others), ' ');
    bool is_known = true;

    launch->user = account.user;
    launch->group = account.group;
    launch->groups = accounts_groups_of(&account, &launch->groups_count);
    launch->groups = mem_realloc(
        launch->groups, (launch->groups_count + json_array_size(names) + 1) * sizeof(gid_t));
    ANSWER_FOREACH (name, names) {
        is_known &= find_group(json_string_value(name), &launch->groups[launch->groups_count++]);
    }
    json_decref(names);
    return is_known;
}

/* Returns true if raftctl can run the unit's program as systemd would. A check with another root
 * directory or fewer capabilities than the unit could refuse by mistake. No check binds a port, so
 * the capability for port 53 makes no difference. */
static bool can_imitate(const json_t *unit)
{
    const char *capabilities = property(unit, "AmbientCapabilities");

    return !*property(unit, "RootDirectory") && !*property(unit, "RootImage") &&
           (!*capabilities || strcmp(capabilities, "cap_net_bind_service") == 0);
}

static void add_unit(struct launches *l, const json_t *unit, uint64_t limit_ms)
{
    const char *start = property(unit, "ExecStartEx"), *state = property(unit, "ActiveState"),
               *directory = strchr(property(unit, "WorkingDirectory"), '/');
    struct buf part = BUF_INIT;
    struct launch launch = {.program = mem_strdup(between(start, "path=", " ; argv[]=", &part)),
                            .pid = (pid_t)strtol(property(unit, "MainPID"), NULL, 10),
                            .needs_reload = answer_is(unit, "NeedDaemonReload", "yes")};
    const bool is_privileged = strstr(between(start, " ; flags=", ";", &part), "privileged") ||
                               strstr(buf_str(&part), "no-setuid");

    if ((launch_is_program(&launch, "raftd") || launch_is_program(&launch, "raftctl")) &&
        strcmp(state, "inactive") != 0 && strcmp(state, "failed") != 0 && can_imitate(unit) &&
        (is_privileged || find_account(unit, &launch))) {
        launch.unit = mem_strdup(property(unit, "Id"));
        launch.directory = mem_strdup(directory ? directory : "/");
        launch.arguments = words_of_unit(between(start, "argv[]=", " ; flags=", &part), launch.pid);
        find_environment(unit, &launch, limit_ms);
    }
    add_launch(l, &launch);
    buf_done(&part);
}

/* Stores one line of `systemctl show` in the unit's object. EnvironmentFiles= appears once for each
 * file, so those lines are collected in an array. */
static void read_property(json_t *unit, const char *line)
{
    struct buf path = BUF_INIT;

    if (strstr(line, "EnvironmentFiles=") == line) {
        (void)between(line, "=", " (ignore_errors=", &path);
        (void)json_array_append_new(json_object_get(unit, "files"),
                                    json_pack("{s:o,s:b}", "pattern",
                                              text_of(buf_str(&path), path.size), "is_optional",
                                              strstr(line, " (ignore_errors=yes)") != NULL));
    } else {
        assign(unit, line);
    }
    buf_done(&path);
}

bool launches_add_units(struct launches *l, uint64_t limit_ms)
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
    json_t *lines = split(buf_str(&text), code ? 0 : text.size, '\n');
    ANSWER_FOREACH (line, lines) {
        if (json_string_length(line)) {
            read_property(unit, json_string_value(line));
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
