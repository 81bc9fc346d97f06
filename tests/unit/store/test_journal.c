/* Tests of journal.h, through store.h and offline.h: starts, and files that do not match. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/err.h"
#include "rig.h"
#include "store/offline.h"

#define JOURNAL STORE_JOURNAL_NAME
#define DATA "log/data.mdb"
#define COPY "../copy"

static void write_entry(void)
{
    assert_true(rig_write(rig_entry(3000)));
}

static void write_and_crash(void)
{
    rig_start();
    write_entry();
    rig_crash();
}

static void fill_block(off_t block, uint8_t byte)
{
    uint8_t bytes[STORE_RING_BLOCK];
    int fd = open(rig_path(JOURNAL), O_WRONLY | O_CLOEXEC);

    memset(bytes, byte, sizeof bytes);
    assert_int_equal(pwrite(fd, bytes, sizeof bytes, block * STORE_RING_BLOCK), sizeof bytes);
    (void)close(fd);
}

static void assert_refused(const char *words)
{
    struct store_offline *o;

    fixture_capture_begin();
    int at_start = fixture_open_code(&rig.config);
    int offline = store_offline_open(rig.dir, false, &o);
    const char *text = fixture_capture_end();
    assert_int_equal(at_start, -RD_ECORRUPT);
    assert_int_equal(offline, -RD_ECORRUPT);
    assert_non_null(strstr(text, words));
}

static void assert_check_finds(uint32_t format, uint32_t journal_entries)
{
    const struct fixture_log *log = &rig.story.log;
    struct store_offline *o;

    assert_int_equal(store_offline_open(rig.dir, false, &o), 0);
    const struct store_offline_info found = *store_offline_get_info(o);
    store_offline_close(o);
    assert_int_equal(found.format, format);
    assert_int_equal(found.journal_entries, journal_entries);
    assert_int_equal(found.term, rig.story.term);
    assert_int_equal(found.first_index, rig.story.base.index < log->count ? 1 : 0);
    assert_int_equal(found.last_index, log->count);
    assert_int_equal(found.last_chain_hash, log->entries[log->count - 1].chain_hash);
}

/* ---- Starts ---- */

static void the_journal_is_needed_from_a_start_to_a_clean_stop(void **state)
{
    (void)state;
    write_and_crash();
    assert_check_finds(STORE_FORMAT_JOURNAL, 1);
    rig_start();
    write_entry();
    rig_stop();
    assert_check_finds(STORE_FORMAT_MIN, 0);
}

static void a_torn_batch_stays_lost_through_further_crashes(void **state)
{
    (void)state;
    write_and_crash();
    fill_block(3, 0);
    fixture_log_cut(&rig.story.log, 1);
    rig.story.term = 0;
    rig_open();
    rig_crash();
    rig_start();
    rig_crash();
    write_and_crash();
    rig_open();
}

static void assert_is_made_again(void)
{
    struct stat st;

    write_and_crash();
    assert_int_equal(stat(rig_path(JOURNAL), &st), 0);
    assert_int_equal(st.st_size, rig.journal_bytes);
    rig_open();
    assert_true(rig.committer->is_journal_intact);
    rig_stop();
}

static void an_unneeded_journal_is_repaired(void **state)
{
    (void)state;
    assert_is_made_again();
    fill_block(16, 0xff);
    assert_is_made_again();
    assert_int_equal(truncate(rig_path(JOURNAL), 5000), 0);
    assert_is_made_again();
    assert_int_equal(truncate(rig_path(JOURNAL), 20 << 20), 0);
    assert_is_made_again();
    assert_int_equal(unlink(rig_path(JOURNAL)), 0);
    assert_is_made_again();
}

static void the_file_system_may_change_its_size_after_a_crash(void **state)
{
    (void)state;
    write_and_crash();
    rig.journal_bytes *= 2;
    write_and_crash();
    rig.journal_bytes /= 2;
    assert_is_made_again();
}

static void start_with_error(int error, int code, const char *words)
{
    rig_open();
    rig.fsync_error = error;
    fixture_capture_begin();
    int got = store_start(rig.store);
    assert_non_null(strstr(fixture_capture_end(), words));
    assert_int_equal(got, code);
}

static void without_space_for_a_journal_batches_are_direct(void **state)
{
    (void)state;
    for (int run = 0; run < 2; run++) { /* the second one had a journal before */
        start_with_error(run ? EDQUOT : ENOSPC, 0, "no space for the journal");
        assert_int_equal(access(rig_path(JOURNAL), F_OK), -1);
        assert_false(rig_write(rig_entry(10)));
        rig_crash();
        assert_check_finds(STORE_FORMAT_MIN, 0);
        write_and_crash();
    }
    rig_open();
}

static void a_failed_start_can_be_repeated(void **state)
{
    (void)state;
    write_and_crash();
    start_with_error(EIO, -RD_EDISK, "the journal cannot be made");
    rig_stop();
    assert_is_made_again();
}

static void only_a_store_without_data_takes_another_id(void **state)
{
    (void)state;
    rig_start();
    for (int i = 0; i < 3; i++) {
        assert_true(rig_write((struct store_batch){.seq = 1}));
    }
    rig_crash();
    rig.config.id++;
    write_and_crash();
    rig.config.id++;
    assert_int_equal(fixture_open_code(&rig.config), -RD_ECONFIG);
    rig.config.id--;
    rig_open();
}

/* ---- Files that do not match ---- */

static void a_needed_journal_must_be_whole(void **state)
{
    (void)state;
    write_and_crash();
    rig_copy(JOURNAL, COPY);
    fill_block(7, 0xff);
    assert_refused("offset=3584");
    assert_int_equal(truncate(rig_path(JOURNAL), (off_t)rig.journal_bytes + 1), 0);
    assert_refused("does not have the size");
    assert_int_equal(unlink(rig_path(JOURNAL)), 0);
    assert_refused("it is missing");
    rig_copy(COPY, JOURNAL);
    rig_open(); /* the refusals have changed nothing */
}

static void a_journal_without_lmdb_is_refused(void **state)
{
    (void)state;
    write_and_crash();
    assert_int_equal(unlink(rig_path(DATA)), 0);
    assert_refused("the log was lost");
    fixture_remove(rig_path("state"));
    assert_int_equal(fixture_open_code(&rig.config), -RD_ECORRUPT);
    assert_int_equal(access(rig_path(DATA), F_OK), -1);
}

static void an_older_journal_is_refused(void **state)
{
    (void)state;
    rig_start();
    write_entry();
    rig_copy(JOURNAL, COPY);
    write_entry();
    rig_commit_tail();
    rig_crash();
    rig_copy(COPY, JOURNAL);
    assert_refused("older copy than data.mdb");
}

static void an_older_lmdb_is_completed_if_the_journal_has_every_batch(void **state)
{
    (void)state;
    rig_start();
    rig_copy(DATA, COPY);
    write_entry();
    rig_commit_tail();
    write_entry();
    rig_crash();
    rig_copy(COPY, DATA);
    rig_open();
}

static void an_lmdb_from_before_a_direct_batch_is_refused(void **state)
{
    (void)state;
    rig_start();
    rig_copy(DATA, COPY);
    assert_false(rig_write(rig_entry(300000)));
    assert_true(rig_write((struct store_batch){.seq = 1}));
    rig_crash();
    rig_copy(COPY, DATA);
    assert_refused("data.mdb is an older copy");
}

/* Between two starts, another version or raftctl may have written to LMDB alone. */
static void an_lmdb_from_before_a_start_is_refused(void **state)
{
    (void)state;
    rig_start();
    rig_copy(DATA, COPY);
    rig_stop();
    rig_copy(DATA, "../stopped");
    write_and_crash();
    rig_copy(COPY, DATA);
    assert_refused("data.mdb is an older copy");
    rig_copy("../stopped", DATA);
    assert_refused("data.mdb is an older copy");
}

/* ---- raftctl ---- */

/* LMDB has three entries, and the journal replaces the last two with one. */
static void crash_after_a_cut(void)
{
    rig_start();
    for (int i = 0; i < 3; i++) {
        write_entry();
    }
    rig_commit_tail();
    fixture_log_cut(&rig.story.log, 2);
    write_entry();
    rig_crash();
}

static void check_reads_the_journal_and_does_not_replay_it(void **state)
{
    (void)state;
    crash_after_a_cut();
    assert_check_finds(STORE_FORMAT_JOURNAL, 1);
    assert_check_finds(STORE_FORMAT_JOURNAL, 1);
}

static void check_verifies_the_chain_in_the_journal(void **state)
{
    struct store_offline *o;

    (void)state;
    rig_start();
    const struct store_batch batch = rig_entry(10);
    rig.story.log.entries[0].chain_hash++;
    assert_true(rig_write(batch));
    rig_crash();
    assert_int_equal(store_offline_open(rig.dir, false, &o), -RD_ECORRUPT);
}

static void recover_continues_after_the_journal(void **state)
{
    struct store_offline *o;

    (void)state;
    crash_after_a_cut();
    (void)rig_entry(10);
    struct raft_entry *added = &rig.story.log.entries[2];
    added->type = RAFT_ENTRY_MEMBERSHIP;
    added->chain_hash = raft_next_chain_hash(rig.story.log.entries[1].chain_hash, added);
    assert_int_equal(store_offline_open(rig.dir, true, &o), 0);
    const struct store_checkpoint snapshot = {
        .applied.last_entry = {.term = added->term, .membership = added->data}};
    assert_int_equal(store_offline_replace_log(o, &snapshot), 0);
    (void)rig_trim(3);
    store_offline_close(o);
    assert_check_finds(STORE_FORMAT_MIN, 0);
    write_and_crash();
    rig_open();
}

static void reset_removes_the_journal(void **state)
{
    raft_id id;

    (void)state;
    crash_after_a_cut();
    assert_int_equal(store_offline_reset(rig.dir, &id), 0);
    assert_int_equal(access(rig_path(JOURNAL), F_OK), -1);
}

#define WITH_RIG(test) cmocka_unit_test_setup_teardown(test, rig_setup, rig_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_RIG(the_journal_is_needed_from_a_start_to_a_clean_stop),
        WITH_RIG(a_torn_batch_stays_lost_through_further_crashes),
        WITH_RIG(an_unneeded_journal_is_repaired),
        WITH_RIG(the_file_system_may_change_its_size_after_a_crash),
        WITH_RIG(without_space_for_a_journal_batches_are_direct),
        WITH_RIG(a_failed_start_can_be_repeated),
        WITH_RIG(only_a_store_without_data_takes_another_id),
        WITH_RIG(a_needed_journal_must_be_whole),
        WITH_RIG(a_journal_without_lmdb_is_refused),
        WITH_RIG(an_older_journal_is_refused),
        WITH_RIG(an_older_lmdb_is_completed_if_the_journal_has_every_batch),
        WITH_RIG(an_lmdb_from_before_a_direct_batch_is_refused),
        WITH_RIG(an_lmdb_from_before_a_start_is_refused),
        WITH_RIG(check_reads_the_journal_and_does_not_replay_it),
        WITH_RIG(check_verifies_the_chain_in_the_journal),
        WITH_RIG(recover_continues_after_the_journal),
        WITH_RIG(reset_removes_the_journal),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
