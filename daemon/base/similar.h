/* similar.h - how similar two words are, for "did you mean ...?". Threads: any. */
#ifndef RAFTD_BASE_SIMILAR_H
#define RAFTD_BASE_SIMILAR_H

#include <stdint.h>

enum { SIMILAR_WORD_MAX = 40 }; /* bytes */

/* Returns the edit distance of two words: the number of bytes to insert, delete, replace, or swap
 * with a neighbour. Each byte beyond SIMILAR_WORD_MAX counts as one edit, so a very long word is
 * similar to none. */
uint32_t similar_distance(const char *a, const char *b);

#endif
