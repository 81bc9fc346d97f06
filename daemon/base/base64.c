#include "base/base64.h"

#include <string.h>

/* clang-format off */
/* The two digits of each number with 12 bits. */
#define PAIRS_4(first, a, b, c, d) {first, a}, {first, b}, {first, c}, {first, d}
#define ROW(f) \
    PAIRS_4(f, 'A', 'B', 'C', 'D'), PAIRS_4(f, 'E', 'F', 'G', 'H'), PAIRS_4(f, 'I', 'J', 'K', 'L'), \
    PAIRS_4(f, 'M', 'N', 'O', 'P'), PAIRS_4(f, 'Q', 'R', 'S', 'T'), PAIRS_4(f, 'U', 'V', 'W', 'X'), \
    PAIRS_4(f, 'Y', 'Z', 'a', 'b'), PAIRS_4(f, 'c', 'd', 'e', 'f'), PAIRS_4(f, 'g', 'h', 'i', 'j'), \
    PAIRS_4(f, 'k', 'l', 'm', 'n'), PAIRS_4(f, 'o', 'p', 'q', 'r'), PAIRS_4(f, 's', 't', 'u', 'v'), \
    PAIRS_4(f, 'w', 'x', 'y', 'z'), PAIRS_4(f, '0', '1', '2', '3'), PAIRS_4(f, '4', '5', '6', '7'), \
    PAIRS_4(f, '8', '9', '+', '/')
#define ROWS_8(a, b, c, d, e, f, g, h) ROW(a), ROW(b), ROW(c), ROW(d), ROW(e), ROW(f), ROW(g), ROW(h)
static const char pairs[1 << 12][2] = {
    ROWS_8('A', 'B', 'C', 'D', 'E', 'F', 'G', 'H'), ROWS_8('I', 'J', 'K', 'L', 'M', 'N', 'O', 'P'),
    ROWS_8('Q', 'R', 'S', 'T', 'U', 'V', 'W', 'X'), ROWS_8('Y', 'Z', 'a', 'b', 'c', 'd', 'e', 'f'),
    ROWS_8('g', 'h', 'i', 'j', 'k', 'l', 'm', 'n'), ROWS_8('o', 'p', 'q', 'r', 's', 't', 'u', 'v'),
    ROWS_8('w', 'x', 'y', 'z', '0', '1', '2', '3'), ROWS_8('4', '5', '6', '7', '8', '9', '+', '/'),
};

/* The value of each digit, in both alphabets. */
#define NO (-1)
#define NO_16 NO, NO, NO, NO, NO, NO, NO, NO, NO, NO, NO, NO, NO, NO, NO, NO
static const int32_t values[256] = {
    NO_16, NO_16,
    NO, NO, NO, NO, NO, NO, NO, NO, NO, NO, NO, 62, NO, 62, NO, 63,
    52, 53, 54, 55, 56, 57, 58, 59, 60, 61, NO, NO, NO, NO, NO, NO,
    NO,  0,  1,  2,  3,  4,  5,  6,  7,  8,  9, 10, 11, 12, 13, 14,
    15, 16, 17, 18, 19, 20, 21, 22, 23, 24, 25, NO, NO, NO, NO, 63,
    NO, 26, 27, 28, 29, 30, 31, 32, 33, 34, 35, 36, 37, 38, 39, 40,
    41, 42, 43, 44, 45, 46, 47, 48, 49, 50, 51, NO, NO, NO, NO, NO,
    NO_16, NO_16, NO_16, NO_16, NO_16, NO_16, NO_16, NO_16,
};
/* clang-format on */

size_t base64_encoded_size(size_t size)
{
    return (size + 2) / 3 * 4;
}

size_t base64_decoded_max(size_t size)
{
    return size / 4 * 3 + 2;
}

static inline void encode_three_bytes(const uint8_t *from, uint8_t *to)
{
    uint32_t word = (uint32_t)from[0] << 16 | (uint32_t)from[1] << 8 | from[2];

    memcpy(to, pairs[word >> 12], 2);
    memcpy(to + 2, pairs[word & 0xfff], 2);
}

void base64_encode(const void *data, size_t size, struct buf *out)
{
    const uint8_t *from = data;

    if (size == 0) {
        return;
    }
    buf_reserve(out, base64_encoded_size(size));
    uint8_t *to = out->data + out->size;
    out->size += base64_encoded_size(size);
    for (; size >= 3; size -= 3, from += 3, to += 4) {
        encode_three_bytes(from, to);
    }
    if (size > 0) {
        encode_three_bytes((const uint8_t[]){from[0], size > 1 ? from[1] : 0, 0}, to);
        to[2] = size > 1 ? to[2] : '=';
        to[3] = '=';
    }
}

/* Decodes whole groups of four base64 digits, up to the first other character. Returns the number
 * of groups. */
static size_t decode_groups(const uint8_t *from, size_t size, uint8_t *to)
{
    size_t count = 0;

    for (; count < size / 4; count++, from += 4, to += 3) {
        uint32_t word = (uint32_t)values[from[0]] << 18 | (uint32_t)values[from[1]] << 12 |
                        (uint32_t)values[from[2]] << 6 | (uint32_t)values[from[3]];

        if (word >> 24) {
            break;
        }
        to[0] = (uint8_t)(word >> 16);
        to[1] = (uint8_t)(word >> 8);
        to[2] = (uint8_t)word;
    }
    return count;
}

bool base64_decode_to_array(const char *text, size_t size, uint8_t *to, size_t *to_size)
{
    size_t groups = decode_groups((const uint8_t *)text, size, to), at = 3 * groups;
    uint32_t bits = 0, count = 0, padding = 0;

    for (size_t i = 4 * groups; i < size; i++) {
        int32_t value = values[(uint8_t)text[i]];

        if (value != NO && !padding) {
            bits = bits << 6 | (uint32_t)value;
            count += 6;
        } else if (text[i] == '=') {
            padding++;
        } else if (text[i] != '\n' && text[i] != '\r') {
            return false;
        }
        if (count >= 8) {
            count -= 8;
            to[at++] = (uint8_t)(bits >> count);
        }
    }
    *to_size = at;
    return count != 6 && (!padding || padding == count / 2);
}

bool base64_decode(const char *text, size_t size, struct buf *out)
{
    size_t decoded = 0;

    buf_reserve(out, base64_decoded_max(size));
    bool is_valid = base64_decode_to_array(text, size, out->data + out->size, &decoded);
    out->size += is_valid ? decoded : 0;
    return is_valid;
}
