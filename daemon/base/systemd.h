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
    int fd;                    /* -1: there is no socket */
    uint32_t ping_interval_ms; /* ping interval: half of systemd's limit; 0: no watchdog */
    mono_ms next_ping_at;      /* when the next ping is due */
    char status_last[1024];    /* the last status, which is not sent twice */
};

/* Connects to systemd's notification socket, and reads NOTIFY_SOCKET, WATCHDOG_USEC and
 * WATCHDOG_PID for that. */
void systemd_init(struct systemd *s);
void systemd_done(struct systemd *s);
/* Stores in `fds` the listening sockets that systemd passed with this FileDescriptorName. Returns
 * how many. */
uint32_t systemd_get_listen_sockets(const char *name, int *fds, uint32_t max);

enum { SYSTEMD_READY_WAIT_MS = 5000 };

/* Reports to systemd that the start is complete. If its queue is full, this waits at most
 * SYSTEMD_READY_WAIT_MS. */
void systemd_ready(struct systemd *s);
void systemd_stopping(struct systemd *s); /* also ends the watchdog pings */
/* Sends the line that `systemctl status` shows, if it differs from the last one. */
void systemd_send_status(struct systemd *s, const char *status);
/* Asks systemd to allow `more_ms` from now for the start or the stop. */
void systemd_extend_timeout(struct systemd *s, uint32_t more_ms);
/* Pings systemd's watchdog if that is due. Returns when the next ping is due, or UINT64_MAX for
 * never. */
mono_ms systemd_ping_watchdog(struct systemd *s, mono_ms now);

#endif
