#include "core/state/change.h"

const struct kv_item *change_key(const struct change *change)
{
    return change->after ? change->after : change->before;
}

struct kv_item *change_unknown_version(const uint8_t *key, uint16_t key_size)
{
    return kv_item_new(&(struct state_kv){.key = key, .key_size = key_size});
}

void change_summarize(const struct change *change, struct summary *summary)
{
    const struct kv_item *item = change_key(change);

    summary_record(summary, item->key, item->key_size, change->revision);
}

void change_done(const struct change *change)
{
    kv_unref(change->before);
    kv_unref(change->after);
}
