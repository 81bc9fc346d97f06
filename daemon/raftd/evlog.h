/* evlog.h - sends libevent's messages to the log.
 *
 * Otherwise libevent writes them to stderr in its own format, and blocks while stderr is full.
 * Threads: loop thread. */
#ifndef RAFTD_RAFTD_EVLOG_H
#define RAFTD_RAFTD_EVLOG_H

/* Routes libevent's messages to raftd's log, and makes a fatal error of libevent end the process
 * with exit status 70. Call it once, at the start. */
void evlog_init(void);

#endif
