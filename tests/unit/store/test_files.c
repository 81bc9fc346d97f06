/* Tests of files.h, through store.h: the identity of a directory, and what is missing or damaged
 * in it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/err.h"
#include "base/log.h"
#include "fixture.h"
#include "store/files.h"
#include "store/offline.h"
#include "store/record.h"

/* Opening fails with `want` and one line that contains `word`. */
static void assert_refused(const struct store_config *config, int want, const char *word)
{
    fixture_capture_begin();
    int code = fixture_open_code(config);
    const char *text = fixture_capture_end();
    if (code != want || !strstr(text, word)) {
        (void)fprintf(stderr, "wanted \"%s\", have: %s", word, text);
    }
    assert_int_equal(code, want);
    assert_non_null(strstr(text, word));
    assert_ptr_equal(strchr(text, '\n'), text + strlen(text) - 1);
}

static void assert_corrupt(const char *dir, const char *word)
{
    struct store_config config = fixture_config(dir);

    assert_refused(&config, -RD_ECORRUPT, word);
}

/* ---- Identity ---- */

static void another_node_id_is_refused(void **state)
{
    struct store_config config = fixture_config(*state);
    struct store_info info;

    fixture_fill(*state);
    config.id = FIXTURE_NODE + 1;
    assert_refused(&config, -RD_ECONFIG, "directory_id=7 config_id=8");
    store_close(fixture_open(*state, &info));
    assert_int_equal(info.incarnation, 2); /* a refused start is not counted */
}

/* A node that was started before it was configured, with the id that the package made. */
static void an_empty_store_takes_another_id(void **state)
{
    struct store_config config = fixture_config(*state);
    struct store_info first;
    struct store_info info;
    struct store *s;

    store_close(fixture_open(*state, &first));
    config.id = FIXTURE_NODE + 1;
    assert_int_equal(store_open(&config, &s, &info), 0);
    store_close(s);
    assert_true(info.is_new_store);
    /* Other nodes know the old store id under the old node id. */
    assert_false(uuid_equal(&info.store_id, &first.store_id));
    assert_int_equal(info.incarnation, 2);
    first = info;
    assert_int_equal(store_open(&config, &s, &info), 0); /* it stays so */
    store_close(s);
    assert_false(info.is_new_store);
    assert_true(uuid_equal(&info.store_id, &first.store_id));
    fixture_fill(*state); /* with the id of the fixture again */
    assert_refused(&config, -RD_ECONFIG, "directory_id=7 config_id=8");
}

static void a_store_with_data_keeps_its_id(void **state)
{
    static const struct store_batch batches[] = {
        {.seq = 1, .has_hard_state = true, .term = 1},
        {.seq = 1, .has_hard_state = true, .term = 1, .vote = FIXTURE_NODE},
        {.seq = 1, .has_hard_state = true, .cluster = {{1}}},
    };

    for (size_t i = 0; i < sizeof batches / sizeof batches[0]; i++) {
        char dir[PATH_MAX];
        char name[16];
        struct store_info info;

        (void)snprintf(name, sizeof name, "case%zu", i);
        fixture_path(dir, sizeof dir, *state, name);
        struct store *s = fixture_open(dir, &info);
        assert_int_equal(store_start(s), 0);
        fixture_write(s, &batches[i]);
        store_close(s);
        struct store_config config = fixture_config(dir);
        config.id = FIXTURE_NODE + 1;
        assert_refused(&config, -RD_ECONFIG, "belongs to another node");
        store_close(fixture_open(dir, &info));
        assert_int_equal(info.incarnation, 2);
    }
}

static void environments_of_two_stores_are_refused(void **state)
{
    char a[PATH_MAX];
    char b[PATH_MAX];
    char from[PATH_MAX];
    char to[PATH_MAX];

    fixture_path(a, sizeof a, *state, "a");
    fixture_path(b, sizeof b, *state, "b");
    fixture_fill(a);
    fixture_fill(b);
    fixture_path(from, sizeof from, a, "state");
    fixture_path(to, sizeof to, b, "state");
    fixture_copy(from, to);
    assert_corrupt(b, "different stores");
    /* Now all of b is a copy of a, so it is one store again. */
    fixture_path(from, sizeof from, a, "log");
    fixture_path(to, sizeof to, b, "log");
    fixture_copy(from, to);
    struct store_config config = fixture_config(b);
    assert_int_equal(fixture_open_code(&config), 0);
}

static void a_lost_half_is_refused(void **state)
{
    char path[PATH_MAX];
    char file[PATH_MAX];

    fixture_fill(*state);
    fixture_path(path, sizeof path, *state, "state");
    fixture_remove(path);
    assert_corrupt(*state, "the state was lost");
    assert_int_not_equal(access(path, F_OK), 0); /* nothing was created in its place */
    assert_int_equal(mkdir(path, 0700), 0);
    assert_corrupt(*state, "the state was lost");
    fixture_path(file, sizeof file, path, "data.mdb"); /* an empty environment */
    assert_null(fopen(file, "re"));
    (void)fclose(fopen(file, "we"));
    assert_corrupt(*state, "the state was lost");
}

static void a_lost_log_is_refused(void **state)
{
    char path[PATH_MAX];
    char file[PATH_MAX];
    struct store_info info;

    /* Even if no vote was given: the log may have had a vote that the state does not show. */
    store_close(fixture_open(*state, &info));
    fixture_path(path, sizeof path, *state, "log");
    fixture_remove(path);
    assert_corrupt(*state, "the log was lost");
    assert_int_not_equal(access(path, F_OK), 0);
    assert_int_equal(mkdir(path, 0700), 0);
    fixture_path(file, sizeof file, path, "data.mdb");
    (void)fclose(fopen(file, "we"));
    assert_corrupt(*state, "the log was lost");
}

/* What a crash leaves at each step between the two identities. */
static void an_interrupted_creation_is_completed(void **state)
{
    for (int step = 0; step < 3; step++) {
        char dir[PATH_MAX];
        char name[16];
        char path[PATH_MAX];
        char file[PATH_MAX];
        struct store_info first;
        struct store_info info;

        (void)snprintf(name, sizeof name, "step%d", step);
        fixture_path(dir, sizeof dir, *state, name);
        store_close(fixture_open(dir, &first));
        fixture_path(path, sizeof path, dir, "state");
        fixture_remove(path);
        if (step > 0) {
            assert_int_equal(mkdir(path, 0700), 0);
        }
        if (step > 1) {
            fixture_path(file, sizeof file, path, "data.mdb");
            (void)fclose(fopen(file, "we"));
        }
        struct store *s = fixture_open(dir, &info);
        assert_true(info.is_new_store);
        assert_true(uuid_equal(&info.store_id, &first.store_id));
        assert_int_equal(info.incarnation, 2);
        store_close(s);
        store_close(fixture_open(dir, &info));
        assert_false(info.is_new_store);
    }
}

/* Each commit takes two syncs, which a new member has to wait for. */
static void a_new_store_takes_one_commit_in_each_environment(void **state)
{
    static const char *const names[] = {STORE_ENV_LOG, STORE_ENV_STATE};
    struct store_info info;

    store_close(fixture_open(*state, &info));
    assert_int_equal(info.incarnation, 1);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        struct store_env env;
        MDB_envinfo found;

        assert_int_equal(store_env_open_read_only(*state, names[i], &env), 0);
        assert_int_equal(mdb_env_info(env.mdb, &found), 0);
        assert_int_equal(found.me_last_txnid, 1);
        store_env_close(&env);
    }
}

static void an_unfinished_log_is_started_over(void **state)
{
    char path[PATH_MAX];
    struct store_info info;

    fixture_path(path, sizeof path, *state, "log");
    assert_int_equal(mkdir(path, 0700), 0);
    fixture_path(path, sizeof path, *state, "log/data.mdb");
    (void)fclose(fopen(path, "we"));
    store_close(fixture_open(*state, &info));
    assert_true(info.is_new_store);
}

/* ---- Damaged records ---- */

static void drop_record(MDB_txn *txn, MDB_dbi named, void *arg)
{
    MDB_val key = {strlen(arg), arg};

    assert_int_equal(mdb_del(txn, named, &key, NULL), 0);
}

static void flip_record(MDB_txn *txn, MDB_dbi named, void *arg)
{
    MDB_val key = {strlen(arg), arg};
    MDB_val value;
    uint8_t bytes[256];

    assert_int_equal(mdb_get(txn, named, &key, &value), 0);
    assert_true(value.mv_size <= sizeof bytes);
    memcpy(bytes, value.mv_data, value.mv_size);
    bytes[value.mv_size - 1] ^= 4;
    value.mv_data = bytes;
    assert_int_equal(mdb_put(txn, named, &key, &value, 0), 0);
}

static void drop_database(MDB_txn *txn, MDB_dbi named, void *arg)
{
    MDB_dbi dbi;

    (void)named;
    assert_int_equal(mdb_dbi_open(txn, arg, 0, &dbi), 0);
    assert_int_equal(mdb_drop(txn, dbi, 1), 0);
}

static void damaged_records_are_refused(void **state)
{
    static const struct {
        const char *env;
        const char *record;
        fixture_edit_cb *edit;
        const char *word;
    } cases[] = {
        {"log", "fmt", flip_record, "identity of the data directory cannot be read"},
        {"log", "fmt", drop_record, "identity of the data directory cannot be read"},
        {"log", "hs", flip_record, "term and vote cannot be read"},
        {"log", "hs", drop_record, "term and vote cannot be read"},
        {"log", "boot", flip_record, "start counter cannot be read"},
        {"log", "boot", drop_record, "start counter cannot be read"},
        {"log", "log", drop_database, "the log cannot be opened"},
        {"state", "fmt", flip_record, "identity of the data directory cannot be read"},
        {"state", "fmt", drop_record, "identity of the data directory cannot be read"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char dir[PATH_MAX];
        char name[16];
        char record[8];

        (void)snprintf(name, sizeof name, "case%zu", i);
        (void)snprintf(record, sizeof record, "%s", cases[i].record);
        fixture_path(dir, sizeof dir, *state, name);
        fixture_fill(dir);
        fixture_edit(dir, cases[i].env, cases[i].edit, record);
        assert_corrupt(dir, cases[i].word);
        assert_corrupt(dir, cases[i].word); /* it is refused again */
    }
}

/* A store without entries is refused, too: the vote may have been the only data. */
static void a_missing_vote_without_entries_is_refused(void **state)
{
    char record[] = "hs";
    struct store_info info;

    store_close(fixture_open(*state, &info));
    fixture_edit(*state, "log", drop_record, record);
    assert_corrupt(*state, "must not take part again");
}

static void put_record(MDB_txn *txn, MDB_dbi named, void *arg)
{
    MDB_val key = {strlen(arg), arg};
    MDB_val value = key;

    assert_int_equal(mdb_put(txn, named, &key, &value, 0), 0);
}

static void a_foreign_environment_is_refused(void **state)
{
    char path[PATH_MAX];
    char word[] = "abc";

    fixture_path(path, sizeof path, *state, "log");
    assert_int_equal(mkdir(path, 0700), 0);
    fixture_edit(*state, "log", put_record, word);
    assert_corrupt(*state, "the record is missing");
}

/* log/ was set back to before the first vote. The rows show that there was more. */
static void rows_without_a_log_keep_their_id(void **state)
{
    struct store_config config = fixture_config(*state);
    char name[] = STORE_NAME_APPLIED;
    struct store_info info;

    store_close(fixture_open(*state, &info));
    fixture_edit(*state, "state", put_record, name);
    config.id = FIXTURE_NODE + 1;
    assert_refused(&config, -RD_ECONFIG, "belongs to another node");
    fixture_edit(*state, "state", drop_record, name);
    store_close(fixture_open(*state, &info));
    assert_int_equal(info.incarnation, 2);
}

static void drop_all(MDB_txn *txn, MDB_dbi named, void *arg)
{
    (void)arg;
    assert_int_equal(mdb_drop(txn, named, 0), 0);
}

/* A crash left state/ without its rows, or also without its identity, before or after log/ got the
 * new one. */
static void taking_another_id_can_be_interrupted(void **state)
{
    char rows[] = STORE_NAME_ROWS;
    struct store_info info;

    for (raft_id step = 0; step < 4; step++) {
        char dir[PATH_MAX];

        fixture_path(dir, sizeof dir, *state, (char[]){(char)('a' + step), 0});
        struct store_config config = fixture_config(dir);
        store_close(fixture_open(dir, &info));
        fixture_edit(dir, "state", drop_database, rows);
        if (step >= 2) {
            fixture_edit(dir, "state", drop_all, NULL);
        }
        config.id = FIXTURE_NODE + step % 2;
        assert_int_equal(fixture_open_code(&config), 0);
        assert_int_equal(fixture_open_code(&config), 0);
    }
}

/* ---- Versions ---- */

static void raise_format(MDB_txn *txn, MDB_dbi named, void *arg)
{
    struct store_identity identity;
    uint8_t record[STORE_IDENTITY_SIZE];
    char name[] = STORE_NAME_FMT;
    MDB_val key = {strlen(name), name};
    MDB_val value;

    assert_int_equal(mdb_get(txn, named, &key, &value), 0);
    assert_null(store_record_get_identity(value.mv_data, value.mv_size, &identity));
    identity.format = *(const uint32_t *)arg;
    store_record_put_identity(&identity, record);
    value = (MDB_val){STORE_IDENTITY_SIZE, record};
    assert_int_equal(mdb_put(txn, named, &key, &value, 0), 0);
}

/* It is also refused, unread and undeleted, if only one half has that format. */
static void assert_offline_refused(const char *dir)
{
    struct store_offline *o;
    raft_id id;

    fixture_capture_begin();
    assert_int_equal(store_offline_open(dir, false, &o), -RD_EFORMAT);
    assert_int_equal(store_offline_reset(dir, &id), -RD_EFORMAT);
    assert_null(strstr(fixture_capture_end(), "reset --force"));
    assert_false(store_offline_is_half_reset(dir));
}

/* It is not reported as damage: the message names the version to go back to. */
static void a_later_format_is_refused_by_its_number(void **state)
{
    uint32_t later = STORE_FORMAT + 1;
    struct store_config config = fixture_config(*state);

    config.version = "7.8.9";
    fixture_fill(*state);
    assert_int_equal(fixture_open_code(&config), 0);
    fixture_edit(*state, "log", raise_format, &later);
    assert_offline_refused(*state);
    fixture_edit(*state, "state", raise_format, &later);
    assert_refused(&config, -RD_EFORMAT, "a format that this raftd does not read");
    assert_refused(&config, -RD_EFORMAT, "format=5 reads_from=1 reads_to=4 used_by=7.8.9");
}

static void the_last_version_is_remembered(void **state)
{
    struct store_config config = fixture_config(*state);
    char record[] = STORE_NAME_USED;
    struct store_info info;

    fixture_fill(*state);
    store_close(fixture_open(*state, &info));
    assert_string_equal(info.last_raftd_version, "0.0.1");
    assert_int_equal(info.format, STORE_FORMAT_MIN);
    config.version = "0.0.2";
    log_set_level(LOG_NOTICE);
    fixture_capture_begin();
    int code = fixture_open_code(&config);
    const char *text = fixture_capture_end();
    log_set_level(LOG_WARNING);
    assert_int_equal(code, 0);
    assert_non_null(strstr(text, "another version of raftd used this data directory before "
                                 "before=0.0.1 now=0.0.2 format=1"));
    store_close(fixture_open(*state, &info));
    assert_string_equal(info.last_raftd_version, "0.0.2");
    fixture_edit(*state, "log", flip_record, record); /* nothing depends on this record */
    store_close(fixture_open(*state, &info));
    assert_string_equal(info.last_raftd_version, "");
    fixture_edit(*state, "log", drop_record, record); /* as a raftd without this record left it */
    store_close(fixture_open(*state, &info));
    assert_string_equal(info.last_raftd_version, "");
}

#define WITH_DIR(test) cmocka_unit_test_setup_teardown(test, fixture_setup, fixture_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_DIR(another_node_id_is_refused),
        WITH_DIR(an_empty_store_takes_another_id),
        WITH_DIR(a_store_with_data_keeps_its_id),
        WITH_DIR(rows_without_a_log_keep_their_id),
        WITH_DIR(taking_another_id_can_be_interrupted),
        WITH_DIR(environments_of_two_stores_are_refused),
        WITH_DIR(a_lost_half_is_refused),
        WITH_DIR(a_lost_log_is_refused),
        WITH_DIR(an_interrupted_creation_is_completed),
        WITH_DIR(a_new_store_takes_one_commit_in_each_environment),
        WITH_DIR(an_unfinished_log_is_started_over),
        WITH_DIR(damaged_records_are_refused),
        WITH_DIR(a_missing_vote_without_entries_is_refused),
        WITH_DIR(a_foreign_environment_is_refused),
        WITH_DIR(a_later_format_is_refused_by_its_number),
        WITH_DIR(the_last_version_is_remembered),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
