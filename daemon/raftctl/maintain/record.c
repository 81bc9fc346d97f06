#include "raftctl/maintain/record.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "base/fd.h"
#include "client/answer.h"
#include "client/output.h"
#include "raftctl/data/safe_file.h"

#define BOOT_ID "/proc/sys/kernel/random/boot_id"

static const char *record_directory(void)
{
    const char *given =
        getenv("RAFTCTL_MAINTAIN_DIR"); /* NOLINT(concurrency-mt-unsafe): one thread */

    return given && given[0] ? given : "/var/lib/raftd-maintain";
}

static const char *path_in_record_dir(const char *name)
{
    static char text[PATH_MAX];

    (void)snprintf(text, sizeof text, "%s/%s", record_directory(), name);
    return text;
}

static const char *record_file_path(void)
{
    return path_in_record_dir("record");
}

static int refuse_non_root_user(struct ctl_error *e)
{
    return ctl_fail(e, -RD_EPERMISSION, "only root can run this command: repeat it with sudo");
}

static int check_owner(int fd, const char *name, struct ctl_error *e)
{
    struct stat st;
    const bool is_own = fstat(fd, &st) == 0 && st.st_uid == geteuid();

    if (is_own && !(st.st_mode & (S_IWGRP | S_IWOTH))) {
        return 0;
    }
    if (!is_own && geteuid()) {
        return refuse_non_root_user(e);
    }
    return ctl_fail(e, -RD_EPERMISSION, "%s belongs to another user, or others can write it. %s",
                    name, geteuid() ? "Run this command as root" : "Delete it");
}

/* Creates and locks the record's directory, and returns the lock's descriptor. The lock is on a
 * file that other users cannot open, so that they cannot prevent a maintenance. */
int record_lock(struct ctl_error *e)
{
    const bool is_new = mkdir(record_directory(), 0755) == 0;
    const int dir = is_new || errno == EEXIST
                        ? open(record_directory(), O_RDONLY | O_DIRECTORY | O_CLOEXEC)
                        : -1;

    if (dir < 0) {
        return errno == EACCES && geteuid() ? refuse_non_root_user(e)
                                            : ctl_fail(e, -errno, "cannot make %s: %s",
                                                       record_directory(), err_text(-errno));
    }
    int code = check_owner(dir, record_directory(), e);
    const int fd = code ? -1 : openat(dir, "lock", O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (code == 0 && (fd < 0 || flock(fd, LOCK_EX | LOCK_NB))) {
        code =
            errno == EWOULDBLOCK
                ? ctl_fail(e, -RD_ECONFLICT,
                           "another raftctl maintain runs on this host. If systemd has started it, "
                           "systemctl status raftd-maintain raftd-reboot says what it waits for")
                : ctl_fail(e, -errno, "cannot lock %s: %s", record_directory(), err_text(-errno));
        fd_close(fd);
    }
    if (is_new) {
        (void)fd_sync_dir(dir, "..");
    }
    fd_close(dir);
    return code ? code : fd;
}

bool record_exists(void)
{
    return access(record_file_path(), F_OK) == 0;
}

int record_read(json_t **out, struct ctl_error *e)
{
    *out = NULL;
    if (!record_exists()) {
        return 0;
    }
    const int fd = place_open_for_reading(record_file_path(), e);
    int code = fd < 0 ? fd : check_owner(fd, record_file_path(), e);

    *out = code ? NULL : json_loadfd(fd, 0, NULL);
    if (code == 0 && !answer_text(*out, "boot_id")) {
        code = ctl_fail(e, -RD_ECORRUPT, "%s is corrupt. raftctl undrain ends that maintenance",
                        record_file_path());
    }
    fd_close(fd);
    return code;
}

/* Returns the kernel's boot id in a static buffer, or NULL if it cannot be read. */
static const char *boot_id(void)
{
    static char text[sizeof "01234567-0123-0123-0123-0123456789ab"];
    const int fd = open(BOOT_ID, O_RDONLY | O_CLOEXEC);
    const bool is_read = fd >= 0 && read(fd, text, sizeof text - 1) > 0;

    fd_close(fd);
    return is_read ? text : NULL;
}

int record_write(json_t *record, struct ctl_error *e)
{
    struct buf text = BUF_INIT;
    const struct file_write_request content = {.bytes = &text,
                                               .permissions = {geteuid(), getegid(), 0600}};

    if (json_object_set_new(record, "boot_id", json_string(boot_id()))) {
        return ctl_fail(e, -ENOENT, "cannot read " BOOT_ID ": mount /proc");
    }
    ctl_put_json(record, &text);
    const int code = place_write_atomic(record_file_path(), &content, e);
    buf_done(&text);
    return code;
}

int record_remove(struct ctl_error *e)
{
    return record_exists() ? place_remove_file(record_file_path(), e) : 0;
}

bool record_is_of_this_boot(const json_t *record)
{
    const char *id = boot_id();

    return !id || answer_text_equals(record, "boot_id", id);
}

void record_set_took_back(bool is_so)
{
    const struct file_write_request content = {.bytes = &(struct buf){0},
                                               .permissions = {geteuid(), getegid(), 0600}};
    struct ctl_error e;

    if (is_so != record_took_service_back() &&
        (is_so ? place_write_atomic(path_in_record_dir("rescued"), &content, &e)
               : place_remove_file(path_in_record_dir("rescued"), &e))) {
        ctl_warn("maintain", "%s", e.message);
    }
}

bool record_took_service_back(void)
{
    return access(path_in_record_dir("rescued"), F_OK) == 0;
}

/* ---- The process that does the work ---- */

/* Returns the start time of a process in ticks since the boot, or 0 if it has ended. This
 * distinguishes the process from a later one with the same id. */
static uint64_t process_start_time(pid_t pid)
{
    enum { STATE_FIELD = 3, START_FIELD = 22 };
    char text[1024] = "", name[sizeof "/proc/-2147483648/stat"];

    (void)snprintf(name, sizeof name, "/proc/%d/stat", pid);
    const int fd = open(name, O_RDONLY | O_CLOEXEC);
    const char *at = fd >= 0 && read(fd, text, sizeof text - 1) > 0 ? strrchr(text, ')') : NULL;

    fd_close(fd);
    at = at && at[2] != 'Z' ? at + 1 : NULL;
    for (int field = STATE_FIELD; at && field < START_FIELD; field++) {
        at = strchr(at + 1, ' ');
    }
    return at ? strtoull(at, NULL, 10) : 0;
}

int record_store_work_pid(pid_t pid, const char *program, struct ctl_error *e)
{
    struct buf text = BUF_INIT;
    const struct file_write_request content = {.bytes = &text,
                                               .permissions = {geteuid(), getegid(), 0644}};

    ctl_put_json_and_free(json_pack("{s:s?,s:i,s:I,s:o?}", "boot_id", boot_id(), "pid", pid,
                                    "start", (json_int_t)process_start_time(pid), "program",
                                    json_string(program)),
                          &text);
    const int code = place_write_atomic(path_in_record_dir("process"), &content, e);
    buf_done(&text);
    return code;
}

int record_check_no_work_runs(struct ctl_error *e)
{
    json_t *process = json_load_file(path_in_record_dir("process"), 0, NULL);
    const pid_t pid = (pid_t)answer_number(process, "pid", 0);
    const uint64_t start = answer_number(process, "start", 0);
    int code = 0;

    if (start && record_is_of_this_boot(process) && process_start_time(pid) == start) {
        code =
            ctl_fail(e, -RD_ECONFLICT,
                     "the command of a maintenance still runs here: %s, process %d. Wait for its "
                     "end, or stop it with kill %d. Then repeat this command",
                     answer_text_or_dash(process, "program"), pid, pid);
    }
    json_decref(process);
    return code;
}
