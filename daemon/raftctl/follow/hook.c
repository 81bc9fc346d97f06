#include "raftctl/follow/hook.h"

#include <errno.h>
#include <signal.h>
#include <spawn.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/mono.h"
#include "client/answer.h"
#include "client/ctl.h"
#include "client/output.h"
#include "raftctl/cluster/lock_state.h"

/* ---- What it is told ---- */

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

enum { TOLD_COUNT = sizeof told / sizeof told[0], TOLD_OF_LOCK = 4 }; /* the last rows */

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

/* raftctl's own environment, with these variables replaced. It points into `variables`. */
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

/* A file is used because a write to a pipe blocks if the hook does not read it. */
static int input_open(const json_t *state)
{
    struct buf line = BUF_INIT;
    int fd = memfd_create("raftctl-hook", MFD_CLOEXEC);

    ctl_put_json(state, &line);
    buf_put_u8(&line, '\n');
    if (fd >= 0 && pwrite(fd, line.data, line.size, 0) != (ssize_t)line.size) {
        (void)close(fd);
        fd = -1;
    }
    buf_done(&line);
    return fd;
}

/* ---- Its life ---- */

/* Reset the signals that raftctl has blocked or its caller has ignored. */
static int spawn(pid_t *pid, const char *path, int input, char **environment)
{
    const sigset_t none = ctl_signals((const int[]){0});
    const sigset_t defaults =
        ctl_signals((const int[]){SIGTERM, SIGINT, SIGQUIT, SIGPIPE, SIGCHLD, 0});
    char shell[] = "/bin/sh";
    char *argv[] = {shell, mem_strdup(path), NULL};
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attributes;
    (void)posix_spawn_file_actions_init(&files);
    (void)posix_spawn_file_actions_adddup2(&files, input, STDIN_FILENO);
    (void)posix_spawnattr_init(&attributes);
    (void)posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK |
                                                    POSIX_SPAWN_SETSIGDEF);
    (void)posix_spawnattr_setpgroup(&attributes, 0);
    (void)posix_spawnattr_setsigmask(&attributes, &none);
    (void)posix_spawnattr_setsigdefault(&attributes, &defaults);
    int error = posix_spawn(pid, path, &files, &attributes, argv + 1, environment);
    if (error == ENOEXEC) { /* a script without #!, as execvp() does it */
        error = posix_spawn(pid, shell, &files, &attributes, argv, environment);
    }
    (void)posix_spawnattr_destroy(&attributes);
    (void)posix_spawn_file_actions_destroy(&files);
    mem_free(argv[1]);
    return -error;
}

int hook_start(struct hook *h, const char *path, const char *event, const json_t *state,
               uint64_t timeout_ms)
{
    struct buf variables[TOLD_COUNT] = {0};
    pid_t pid = 0;
    int input = input_open(state);

    if (input < 0) {
        return -errno;
    }
    char **environment = environment_new(event, state, variables);
    int code = spawn(&pid, path, input, environment);
    mem_free(environment);
    for (size_t i = 0; i < TOLD_COUNT; i++) {
        buf_done(&variables[i]);
    }
    (void)close(input);
    *h = (struct hook){.pid = pid, .runs = code == 0, .began = mono_now_ms()};
    h->due = timeout_ms ? h->began + timeout_ms : UINT64_MAX;
    return code;
}

/* Has it ended? It is not reaped here, because its process-group id could then be reused before the
 * group gets its last signal. */
static bool has_ended(const struct hook *h)
{
    siginfo_t info = {0};

    return waitid(P_PID, (id_t)h->pid, &info, WEXITED | WNOHANG | WNOWAIT) == 0 &&
           info.si_pid == h->pid;
}

static void reap(struct hook *h, struct hook_end *end)
{
    int status = 0;

    if (h->told_to_end) {
        (void)kill(-h->pid, SIGKILL); /* processes that it started and left behind */
    }
    (void)TEMP_FAILURE_RETRY(waitpid(h->pid, &status, 0));
    *end = (struct hook_end){
        .status = WIFSIGNALED(status) ? -1 : WEXITSTATUS(status),
        .signal = WIFSIGNALED(status) ? WTERMSIG(status) : 0,
        .told_to_end = h->told_to_end,
        .took_ms = mono_now_ms() - h->began,
    };
    h->runs = false;
}

bool hook_step(struct hook *h, struct hook_end *end)
{
    if (!h->runs) {
        return false;
    }
    if (has_ended(h)) {
        reap(h, end);
        return true;
    }
    if (mono_now_ms() >= h->due) {
        (void)kill(-h->pid, h->told_to_end ? SIGKILL : SIGTERM);
        h->due = h->told_to_end ? UINT64_MAX : mono_now_ms() + HOOK_KILL_AFTER_MS;
        h->told_to_end = true;
    }
    return false;
}

void hook_limit(struct hook *h, uint64_t ms)
{
    if (h->runs && !h->told_to_end) {
        h->due = mono_earlier(h->due, mono_now_ms() + ms);
    }
}

uint64_t hook_deadline(const struct hook *h)
{
    return h->runs ? h->due : UINT64_MAX;
}
