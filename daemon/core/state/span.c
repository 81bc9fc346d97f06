#include "core/state/span.h"

#include <string.h>

#include "base/minmax.h"

int key_compare(const void *a, size_t a_size, const void *b, size_t b_size)
{
    size_t common = min_u64(a_size, b_size);
    int order = common ? memcmp(a, b, common) : 0;

    if (order != 0) {
        return order;
    }
    return (a_size > b_size) - (a_size < b_size);
}

bool span_is_endless(const struct key_span *span)
{
    return span->end_size == 1 && span->end[0] == 0;
}

bool span_has_key(const struct key_span *span, const void *key, size_t key_size)
{
    int order = key_compare(key, key_size, span->key, span->key_size);

    if (span->end_size == 0 || order < 0) {
        return order == 0;
    }
    return span_is_endless(span) || key_compare(key, key_size, span->end, span->end_size) < 0;
}

struct key_span span_of_prefix(const uint8_t *prefix, uint16_t size, uint8_t end[STATE_KEY_MAX])
{
    static const uint8_t zero[1] = {0};
    struct key_span span = {size ? prefix : zero, zero, size ? size : 1, 1};

    while (size > 0 && prefix[size - 1] == UINT8_MAX) {
        size--;
    }
    if (size > 0) {
        memcpy(end, prefix, size);
        end[size - 1]++;
        span.end = end;
        span.end_size = size;
    }
    return span;
}
