/* buf.h - a growing byte buffer, and a cursor that never reads beyond its end.
 *
 * All integers are little-endian. Ownership: a buf owns its bytes until buf_done(); a cursor
 * borrows. Errors: if a cursor has fewer bytes than requested, it sets `has_overrun` and returns
 * zeros from then on. So a decoder has to check only once, at its end. Threads: any. */
#ifndef RAFTD_BASE_BUF_H
#define RAFTD_BASE_BUF_H

#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

struct buf {
    uint8_t *data;
    size_t size;     /* bytes in use */
    size_t capacity; /* bytes allocated */
};

#define BUF_INIT {NULL, 0, 0}

void buf_done(struct buf *b);                 /* frees the bytes; the buf can be used again */
void buf_reserve(struct buf *b, size_t more); /* ensures space for `more` bytes after `size` */
void buf_put(struct buf *b, const void *data, size_t size);
void buf_put_u8(struct buf *b, uint8_t v);
void buf_put_u16(struct buf *b, uint16_t v);
void buf_put_u32(struct buf *b, uint32_t v);
void buf_put_u64(struct buf *b, uint64_t v);
void buf_put_str(struct buf *b, const char *s); /* without the NUL */
void buf_put_hex(struct buf *b, const uint8_t *data, size_t size);
void buf_printf(struct buf *b, const char *format, ...) __attribute__((format(printf, 2, 3)));
void buf_vprintf(struct buf *b, const char *format, va_list args)
    __attribute__((format(printf, 2, 0)));
/* Appends the formatted reason for a failure to `why`, and returns `code`. */
int buf_fail(struct buf *why, int code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void buf_drop_front(struct buf *b, size_t size); /* removes the first bytes */
const char *buf_str(struct buf *b); /* the bytes with a NUL, which is not counted in `size` */

/* number_format() writes decimal digits without printf(), which would take a tenth of the time of a
 * read request. */
enum { NUMBER_DIGITS_MAX = 20 };
/* returns the length; no NUL */
size_t number_format(uint64_t number, char digits[NUMBER_DIGITS_MAX]);

struct cursor {
    const uint8_t *data;
    size_t left;      /* bytes not read yet */
    bool has_overrun; /* bytes were missing: no result since is valid */
};

struct cursor cursor_over(const void *data, size_t size);
uint8_t cursor_u8(struct cursor *c);
uint16_t cursor_u16(struct cursor *c);
uint32_t cursor_u32(struct cursor *c);
uint64_t cursor_u64(struct cursor *c);
const uint8_t *cursor_bytes(struct cursor *c, size_t size); /* borrowed; NULL when bad */
void cursor_copy(struct cursor *c, void *out, size_t size); /* copies nothing when bad */

/* Appends a text, with \uXXXX in place of the control characters beyond ASCII. JSON text keeps its
 * meaning. */
void buf_put_escaping_controls(struct buf *out, const uint8_t *p, size_t size);

#endif
