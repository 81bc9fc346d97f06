/* raftctl restore, reset, init and join: create a whole data directory with its data, or empty
 * one. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "base/err.h"
#include "base/fd.h"
#include "base/log.h"
#include "base/mem.h"
#include "store/fault.h"
#include "store/files.h"
#include "store/offline.h"
#include "store/rows.h"
#include "store/unfinished.h"
#include "store/writer.h"

#define RESTORE "restore"
#define RESET "reset"

#define MAP_SIZE (UINT64_C(16) << 30) /* raftd uses its configured size later */

/* ---- Shared helpers ---- */

/* Deletes state/ and log/. The state goes first, because the log shows whether its node may be
 * removed. */
static int remove_store(const struct store_dir *dir)
{
    int code = store_unfinished_remove_env(dir, STORE_ENV_STATE);

    return code ? code : store_unfinished_remove_env(dir, STORE_ENV_LOG);
}

static int make_store(struct store_dir *dir, raft_id id, struct store_files *files,
                      struct uuid *store)
{
    const struct store_config config = {
        .data_dir = dir->path, .id = id, .map_size = MAP_SIZE, .version = RAFTD_VERSION};
    struct store_contents contents;
    int code = store_files_open_in_dir(&config, dir, files, &contents);

    if (code == 0) {
        *store = contents.identity.store_id;
    }
    return code;
}

/* Closes both environments but keeps the directory locked. The files have to be closed before
 * UNFINISHED is removed, and the lock has to last until then. */
static void close_envs(struct store_files *files)
{
    store_env_close(&files->state);
    store_env_close(&files->log);
}

/* ---- Make ---- */

static bool is_allowed_in_empty_dir(const char *name)
{
    return strcmp(name, ".") == 0 || strcmp(name, "..") == 0 ||
           strcmp(name, STORE_LOCK_NAME) == 0 || strcmp(name, "lost+found") == 0;
}

static int refuse_existing_file(const struct store_dir *dir, const char *name)
{
    if (is_allowed_in_empty_dir(name)) {
        return 0;
    }
    log_error("store", "the data directory is not empty", LOG_STR("path", dir->path),
              LOG_STR("found", name),
              LOG_STR("do", "name a directory that does not exist yet, or is empty"));
    return -RD_ENOT_EMPTY;
}

/* Writes the initial rows and then the log of a new store. The store is complete once the log is
 * written. Until then, UNFINISHED keeps raftd away from rows that do not match their `applied`
 * record. */
static int write_initial_data(const struct store_files *files, const struct store_initial_data *b,
                              const struct uuid *store)
{
    struct store_checkpoint state = {.format = b->format, .applied = b->applied};
    struct raft_log_point *base = &state.applied.last_entry;
    const struct store_commit commit = {.batch = {.seq = 1,
                                                  .has_hard_state = true,
                                                  .cluster = b->cluster,
                                                  .term = base->term,
                                                  .vote = b->id,
                                                  .trim_to = base,
                                                  .clears_log = true}};
    int code = 0;

    base->membership = b->make_membership(b->arg, store);
    for (bool more = true; more && code == 0;) {
        more = b->next_rows(b->arg, &state);
        code = store_rows_write_offline(&files->state, &state);
    }
    code = code ? code : store_writer_write_offline(&files->log, files->entries_dbi, &commit);
    blob_unref(base->membership);
    return code;
}

static int create_and_fill_store(struct store_dir *dir, const struct store_initial_data *b)
{
    struct store_files files;
    struct uuid store;
    int code = remove_store(dir);

    if (code == 0) {
        code = make_store(dir, b->id, &files, &store);
        if (code != 0) {
            *dir = (struct store_dir){NULL, -1, -1}; /* store_files_open_in_dir() has closed it */
            return code;
        }
        code = write_initial_data(&files, b, &store);
        close_envs(&files);
        *dir = files.dir;
    }
    return code ? code : store_unfinished_clear_flag(dir);
}

/* Removes what a failed store_offline_make() created. Nothing of value can be in the directory,
 * because it was empty before. */
static void remove_half_made_store(const char *data_dir, bool was_there)
{
    struct store_dir dir;

    if (store_dir_open_unfinished(data_dir, &dir) != 0) {
        return;
    }
    if (remove_store(&dir) == 0) {
        (void)unlinkat(dir.fd, STORE_UNFINISHED_NAME, 0);
        (void)unlinkat(dir.fd, STORE_LOCK_NAME, 0);
    }
    store_dir_close(&dir);
    if (!was_there) {
        (void)rmdir(data_dir);
    }
}

int store_offline_make(const char *data_dir, const struct store_initial_data *b)
{
    struct store_dir dir;
    bool was_there = access(data_dir, F_OK) == 0;

    store_fault_catch_sigbus(data_dir);
    int code = store_dir_open_unfinished(data_dir, &dir);
    if (code != 0) {
        return code;
    }
    if (store_unfinished_read_node_id(&dir, RESTORE) == 0) {
        code = store_dir_each_name(&dir, refuse_existing_file);
    }
    if (code != 0) {
        store_dir_close(&dir);
        return code;
    }
    code = store_unfinished_set_flag(&dir, RESTORE, b->id);
    if (code == 0) {
        code = create_and_fill_store(&dir, b);
    }
    store_dir_close(&dir);
    if (code != 0) {
        remove_half_made_store(data_dir, was_there);
    }
    return code;
}

/* ---- Reset ---- */

/* Returns an error unless `data_dir` has a store or an interrupted reset. Call this before opening
 * the directory, which would create it. */
static int check_store_exists(const char *data_dir)
{
    const struct store_dir dir = {NULL, open(data_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC), -1};

    if (dir.fd < 0) {
        return store_fault_report("the data directory cannot be opened", data_dir, errno);
    }
    bool is_store = store_dir_has_env(&dir, STORE_ENV_LOG) ||
                    store_dir_has_env(&dir, STORE_ENV_STATE) ||
                    store_unfinished_read_node_id(&dir, RESET) != 0;
    (void)close(dir.fd);
    if (!is_store) {
        log_error("store", "there is no raftd store here", LOG_STR("path", data_dir),
                  LOG_STR("do", "name the data_dir of a raftd.conf"));
    }
    return is_store ? 0 : -RD_ECONFIG;
}

/* Reads the node id and records it in UNFINISHED, before the data that contains it is deleted.
 * After an interrupted reset, the id comes from UNFINISHED. */
static int begin_reset(const struct store_dir *dir, raft_id *id)
{
    struct store_identity identity;

    *id = store_unfinished_read_node_id(dir, RESET);
    if (*id != 0) {
        return 0;
    }
    int code = store_files_read_identity(dir, &identity);
    if (code != 0) {
        return code;
    }
    *id = identity.node_id;
    return store_unfinished_set_flag(dir, RESET, *id);
}

int store_offline_reset(const char *data_dir, raft_id *id)
{
    struct store_files files;
    struct store_dir dir;
    struct uuid store;
    int code = check_store_exists(data_dir);

    if (code != 0) {
        return code;
    }
    store_fault_catch_sigbus(data_dir);
    code = store_dir_open_unfinished(data_dir, &dir);
    if (code != 0) {
        return code;
    }
    code = begin_reset(&dir, id);
    if (code == 0) {
        code = remove_store(&dir);
    }
    if (code != 0) {
        store_dir_close(&dir);
        return code;
    }
    code = make_store(&dir, *id, &files, &store);
    if (code != 0) {
        return code;
    }
    close_envs(&files);
    code = store_unfinished_clear_flag(&files.dir);
    store_dir_close(&files.dir);
    return code;
}

bool store_offline_is_half_reset(const char *data_dir)
{
    const struct store_dir dir = {NULL, open(data_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC), -1};
    bool half = dir.fd >= 0 && store_unfinished_read_node_id(&dir, RESET) != 0;

    fd_close(dir.fd);
    return half;
}

/* ---- Peek and discard ---- */

static bool is_locked(const struct store_dir *dir)
{
    int fd = openat(dir->fd, STORE_LOCK_NAME, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    bool locked = fd >= 0 && flock(fd, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK;

    fd_close(fd);
    return locked;
}

static enum store_dir_content classify_dir(const struct store_dir *dir)
{
    if (is_locked(dir)) {
        return STORE_HOLDS_USED_STORE;
    }
    if (store_unfinished_read_node_id(dir, RESTORE)) {
        return STORE_HOLDS_HALF_MADE;
    }
    if (store_unfinished_read_node_id(dir, RESET)) {
        return STORE_HOLDS_HALF_RESET;
    }
    return store_dir_has_env(dir, STORE_ENV_LOG) || store_dir_has_env(dir, STORE_ENV_STATE)
               ? STORE_HOLDS_STORE
               : STORE_HOLDS_NOTHING;
}

int store_offline_classify_dir(const char *data_dir, enum store_dir_content *out)
{
    struct store_dir dir = {mem_strdup(data_dir),
                            open(data_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC), -1};
    int code = 0;

    *out = STORE_HOLDS_NOTHING;
    if (dir.fd >= 0) {
        *out = classify_dir(&dir);
        code = store_dir_check_usable(&dir);
    } else if (errno != ENOENT) {
        code = store_fault_report("the data directory cannot be opened", data_dir, errno);
    }
    store_dir_close(&dir);
    return code;
}

/* Flags the directory as an unfinished reset while it deletes the store. That flag needs some node
 * id, so 1 is used. */
int store_offline_discard(const char *data_dir)
{
    struct store_dir dir;

    store_fault_catch_sigbus(data_dir);
    int code = store_dir_open_unfinished(data_dir, &dir);
    if (code != 0) {
        return code;
    }
    const bool is_marked =
        store_unfinished_read_node_id(&dir, RESET) || store_unfinished_read_node_id(&dir, RESTORE);
    code = is_marked ? 0 : store_unfinished_set_flag(&dir, RESET, 1);
    code = code ? code : remove_store(&dir);
    code = code ? code : store_unfinished_clear_flag(&dir);
    if (code == 0) {
        (void)unlinkat(dir.fd, STORE_LOCK_NAME, 0); /* the next owner may be another user */
    }
    store_dir_close(&dir);
    return code;
}
