#include "core/state/answer.h"

#include <string.h>

#include "base/mem.h"
#include "core/state/kv.h"

struct state_kv answer_key_at(const struct state_answer *a, uint32_t number)
{
    return kv_item_view(a->keys[number].item);
}

/* Makes room for one more item like mem_grow(), for a list whose first ANSWER_INLINE_MAX items are
 * in the inline array `few`. Returns the list's new address. */
static void *grow_inline_list(void *items, void *few, uint32_t count, uint32_t *capacity,
                              size_t size)
{
    if (*capacity) {
        return mem_grow(items, count, capacity, size);
    }
    if (count < ANSWER_INLINE_MAX) {
        return few;
    }
    return memcpy(mem_grow(NULL, count, capacity, size), few, count * size);
}

void answer_add_key(struct state_answer *a, struct kv_item *item)
{
    if (a && !kv_is_internal(item)) {
        a->keys = grow_inline_list(a->keys, a->inline_keys, a->keys_count, &a->keys_capacity,
                                   sizeof *a->keys);
        a->keys[a->keys_count++].item = kv_ref(item);
    }
}

void answer_append_keys_from(struct state_answer *a, const struct state_answer *other)
{
    for (uint32_t i = 0; i < other->keys_count; i++) {
        answer_add_key(a, other->keys[i].item);
    }
}

static uint32_t count_keys_in_steps(const struct state_answer *a)
{
    uint32_t count = a->steps_count;

    return count ? a->steps[count - 1].first_key_index + a->steps[count - 1].keys_count : 0;
}

void answer_add_step(struct state_answer *a, struct answer_step step)
{
    if (a) {
        step.first_key_index = count_keys_in_steps(a);
        step.keys_count = a->keys_count - step.first_key_index;
        a->steps = grow_inline_list(a->steps, a->inline_steps, a->steps_count, &a->steps_capacity,
                                    sizeof *a->steps);
        a->steps[a->steps_count++] = step;
    }
}

void answer_truncate_keys(struct state_answer *a, uint32_t count)
{
    while (a && a->keys_count > count) {
        kv_unref(a->keys[--a->keys_count].item);
    }
}

void answer_truncate_steps(struct state_answer *a, uint32_t count)
{
    if (a) {
        a->steps_count = count;
        answer_truncate_keys(a, count_keys_in_steps(a));
    }
}

void answer_done(struct state_answer *a)
{
    answer_truncate_keys(a, 0);
    if (a->steps_capacity) {
        mem_free(a->steps);
    }
    if (a->keys_capacity) {
        mem_free(a->keys);
    }
}

void answer_free(struct state_answer *a)
{
    if (a) {
        answer_done(a);
        mem_free(a);
    }
}
