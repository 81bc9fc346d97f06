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

enum told_kind { TOLD_EVENT, TOLD_TEXT, TOLD_YES, TOLD_NUMBER };

static const struct told {
    const char *name; /* of the variable, with its = */
    enum told_kind kind;
    bool of_leader; /* the field is in the state's object `leader` */
    const char *key;
} told[] = {
    {"RAFTD_EVENT=", TOLD_EVENT, false, ""},
    {"RAFTD_STATE=", TOLD_TEXT, false, "state"},
    {"RAFTD_IS_LEADER=", TOLD_YES, false, "is_leader"},
    {"RAFTD_LEADER_ID=", TOLD_NUMBER, true, "id"},
    {"RAFTD_LEADER_ADDRESS=", TOLD_TEXT, true, "address"},
    {"RAFTD_LEADER_URI=", TOLD_TEXT, true, "uri"},
    {"RAFTD_TERM=", TOLD_NUMBER, false, "term"},
    {"RAFTD_FENCE=", TOLD_NUMBER, false, "fence"},
    {"RAFTD_LOCK=", TOLD_TEXT, false, "lock"},
    {"RAFTD_VALUE=", TOLD_TEXT, false, "value"},
    {"RAFTD_MEMBER=", TOLD_NUMBER, false, "member"},
    {"RAFTD_MEMBER_NAME=", TOLD_TEXT, false, "member_name"},
};

/* the last 4 rows are for locks */
enum { TOLD_COUNT = sizeof told / sizeof told[0], TOLD_OF_LOCK = 4 };

static void put_told(struct buf *out, const struct told *t, const char *event, const json_t *state)
{
    const json_t *object = t->of_leader ? json_object_get(state, "leader") : state;
    const json_t *field = json_object_get(object, t->key);

    buf_put_str(out, t->name);
    if (t->kind == TOLD_EVENT) {
        buf_put_str(out, event);
    } else if (t->kind == TOLD_TEXT) {
        (void)answer_bytes(object, t->key, out); /* the variable ends at a zero byte */
    } else if (t->kind == TOLD_YES) {
        buf_put_str(out, json_is_true(field) ? "1" : "0");
    } else if (json_is_integer(field)) {
        buf_printf(out, "%" JSON_INTEGER_FORMAT, json_integer_value(field));
    }
    buf_put_u8(out, 0);
}

static bool is_told(const char *variable, int told_count)
{
    for (int i = 0; i < told_count; i++) {
        if (strncmp(variable, told[i].name, strlen(told[i].name)) == 0) {
            return true;
        }
    }
    return false;
}

/* Returns a copy of raftctl's environment in which the RAFTD_... variables describe `state`. The
 * caller frees the array, which points into `variables`. */
static char **environment_new(const char *event, const json_t *state,
                              struct buf variables[TOLD_COUNT])
{
    int told_count = lock_state_is(state) ? TOLD_COUNT : TOLD_COUNT - TOLD_OF_LOCK;
    size_t count = 0;
    size_t used = 0;

    while (environ[count]) {
        count++;
    }
    char **made = mem_zalloc((count + TOLD_COUNT + 1) * sizeof *made);
    for (size_t i = 0; i < count; i++) {
        if (!is_told(environ[i], told_count)) {
            made[used++] = environ[i];
        }
    }
    for (int i = 0; i < told_count; i++) {
        put_told(&variables[i], &told[i], event, state);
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
    struct buf variables[TOLD_COUNT] = {0}, input = BUF_INIT, program = BUF_INIT;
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
        .reset = ctl_signals((const int[]){SIGTERM, SIGINT, SIGQUIT, SIGPIPE, 0}),
        .limit_ms = timeout_ms,
        .has_grace = true,
        .outlives_parent = true,
        .spares_group = true};
    runner_start(hook, &task);
    mem_free(environment);
    for (size_t i = 0; i < TOLD_COUNT; i++) {
        buf_done(&variables[i]);
    }
    buf_done(&input);
    buf_done(&program);
}
