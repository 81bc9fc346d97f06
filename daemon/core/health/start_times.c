#include "core/health/start_times.h"

enum { START_TIMES_MAX = 8192 }; /* far above what a scan finds; limits only received entries */

void start_times_done(struct start_times *o)
{
    mem_free(o->items);
}

static struct start_time *find_entry(const struct start_times *o, uint64_t key)
{
    for (uint32_t i = 0; i < o->count; i++) {
        if (o->items[i].key == key) {
            return &o->items[i];
        }
    }
    return NULL;
}

static struct start_time *find_or_add(struct start_times *o, uint64_t key, int64_t since)
{
    struct start_time *found = find_entry(o, key);

    if (found) {
        return found;
    }
    o->items = mem_grow(o->items, o->count, &o->capacity, sizeof *o->items);
    o->items[o->count] = (struct start_time){.key = key, .began_at = since};
    return &o->items[o->count++];
}

static uint64_t entry_age_ms(const struct start_time *entry, uint64_t now)
{
    return entry->began_at < (int64_t)now ? (uint64_t)((int64_t)now - entry->began_at) : 0;
}

void start_times_begin_scan(struct start_times *o, uint64_t now)
{
    o->scan_number++;
    o->now = now;
}

uint64_t start_times_record(struct start_times *o, uint64_t key, uint64_t age_ms, bool is_local)
{
    const int64_t since = (int64_t)o->now - (int64_t)age_ms;
    struct start_time *entry = find_or_add(o, key, since);

    entry->began_at = o->has_new_leader && since < entry->began_at ? since : entry->began_at;
    entry->last_scan_number = o->scan_number;
    entry->is_local = is_local;
    return entry_age_ms(entry, o->now);
}

bool start_times_find(const struct start_times *o, uint64_t key, uint64_t *age_ms)
{
    const struct start_time *entry = find_entry(o, key);

    *age_ms = entry ? entry_age_ms(entry, o->now) : 0;
    return entry != NULL;
}

void start_times_end_scan(struct start_times *o, bool is_whole)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < o->count; i++) {
        if (o->items[i].last_scan_number == o->scan_number ||
            (!is_whole && !o->items[i].is_local)) {
            o->items[kept++] = o->items[i];
        }
    }
    o->count = kept;
    o->complete_scan_at = is_whole ? o->now : o->complete_scan_at;
    o->first_complete_scan_at =
        o->first_complete_scan_at ? o->first_complete_scan_at : o->complete_scan_at;
}

struct blob *start_times_export_blob(const struct start_times *o, uint64_t now)
{
    struct sent_start_time sent[START_TIMES_SENT_MAX];
    uint32_t count = 0;

    for (uint32_t i = 0; i < o->count && count < START_TIMES_SENT_MAX; i++) {
        if (o->items[i].last_scan_number && !o->items[i].is_local) {
            sent[count++] =
                (struct sent_start_time){o->items[i].key, entry_age_ms(&o->items[i], now)};
        }
    }
    return count ? blob_copy(sent, count * sizeof *sent) : NULL;
}

void start_times_merge(struct start_times *o, const struct blob *sent, uint64_t now,
                       bool is_of_leader)
{
    enum { JITTER_MS = 200 }; /* messages take time, and a shown time should not wander */

    for (size_t i = 0; sent && i < sent->size / sizeof(struct sent_start_time); i++) {
        const struct sent_start_time *t =
            (const struct sent_start_time *)(const void *)sent->data + i;
        const int64_t since = (int64_t)now - (int64_t)t->age_ms;

        if (o->count >= START_TIMES_MAX ||
            !(is_of_leader || !o->first_complete_scan_at ||
              since + JITTER_MS < (int64_t)o->first_complete_scan_at)) {
            continue;
        }
        struct start_time *entry = find_or_add(o, t->key, since);
        /* A leader passes the time on at once, together with the records from the same follower. */
        if (!is_of_leader && !entry->last_scan_number) {
            entry->last_scan_number = o->scan_number ? o->scan_number : 1;
        }
        if (since + JITTER_MS < entry->began_at ||
            (is_of_leader && !o->has_new_leader && since - JITTER_MS > entry->began_at)) {
            entry->began_at = since;
        }
    }
}
