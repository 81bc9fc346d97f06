#include "base/buf.h"

#include <endian.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "base/utf8.h"

void buf_done(struct buf *b)
{
    mem_free(b->data);
    *b = (struct buf)BUF_INIT;
}

static __attribute__((noinline)) void grow(struct buf *b, size_t more)
{
    size_t need = b->size + more;
    size_t capacity = b->capacity ? b->capacity * 2 : 64;

    rd_assert(need >= more);
    b->capacity = max_u64(capacity, need);
    b->data = mem_realloc(b->data, b->capacity);
}

void buf_reserve(struct buf *b, size_t more)
{
    if (b->size + more > b->capacity || b->size + more < more) {
        grow(b, more);
    }
}

/* Appends bytes to the buffer. It is inline, so that copying a number takes one instruction. */
static inline void append_bytes(struct buf *b, const void *data, size_t size)
{
    buf_reserve(b, size);
    memcpy(b->data + b->size, data, size);
    b->size += size;
}

void buf_put(struct buf *b, const void *data, size_t size)
{
    if (size > 0) {
        append_bytes(b, data, size);
    }
}

void buf_put_u8(struct buf *b, uint8_t v)
{
    append_bytes(b, &v, sizeof v);
}

void buf_put_u16(struct buf *b, uint16_t v)
{
    uint16_t le = htole16(v);

    append_bytes(b, &le, sizeof le);
}

void buf_put_u32(struct buf *b, uint32_t v)
{
    uint32_t le = htole32(v);

    append_bytes(b, &le, sizeof le);
}

void buf_put_u64(struct buf *b, uint64_t v)
{
    uint64_t le = htole64(v);

    append_bytes(b, &le, sizeof le);
}

void buf_put_str(struct buf *b, const char *s)
{
    buf_put(b, s, strlen(s));
}

void buf_vprintf(struct buf *b, const char *format, va_list args)
{
    va_list again;

    rd_assert(format);
    buf_reserve(b, 1);
    va_copy(again, args);
    int size = vsnprintf((char *)b->data + b->size, b->capacity - b->size, format, again);
    va_end(again);
    rd_assert(size >= 0);
    if ((size_t)size >= b->capacity - b->size) {
        buf_reserve(b, (size_t)size + 1);
        (void)vsnprintf((char *)b->data + b->size, (size_t)size + 1, format, args);
    }
    b->size += (size_t)size;
}

void buf_printf(struct buf *b, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    buf_vprintf(b, format, args);
    va_end(args);
}

int buf_fail(struct buf *why, int code, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    buf_vprintf(why, format, args);
    va_end(args);
    return code;
}

size_t number_format(uint64_t number, char digits[NUMBER_DIGITS_MAX])
{
    size_t count = 1;

    for (uint64_t next = 10; count < NUMBER_DIGITS_MAX && number >= next; next *= 10) {
        count++;
    }
    for (size_t i = count; i > 0; number /= 10) {
        digits[--i] = (char)('0' + number % 10);
    }
    return count;
}

void buf_put_hex(struct buf *b, const uint8_t *data, size_t size)
{
    static const uint8_t digits[] = "0123456789abcdef";

    for (size_t i = 0; i < size; i++) {
        buf_put_u8(b, digits[data[i] >> 4]);
        buf_put_u8(b, digits[data[i] & 15]);
    }
}

void buf_drop_front(struct buf *b, size_t size)
{
    rd_assert(size <= b->size);
    if (size == 0) {
        return;
    }
    memmove(b->data, b->data + size, b->size - size);
    b->size -= size;
}

const char *buf_str(struct buf *b)
{
    buf_reserve(b, 1);
    b->data[b->size] = 0;
    return (const char *)b->data;
}

struct cursor cursor_over(const void *data, size_t size)
{
    return (struct cursor){.data = data, .left = size, .has_overrun = false};
}

const uint8_t *cursor_bytes(struct cursor *c, size_t size)
{
    if (c->has_overrun || size > c->left) {
        c->has_overrun = true;
        return NULL;
    }
    const uint8_t *at = c->data;
    if (size) { /* an empty cursor may be over NULL */
        c->data += size;
    }
    c->left -= size;
    return at;
}

void cursor_copy(struct cursor *c, void *out, size_t size)
{
    const uint8_t *p = cursor_bytes(c, size);

    if (p) {
        memcpy(out, p, size);
    }
}

static uint64_t cursor_number(struct cursor *c, size_t size)
{
    uint64_t v = 0;

    cursor_copy(c, &v, size);
    return le64toh(v);
}

uint8_t cursor_u8(struct cursor *c)
{
    return (uint8_t)cursor_number(c, 1);
}

uint16_t cursor_u16(struct cursor *c)
{
    return (uint16_t)cursor_number(c, 2);
}

uint32_t cursor_u32(struct cursor *c)
{
    return (uint32_t)cursor_number(c, 4);
}

uint64_t cursor_u64(struct cursor *c)
{
    return cursor_number(c, 8);
}

void buf_put_escaping_controls(struct buf *out, const uint8_t *p, size_t size)
{
    for (size_t i = 0, n; i < size; i += n) {
        n = utf8_sequence_length(p + i, size - i);
        if (n > 1 && utf8_is_control(utf8_decode(p + i, n))) {
            buf_printf(out, "\\u%04x", utf8_decode(p + i, n));
        } else {
            n = n ? n : 1;
            buf_put(out, p + i, n);
        }
    }
}
