#include "supervisor/units/gate.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/fd.h"

/* ---- Files ---- */

struct gate_path gate_join_path(const char *dir, const char *name)
{
    struct gate_path path;

    if (snprintf(path.text, sizeof path.text, "%s/%s", dir, name) >= (int)sizeof path.text) {
        path.text[0] = 0; /* a truncated path could name another file */
    }
    return path;
}

int gate_make_directories(const char *dir)
{
    struct gate_path path;
    int code = 0;

    (void)snprintf(path.text, sizeof path.text, "%s", dir);
    for (char *end = path.text; code == 0 && *end;) {
        end += 1 + strcspn(end + 1, "/");
        const char after = *end;
        *end = 0;
        if (mkdir(path.text, 0755) == 0) {
            code = fd_sync_dir(AT_FDCWD, gate_join_path(path.text, "..").text);
        } else if (errno != EEXIST) {
            code = -errno;
        }
        *end = after;
    }
    return code;
}

int gate_write_file(const char *dir, const char *name, const struct buf *content)
{
    struct gate_path draft;

    (void)snprintf(draft.text, sizeof draft.text, "%s/%s.tmp", dir, name);
    const int fd = open(draft.text, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
    int code = fd < 0 ? -errno : fd_write_all(fd, content->data, content->size);
    if (code == 0 && (fsync(fd) != 0 || rename(draft.text, gate_join_path(dir, name).text) != 0)) {
        code = -errno;
    }
    (void)close(fd);
    return code ? code : fd_sync_dir(AT_FDCWD, dir);
}

int gate_read_file(const char *dir, const char *name, struct buf *out)
{
    const int fd = open(gate_join_path(dir, name).text, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    char piece[4096];
    ssize_t n = -1;

    while (fd >= 0 && (n = read(fd, piece, sizeof piece)) > 0) {
        buf_put(out, piece, (size_t)n);
    }
    const int code = n < 0 ? -errno : 0;
    (void)close(fd);
    return code;
}

void gate_remove_file(const char *dir, const char *name)
{
    (void)unlink(gate_join_path(dir, name).text);
}

/* ---- Opening and closing ---- */

/* Removes all UNIT.up files, because a unit that was killed may not have removed its own. */
static void remove_up_files(const char *dir)
{
    glob_t found = {0};

    /* NOLINTNEXTLINE(concurrency-mt-unsafe): one thread */
    (void)glob(gate_join_path(dir, "*" GATE_UP).text, 0, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        (void)unlink(found.gl_pathv[i]);
    }
    globfree(&found);
}

/* Makes `name` a link to `environment` that leads through this process's descriptor of the
 * directory. A later process with the same id has no such descriptor. */
static int link_via_proc_fd(int directory, const char *name)
{
    char target[64];

    (void)snprintf(target, sizeof target, "/proc/%d/fd/%d/environment", getpid(), directory);
    (void)unlinkat(directory, name, 0);
    return symlinkat(target, directory, name) ? -errno : 0;
}

int gate_prepare_files(const char *dir, const struct buf *environment)
{
    static int directory = -1; /* the links need it */

    remove_up_files(dir);
    fd_close(directory);
    directory = open(dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
    int code = directory < 0 ? -errno : gate_write_file(dir, "environment", environment);

    code = code ? code : link_via_proc_fd(directory, "promised");
    return code ? code : link_via_proc_fd(directory, "granted");
}

static int rename_in_directory(const char *dir, const char *from, const char *to)
{
    return rename(gate_join_path(dir, from).text, gate_join_path(dir, to).text) ? -errno : 0;
}

int gate_open(const char *dir)
{
    const int code = rename_in_directory(dir, "promised", "claimed");

    return code ? code : rename_in_directory(dir, "granted", "held");
}

void gate_close(const char *dir)
{
    gate_remove_file(dir, "promised");
    gate_remove_file(dir, "granted");
    gate_remove_file(dir, "held");
}

void gate_close_all(const char *dir)
{
    gate_close(dir);
    gate_remove_file(dir, "claimed");
    gate_remove_file(dir, "environment");
}

bool gate_is_fully_closed(const char *dir)
{
    return access(gate_join_path(dir, "claimed").text, F_OK) != 0 && errno == ENOENT;
}

/* ---- Control groups ---- */

/* Locks the file `groups` in memory, because the guardian reads it, and must not wait for a swap
 * device. */
static void pin_cgroup_list_in_memory(const char *dir, size_t size)
{
    static void *kept = MAP_FAILED;
    static size_t kept_size;
    const int fd = open(gate_join_path(dir, "groups").text, O_RDONLY | O_CLOEXEC);

    if (kept != MAP_FAILED) {
        (void)munmap(kept, kept_size);
    }
    kept = mmap(NULL, size, PROT_READ, MAP_SHARED | MAP_LOCKED, fd, 0);
    kept_size = size;
    (void)close(fd);
}

/* Writes the control groups in `lines` to the file `groups`. Returns 0, or -errno. An earlier group
 * stays listed while it exists, because it may still have processes after a change of Slice=. */
int gate_write_cgroup_list(const char *dir, struct buf *lines)
{
    struct buf old = BUF_INIT;
    struct gate_path line;
    char *rest = NULL;

    (void)gate_read_file(dir, "groups", &old);
    buf_put_u8(&old, 0);
    for (const char *group = strtok_r((char *)old.data, "\n", &rest); group;
         group = strtok_r(NULL, "\n", &rest)) {
        (void)snprintf(line.text, sizeof line.text, "%s\n", group);
        if (access(group, F_OK) == 0 && !strstr(buf_str(lines), line.text)) {
            buf_put_str(lines, line.text);
        }
    }
    buf_done(&old);
    const int code = gate_write_file(dir, "groups", lines);
    if (code == 0) {
        pin_cgroup_list_in_memory(dir, lines->size);
    }
    return code;
}

/* Kills all processes of a control group through cgroup.kill. The file is opened each time, because
 * a restart replaces the group. */
void gate_kill_cgroup(const char *group)
{
    const int fd = open(gate_join_path(group, "cgroup.kill").text, O_WRONLY | O_CLOEXEC);

    (void)!write(fd, "1", 1);
    (void)close(fd);
}

bool gate_close_and_kill_units(const char *dir)
{
    struct gate_path line;
    ssize_t n;

    gate_close_all(dir);
    const int fd = open(gate_join_path(dir, "groups").text, O_RDONLY | O_CLOEXEC);
    const bool may_run = fd >= 0 || errno != ENOENT;
    for (off_t at = 0; (n = pread(fd, line.text, sizeof line.text, at)) > 0;) {
        char *end = memchr(line.text, '\n', (size_t)n);

        if (!end) {
            break;
        }
        *end = 0;
        gate_kill_cgroup(line.text);
        at += end + 1 - line.text;
    }
    (void)close(fd);
    return may_run;
}
