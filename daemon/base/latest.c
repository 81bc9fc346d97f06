#include "base/latest.h"

#include <string.h>

#include "base/crc.h"
#include "base/mem.h"

static bool is_same_key(struct cursor a, struct cursor b)
{
    return a.left == b.left && memcmp(a.data, b.data, a.left) == 0;
}

bool *latest_flag_last_per_key(const void *list, uint32_t count, latest_key_fn *key_of)
{
    bool *is_latest = mem_zalloc((size_t)count + 1);
    size_t size = 2;

    while (size < 2 * (size_t)count) {
        size *= 2;
    }
    uint32_t *seen = mem_zalloc(size * sizeof *seen); /* a hash table of numbers + 1 */
    for (uint32_t i = count; i-- > 0;) {
        const struct cursor key = key_of(list, i);
        size_t at = hash64(0, key.data, key.left) & (size - 1);

        while (seen[at] && !is_same_key(key, key_of(list, seen[at] - 1))) {
            at = (at + 1) & (size - 1);
        }
        if (!seen[at]) {
            seen[at] = i + 1;
            is_latest[i] = true;
        }
    }
    mem_free(seen);
    return is_latest;
}
