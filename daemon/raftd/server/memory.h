/* memory.h - the memory thread, which gives unused memory back to the system: the free parts of
 * the heaps, and the pages of LMDB's files that a reader has mapped into the process.
 *
 * Threads: the loop thread calls these functions. */
#ifndef RAFTD_RAFTD_SERVER_MEMORY_H
#define RAFTD_RAFTD_SERVER_MEMORY_H

struct memory_trimmer;

/* Sets up the allocators of glibc and libevent. Call this before there is a second thread. From
 * then on, only this thread may use libevent, and only libevent may free its blocks. */
void memory_configure_allocators(void);
/* Starts the memory thread; call it after the store is open. Returns NULL after logging a warning
 * if it cannot, and raftd then runs without the thread. */
struct memory_trimmer *memory_thread_open(void);
/* Stops the memory thread. Call it before the store is closed, because the thread uses the
 * addresses of the store's maps. `m` may be NULL. */
void memory_thread_close(struct memory_trimmer *m);

#endif
