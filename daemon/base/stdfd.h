/* stdfd.h - keeps descriptors 0, 1 and 2 for standard input, output and error.
 *
 * If a program is started with one of them closed, the next file that it opens gets that number,
 * and log lines could end up in a database. Threads: call it first, before other threads exist. */
#ifndef RAFTD_BASE_STDFD_H
#define RAFTD_BASE_STDFD_H

/* Opens /dev/null for those that are closed: for writing as standard input, for reading as the
 * others. So their use still fails, as it would with a closed descriptor. A program that this
 * process executes finds them closed. 0; -errno: one is still closed. */
int stdfd_ensure(void);

#endif
