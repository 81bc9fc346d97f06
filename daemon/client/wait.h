/* wait.h - sleeps between two polls of raftd. Threads: one. */
#ifndef RAFTD_CLIENT_WAIT_H
#define RAFTD_CLIENT_WAIT_H

#include "base/mono.h"

/* Sleeps for the interval, but not beyond the deadline, and returns true. Returns false at once if
 * the deadline has passed, or if interruption.h has caught a signal. */
bool wait_before_retry(mono_ms deadline, uint64_t interval_ms);

#endif
