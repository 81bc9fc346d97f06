#include "raftctl/units/gate.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/fd.h"

/* Not in /etc, where `systemctl revert` would delete it. Its name sorts last, because a later drop-in
 * could reset the conditions. */
#define GATES "/usr/local/lib/systemd/system"
#define GATE "zz-raftd-lock.conf"

static struct gate_path path_of(const char *dir, const char *name, const char *suffix)
{
    struct gate_path path;

    (void)snprintf(path.text, sizeof path.text, "%s/%s%s", dir, name, suffix);
    return path;
}

/* ---- Files ---- */

int gate_put(const char *dir, const char *name, const struct buf *content)
{
    const struct gate_path draft = path_of(dir, name, ".tmp");
    const int fd = open(draft.text, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
    int code = fd < 0 ? -errno : fd_write_all(fd, content->data, content->size);

    if (code == 0 && (fsync(fd) != 0 || rename(draft.text, path_of(dir, name, "").text) != 0)) {
        code = -errno;
    }
    (void)close(fd);
    return code ? code : fd_sync_dir(AT_FDCWD, dir);
}

int gate_get(const char *dir, const char *name, struct buf *out)
{
    const int fd = open(path_of(dir, name, "").text, O_RDONLY | O_CLOEXEC);
    char piece[4096];
    ssize_t n = -1;

    while (fd >= 0 && (n = read(fd, piece, sizeof piece)) > 0) {
        buf_put(out, piece, (size_t)n);
    }
    const int code = n < 0 ? -errno : 0;
    (void)close(fd);
    return code;
}

void gate_remove(const char *dir, const char *name)
{
    (void)unlink(path_of(dir, name, "").text);
}

/* ---- The drop-in ---- */

struct gate_path gate_path_of(const char *unit)
{
    return path_of(GATES, unit, ".d/" GATE);
}

/* Durably. */
static int make_directories(const char *last)
{
    const char *const paths[] = {"/usr/local/lib", "/usr/local/lib/systemd", GATES, last};
    int code = 0;

    for (size_t i = 0; code == 0 && i < sizeof paths / sizeof paths[0]; i++) {
        code = mkdir(paths[i], 0755) ? 0 : fd_sync_dir(AT_FDCWD, path_of(paths[i], "..", "").text);
    }
    return code;
}

/* systemd 257 does not test a condition before an automatic restart, but runs ExecCondition=. */
static void put_text(const char *dir, bool is_service, struct buf *out)
{
    const char *lock = strrchr(dir, '/') + 1;

    buf_printf(
        out,
        "# From raftctl: this unit starts only while this host holds the lock %s. To end\n"
        "# that, take the unit out of the lock's file, or disable raftd-lock@%s. Then delete\n"
        "# this file, run systemctl daemon-reload, and start the unit.\n"
        "[Unit]\nConditionPathExists=%s/held\n",
        lock, lock, dir);
    if (is_service) {
        buf_printf(out, "[Service]\nExecCondition=+test -e %s/held\nEnvironmentFile=-%s/held\n",
                   dir, dir);
    }
}

int gate_write(const char *dir, const char *unit, bool is_service)
{
    const struct gate_path place = path_of(GATES, unit, ".d");
    struct buf old = BUF_INIT, text = BUF_INIT;
    int code = 0;

    (void)gate_get(place.text, GATE, &old);
    put_text(dir, is_service, &text);
    if (strstr(buf_str(&old), "=" GATE_RUNTIME) &&
        !strstr(buf_str(&old), path_of(dir, "held", "").text)) {
        code = -EEXIST;
    } else if (strcmp(buf_str(&old), buf_str(&text)) != 0) {
        code = make_directories(place.text);
        code = code ? code : gate_put(place.text, GATE, &text);
        code = code ? code : 1;
    }
    buf_done(&old);
    buf_done(&text);
    return code;
}

uint32_t gate_list(const char *lock, struct buf *paths)
{
    struct gate_path held;
    glob_t found = {0};
    uint32_t count = 0;

    (void)snprintf(held.text, sizeof held.text, GATE_RUNTIME "%s/held", lock);
    (void)glob(GATES "/*.d", 0, NULL, &found); /* NOLINT(concurrency-mt-unsafe): one thread */
    for (size_t i = 0; i < found.gl_pathc; i++) {
        struct buf text = BUF_INIT;

        if (gate_get(found.gl_pathv[i], GATE, &text) == 0 && strstr(buf_str(&text), held.text)) {
            buf_printf(paths, "%s%s/" GATE, count++ ? ", " : "", found.gl_pathv[i]);
        }
        buf_done(&text);
    }
    globfree(&found);
    return count;
}

/* ---- Opening and closing ---- */

int gate_prepare(const char *dir, const struct buf *environment)
{
    return gate_put(dir, "granted", environment);
}

int gate_open(const char *dir)
{
    return rename(path_of(dir, "granted", "").text, path_of(dir, "held", "").text) ? -errno : 0;
}

void gate_close(const char *dir)
{
    gate_remove(dir, "granted");
    gate_remove(dir, "held");
}

/* A restart replaces a group, so it is opened each time. */
void gate_kill_group(const char *group)
{
    const int fd = open(path_of(group, "cgroup.kill", "").text, O_WRONLY | O_CLOEXEC);

    (void)!write(fd, "1", 1);
    (void)close(fd);
}

bool gate_kill(const char *dir)
{
    struct buf groups = BUF_INIT;
    char *rest = NULL;

    gate_close(dir);
    const bool may_run = gate_get(dir, "groups", &groups) != -ENOENT;
    buf_put_u8(&groups, 0);
    for (const char *group = strtok_r((char *)groups.data, "\n", &rest); group;
         group = strtok_r(NULL, "\n", &rest)) {
        gate_kill_group(group);
    }
    buf_done(&groups);
    return may_run;
}
