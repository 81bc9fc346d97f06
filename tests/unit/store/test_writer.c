/* Tests of writer.h, through store.h: the exchange between the threads, and a disk that fails. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/err.h"
#include "fixture.h"

static bool is_readable(int fd)
{
    struct pollfd wait = {.fd = fd, .events = POLLIN};

    return poll(&wait, 1, 0) == 1;
}

/* Does a batch complete within this time? */
static bool completes(struct store *s, int within_ms, uint64_t *seq)
{
    mono_ms end = mono_now_ms() + (uint64_t)within_ms;

    *seq = 0;
    while (*seq == 0 && mono_now_ms() < end) {
        struct pollfd wait = {.fd = store_event_fd(s), .events = POLLIN};
        (void)poll(&wait, 1, (int)(end - mono_now_ms()));
        assert_int_equal(store_take_completed_batch(s, seq), 0);
    }
    return *seq != 0;
}

enum { DIRECT_ENTRIES = 5 };

/* It is too large for the journal, so the log thread writes it. */
static struct store_batch direct_batch(struct fixture_log *log, uint64_t seq)
{
    for (uint32_t i = 0; i < DIRECT_ENTRIES; i++) {
        fixture_log_add(log, 1, 900000, i);
    }
    return fixture_batch(log, seq, log->count - DIRECT_ENTRIES + 1);
}

/* ---- Exchange between the threads ---- */

static void a_batch_completes_once(void **state)
{
    struct fixture_log log = {0};
    struct store_info info;
    struct store_stats stats;
    uint64_t seq = 99;
    struct store *s = fixture_open(*state, &info);

    assert_int_equal(store_start(s), 0);
    assert_false(is_readable(store_event_fd(s)));
    assert_int_equal(store_take_completed_batch(s, &seq), 0);
    assert_int_equal(seq, 0);
    struct store_batch batch = direct_batch(&log, 41);
    store_submit(s, &batch);
    assert_int_equal(fixture_wait(s, &seq), 0);
    assert_int_equal(seq, 41);
    assert_false(is_readable(store_event_fd(s)));
    assert_int_equal(store_take_completed_batch(s, &seq), 0);
    assert_int_equal(seq, 0);
    store_stats_get(s, &stats);
    assert_true(stats.commit_p50_us > 0 && stats.commit_p50_us == stats.commit_p99_us);
    assert_true(stats.log_bytes >= 4096 && stats.log_bytes % 4096 == 0);
    assert_true(stats.state_bytes >= 4096);
    assert_int_equal(stats.log_bytes, store_log_bytes(s));
    store_close(s);
    fixture_log_done(&log);
}

/* For ThreadSanitizer: the loop thread reads the log and the statistics while the other threads
 * write. Several tails become due. */
static void both_threads_work_at_once(void **state)
{
    struct fixture_log log = {0};
    struct store_info info;
    struct store_stats stats;
    struct raft_entry out[8];
    struct store *s = fixture_open(*state, &info);

    assert_int_equal(store_start(s), 0);
    for (uint64_t round = 1; round <= 200; round++) {
        raft_index first = log.count + 1;
        for (uint32_t i = 0; i < 1 + round % 7; i++) {
            fixture_log_add(&log, round / 50 + 1, round % 64 * 150, round * 100 + i);
        }
        struct store_batch batch = fixture_batch(&log, round, first);
        store_submit(s, &batch);
        if (first > 1) {
            uint32_t count = store_load_entries(s, first > 5 ? first - 5 : 1, 8, UINT64_MAX, out);
            assert_int_equal(out[0].chain_hash, log.entries[out[0].index - 1].chain_hash);
            while (count > 0) {
                blob_unref(out[--count].data);
            }
        }
        store_stats_get(s, &stats);
        uint64_t seq = 0;
        assert_int_equal(fixture_wait(s, &seq), 0);
        assert_int_equal(seq, round);
    }
    store_close(s);
    s = fixture_open(*state, &info);
    assert_int_equal(fixture_verify(s, &log), 0);
    store_close(s);
    fixture_log_done(&log);
}

static void close_finishes_the_batch_in_flight(void **state)
{
    struct fixture_log log = {0};
    struct store_info info;

    for (uint64_t round = 1; round <= 10; round++) {
        struct store *s = fixture_open(*state, &info);
        assert_int_equal(info.last_index, round - 1);
        assert_int_equal(store_start(s), 0);
        fixture_log_add(&log, 1, 10, round);
        struct store_batch batch = fixture_batch(&log, 1, log.count);
        store_submit(s, &batch);
        store_close(s);
    }
    struct store *s = fixture_open(*state, &info);
    assert_int_equal(fixture_verify(s, &log), 0);
    store_close(s);
    fixture_log_done(&log);
}

static void submit_twice(void *arg)
{
    struct fixture_log log = {0};
    struct store_info info;
    struct store *s = fixture_open(arg, &info);

    assert_int_equal(store_start(s), 0);
    fixture_log_add(&log, 1, 10, 1);
    struct store_batch batch = fixture_batch(&log, 1, 1);
    store_submit(s, &batch);
    store_submit(s, &batch);
}

static void submit_without_start(void *arg)
{
    struct fixture_log log = {0};
    struct store_info info;
    struct store *s = fixture_open(arg, &info);

    fixture_log_add(&log, 1, 10, 1);
    struct store_batch batch = fixture_batch(&log, 1, 1);
    store_submit(s, &batch);
}

static void a_second_batch_in_flight_is_a_bug(void **state)
{
    fixture_child_cb *bodies[] = {submit_twice, submit_without_start};
    const char *assertions[] = {"STORE_NO_BATCH", "w->started"};

    for (size_t i = 0; i < 2; i++) {
        fixture_capture_begin();
        int status = fixture_child(bodies[i], *state);
        assert_non_null(strstr(fixture_capture_end(), assertions[i]));
        assert_int_equal(status, RD_EXIT_BUG);
    }
}

/* The loop thread handles signals; a fault is handled by the thread that caused it. */
static void the_log_thread_takes_no_signals(void **state)
{
    struct store_info info;
    glob_t threads;
    char line[256];
    unsigned long long blocked = 0;
    bool found = false;
    struct fixture_log log = {0};
    struct store_batch batch = direct_batch(&log, 1);
    struct store *s = fixture_open(*state, &info);

    assert_int_equal(store_start(s), 0);
    fixture_write(s, &batch); /* a new thread blocks all signals until it runs */
    assert_int_equal(glob("/proc/self/task/*/status", 0, NULL, &threads), 0);
    for (size_t i = 0; i < threads.gl_pathc && !found; i++) {
        FILE *file = fopen(threads.gl_pathv[i], "re");
        while (file && fgets(line, sizeof line, file)) {
            found = found || strcmp(line, "Name:\traftd-log\n") == 0;
            (void)sscanf(line, "SigBlk: %llx", &blocked);
        }
        if (file) {
            (void)fclose(file);
        }
    }
    store_close(s);
    fixture_log_done(&log);
    globfree(&threads);
    assert_true(found);
    static const int loop_signals[] = {SIGTERM, SIGINT, SIGHUP, SIGCHLD, SIGUSR1, SIGPIPE};
    for (size_t i = 0; i < sizeof loop_signals / sizeof loop_signals[0]; i++) {
        assert_true(blocked & (1ULL << (loop_signals[i] - 1)));
    }
    assert_false(blocked & (1ULL << (SIGBUS - 1)));
    assert_false(blocked & (1ULL << (SIGSEGV - 1)));
}

/* ---- A disk that hangs ---- */

static pthread_mutex_t disk = PTHREAD_MUTEX_INITIALIZER; /* LMDB's disk hangs while it is locked */

/* Replaces the function of libc, also for LMDB. */
int fdatasync(int fildes)
{
    char thread[16] = "";

    (void)pthread_getname_np(pthread_self(), thread, sizeof thread);
    if (strcmp(thread, "raftd-log") == 0) {
        (void)pthread_mutex_lock(&disk);
        (void)pthread_mutex_unlock(&disk);
    }
    return (int)syscall(SYS_fdatasync, fildes);
}

static void a_batch_waits_for_a_hanging_commit(void **state)
{
    struct fixture_log log = {0};
    struct store_info info;
    struct store_stats stats = {0};
    struct store *s = fixture_open(*state, &info);
    uint64_t seq = 0;

    assert_int_equal(store_start(s), 0);
    (void)pthread_mutex_lock(&disk);
    struct store_batch batch = direct_batch(&log, 1);
    store_submit(s, &batch);
    store_stats_get(s, &stats); /* does not wait for the disk */
    const bool has_completed = completes(s, 30, &seq);
    (void)pthread_mutex_unlock(&disk);

    assert_false(has_completed);
    assert_int_equal(fixture_wait(s, &seq), 0);
    assert_int_equal(seq, 1);
    store_close(s);
    fixture_log_done(&log);
}

static void close_while_it_hangs(void *dir)
{
    struct fixture_log log = {0};
    struct store_info info;
    struct store *s = fixture_open(dir, &info);

    assert_int_equal(store_start(s), 0);
    (void)pthread_mutex_lock(&disk);
    fixture_log_add(&log, 1, 10, 1);
    struct store_batch batch = fixture_batch(&log, 1, 1);
    store_submit(s, &batch);
    store_close(s);
}

/* The wait for a dead disk is limited. */
static void closing_gives_up_on_a_hanging_disk(void **state)
{
    mono_ms begun = mono_now_ms();
    fixture_capture_begin();
    int status = fixture_child(close_while_it_hangs, *state);
    const char *text = fixture_capture_end();
    assert_int_equal(status, RD_EXIT_IO);
    assert_true(mono_now_ms() - begun >= 4900);
    assert_non_null(strstr(text, "the disk hangs"));
    assert_non_null(strstr(text, "waited_ms=5000"));
}

/* ---- A disk that fails ---- */

static void a_full_map_is_reported_and_damages_nothing(void **state)
{
    struct store_config config = fixture_config(*state);
    struct fixture_log log = {0};
    struct store_info info;
    struct store *s;
    uint64_t seq = 0;
    int code = 0;

    config.map_size = 256 * 1024;
    assert_int_equal(store_open(&config, &s, &info), 0);
    assert_int_equal(store_start(s), 0);
    fixture_capture_begin();
    for (uint64_t round = 1; code == 0 && round < 100; round++) {
        fixture_log_add(&log, round, 10000, round);
        struct store_batch batch = fixture_batch(&log, round, round);
        store_submit(s, &batch);
        code = fixture_wait(s, &seq);
    }
    const char *text = fixture_capture_end();
    assert_int_equal(code, -RD_EMAP_FULL);
    assert_non_null(strstr(text, "raise storage.map_size"));
    assert_int_equal(seq, log.count - 1); /* the failure did not change it */
    store_close(s);

    fixture_log_cut(&log, log.count); /* nothing of the failed batch is there, its term neither */
    s = fixture_open(*state, &info);
    assert_int_equal(info.last_index, log.count);
    assert_int_equal(info.term, log.count);
    assert_int_equal(fixture_verify(s, &log), 0);
    assert_int_equal(store_start(s), 0);
    fixture_log_add(&log, 1000, 10000, 1); /* the larger map has space */
    struct store_batch batch = fixture_batch(&log, 1, log.count);
    fixture_write(s, &batch);
    store_close(s);
    fixture_log_done(&log);
}

struct failing {
    const char *dir;
    struct store_batch good, bad;
};

/* The limit lets a part of the second batch into the journal. */
static void write_against_a_file_limit(void *arg)
{
    const struct failing *f = arg;
    const struct rlimit limit = {32 * 1024, 32 * 1024};
    struct store_info info;
    struct store *s = fixture_open(f->dir, &info);

    assert_int_equal(store_start(s), 0);
    fixture_write(s, &f->good);
    (void)signal(SIGXFSZ, SIG_IGN);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &limit), 0);
    fixture_write(s, &f->bad);
}

static void fail_a_write(const char *dir, uint32_t entries_count)
{
    struct fixture_log log = {0};
    struct store_info info;

    fixture_log_add(&log, 1, 20000, 1);
    struct failing f = {.dir = dir, .bad = direct_batch(&log, 2)};
    f.bad.entries_count = entries_count;
    f.good = fixture_batch(&log, 1, 1);
    f.good.entries_count = 1;
    fixture_capture_begin();
    int status = fixture_child(write_against_a_file_limit, &f);
    const char *text = fixture_capture_end();
    assert_int_equal(status, RD_EXIT_IO);
    assert_non_null(strstr(text, "the log cannot be written, raftd ends"));
    /* Everything that was reported, and nothing of the failed batch. */
    fixture_log_cut(&log, 2);
    struct store *s = fixture_open(dir, &info);
    assert_int_equal(info.last_index, 1);
    assert_int_equal(fixture_verify(s, &log), 0);
    store_close(s);
    fixture_log_done(&log);
}

static void a_failed_write_to_the_journal_ends_the_process(void **state)
{
    fail_a_write(*state, 1);
}

static void a_failed_commit_ends_the_process(void **state)
{
    fail_a_write(*state, DIRECT_ENTRIES);
}

/* Writes entries of 20,000 bytes one by one until one waits. Returns its number. */
static uint64_t write_until_one_waits(struct store *s, struct fixture_log *log)
{
    uint64_t done = 0;

    for (uint64_t round = 1;; round++) {
        fixture_log_add(log, 1, 20000, round);
        struct store_batch batch = fixture_batch(log, round, round);
        store_submit(s, &batch);
        if (!completes(s, 1000, &done)) {
            return round;
        }
        assert_int_equal(done, round);
    }
}

static void await_room(struct store *s, bool low)
{
    struct store_space room = {.is_low = !low};
    uint64_t none;

    for (mono_ms end = mono_now_ms() + 20000; room.is_low != low && mono_now_ms() < end;) {
        assert_false(completes(s, 10, &none));
        store_space_get(s, &room);
    }
    assert_int_equal(room.is_low, low);
}

static void run_into_the_end_of_the_disk(void *arg)
{
    const char *dir = arg;
    struct fixture_log log = {0};
    struct store_info info;
    struct store_stats stats;
    struct store_space room;
    uint64_t seq = 0;
    char filler[PATH_MAX];

    fixture_small_disk(dir, "size=4m");
    struct store *s = fixture_open(dir, &info);
    fixture_path(filler, sizeof filler, dir, "filler");
    fixture_put_filler(filler, 2U << 20);
    assert_int_equal(store_start(s), 0);
    uint64_t waits = write_until_one_waits(s, &log);
    assert_true(waits > 20);
    store_space_get(s, &room);
    assert_true(room.is_low && room.wanted_reserve_bytes == 256 * 1024 &&
                room.free_bytes < 256 * 1024);
    assert_non_null(strstr(room.path, "/log"));
    store_stats_get(s, &stats);
    assert_true(stats.free_bytes < 256 * 1024);
    assert_false(completes(s, 30, &seq));
    assert_int_equal(unlink(filler), 0);
    assert_true(completes(s, 20000, &seq));
    assert_int_equal(seq, waits);
    await_room(s, false);
    store_space_get(s, &room);
    assert_true(room.log_reserved_bytes >= room.wanted_reserve_bytes / 2);
    store_close(s);
    s = fixture_open(dir, &info);
    assert_int_equal(info.last_index, waits);
    assert_int_equal(fixture_verify(s, &log), 0);
    store_close(s);
    fixture_log_done(&log);
}

static void run_on_a_small_disk(fixture_child_cb *body, void *dir)
{
    fixture_capture_begin();
    int status = fixture_child(body, dir);
    const char *text = fixture_capture_end();

    if (status == FIXTURE_NO_NAMESPACE) {
        skip(); /* no user namespaces on this machine */
    }
    if (status) {
        print_error("%s", text);
    }
    assert_int_equal(status, 0);
}

/* The batch is not reported as durable, and does not fail. It is written when there is space. */
static void a_batch_waits_for_space(void **state)
{
    run_on_a_small_disk(run_into_the_end_of_the_disk, *state);
}

static void stop_without_room(void *arg)
{
    const char *dir = arg;
    struct fixture_log log = {0};
    struct store_info info;
    uint64_t seq = 0;

    fixture_small_disk(dir, "size=4m");
    struct store *s = fixture_open(dir, &info);
    assert_int_equal(store_start(s), 0);
    uint64_t waits = write_until_one_waits(s, &log);
    mono_ms begun = mono_now_ms();
    store_close(s);
    assert_true(mono_now_ms() - begun < 4000); /* the wait was not treated as a hanging disk */
    s = fixture_open(dir, &info);              /* the reserved space is enough for a start */
    assert_int_equal(info.last_index, waits - 1);
    assert_int_equal(store_start(s), 0);
    await_room(s, true);
    const struct store_batch vote = {
        .seq = 1, .has_hard_state = true, .cluster = {.bytes = {0xc1}}, .term = 2, .vote = 1};
    store_submit(s, &vote); /* this needs no space */
    assert_true(completes(s, 20000, &seq));
    store_close(s);
    fixture_log_done(&log);
}

static void closing_does_not_wait_for_space(void **state)
{
    run_on_a_small_disk(stop_without_room, *state);
}

/* The free space is exactly that of a journal, and less than the reserve. */
static void start_with_1_mib(void *dir)
{
    struct fixture_log log = {0};
    struct store_info info;
    struct store_stats stats;
    char filler[PATH_MAX];

    fixture_small_disk(dir, "size=32m");
    struct store *s = fixture_open(dir, &info);
    store_stats_get(s, &stats);
    fixture_path(filler, sizeof filler, dir, "filler");
    fixture_put_filler(filler, stats.free_bytes - (1U << 20));
    assert_int_equal(store_start(s), 0);
    fixture_log_add(&log, 1, 20000, 1);
    const struct store_batch batch = fixture_batch(&log, 1, 1);
    fixture_write(s, &batch);
    store_close(s);
    fixture_log_done(&log);
}

static void a_new_journal_does_not_take_the_last_space(void **state)
{
    run_on_a_small_disk(start_with_1_mib, *state);
}

#define WITH_DIR(test) cmocka_unit_test_setup_teardown(test, fixture_setup, fixture_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_DIR(a_batch_completes_once),
        WITH_DIR(both_threads_work_at_once),
        WITH_DIR(close_finishes_the_batch_in_flight),
        WITH_DIR(a_second_batch_in_flight_is_a_bug),
        WITH_DIR(the_log_thread_takes_no_signals),
        WITH_DIR(a_batch_waits_for_a_hanging_commit),
        WITH_DIR(closing_gives_up_on_a_hanging_disk),
        WITH_DIR(a_full_map_is_reported_and_damages_nothing),
        WITH_DIR(a_failed_write_to_the_journal_ends_the_process),
        WITH_DIR(a_failed_commit_ends_the_process),
        WITH_DIR(a_batch_waits_for_space),
        WITH_DIR(closing_does_not_wait_for_space),
        WITH_DIR(a_new_journal_does_not_take_the_last_space),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
