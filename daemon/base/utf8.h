/* utf8.h - checks that bytes are valid UTF-8. Threads: any. */
#ifndef RAFTD_BASE_UTF8_H
#define RAFTD_BASE_UTF8_H

#include <stddef.h>
#include <stdint.h>

/* Returns true if the bytes are well-formed UTF-8 (RFC 3629: no surrogates, no overlong forms). */
bool utf8_is_valid(const void *data, size_t size);

/* Returns the length of the well-formed UTF-8 sequence at `p`, or 0 if there is none. `left` is at
 * least 1. */
size_t utf8_sequence_length(const uint8_t *p, size_t left);

/* Returns how many leading bytes are printable ASCII other than a double quote or a backslash. */
size_t utf8_count_plain_ascii(const uint8_t *p, size_t size);

/* Returns the size of the whole characters of `text` that fit into `size_max` bytes. */
size_t utf8_truncated_size(const char *text, size_t size_max);

/* Returns the code point of a well-formed UTF-8 sequence. */
uint32_t utf8_decode(const uint8_t *p, size_t size);

/* Returns true if the code point can control a terminal, end a line, or change the direction of the
 * rest of the line. */
bool utf8_is_control(uint32_t c);

/* Replaces the bytes of control characters, and all bytes above 127 if the text is not UTF-8, by
 * '?'. A message may quote an argument or a file, which can hold any bytes. */
void utf8_make_printable(void *text, size_t size);

#endif
