#include "base/base64.h"

static const uint8_t digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

void base64_encode(const void *data, size_t size, struct buf *out)
{
    const uint8_t *bytes = data;

    buf_reserve(out, (size + 2) / 3 * 4);
    for (size_t i = 0; i < size; i += 3, out->size += 4) {
        uint8_t *to = out->data + out->size;
        uint32_t word = (uint32_t)bytes[i] << 16;

        word |= i + 1 < size ? (uint32_t)bytes[i + 1] << 8 : 0;
        word |= i + 2 < size ? bytes[i + 2] : 0;
        to[0] = digits[word >> 18];
        to[1] = digits[word >> 12 & 63];
        to[2] = i + 1 < size ? digits[word >> 6 & 63] : '=';
        to[3] = i + 2 < size ? digits[word & 63] : '=';
    }
}

bool base64_decode(const char *text, size_t size, struct buf *out)
{
    uint8_t values[256] = {['-'] = 63, ['_'] = 64}; /* of each digit, plus 1 */
    uint32_t bits = 0, count = 0, padding = 0;
    size_t at = out->size;

    for (uint8_t i = 0; i < 64; i++) {
        values[digits[i]] = i + 1;
    }
    buf_reserve(out, size / 4 * 3 + 2);
    for (size_t i = 0; i < size; i++) {
        uint32_t value = values[(uint8_t)text[i]];

        if (value && !padding) {
            bits = bits << 6 | (value - 1);
            count += 6;
        } else if (text[i] == '=') {
            padding++;
        } else if (text[i] != '\n' && text[i] != '\r') {
            return false;
        }
        if (count >= 8) {
            count -= 8;
            out->data[at++] = (uint8_t)(bits >> count);
        }
    }
    if (count == 6 || (padding && padding != count / 2)) {
        return false;
    }
    out->size = at;
    return true;
}
