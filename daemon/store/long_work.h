/* long_work.h - reports the progress of long work on a data directory to a callback, which can stop
 * the work.
 *
 * store_set_progress_callback() in store.h sets the callback, one for the process.
 *
 * Threads:   the one that opens the store. */
#ifndef RAFTD_STORE_LONG_WORK_H
#define RAFTD_STORE_LONG_WORK_H

#include <stdint.h>

/* Reports the progress of long work to the callback; call it for each piece of the work. Returns 0,
 * or a negative code with which the work has to stop at once. */
int store_long_work_report(const char *what, const char *unit, uint64_t done, uint64_t total);

#endif
