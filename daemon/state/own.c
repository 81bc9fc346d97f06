#include "state/own.h"

#include <inttypes.h>
#include <stdio.h>

#include "state/internal.h"

static const char loss_key[] = OWN_LOSS_KEY;

uint32_t own_cut(const struct span *span, struct span parts[2])
{
    static const uint8_t first[] = OWN_PREFIX, after[] = "\0raftd0";
    const uint16_t size = sizeof first - 1;

    if (span->end_size == 0 || !span_has(span, first, size)) {
        return 0;
    }
    parts[0] = (struct span){span->key, first, span->key_size, size};
    parts[1] = (struct span){after, span->end, size, span->end_size};
    return span_has(span, after, size) ? 2 : 1;
}

struct own_key own_eviction_key(uint64_t lease)
{
    struct own_key key = {sizeof OWN_PREFIX - 1, OWN_PREFIX};

    key.size += (uint16_t)snprintf((char *)key.bytes + key.size, sizeof key.bytes - key.size,
                                   "evicted-%" PRIx64, lease);
    return key;
}

bool own_is_evicted(const struct state *s, uint64_t lease)
{
    const struct own_key key = own_eviction_key(lease);

    return kv_find(&s->map, key.bytes, key.size) != NULL;
}

void own_note_loss(struct state *s, uint64_t revision, struct state_rows *rows)
{
    struct buf value = BUF_INIT;

    buf_put_u64(&value, s->index);
    buf_put_u64(&value, revision);
    state_amend(s,
                &(struct state_op){.type = STATE_OP_PUT,
                                   .key = (const uint8_t *)loss_key,
                                   .key_size = sizeof loss_key - 1,
                                   .value = value.data,
                                   .value_size = (uint32_t)value.size},
                rows);
    buf_done(&value);
}

bool own_is_outdated(const struct state *s, uint64_t lease)
{
    struct state_kv loss;

    if (!state_get(s, loss_key, sizeof loss_key - 1, &loss)) {
        return false;
    }
    const struct state_lease *found = state_lease(s, lease);
    struct cursor index = cursor_over(loss.value, loss.value_size);
    return found && found->granted <= cursor_u64(&index);
}
