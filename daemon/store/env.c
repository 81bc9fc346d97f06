#include "store/env.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/check.h"
#include "base/err.h"
#include "base/fd.h"
#include "base/log.h"
#include "base/mem.h"
#include "store/fault.h"
#include "store/lock_table.h"
#include "store/pages.h"

#define NAME_SIZE 32

enum {
    DATABASES_MAX = 4,
    NEXT_FORMAT_PATCH = 70, /* 0.9.70 and later lead to 1.0 */
    LOCK_FILE_BYTES = 8192, /* as LMDB makes it */
    LOCK_FILE_USED = 4096,  /* enough for the few readers of raftd */
};

/* Handles a failed assertion in LMDB: logs it and exits, because continuing could damage the data
 * further. */
static void exit_on_lmdb_assertion(MDB_env *mdb, const char *message)
{
    const char *path = NULL;

    (void)mdb_env_get_path(mdb, &path);
    log_error("store", "the data is damaged: LMDB failed an assertion", LOG_STR("path", path),
              LOG_STR("assertion", message), LOG_STR("do", STORE_FAULT_DAMAGED));
    log_exit(RD_EXIT_DATA); /* the pages are corrupt, so nothing read from them can be trusted */
}

/* Sets FD_CLOEXEC on the data file, which LMDB would let child processes inherit. */
static int close_on_exec(MDB_env *mdb)
{
    int fd;
    int rc = mdb_env_get_fd(mdb, &fd);

    if (rc == 0 && fcntl(fd, F_SETFD, FD_CLOEXEC) != 0) {
        rc = errno;
    }
    return rc;
}

int store_env_begin_write(MDB_env *mdb, MDB_txn **txn)
{
    const int rc = mdb_reader_check(mdb, NULL);

    return rc ? rc : mdb_txn_begin(mdb, NULL, 0, txn);
}

int store_env_end_txn(MDB_txn **txn, int rc)
{
    MDB_txn *taken = *txn;

    *txn = NULL;
    if (rc != 0) {
        mdb_txn_abort(taken);
        return rc;
    }
    return mdb_txn_commit(taken);
}

/* Uses a transaction of its own and commits it, because a database handle stays valid only if the
 * transaction that opened it commits. */
int store_env_open_database(MDB_env *mdb, const char *name, unsigned flags, MDB_dbi *out)
{
    MDB_txn *txn;
    int rc = mdb_txn_begin(mdb, NULL, flags & MDB_CREATE ? 0 : MDB_RDONLY, &txn);

    return rc ? rc : store_env_end_txn(&txn, mdb_dbi_open(txn, name, flags, out));
}

/* Rewrites lock.mdb with its own content, so that the file has disk blocks. LMDB writes it through
 * a map, where a lack of space would be an unexplained signal. Returns 0 or an errno. */
static int rewrite_lock_file(const struct store_env *env)
{
    uint8_t bytes[LOCK_FILE_BYTES] = {0};
    struct buf path = BUF_INIT;

    buf_printf(&path, "%s/lock.mdb", env->path);
    int fd = open(buf_str(&path), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    ssize_t size =
        fd < 0 || pread(fd, bytes, sizeof bytes, 0) < 0 ? -1 : pwrite(fd, bytes, sizeof bytes, 0);
    int rc = size < 0 ? errno : size < LOCK_FILE_USED ? ENOSPC : 0;

    fd_close(fd);
    buf_done(&path);
    return rc;
}

/* Moves LMDB's lock table from lock.mdb into memory, or logs a warning if that is not possible.
 * raftd also works with the table in the file, but then blocks while the file system is frozen. */
static void detach_lock_table(const struct store_env *env, bool is_shared)
{
    const int code = is_shared ? -EBUSY : store_lock_table_detach(env->path, LOCK_FILE_USED);

    if (code) {
        log_warning("store",
                    "lock.mdb stays mapped: raftd will wait while its file system is frozen",
                    LOG_STR("path", env->path), LOG_ERR(code),
                    LOG_STR("do", is_shared ? "end the other program that has this directory open, "
                                              "and restart raftd"
                                            : "mount /proc"));
    }
}

static int configure_and_open(struct store_env *env, uint64_t map_size, unsigned flags)
{
    MDB_env *mdb = env->mdb;
    uint64_t page = (uint64_t)sysconf(_SC_PAGESIZE);
    const bool is_shared = !(flags & MDB_NOLOCK) && store_lock_table_is_shared(env->path);
    MDB_stat stat = {0};
    int rc = mdb_env_set_assert(mdb, exit_on_lmdb_assertion);

    if (rc == 0) {
        rc = mdb_env_set_maxdbs(mdb, DATABASES_MAX);
    }
    if (rc == 0) {
        rc = mdb_env_set_mapsize(mdb, map_size / page * page);
    }
    if (rc == 0 && !(flags & MDB_NOLOCK)) {
        rc = rewrite_lock_file(env);
    }
    if (rc == 0) {
        rc = mdb_env_open(mdb, env->path, MDB_NOTLS | flags, 0600);
    }
    if (rc == 0) {
        rc = close_on_exec(mdb);
    }
    if (rc == 0) {
        rc = mdb_env_stat(mdb, &stat);
        env->page_size = stat.ms_psize;
    }
    if (rc == 0 && !(flags & MDB_NOLOCK)) {
        rc = mdb_reader_check(mdb, NULL); /* killed tools may have filled the table of readers */
    }
    if (rc == 0 && !(flags & MDB_NOLOCK)) {
        detach_lock_table(env, is_shared);
    }
    if (rc == 0) {
        rc = store_env_open_database(mdb, NULL, 0, &env->named_records_dbi);
    }
    return rc;
}

int store_env_check_lmdb_version(void)
{
    int major;
    int minor;
    int patch;
    const char *version = mdb_version(&major, &minor, &patch);

    if (major == 0 && minor == 9 && patch < NEXT_FORMAT_PATCH) {
        return 0;
    }
    log_error("store", "this version of LMDB has a file format that raftd cannot use",
              LOG_STR("version", version),
              LOG_STR("do", "install LMDB 0.9 below 0.9.70, or use raftd's release archive"));
    return -RD_ECONFIG;
}

static int open_env(const char *dir, const char *name, uint64_t map_size, unsigned flags,
                    bool checks_pages, struct store_env *out)
{
    size_t path_size = strlen(dir) + strlen(name) + 2;
    struct store_env env = {NULL, 0, mem_alloc(path_size), 0};

    (void)snprintf(env.path, path_size, "%s/%s", dir, name);
    int code = store_env_check_lmdb_version();
    code = code || !checks_pages ? code : store_pages_check(env.path);
    if (code != 0) {
        store_env_close(&env);
        return code;
    }
    int rc = mdb_env_create(&env.mdb);
    if (rc == 0) {
        rc = configure_and_open(&env, map_size, flags);
    }
    if (rc != 0) {
        code = store_fault_report("an environment of the data directory cannot be opened", env.path,
                                  rc);
        store_env_close(&env);
        return code;
    }
    *out = env;
    return 0;
}

int store_env_open(const char *dir, const char *name, uint64_t map_size, struct store_env *out)
{
    return open_env(dir, name, map_size, 0, true, out);
}

int store_env_open_read_only(const char *dir, const char *name, struct store_env *out)
{
    uint64_t page = (uint64_t)sysconf(_SC_PAGESIZE); /* LMDB raises it to the size of the file */

    return open_env(dir, name, page, MDB_RDONLY | MDB_NOLOCK, true, out);
}

int store_env_open_unverified(const char *dir, const char *name, struct store_env *out)
{
    return open_env(dir, name, (uint64_t)sysconf(_SC_PAGESIZE), MDB_RDONLY | MDB_NOLOCK, false,
                    out);
}

void store_env_close(struct store_env *env)
{
    if (env->mdb) {
        mdb_env_close(env->mdb);
    }
    mem_free(env->path);
    *env = (struct store_env){0};
}

/* Returns `name` as an LMDB key. It is copied to the caller's buffer because LMDB's keys are not
 * const. */
static MDB_val record_name_to_key(const char *name, char copy[NAME_SIZE])
{
    size_t size = strlen(name);

    rd_assert(size < NAME_SIZE);
    memcpy(copy, name, size); /* NOLINT(bugprone-not-null-terminated-result): a key has a size */
    return (MDB_val){size, copy};
}

int store_env_get(const struct store_env *env, MDB_txn *txn, const char *name, MDB_val *value)
{
    char copy[NAME_SIZE];
    MDB_val key = record_name_to_key(name, copy);

    return mdb_get(txn, env->named_records_dbi, &key, value);
}

int store_env_put(const struct store_env *env, MDB_txn *txn, const char *name, const void *data,
                  size_t size)
{
    char copy[NAME_SIZE];
    MDB_val key = record_name_to_key(name, copy);
    MDB_val value = {size, NULL};
    int rc = mdb_put(txn, env->named_records_dbi, &key, &value, MDB_RESERVE);

    if (rc == 0) {
        memcpy(value.mv_data, data, size);
    }
    return rc;
}

uint64_t store_env_used_bytes(const struct store_env *env, MDB_dbi dbi)
{
    MDB_txn *txn;
    uint64_t bytes = 0;

    if (mdb_txn_begin(env->mdb, NULL, MDB_RDONLY, &txn) == 0) {
        bytes = store_env_database_bytes(txn, env->named_records_dbi) +
                store_env_database_bytes(txn, dbi);
        mdb_txn_abort(txn);
    }
    return bytes;
}

uint64_t store_env_database_bytes(MDB_txn *txn, MDB_dbi dbi)
{
    MDB_stat stat;

    if (mdb_stat(txn, dbi, &stat) != 0) {
        return 0;
    }
    return (stat.ms_branch_pages + stat.ms_leaf_pages + stat.ms_overflow_pages) *
           (uint64_t)stat.ms_psize;
}
