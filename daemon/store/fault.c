#include "store/fault.h"

#include <errno.h>
#include <limits.h>
#include <lmdb.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#include "base/err.h"
#include "base/last_words.h"
#include "base/log.h"
#include "store/reserve.h"

#define FREE_UNKNOWN UINT64_MAX
#define FULL_BELOW_BYTES (UINT64_C(1) << 20) /* less free space than this counts as none */

static bool is_offline;

void store_fault_set_offline(void)
{
    is_offline = true;
}

/* Returns true if this errno means that the file system lacks an operation, such as locks, shared
 * maps, syncing a directory, or links. */
static bool is_unsupported_errno(int error)
{
    return error == EINVAL || error == ENOSYS || error == EOPNOTSUPP || error == ENODEV ||
           error == ENOLCK;
}

/* Translates the errno of a system call to a negative RD_E... code, while the store is being
 * opened. */
static int code_of_errno(int error, uint64_t free_bytes)
{
    switch (error) {
    case ENOSPC:
    case EDQUOT:
        return -RD_EDISK_FULL;
    case EIO:
        return free_bytes < FULL_BELOW_BYTES ? -RD_EDISK_FULL : -RD_EDISK;
    case EACCES:
    case EPERM:
        return is_offline ? -RD_EPERMISSION : -RD_ECONFIG;
    case EROFS:
    case ENOENT:
    case ENOTDIR:
    case EISDIR:
    case ELOOP:
    case ENAMETOOLONG:
    case ENOMEM: /* mmap: map_size is more than the system allows */
        return -RD_ECONFIG;
    default:
        return is_unsupported_errno(error) ? -RD_ECONFIG : -RD_EDISK;
    }
}

int store_fault_code_at_open(int rc, uint64_t free_bytes)
{
    switch (rc) {
    case MDB_MAP_FULL:
        return -RD_EMAP_FULL;
    case MDB_CORRUPTED:
    case MDB_PAGE_NOTFOUND:
    case MDB_INVALID:
    case MDB_VERSION_MISMATCH:
    case MDB_INCOMPATIBLE:
    case MDB_NOTFOUND:
    case MDB_KEYEXIST:
        return -RD_ECORRUPT;
    default:
        return code_of_errno(rc, free_bytes);
    }
}

int store_fault_code_running(int rc, uint64_t free_bytes)
{
    int code = store_fault_code_at_open(rc, free_bytes);

    /* The configuration was good enough to open the store, so the disk is the cause. */
    return code == -RD_ECONFIG ? -RD_EDISK : code;
}

static const char *advice_for_error(int rc, int code)
{
    if (code == -RD_ECONFIG && is_unsupported_errno(rc)) {
        return "this file system does not support the operation; put the data directory on "
               "another one, such as ext4 or XFS";
    }
    if (code == -RD_ECONFIG && rc == EROFS) {
        return is_offline ? "mount the file system for writing"
                          : "mount the file system for writing; under systemd, add data_dir to "
                            "ReadWritePaths, as in systemd.md";
    }
    switch (-code) {
    case RD_EDISK_FULL:
        return is_offline ? "free space on this file system, then run the command again"
                          : "free space on this file system, then start raftd again";
    case RD_EMAP_FULL:
        return "raise storage.map_size, then start raftd again";
    case RD_ECORRUPT:
        return STORE_FAULT_DAMAGED;
    case RD_EPERMISSION:
        return "run it as root, or as the owner of the directory";
    case RD_ECONFIG:
        return is_offline
                   ? "check the path and its permissions"
                   : "check data_dir in [node], map_size in [storage], and the permissions of the "
                     "directory";
    default:
        return "check the disk and the kernel log";
    }
}

static int log_fault(const char *what, const char *path, int rc, int (*code_of)(int, uint64_t))
{
    const uint64_t free_bytes = store_free_bytes(path);
    const int code = code_of(rc, free_bytes);
    const char *cause = mdb_strerror(rc);
    const char *remedy = advice_for_error(rc, code);
    char text[128];

    /* in a container, the user may have no name on the host */
    if (code == -RD_ECONFIG && rc == EACCES) {
        (void)snprintf(text, sizeof text,
                       "make uid %u, which runs raftd, the owner of the data directory and its "
                       "files, or correct data_dir in [node]",
                       (unsigned)geteuid());
        remedy = text;
    }
    if (free_bytes == FREE_UNKNOWN) {
        log_error("store", what, LOG_STR("path", path), LOG_STR("cause", cause), LOG_ERR(code),
                  LOG_STR("do", remedy));
    } else {
        log_error("store", what, LOG_STR("path", path), LOG_STR("cause", cause),
                  LOG_U64("free_bytes", free_bytes), LOG_ERR(code), LOG_STR("do", remedy));
    }
    return code;
}

int store_fault_report(const char *what, const char *path, int rc)
{
    return log_fault(what, path, rc, store_fault_code_at_open);
}

int store_fault_report_running(const char *what, const char *path, int rc)
{
    return log_fault(what, path, rc, store_fault_code_running);
}

/* ---- Mapped pages that cannot be read or written ---- */

enum { WORDS_SIZE = 1280 };

static struct { /* prepared, because a signal handler cannot format text */
    char data_dir[PATH_MAX];
    char unreadable_text[WORDS_SIZE], unwritable_text[WORDS_SIZE], disk_full_text[WORDS_SIZE];
} guard;

/* Returns true if the memory at `address` can be read. It asks a system call, which returns EFAULT
 * where a direct read would raise a signal. */
static bool is_address_readable(const void *address)
{
    return access(address, F_OK) == 0 || errno != EFAULT;
}

[[noreturn]] static void exit_with_message(const char *words, int status)
{
    last_words_print(words);
    _exit(status);
}

/* Handles SIGBUS from a mapped file: prints the cause and exits. If the page is readable, a write
 * has failed. Only LMDB's lock files are mapped for writing. */
static void on_sigbus(int number, siginfo_t *info, void *context)
{
    (void)context;
    if (info->si_code == BUS_ADRERR || info->si_code == BUS_OBJERR) {
        if (!is_address_readable(info->si_addr)) {
            exit_with_message(guard.unreadable_text, RD_EXIT_IO);
        }
        if (store_free_bytes(guard.data_dir) < FULL_BELOW_BYTES) {
            exit_with_message(guard.disk_full_text, RD_EXIT_DISK_FULL);
        }
        exit_with_message(guard.unwritable_text, RD_EXIT_IO);
    }
    (void)signal(number, SIG_DFL); /* sent by a process, or a bug: let it end this process */
    (void)raise(number);
}

void store_fault_catch_sigbus(const char *data_dir)
{
    struct sigaction action = {.sa_sigaction = on_sigbus, .sa_flags = SA_SIGINFO};

    (void)snprintf(guard.data_dir, sizeof guard.data_dir, "%s", data_dir);
    (void)snprintf(guard.disk_full_text, sizeof guard.disk_full_text,
                   "store: a file in %s cannot be written: the file system is full; %s", data_dir,
                   advice_for_error(ENOSPC, -RD_EDISK_FULL));
    (void)snprintf(guard.unwritable_text, sizeof guard.unwritable_text,
                   "store: a file in %s cannot be written: a disk quota is used up or the file "
                   "system has failed; check the quota, the disk and the kernel log",
                   data_dir);
    (void)snprintf(
        guard.unreadable_text, sizeof guard.unreadable_text,
        "store: a page of the files in %s cannot be read: a file was cut short or the disk "
        "has a bad sector; check the disk and the kernel log; raftd ends",
        data_dir);
    (void)sigemptyset(&action.sa_mask);
    (void)sigaction(SIGBUS, &action, NULL);
}

[[noreturn]] void store_fault_die(const char *what, const char *path, int rc)
{
    log_exit(err_raftd_exit_status(store_fault_report_running(what, path, rc)));
}

int store_fault_exit_if_fatal(const char *what, const char *path, int rc)
{
    int code = rc ? store_fault_report_running(what, path, rc) : 0;

    if (code && code != -RD_EMAP_FULL) {
        log_exit(err_raftd_exit_status(code));
    }
    return code;
}
