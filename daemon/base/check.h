/* check.h - assertions that stay in release builds.
 *
 * A failed check is a bug in raftd, never bad input. The process prints the expression, the
 * place, and the state from the context callback (term, index, role). Then it ends with exit
 * status 70, before it sends a reply that may be wrong. Threads: any. */
#ifndef RAFTD_BASE_CHECK_H
#define RAFTD_BASE_CHECK_H

#define rd_assert(expr) ((expr) ? (void)0 : check_fail(#expr, __FILE__, __LINE__, __func__))

/* Writes one line about the state of the process into `text`. It is called once, by the thread
 * whose assertion failed. */
typedef void check_context_cb(void *arg, char *text, unsigned text_size);

/* Sets the callback that describes the process after a failed assertion; NULL removes it. Call it
 * at startup, on the loop thread. */
void check_set_context_callback(check_context_cb *cb, void *arg);

[[noreturn]] void check_fail(const char *expr, const char *file, int line, const char *function);

#endif
