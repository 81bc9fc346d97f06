/* fixture.h - shared by the tests of the store: a directory, a log with known entries, stderr as
 * text, and a way to damage records. */
#ifndef RAFTD_TESTS_STORE_FIXTURE_H
#define RAFTD_TESTS_STORE_FIXTURE_H

#include <lmdb.h>
#include <stddef.h>
#include <stdint.h>

#include "base/prng.h"
#include "store/store.h"

#define FIXTURE_NODE 7U
#define FIXTURE_MAP_SIZE (256U * 1024U * 1024U)

/* cmocka setup and teardown: *state is the path of a new directory. */
int fixture_setup(void **state);
int fixture_teardown(void **state);
void fixture_path(char *out, size_t out_size, const char *dir, const char *name);
void fixture_remove(const char *dir);                /* with everything in it */
void fixture_copy(const char *from, const char *to); /* the files of an environment */
void fixture_copy_file(const char *from, const char *to);

/* Captures stderr between the two calls. The text is valid until the next begin. */
void fixture_capture_begin(void);
const char *fixture_capture_end(void);

/* A log whose entries depend only on a seed. To truncate it, set `count` back. */
struct fixture_log {
    struct raft_entry *entries; /* entries[i] has index i + 1 */
    uint32_t count;
    uint32_t capacity;
};
void fixture_log_add(struct fixture_log *log, raft_term term, size_t payload_size, uint64_t seed);
void fixture_log_cut(struct fixture_log *log, raft_index first);
void fixture_log_done(struct fixture_log *log);
struct store_batch fixture_batch(const struct fixture_log *log, uint64_t seq, raft_index first);
void fixture_assert_entry(const struct fixture_log *log, raft_index index,
                          const struct raft_entry *entry);
struct raft_log_point fixture_point(const struct fixture_log *log,
                                    raft_index index); /* the caller's */

/* The effect of a series of batches. A batch borrows from it until the next one is made. */
struct fixture_story {
    struct fixture_log log;
    struct raft_log_point base;
    raft_term term;
    struct prng prng;
};
enum { FIXTURE_STORY_ENTRIES = 4 }; /* at most, in a random batch */
/* These three change the story, and add the change to `batch`. */
void fixture_story_vote(struct fixture_story *s, struct store_batch *batch); /* in a new term */
void fixture_story_append(struct fixture_story *s, size_t payload_size, struct store_batch *batch);
void fixture_story_trim(struct fixture_story *s, raft_index base, struct store_batch *batch);
struct store_batch fixture_story_next(struct fixture_story *s, size_t payload_max); /* random */
void fixture_story_done(struct fixture_story *s);

uint64_t fixture_seed(void); /* RAFTD_TEST_SEED, or 1. Prints it */

struct store_config fixture_config(const char *dir);
struct store *fixture_open(const char *dir, struct store_info *info); /* asserts success */
int fixture_open_code(const struct store_config *config);             /* closes it at once */

/* Waits for the batch in flight. Returns the code of store_take_completed_batch(). */
int fixture_wait(struct store *s, uint64_t *seq);
void fixture_write(struct store *s, const struct store_batch *batch); /* asserts success */

void fixture_fill(const char *dir); /* a store with one entry of term 1, closed */

/* Verifies the log and compares it with `log`. Returns the code of store_verify_log(). */
int fixture_verify(struct store *s, const struct fixture_log *log);
/* The same for a running store: store_load_entries() has exactly the entries of `log` after
 * `base`. */
void fixture_assert_loads(struct store *s, const struct fixture_log *log, raft_index base);

/* Changes the environment dir/name in one committed transaction. No store may be open. */
typedef void fixture_edit_cb(MDB_txn *txn, MDB_dbi named, void *arg);
void fixture_edit(const char *dir, const char *name, fixture_edit_cb *edit, void *arg);

/* Runs body in a child. Returns its exit status, or 1000 + the signal that killed it. */
typedef void fixture_child_cb(void *arg);
int fixture_child(fixture_child_cb *body, void *arg);

/* For a child: mounts a tmpfs of its own at dir, with these options. Ends the child with
 * FIXTURE_NO_NAMESPACE if that is not possible. */
#define FIXTURE_NO_NAMESPACE 42
void fixture_small_disk(const char *dir, const char *options);
void fixture_put_filler(const char *path, size_t size); /* a file that takes space */
void fixture_fill_disk(const char *dir);                /* dir/filler takes all free space */

#endif
