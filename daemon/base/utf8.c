#include "base/utf8.h"

#include <string.h>

size_t utf8_sequence_length(const uint8_t *p, size_t left)
{
    static const struct {
        uint8_t mask, lead;
        size_t size;
        uint32_t least;
    } forms[] = {{0x80, 0x00, 1, 0},
                 {0xe0, 0xc0, 2, 0x80},
                 {0xf0, 0xe0, 3, 0x800},
                 {0xf8, 0xf0, 4, 0x10000}};

    for (size_t f = 0; f < 4; f++) {
        if ((p[0] & forms[f].mask) != forms[f].lead) {
            continue;
        }
        uint32_t code = p[0] & (uint8_t)~forms[f].mask;
        if (forms[f].size > left) {
            return 0;
        }
        for (size_t i = 1; i < forms[f].size; i++) {
            if ((p[i] & 0xc0) != 0x80) {
                return 0;
            }
            code = code << 6 | (p[i] & 0x3f);
        }
        bool valid = code >= forms[f].least && code <= 0x10ffff && (code < 0xd800 || code > 0xdfff);
        return valid ? forms[f].size : 0;
    }
    return 0;
}

static bool are_next_8_bytes_ascii(const uint8_t *p, size_t left)
{
    uint64_t word;

    if (left < sizeof word) {
        return false;
    }
    memcpy(&word, p, sizeof word);
    return (word & 0x8080808080808080U) == 0;
}

bool utf8_is_valid(const void *data, size_t size)
{
    const uint8_t *p = data;

    while (size) {
        size_t n = are_next_8_bytes_ascii(p, size) ? sizeof(uint64_t)
                   : *p < 0x80                     ? 1
                                                   : utf8_sequence_length(p, size);
        if (n == 0) {
            return false;
        }
        p += n;
        size -= n;
    }
    return true;
}

uint32_t utf8_decode(const uint8_t *p, size_t size)
{
    uint32_t c = size == 1 ? *p : *p & (0x7fU >> size);

    for (size_t i = 1; i < size; i++) {
        c = c << 6 | (p[i] & 0x3fU);
    }
    return c;
}

bool utf8_is_control(uint32_t c)
{
    return c < 0x20 || (c >= 0x7f && c < 0xa0) || (c >= 0x2028 && c <= 0x202e) ||
           (c >= 0x2066 && c <= 0x2069);
}

void utf8_make_printable(void *text, size_t size)
{
    bool utf8 = utf8_is_valid(text, size);
    uint8_t *p = text;

    for (size_t i = 0, n; i < size; i += n) {
        n = utf8 ? utf8_sequence_length(p + i, size - i) : 1;
        if (utf8_is_control(utf8_decode(p + i, n)) || (p[i] >= 0x80 && !utf8)) {
            memset(p + i, '?', n);
        }
    }
}

/* Tests eight bytes at once: each term sets the high bit of a byte that is not plain. */
size_t utf8_count_plain_ascii(const uint8_t *p, size_t size)
{
    const uint64_t ones = UINT64_MAX / 255;
    size_t i = 0;

    for (uint64_t w; i + sizeof w <= size; i += sizeof w) {
        memcpy(&w, p + i, sizeof w);
        uint64_t unprintable = w | (w + ones) | (w - ones * ' ');
        if ((unprintable | ((w ^ ones * '"') - ones) | ((w ^ ones * '\\') - ones)) & ones * 0x80) {
            break;
        }
    }
    while (i < size && p[i] >= ' ' && p[i] <= '~' && p[i] != '"' && p[i] != '\\') {
        i++;
    }
    return i;
}

size_t utf8_truncated_size(const char *text, size_t size_max)
{
    size_t size = strnlen(text, size_max);

    while (size && ((uint8_t)text[size] & 0xc0) == 0x80) {
        size--;
    }
    return size;
}
