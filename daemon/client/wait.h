/* wait.h - the pause between two questions to raftd. Threads: one. */
#ifndef RAFTD_CLIENT_WAIT_H
#define RAFTD_CLIENT_WAIT_H

#include "base/mono.h"

/* Sleeps for the interval, but not beyond the deadline. False, at once: the deadline has passed, or
 * interruption.h has caught a signal. */
bool wait_again(mono_ms deadline, uint64_t interval_ms);

#endif
