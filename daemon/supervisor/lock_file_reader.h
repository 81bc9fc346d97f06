/* lock_file_reader.h - the subprocess `exec-file`, which reads the file of a lock again, so that a
 * disk that hangs delays no renewal. It reports each change of the file within a second. Threads:
 * one. */
#ifndef RAFTD_SUPERVISOR_LOCK_FILE_READER_H
#define RAFTD_SUPERVISOR_LOCK_FILE_READER_H

#include "base/buf.h"
#include "client/options.h"
#include "supervisor/process/subprocess.h"

enum { READER_WHY_SIZE = 600 };

/* Reads and checks the lock file in a short-lived process, so it need not free anything. Returns
 * the options, or NULL if they cannot be read. Even with options, e->code may say why they would
 * not work. */
typedef const struct invocation *reader_try_fn(void *arg, bool is_asked, struct ctl_error *e);

struct reader_task { /* all borrowed. The strings must not point into the command line */
    const struct spawn *spawn_settings;
    const char *path;
    reader_try_fn *validate_file;
    void *arg;
    bool validates_every_second; /* validate the file each second, and not only on request */
};

struct reader_result {
    uint64_t file_hash;
    uint64_t request_id;                /* identifies the request; 0 if there was none */
    bool has_options;                   /* if false and `why` is empty, only the hash is new */
    char error_text[READER_WHY_SIZE];   /* why the file cannot be used; "" if it can */
    char warnings[2 * READER_WHY_SIZE]; /* each begins with ". " */
};

/* Returns a hash of the file's contents, or of the error that prevents reading it. */
uint64_t reader_hash_file(const char *path);
/* Copies the error's message to `why`, without any multi-line example. */
void reader_copy_error(const struct ctl_error *e, char *why);

void reader_run(void *task); /* for subprocess_start() */
void reader_request(const struct subprocess *a, uint64_t number);
/* Receives the next result from the subprocess that reads the lock file, and returns as
 * subprocess_receive() does. `inv` gets only the file's keys, whose strings point into `memory`. */
int reader_receive_result(const struct subprocess *a, struct reader_result *out,
                          struct invocation *inv, struct buf *memory);

#endif
