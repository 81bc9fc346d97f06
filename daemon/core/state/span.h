/* span.h - the order of keys, and ranges of keys. Threads: any. Ownership: a span borrows. */
#ifndef RAFTD_CORE_STATE_SPAN_H
#define RAFTD_CORE_STATE_SPAN_H

#include <stddef.h>
#include <stdint.h>

enum {
    STATE_KEY_MAX = 4096,              /* bytes; at least 1 */
    STATE_SHORT_KEY_MAX = 480,         /* the limit below level 3, and for a lock candidate's key */
    STATE_END_MAX = STATE_KEY_MAX + 1, /* so that a span can end right after the longest key */
};

/* Without an end: one key. If the end is one zero byte: all keys from `key` on. Otherwise the keys
 * from `key` to just before `end`. */
struct key_span {
    const uint8_t *key, *end;
    uint16_t key_size, end_size;
};

/* The span of a compare or an operation. */
#define SPAN_OF(x) ((struct key_span){(x)->key, (x)->end, (x)->key_size, (x)->end_size})

/* Compares two byte strings in key order, and returns a negative number, 0 or a positive number. An
 * empty string may be NULL. */
int key_compare(const void *a, size_t a_size, const void *b, size_t b_size);
bool span_is_endless(const struct key_span *span);
bool span_has_key(const struct key_span *span, const void *key, size_t key_size);
/* Returns the span of all keys that begin with `prefix`, which may be empty. `end` is storage for
 * the span's end; the span borrows it and `prefix`. */
struct key_span span_of_prefix(const uint8_t *prefix, uint16_t size, uint8_t end[STATE_KEY_MAX]);

#endif
