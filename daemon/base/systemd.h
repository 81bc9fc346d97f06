/* systemd.h - reports the state of the process to systemd (sd_notify(3)).
 *
 * Without NOTIFY_SOCKET in the environment each call does nothing. A message that cannot be sent
 * is dropped, because the process must not wait for systemd. Only READY=1 waits. Threads: loop
 * thread only. */
#ifndef RAFTD_BASE_SYSTEMD_H
#define RAFTD_BASE_SYSTEMD_H

#include <stdint.h>

#include "base/mono.h"

struct systemd {
    int fd;                 /* -1: there is no socket */
    uint32_t watchdog_ms;   /* ping interval: half of systemd's limit; 0: no watchdog */
    mono_ms watchdog_next;  /* when the next ping is due */
    char status_last[1024]; /* the last status, which is not sent twice */
};

/* Reads NOTIFY_SOCKET, WATCHDOG_USEC and WATCHDOG_PID. */
void systemd_init(struct systemd *s);
void systemd_done(struct systemd *s);
/* The listening sockets that systemd passed with this FileDescriptorName. Returns how many. */
uint32_t systemd_sockets(const char *name, int *fds, uint32_t max);

enum { SYSTEMD_READY_WAIT_MS = 5000 };

/* waits while the queue is full, at most SYSTEMD_READY_WAIT_MS */
void systemd_ready(struct systemd *s);
void systemd_stopping(struct systemd *s); /* it also ends the pings */
/* One line for `systemctl status`. Sent if it differs from the last one. */
void systemd_status(struct systemd *s, const char *status);
/* The start or the stop may take this much longer from now on. */
void systemd_extend(struct systemd *s, uint32_t more_ms);
/* Pings if it is time. Returns when the next ping is due; UINT64_MAX: never. */
mono_ms systemd_watchdog(struct systemd *s, mono_ms now);

#endif
