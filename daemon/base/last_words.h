/* last_words.h - the last line of a process that is about to end. No allocation, no lock. */
#ifndef RAFTD_BASE_LAST_WORDS_H
#define RAFTD_BASE_LAST_WORDS_H

#include <stddef.h>
#include <sys/types.h>

/* Writes to stderr. How many bytes; -1: none. */
typedef ssize_t last_words_put(const void *text, size_t size);

/* Waits, unless stderr is a file that this process opened itself. */
last_words_put last_words_put_plain;

void last_words_name(const char *program); /* a literal, or ""; at first it is "raftd" */
/* As the log is configured. Before that the line is plain text, and waits until it is read. */
void last_words_init(bool journal, bool json, last_words_put *put);

/* A line without a time. `words` has no newline and is shorter than half of PIPE_BUF.
 * Async-signal-safe. */
void last_words_say(const char *words);

#endif
