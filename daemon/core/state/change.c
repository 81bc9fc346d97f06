#include "core/state/change.h"

const struct kv_item *change_key_item(const struct change *change)
{
    return change->after ? change->after : change->before;
}

struct kv_item *change_new_key_only_item(const uint8_t *key, uint16_t key_size)
{
    return kv_item_new(&(struct state_kv){.key = key, .key_size = key_size});
}

void change_summarize(const struct change *change, struct change_summary *summary)
{
    const struct kv_item *item = change_key_item(change);

    summary_record_change(summary, item->key, item->key_size, change->revision);
}

void change_done(const struct change *change)
{
    kv_unref(change->before);
    kv_unref(change->after);
}
