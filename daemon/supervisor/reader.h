/* reader.h - the subprocess `exec-file`, which reads the file of a lock again, so that a disk that
 * hangs delays no renewal. It reports each change of the file within a second. Threads: one. */
#ifndef RAFTD_SUPERVISOR_READER_H
#define RAFTD_SUPERVISOR_READER_H

#include "base/buf.h"
#include "client/options.h"
#include "supervisor/process/subprocess.h"

enum { READER_WHY_SIZE = 600 };

/* Reads and checks the file in a process that then ends, so it may leave anything behind. NULL: the
 * options are not known. Otherwise e->code may still say why they would not work. */
typedef const struct invocation *reader_try_fn(void *arg, bool is_asked, struct ctl_error *e);

struct reader_task { /* all borrowed. The texts are not in the command line */
    const struct spawn *how;
    const char *path;
    reader_try_fn *try_file;
    void *arg;
    bool tries_always; /* each second, and not only when it is asked */
};

struct reading {
    uint64_t stamp;
    uint64_t number;                    /* of the question; 0: there was none */
    bool has_options;                   /* without them and without `why`, only the stamp is new */
    char why[READER_WHY_SIZE];          /* the file cannot be used; "": it can */
    char warnings[2 * READER_WHY_SIZE]; /* each begins with ". " */
};

/* A hash of what the file has, or of why it cannot be read. */
uint64_t reader_stamp(const char *path);
/* The message as one line. */
void reader_put_why(const struct ctl_error *e, char *why);

void reader_run(void *task); /* for subprocess_start() */
void reader_ask(const struct subprocess *a, uint64_t number);
/* Returns as subprocess_next(). `inv` gets only the keys, whose texts are in `memory`. */
int reader_next(const struct subprocess *a, struct reading *out, struct invocation *inv,
                struct buf *memory);

#endif
