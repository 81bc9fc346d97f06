/* memory.h - the memory thread, which gives unused memory back to the system: the free parts of
 * the heaps, and the pages of LMDB's files that a reader has mapped into the process.
 *
 * Threads: the loop thread calls these functions. */
#ifndef RAFTD_RAFTD_SERVER_MEMORY_H
#define RAFTD_RAFTD_SERVER_MEMORY_H

struct memory;

/* Sets up the allocators of glibc and libevent. Call this before there is a second thread. From then
 * on, only this thread may use libevent, and only libevent may free its blocks. */
void memory_tune(void);
/* Call this after the store is open. NULL after a warning: raftd runs without the thread. */
struct memory *memory_open(void);
/* Call this before the store is closed, because the thread has its addresses. NULL is allowed. */
void memory_close(struct memory *m);

#endif
