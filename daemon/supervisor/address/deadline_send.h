/* deadline_send.h - sends a message before a deadline, or not at all.
 *
 * Reading the clock is not enough, because the process may be stopped or frozen between that and
 * the system call. So a timer sends a signal at the deadline. Its handler runs before the next
 * instruction of a process that continues, and makes the arguments of the call invalid. Only a call
 * that has begun in time can take effect. Threads: one, the only one of the process. */
#ifndef RAFTD_SUPERVISOR_ADDRESS_DEADLINE_SEND_H
#define RAFTD_SUPERVISOR_ADDRESS_DEADLINE_SEND_H

#include <stdint.h>
#include <sys/socket.h>

/* Sends the message without blocking, but only before `deadline`, on mono_now_ms()'s clock. Returns
 * 0, -ETIME if it was too late and nothing was sent, or another -errno. */
int send_before_deadline(int fd, const struct msghdr *message, uint64_t deadline);

#endif
