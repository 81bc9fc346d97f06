#include "raftctl/maintain/start_check.h"

#include <grp.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/answer.h"
#include "client/client.h"
#include "client/terminal.h"
#include "raftctl/maintain/launch.h"
#include "supervisor/process/runner.h"
#include "supervisor/rules/supervisor.h"

/* ---- Running a program as its unit would ---- */

static const struct launch_spec
    *imitated; /* for adopt_unit_environment(), which gets no argument */

/* Switches the new child process to the directory, the user and the environment of the unit. The
 * program and its variables may belong to the unit's user, so they must not get root's
 * privileges. */
static void adopt_unit_environment(void)
{
    const char *name;
    json_t *value;

    (void)!chdir(imitated->working_dir);
    if (geteuid() == 0 && imitated->user != 0 &&
        (setgroups(imitated->groups_count, imitated->groups) || setgid(imitated->group) ||
         setuid(imitated->user))) {
        _exit(SUPERVISOR_FAILED);
    }
    (void)clearenv(); /* NOLINT(concurrency-mt-unsafe): one thread */
    json_object_foreach(imitated->environment, name, value)
    {
        (void)setenv(name, json_string_value(value), 1); /* NOLINT(concurrency-mt-unsafe) */
    }
}

/* Runs the launch's command line, with the options in `added` inserted after the argument at index
 * `place`. */
static struct runner run_with_options(const struct drain *d, const struct launch_spec *launch,
                                      size_t place, const char *const added[2], struct buf *output)
{
    const size_t count = json_array_size(launch->arguments);
    const char **argv = mem_zalloc((count + 3) * sizeof *argv), **next = argv;
    struct runner r;

    for (size_t i = 0; i < count; i++) {
        *next++ = json_string_value(json_array_get(launch->arguments, i));
        for (size_t k = 0; i == place && k < 2 && added[k]; k++) {
            *next++ = added[k];
        }
    }
    imitated = launch;
    runner_run(&r, &(struct runner_task){.argv = argv,
                                         .program = launch->program,
                                         .output = RUNNER_ONE_PIPE,
                                         .captured_output = output,
                                         .process_group_mode = RUNNER_NEW_SESSION,
                                         .on_child_started = adopt_unit_environment,
                                         .limit_ms = drain_request_timeout_ms(d)});
    imitated = NULL;
    mem_free((void *)argv);
    return r;
}

/* ---- The two programs. Each function appends the program's message if it refuses ---- */

static enum start_check_result classify_check_run(const struct runner *r, struct buf *message)
{
    if (r->result.status && !message->size) {
        runner_describe(r, message);
    }
    return r->result.status == 0                              ? START_ACCEPTED
           : r->result.has_timed_out || r->result.signal != 0 ? START_UNKNOWN
                                                              : START_REFUSED;
}

static enum start_check_result
run_raftd_config_check(const struct drain *d, const struct launch_spec *launch, struct buf *message)
{
    struct buf output = BUF_INIT;
    const struct runner r =
        run_with_options(d, launch, 0, (const char *[]){"--check-config", NULL}, &output);

    for (const char *line = buf_str(&output); r.result.status > 0 && *line;) {
        const size_t size = strcspn(line, "\n");

        buf_printf(message, "%s%.*s", message->size ? "; " : "", (int)size, line);
        line += size + (line[size] != 0);
    }
    buf_done(&output);
    return classify_check_run(&r, message);
}

/* Returns the index of raftctl's subcommand among the arguments if it is `lock` or `exec`, and
 * otherwise 0. */
static size_t find_subcommand_index(const struct launch_spec *launch)
{
    for (size_t i = 1; i < json_array_size(launch->arguments); i++) {
        const char *word = json_string_value(json_array_get(launch->arguments, i)),
                   *before = json_string_value(json_array_get(launch->arguments, i - 1));
        const bool is_value = strcmp(before, "-s") == 0 || strcmp(before, "--socket") == 0 ||
                              strcmp(before, "--timeout") == 0;

        if (word[0] != '-' && !is_value) {
            return strcmp(word, "exec") == 0 || strcmp(word, "lock") == 0 ? i : 0;
        }
    }
    return 0;
}

static enum start_check_result
run_raftctl_dry_run(const struct drain *d, const struct launch_spec *launch, struct buf *message)
{
    const size_t place = find_subcommand_index(launch);
    struct buf output = BUF_INIT;

    if (!place) {
        return START_ACCEPTED;
    }
    const struct runner r =
        run_with_options(d, launch, place, (const char *[]){"--dry-run", "--json"}, &output);
    const char *text = buf_str(&output), *object = *text == '{' ? text : strstr(text, "\n{");
    json_t *answer = object ? json_loads(object, JSON_DISABLE_EOF_CHECK, NULL) : NULL;
    const json_t *error = json_object_get(answer, "error");

    if (answer_text(error, "message")) {
        buf_put_str(message, answer_text(error, "message"));
    }
    json_decref(answer);
    buf_done(&output);
    return classify_check_run(&r, message);
}

/* ---- All programs ---- */

static enum start_check_result check_program_would_start(const struct drain *d,
                                                         const struct launch_spec *launch,
                                                         bool is_raftd, struct buf *why)
{
    const char *name = launch->systemd_unit ? launch->systemd_unit : "raftd";
    struct buf message = BUF_INIT;
    const enum start_check_result result =
        launch->unit_error.size
            ? START_REFUSED
            : (is_raftd ? run_raftd_config_check : run_raftctl_dry_run)(d, launch, &message);

    if (launch->unit_error.size) {
        terminal_printf(why, "systemd would not start %s again: %.*s", name,
                        (int)launch->unit_error.size, (const char *)launch->unit_error.data);
    } else if (result == START_UNKNOWN) {
        terminal_printf(why, "%s has not said whether it would start %s: %s", launch->program, name,
                        buf_str(&message));
    } else if (result == START_REFUSED) {
        terminal_printf(why, "the installed %s would not start %s again: %s", launch->program, name,
                        buf_str(&message));
    }
    if (result == START_REFUSED && launch->needs_daemon_reload) {
        buf_put_str(why, ". The unit's files have changed, so first run systemctl daemon-reload");
    }
    buf_done(&message);
    return result;
}

/* Returns START_UNKNOWN and sets `why` if a critical RAFTD_ variable has changed in the unit's
 * environment. Only the running raftd can check these settings against its data, its ports and the
 * other members. It reads raftd.conf again for that, but it does not see a new value of a
 * variable. */
static enum start_check_result check_env_unchanged(const struct launch_spec *launch,
                                                   struct buf *why)
{
    static const char *const variables[] = {
        "RAFTD_NODE_DATA_DIR", "RAFTD_NODE_LISTEN", "RAFTD_CLUSTER_NAME", "RAFTD_ADMIN_SOCKET",
        "RAFTD_HTTP_LISTEN",   "RAFTD_API_LISTEN",  "RAFTD_DNS_LISTEN",   "RAFTD_TLS_CERT",
        "RAFTD_TLS_KEY",       "RAFTD_TLS_CA",      "RAFTD_TLS_OPTIONAL"};

    for (size_t i = 0; launch->systemd_unit && i < sizeof variables / sizeof variables[0]; i++) {
        if (launch_changes_env_variable(launch, variables[i])) {
            terminal_printf(why,
                            "%s has changed in the environment of %s, where raftd cannot check it "
                            "before a restart. Undo that change, and make it in raftd.conf",
                            variables[i], launch->systemd_unit);
            return START_UNKNOWN;
        }
    }
    return START_ACCEPTED;
}

/* Asks each installed program whether it would start again. Without systemd, it is unknown how
 * raftctl would be started, so only a raftd whose file has been replaced is asked. */
enum start_check_result start_check_all_programs(struct drain *d, bool raftd_has_mistake,
                                                 struct buf *why)
{
    const struct ucred raftd = client_peer(d->ctl->client);
    const bool is_outdated = launch_binary_was_replaced(raftd.pid);
    struct launch_spec_list launches = {0};
    enum start_check_result result = START_ACCEPTED;

    why->size = 0;
    if (!launches_add_units(&launches, drain_request_timeout_ms(d))) {
        buf_put_str(why, "systemctl has not said which units run raftd and raftctl");
        result = START_UNKNOWN;
    }
    if (is_outdated) {
        launches_add_process(&launches, raftd.pid, raftd.uid, raftd.gid);
    }
    for (uint32_t i = 0; i < launches.count && result == START_ACCEPTED; i++) {
        const struct launch_spec *launch = &launches.items[i];
        const bool is_raftd = !launch_has_program_name(launch, "raftctl");

        if (!is_raftd || is_outdated || !raftd_has_mistake) {
            result = check_program_would_start(d, launch, is_raftd, why);
        }
    }
    for (uint32_t i = 0; i < launches.count && result == START_ACCEPTED; i++) {
        if (launches.items[i].pid == raftd.pid) {
            result = check_env_unchanged(&launches.items[i], why);
        }
    }
    launches_done(&launches);
    return result;
}
