/* pin.h - locks the memory that a process needs to kill a program. Otherwise the kernel may drop
 * these pages, and the kill waits for a disk that hangs.
 *
 * Locked are the code and the static variables of raftctl, libc and the loader, the thread's own
 * variables such as errno, and the stack down to PIN_STACK_BYTES below the first caller. Not locked
 * are the heap, the command line, the environment and all other libraries: code that has to work
 * without a disk must not use them. All of it fits into the usual RLIMIT_MEMLOCK of 8 MB. Pages
 * that are shared after a fork stay shared.
 *
 * Threads: one. */
#ifndef RAFTD_SUPERVISOR_PROCESS_PIN_H
#define RAFTD_SUPERVISOR_PROCESS_PIN_H

enum { PIN_STACK_BYTES = 128 * 1024 };

/* Locks this process's essential memory. Returns false if not all of it is locked, usually because
 * the hard RLIMIT_MEMLOCK is too low. A forked child does not inherit the locks and has to call
 * this again, which then needs no disk. */
bool pin_memory(void);

#endif
