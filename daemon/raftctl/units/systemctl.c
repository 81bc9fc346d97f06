#include "raftctl/units/systemctl.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "raftctl/process/spawn.h"

#define FIELD(name, field) {name, offsetof(struct unit, field), sizeof((struct unit *)NULL)->field}

static const struct {
    const char *name;
    size_t offset, size;
} properties[] = {FIELD("Id", id),
                  FIELD("Slice", slice),
                  FIELD("LoadState", load),
                  FIELD("ActiveState", active),
                  FIELD("SubState", sub),
                  FIELD("Result", result),
                  FIELD("Job", job),
                  FIELD("Type", type),
                  FIELD("Triggers", triggers),
                  FIELD("InvocationID", invocation)};
enum { PROPERTIES = sizeof properties / sizeof properties[0] };

void systemctl_init(struct systemctl *c, const struct option_values *names)
{
    c->count = names->count;
    for (uint32_t i = 0; i < names->count; i++) {
        (void)snprintf(c->units[i].id, sizeof c->units[i].id, "%s", names->text[i]);
    }
}

/* ---- The child ---- */

/* False: it was given up. */
static bool read_all(struct systemctl *c, int fd, struct buf *out)
{
    char piece[4096];
    ssize_t n;

    (void)fcntl(fd, F_SETFL, O_NONBLOCK);
    while ((n = read(fd, piece, sizeof piece)) != 0) {
        if (n > 0) {
            buf_put(out, piece, (size_t)n);
        } else if (!c->wait(c, fd)) {
            return false;
        }
    }
    return true;
}

/* `words` are separated by zero bytes. */
static _Noreturn void become_systemctl(const struct buf *words, int output, pid_t parent)
{
    char *argv[OPTION_VALUES_MAX + 8] = {NULL};
    struct spawn command = {.argv = argv};

    for (size_t at = 0, i = 0; at < words->size; at += strlen(argv[i++]) + 1) {
        argv[i] = (char *)words->data + at;
    }
    (void)sigemptyset(&command.mask);
    (void)dup2(output, STDOUT_FILENO);
    (void)dup2(output, STDERR_FILENO);
    (void)dprintf(output, "%s", err_text(-spawn_exec(&command, parent, UINT64_MAX)));
    _exit(1);
}

static int run(struct systemctl *c, const char *what, const struct buf *words, struct buf *out)
{
    const pid_t self = getpid();
    int ends[2] = {-1, -1}, status = -1;
    const pid_t pid = pipe2(ends, O_CLOEXEC) == 0 ? fork() : -1;

    if (pid == 0) {
        become_systemctl(words, ends[1], self);
    }
    buf_put_str(out, pid < 0 ? err_text(-errno) : "");
    (void)close(ends[1]);
    if (pid > 0 && !read_all(c, ends[0], out)) {
        (void)kill(pid, SIGKILL);
    }
    (void)close(ends[0]);
    if (pid > 0 && waitpid(pid, &status, 0) == pid && status == 0) {
        return 0;
    }
    return ctl_fail(&c->error, -RD_ENOT_READY, "systemctl %s failed: %.*s", what,
                    (int)strcspn(buf_str(out), "\n"), buf_str(out));
}

/* At a shutdown, a plain stop would wait for the end of raftctl's own unit. */
int systemctl_order(struct systemctl *c, const char *verb, const struct unit *unit)
{
    struct buf words = BUF_INIT, out = BUF_INIT;

    buf_printf(&words, "systemctl%c%s%c--job-mode=%s%c", 0, verb, 0,
               strcmp(verb, "stop") == 0 ? "ignore-dependencies" : "replace", 0);
    if (unit) {
        buf_printf(&words, "--%c%s%c", 0, unit->id, 0);
    }
    const int code = run(c, verb, &words, &out);
    buf_done(&words);
    buf_done(&out);
    return code;
}

/* ---- Properties ---- */

static bool has_suffix(const struct unit *u, const char *suffix)
{
    const char *dot = strrchr(u->id, '.');

    return dot && strcmp(dot, suffix) == 0;
}

bool unit_is_service(const struct unit *u)
{
    return has_suffix(u, ".service");
}

/* ControlGroup is empty for a stopped unit. a-b.slice is in a.slice, and the root is that of systemd. */
static void find_group(struct unit *u)
{
    struct buf path = BUF_INIT, init = BUF_INIT;

    (void)gate_get("/proc/1", "cgroup", &init);
    const char *root = strstr(buf_str(&init), "0::"),
               *end = root ? strstr(root, "/init.scope") : NULL;
    buf_printf(&path, "/sys/fs/cgroup%.*s", end ? (int)(end - root) - 3 : 0, end ? root + 3 : "");
    for (const char *dash = strchr(u->slice, '-'); dash && dash != u->slice;
         dash = strchr(dash + 1, '-')) {
        buf_printf(&path, "/%.*s.slice", (int)(dash - u->slice), u->slice);
    }
    if (u->slice[0] != '-') {
        buf_printf(&path, "/%s", u->slice);
    }
    if (unit_is_service(u) && u->slice[0]) {
        (void)snprintf(u->group.text, sizeof u->group.text, "%s/%s", buf_str(&path), u->id);
    }
    buf_done(&path);
    buf_done(&init);
}

/* systemctl quotes an item with a backslash, as in srv-my\x2ddata.mount, and doubles that. */
static char *unquote(char *list)
{
    char *to = list;

    for (const char *from = list; *from; from++) {
        from += from[0] == '\\' && from[1] == '\\';
        *to = *from;
        to += *from != '"';
    }
    *to = 0;
    return list;
}

static void read_unit(char *block, struct unit *u)
{
    const char *drop_ins = "";

    memset(u, 0, sizeof *u);
    while (block) {
        char *value = strsep(&block, "\n");
        const char *name = strsep(&value, "=");

        value = value ? unquote(value) : NULL;
        drop_ins = value && strcmp(name, "DropInPaths") == 0 ? value : drop_ins;
        for (size_t i = 0; value && i < PROPERTIES; i++) {
            if (strcmp(name, properties[i].name) == 0) {
                (void)snprintf((char *)u + properties[i].offset, properties[i].size, "%s", value);
            }
        }
    }
    u->has_gate = strstr(drop_ins, gate_path_of(u->id).text) != NULL;
    find_group(u);
}

/* An empty line follows each unit but the last. */
static int read_units(struct systemctl *c, char *text)
{
    for (uint32_t i = 0; i < c->count; i++) {
        char *end = text ? strstr(text, "\n\n") : NULL;

        if (!text || !strstr(text, "Id=")) {
            return ctl_fail(&c->error, -RD_ENOT_READY, "systemctl show says nothing about %s",
                            c->units[i].id);
        }
        if (end) {
            *end++ = 0;
        }
        read_unit(text, &c->units[i]);
        text = end;
    }
    return 0;
}

int systemctl_show(struct systemctl *c)
{
    struct buf words = BUF_INIT, out = BUF_INIT;

    buf_printf(&words, "systemctl%cshow%c--property=DropInPaths", 0, 0);
    for (size_t i = 0; i < PROPERTIES; i++) {
        buf_printf(&words, ",%s", properties[i].name);
    }
    buf_printf(&words, "%c--%c", 0, 0);
    for (uint32_t i = 0; i < c->count; i++) {
        buf_printf(&words, "%s%c", c->units[i].id, 0);
    }
    int code = run(c, "show", &words, &out);
    buf_put_u8(&out, 0);
    code = code ? code : read_units(c, (char *)out.data);
    buf_done(&words);
    buf_done(&out);
    return code;
}

/* ---- What they mean ---- */

bool unit_is_down(const struct unit *u)
{
    return (strcmp(u->active, "inactive") == 0 || strcmp(u->active, "failed") == 0) && !u->job[0] &&
           !strstr(u->sub, "auto-restart");
}

/* In doubt, it has. */
bool unit_has_processes(const struct unit *u)
{
    struct buf events = BUF_INIT;
    const int code = u->group.text[0] ? gate_get(u->group.text, "cgroup.events", &events) : -ENOENT;
    const bool has = code != -ENOENT && code != -ENODEV && !strstr(buf_str(&events), "populated 0");

    buf_done(&events);
    return has;
}

bool unit_is_wrapper(const struct unit *u)
{
    return (unit_is_service(u) && strcmp(u->type, "oneshot") == 0) || has_suffix(u, ".target");
}

static bool has_unit(const struct systemctl *c, const char *id)
{
    uint32_t i = 0;

    while (i < c->count && strcmp(c->units[i].id, id) != 0) {
        i++;
    }
    return i < c->count;
}

int unit_refuse(const struct systemctl *c, const struct unit *u, struct ctl_error *e)
{
    if (strcmp(u->load, "loaded") != 0) {
        return ctl_fail(e, -RD_ENOT_READY, "the unit %s is %s", u->id,
                        strcmp(u->load, "not-found") == 0 ? "not installed" : u->load);
    }
    if (unit_is_wrapper(u)) {
        return ctl_fail(
            e, -RD_EINVALID,
            "%s has no process of its own that could be killed. Name the unit that does "
            "the work, as postgresql@15-main.service for postgresql.service",
            u->id);
    }
    if (has_suffix(u, ".timer")) {
        return ctl_fail(e, -RD_EINVALID,
                        "%s starts a job that would outlast the lock. Enable it on each host, and "
                        "run its command by raftctl once",
                        u->id);
    }
    if (u->triggers[0] && !has_unit(c, u->triggers)) {
        return ctl_fail(e, -RD_EINVALID,
                        "%s starts %s, which would outlast the lock. Add unit = %s", u->id,
                        u->triggers, u->triggers);
    }
    return 0;
}
