#include "raftctl/follow/hook.h"

#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "base/mem.h"
#include "client/answer.h"
#include "client/ctl.h"
#include "client/output.h"
#include "raftctl/cluster/lock_state.h"

/* ---- The hook's environment ---- */

enum variable_kind { VARIABLE_EVENT, VARIABLE_TEXT, VARIABLE_BOOL, VARIABLE_NUMBER };

static const struct hook_variable {
    const char *name; /* of the variable, with its = */
    enum variable_kind kind;
    bool is_in_leader_object; /* the field is in the state's object `leader` */
    const char *json_field;
} hook_variables[] = {
    {"RAFTD_EVENT=", VARIABLE_EVENT, false, ""},
    {"RAFTD_STATE=", VARIABLE_TEXT, false, "state"},
    {"RAFTD_IS_LEADER=", VARIABLE_BOOL, false, "is_leader"},
    {"RAFTD_LEADER_ID=", VARIABLE_NUMBER, true, "id"},
    {"RAFTD_LEADER_ADDRESS=", VARIABLE_TEXT, true, "address"},
    {"RAFTD_LEADER_URI=", VARIABLE_TEXT, true, "uri"},
    {"RAFTD_TERM=", VARIABLE_NUMBER, false, "term"},
    {"RAFTD_FENCE=", VARIABLE_NUMBER, false, "fence"},
    {"RAFTD_LOCK=", VARIABLE_TEXT, false, "lock"},
    {"RAFTD_VALUE=", VARIABLE_TEXT, false, "value"},
    {"RAFTD_MEMBER=", VARIABLE_NUMBER, false, "member"},
    {"RAFTD_MEMBER_NAME=", VARIABLE_TEXT, false, "member_name"},
};

/* the last 4 rows are for locks */
enum { VARIABLE_COUNT = sizeof hook_variables / sizeof hook_variables[0], LOCK_VARIABLES = 4 };

static void put_environment_variable(struct buf *out, const struct hook_variable *t,
                                     const char *event, const json_t *state)
{
    const json_t *object = t->is_in_leader_object ? json_object_get(state, "leader") : state;
    const json_t *field = json_object_get(object, t->json_field);

    buf_put_str(out, t->name);
    if (t->kind == VARIABLE_EVENT) {
        buf_put_str(out, event);
    } else if (t->kind == VARIABLE_TEXT) {
        (void)answer_put_bytes(object, t->json_field, out); /* the variable ends at a zero byte */
    } else if (t->kind == VARIABLE_BOOL) {
        buf_put_str(out, json_is_true(field) ? "1" : "0");
    } else if (json_is_integer(field)) {
        buf_printf(out, "%" JSON_INTEGER_FORMAT, json_integer_value(field));
    }
    buf_put_u8(out, 0);
}

static bool is_hook_variable(const char *variable, int variables_count)
{
    for (int i = 0; i < variables_count; i++) {
        if (strncmp(variable, hook_variables[i].name, strlen(hook_variables[i].name)) == 0) {
            return true;
        }
    }
    return false;
}

/* Returns a copy of raftctl's environment in which the RAFTD_... variables describe `state`. The
 * caller frees the array, which points into `variables`. */
static char **environment_new(const char *event, const json_t *state,
                              struct buf variables[VARIABLE_COUNT])
{
    int variables_count =
        answer_is_lock_state(state) ? VARIABLE_COUNT : VARIABLE_COUNT - LOCK_VARIABLES;
    size_t count = 0;
    size_t used = 0;

    while (environ[count]) {
        count++;
    }
    char **made = mem_zalloc((count + VARIABLE_COUNT + 1) * sizeof *made);
    for (size_t i = 0; i < count; i++) {
        if (!is_hook_variable(environ[i], variables_count)) {
            made[used++] = environ[i];
        }
    }
    for (int i = 0; i < variables_count; i++) {
        put_environment_variable(&variables[i], &hook_variables[i], event, state);
        made[used++] = (char *)variables[i].data;
    }
    return made;
}

/* ---- Starting the hook ---- */

/* Signals that raftctl's caller has ignored are reset for the hook. A path without a slash is not
 * searched in PATH. */
void hook_start(struct runner *hook, const char *path, const char *event, const json_t *state,
                uint64_t timeout_ms)
{
    struct buf variables[VARIABLE_COUNT] = {0}, input = BUF_INIT, program = BUF_INIT;
    char **environment = environment_new(event, state, variables);

    ctl_put_json(state, &input);
    buf_put_u8(&input, '\n');
    buf_printf(&program, "%s%s", strchr(path, '/') ? "" : "./", path);
    const struct runner_task task = {
        .argv = (const char *[]){path, NULL},
        .program = buf_str(&program),
        .environment = environment,
        .input = buf_str(&input),
        .output = RUNNER_INHERITED,
        .default_signals = ctl_signal_set((const int[]){SIGTERM, SIGINT, SIGQUIT, SIGPIPE, 0}),
        .limit_ms = timeout_ms,
        .sends_sigterm_first = true,
        .outlives_parent = true,
        .keeps_process_group = true};
    runner_start(hook, &task);
    mem_free(environment);
    for (size_t i = 0; i < VARIABLE_COUNT; i++) {
        buf_done(&variables[i]);
    }
    buf_done(&input);
    buf_done(&program);
}
