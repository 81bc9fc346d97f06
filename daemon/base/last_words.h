/* last_words.h - the last line of a process that is about to end. No allocation, no lock. */
#ifndef RAFTD_BASE_LAST_WORDS_H
#define RAFTD_BASE_LAST_WORDS_H

#include <stddef.h>
#include <sys/types.h>

/* Writes text to stderr. Returns the number of bytes written, or -1. */
typedef ssize_t last_words_put(const void *text, size_t size);

/* Writes with a plain write(), which may block unless this process has reopened stderr itself. */
last_words_put last_words_write_stderr;

/* Sets the program name that begins the line: a string literal, or "". The default is "raftd". */
void last_words_set_program(const char *program);
/* Makes the fatal line use the log's format and writer. Until this call it is plain text, and its
 * write may block. */
void last_words_init(bool journal, bool json, last_words_put *put);

/* Prints the last line of a dying process to stderr, without a timestamp. `words` has no newline
 * and is shorter than half of PIPE_BUF. Async-signal-safe. */
void last_words_print(const char *words);

#endif
