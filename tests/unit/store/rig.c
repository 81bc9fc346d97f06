#include "rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <semaphore.h>
#include <sys/prctl.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "store/store.c" /* for the committer of a store */

enum { WAIT_MS = 60000 };

struct rig rig;
static sem_t may_sync, may_commit;
static _Atomic bool is_stopping;
static struct buf synced; /* the journal as of its last sync */

/* ---- These replace the functions of libc ---- */

int clock_gettime(clockid_t id, struct timespec *out)
{
    mono_ms now = rig.now;

    *out = (struct timespec){(time_t)(now / 1000), (long)(now % 1000) * 1000000};
    return id == CLOCK_BOOTTIME ? 0 : (int)syscall(SYS_clock_gettime, id, out);
}

int statvfs(const char *path, struct statvfs *out)
{
    bool is_log = strcmp(strrchr(path, '/'), "/log") == 0;
    uint64_t bytes = is_log ? rig.reserve_bytes * 16 : rig.journal_bytes * 32;

    *out = (struct statvfs){.f_frsize = 1, .f_blocks = bytes, .f_bfree = bytes, .f_bavail = bytes};
    return 0;
}

static void remember_journal(int fd)
{
    synced.size = 0;
    buf_reserve(&synced, rig.journal_bytes);
    ssize_t size = pread(fd, synced.data, rig.journal_bytes, 0);
    rd_assert(size >= 0);
    synced.size = (size_t)size;
}

int fsync(int fd)
{
    if (rig.committer && fd == rig.committer->journal.fd) {
        remember_journal(fd);
    }
    errno = rig.fsync_error;
    rig.fsync_error = 0;
    return errno ? -1 : 0;
}

int fdatasync(int fd)
{
    char thread[16] = "";

    (void)prctl(PR_GET_NAME, thread);
    if (!is_stopping && strcmp(thread, "raftd-log") == 0) {
        (void)sem_wait(&may_commit);
    } else if (!is_stopping && strcmp(thread, "raftd-journal") == 0) {
        (void)sem_wait(&may_sync);
        remember_journal(fd);
    }
    return 0;
}

/* ---- Life ---- */

int rig_setup(void **state)
{
    if (fixture_setup(state) != 0) {
        return -1;
    }
    rig = (struct rig){.config = fixture_config(rig.dir),
                       .journal_bytes = 1 << 20,
                       .reserve_bytes = 16 << 20,
                       .now = 1};
    fixture_path(rig.dir, sizeof rig.dir, *state, "data");
    return 0;
}

int rig_teardown(void **state)
{
    if (rig.store) {
        rig_stop();
    }
    buf_done(&synced);
    fixture_story_done(&rig.story);
    return fixture_teardown(state);
}

const char *rig_path(const char *name)
{
    static char path[PATH_MAX];

    fixture_path(path, sizeof path, rig.dir, name);
    return path;
}

void rig_copy(const char *from, const char *to)
{
    char source[PATH_MAX];

    fixture_path(source, sizeof source, rig.dir, from);
    fixture_copy_file(source, rig_path(to));
}

static int ignore_entry(void *arg, const struct raft_entry *entry)
{
    (void)arg;
    (void)entry;
    return 0;
}

void rig_open(void)
{
    is_stopping = false;
    assert_true(sem_init(&may_sync, 0, 0) == 0 && sem_init(&may_commit, 0, 0) == 0);
    assert_int_equal(store_open(&rig.config, &rig.store, &rig.info), 0);
    rig.committer = &rig.store->committer;
    assert_int_equal(rig.info.term, rig.story.term);
    assert_int_equal(rig.info.vote, rig.story.term ? FIXTURE_NODE : 0);
    assert_int_equal(rig.info.last_index, rig.story.log.count);
    assert_true(rig.info.log_base.index <= rig.story.base.index); /* a crash may undo trims */
    assert_int_equal(
        store_verify_log(rig.store, &(struct raft_log_point){0}, ignore_entry, NULL, &rig.info), 0);
    fixture_assert_loads(rig.store, &rig.story.log, rig.info.log_base.index);
}

void rig_start(void)
{
    rig_open();
    assert_int_equal(store_start(rig.store), 0);
}

void rig_stop(void)
{
    is_stopping = true;
    assert_true(sem_post(&may_sync) == 0 && sem_post(&may_commit) == 0);
    store_close(rig.store);
    rig.store = NULL;
    rig.committer = NULL;
}

/* A commit that waits has not written its meta page, so the copy does not have it. */
void rig_crash(void)
{
    bool has_journal = rig.committer->journal.fd >= 0;
    struct buf journal = synced;

    synced = (struct buf)BUF_INIT;
    rig_copy("log/data.mdb", "../crashed");
    rig_stop();
    rig_copy("../crashed", "log/data.mdb");
    if (has_journal) {
        int fd = open(rig_path(STORE_JOURNAL_NAME), O_WRONLY | O_CLOEXEC);

        assert_int_equal(write(fd, journal.data, journal.size), rig.journal_bytes);
        (void)close(fd);
    }
    buf_done(&journal);
}

/* ---- Batches ---- */

struct store_batch rig_entry(size_t payload_size)
{
    struct store_batch batch = {.seq = 1};

    fixture_story_vote(&rig.story, &batch);
    fixture_story_append(&rig.story, payload_size, &batch);
    return batch;
}

struct store_batch rig_trim(raft_index base)
{
    struct store_batch batch = {.seq = 1};

    fixture_story_trim(&rig.story, base, &batch);
    return batch;
}

void rig_submit(struct store_batch batch)
{
    store_submit(rig.store, &batch);
}

static int end_job(const struct store_worker *worker, sem_t *gate, enum store_batch_route completes)
{
    uint64_t seq = 0, want = rig.committer->batch_route == completes ? rig.committer->batch.seq : 0;

    assert_int_equal(sem_post(gate), 0);
    assert_int_equal(poll(&(struct pollfd){worker->event_fd, POLLIN, 0}, 1, WAIT_MS), 1);
    assert_int_equal(poll(&(struct pollfd){store_event_fd(rig.store), POLLIN, 0}, 1, WAIT_MS), 1);
    int code = store_take_completed_batch(rig.store, &seq);
    assert_int_equal(seq, code ? 0 : want);
    return code;
}

void rig_end_sync(void)
{
    assert_int_equal(rig.committer->batch_route, STORE_BY_JOURNAL);
    assert_int_equal(end_job(&rig.committer->journal_worker, &may_sync, STORE_BY_JOURNAL), 0);
}

int rig_end_commit(void)
{
    assert_true(rig.committer->is_committing);
    return end_job(&rig.committer->writer.worker, &may_commit, STORE_DIRECT);
}

bool rig_complete(void)
{
    if (rig.committer->batch_route == STORE_BY_JOURNAL) {
        rig_end_sync();
        return true;
    }
    while (rig.committer->batch_route != STORE_NO_BATCH) {
        assert_int_equal(rig_end_commit(), 0);
    }
    return false;
}

bool rig_write(struct store_batch batch)
{
    rig_submit(batch);
    return rig_complete();
}

void rig_pass(uint64_t ms)
{
    uint64_t seq;

    rig.now += ms;
    assert_int_equal(store_take_completed_batch(rig.store, &seq), 0);
    assert_int_equal(seq, 0);
}

void rig_commit_tail(void)
{
    rig_pass(STORE_TAIL_MS);
    assert_int_equal(rig_end_commit(), 0);
}
