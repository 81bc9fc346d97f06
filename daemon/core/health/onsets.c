#include "core/health/onsets.h"

enum { ONSETS_MAX = 8192 }; /* far above what a scan finds; limits only received entries */

void onsets_done(struct onsets *o)
{
    mem_free(o->items);
}

static struct onset *find(const struct onsets *o, uint64_t key)
{
    for (uint32_t i = 0; i < o->count; i++) {
        if (o->items[i].key == key) {
            return &o->items[i];
        }
    }
    return NULL;
}

static struct onset *find_or_add(struct onsets *o, uint64_t key, int64_t since)
{
    struct onset *found = find(o, key);

    if (found) {
        return found;
    }
    o->items = mem_grow(o->items, o->count, &o->capacity, sizeof *o->items);
    o->items[o->count] = (struct onset){.key = key, .since = since};
    return &o->items[o->count++];
}

static uint64_t age_of(const struct onset *onset, uint64_t now)
{
    return onset->since < (int64_t)now ? (uint64_t)((int64_t)now - onset->since) : 0;
}

void onsets_begin_look(struct onsets *o, uint64_t now)
{
    o->look++;
    o->now = now;
}

uint64_t onsets_note(struct onsets *o, uint64_t key, uint64_t age_ms, bool is_local)
{
    const int64_t since = (int64_t)o->now - (int64_t)age_ms;
    struct onset *onset = find_or_add(o, key, since);

    onset->since = o->has_new_leader && since < onset->since ? since : onset->since;
    onset->look = o->look;
    onset->is_local = is_local;
    return age_of(onset, o->now);
}

bool onsets_find(const struct onsets *o, uint64_t key, uint64_t *age_ms)
{
    const struct onset *onset = find(o, key);

    *age_ms = onset ? age_of(onset, o->now) : 0;
    return onset != NULL;
}

void onsets_end_look(struct onsets *o, bool is_whole)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < o->count; i++) {
        if (o->items[i].look == o->look || (!is_whole && !o->items[i].is_local)) {
            o->items[kept++] = o->items[i];
        }
    }
    o->count = kept;
    o->whole_at = is_whole ? o->now : o->whole_at;
    o->first_at = o->first_at ? o->first_at : o->whole_at;
}

struct blob *onsets_tell(const struct onsets *o, uint64_t now)
{
    struct told_onset told[ONSETS_TOLD_MAX];
    uint32_t count = 0;

    for (uint32_t i = 0; i < o->count && count < ONSETS_TOLD_MAX; i++) {
        if (o->items[i].look && !o->items[i].is_local) {
            told[count++] = (struct told_onset){o->items[i].key, age_of(&o->items[i], now)};
        }
    }
    return count ? blob_copy(told, count * sizeof *told) : NULL;
}

void onsets_take(struct onsets *o, const struct blob *told, uint64_t now, bool is_of_leader)
{
    enum { JITTER_MS = 200 }; /* messages take time, and a shown time should not wander */

    for (size_t i = 0; told && i < told->size / sizeof(struct told_onset); i++) {
        const struct told_onset *t = (const struct told_onset *)(const void *)told->data + i;
        const int64_t since = (int64_t)now - (int64_t)t->age_ms;

        if (o->count >= ONSETS_MAX ||
            !(is_of_leader || !o->first_at || since + JITTER_MS < (int64_t)o->first_at)) {
            continue;
        }
        struct onset *onset = find_or_add(o, t->key, since);
        /* A leader passes the time on at once, together with the records from the same follower. */
        if (!is_of_leader && !onset->look) {
            onset->look = o->look ? o->look : 1;
        }
        if (since + JITTER_MS < onset->since ||
            (is_of_leader && !o->has_new_leader && since - JITTER_MS > onset->since)) {
            onset->since = since;
        }
    }
}
