/* once.h - what became of the runs of a job. Threads: that of the state. */
#ifndef RAFTD_CORE_NATIVE_ONCE_H
#define RAFTD_CORE_NATIVE_ONCE_H

#include "base/jw.h"
#include "core/state/runs.h"

struct run_result {
    const char *state;   /* of the last run, as in its JSON */
    uint64_t success_ms; /* the end of the last run that succeeded; 0: none is known */
    uint32_t failures;   /* runs since then that failed, died or were not started */
};

struct run_result run_result(const struct state *state, const struct run_record *r);
void run_put(struct jw *j, const char *key, const struct state *state, const struct run_record *r);

enum { RUN_LIST_MAX = 256, RUN_LIST_HOST_MAX = 100 };

struct run_list { /* for clients without rights. It borrows from the state until its next change */
    const struct state *state;
    uint32_t limit, count; /* of rows. The limit is at most RUN_LIST_MAX */
    uint64_t all, failed;  /* jobs, also those without a row */
    struct run_record rows[RUN_LIST_MAX];
};

/* `state` and `limit` are set, and the rest is zero. Failed jobs come first. It reads all records. */
void run_list_fill(struct run_list *l);

#endif
