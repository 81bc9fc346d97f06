#include "net/log_limit.h"

#include <string.h>

#include "base/crc.h"
#include "base/err.h"

uint64_t log_limit_key(uint32_t id, const char *address, int code)
{
    uint64_t key = hash64_mix((uint64_t)(int64_t)code, id);

    if (id == 0) {
        key = hash64(key, address, strlen(address));
    }
    return key ? key : 1;
}

uint64_t log_limit_key_why(uint32_t id, const char *address, int code, const char *why)
{
    return log_limit_key(id, address, code == -RD_ETLS ? (int)crc32c(0, why, strlen(why)) : code);
}

/* Returns the row for `key`. A new key gets a free row, or else the least recently used one. */
static struct log_limit_row *find_or_reuse_row(struct log_limit *h, uint64_t key)
{
    struct log_limit_row *best = &h->rows[0];

    for (int i = 0; i < LOG_LIMIT_ROWS; i++) {
        struct log_limit_row *row = &h->rows[i];
        if (row->key == key) {
            return row;
        }
        if (best->key != 0 && (row->key == 0 || row->last_used_at < best->last_used_at)) {
            best = row;
        }
    }
    *best = (struct log_limit_row){0};
    return best;
}

bool log_limit_allows(struct log_limit *h, uint64_t key, mono_ms now, uint32_t *suppressed)
{
    struct log_limit_row *row = find_or_reuse_row(h, key);

    row->last_used_at = now;
    if (row->key == key && now - row->last_logged_at < LOG_LIMIT_INTERVAL_MS) {
        row->suppressed++;
        return false;
    }
    *suppressed = row->suppressed;
    row->key = key;
    row->last_logged_at = now;
    row->suppressed = 0;
    return true;
}
