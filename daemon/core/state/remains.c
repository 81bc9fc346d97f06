#include "core/state/remains.h"

#include "base/mem.h"
#include "core/state/history.h"

enum {
    VALUE_WEIGHT = 8
}; /* few watches need a previous value, so it goes before a revision does */

void remains_cut(struct remains *r, uint64_t revision)
{
    while (r->count > 0 && r->changes[r->count - 1].revision >= revision) {
        change_done(&r->changes[--r->count]);
    }
}

void remains_done(struct remains *r)
{
    remains_cut(r, 0);
    mem_free(r->changes);
    *r = (struct remains){0};
}

void remains_add(struct remains *r, const struct change *change)
{
    r->changes = mem_grow(r->changes, r->count, &r->capacity, sizeof *r->changes);
    r->changes[r->count++] = *change;
}

uint32_t remains_seek(const struct remains *r, uint64_t revision)
{
    uint32_t low = 0, high = r->count;

    while (low < high) {
        uint32_t middle = low + (high - low) / 2;

        if (r->changes[middle].revision < revision) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

/* ---- Selecting ---- */

struct candidate {
    uint64_t revision;
    uint64_t first;        /* the number of its first change, in the history or in its remains */
    uint32_t count;        /* 0: it is not there, or has too many changes */
    uint32_t keys, values; /* bytes: without the previous values, and of these */
};

/* NULL after the last one. */
static const struct change *change_of(const struct history *h, const struct candidate *c,
                                      uint32_t number)
{
    const uint64_t at = c->first + number;
    const bool has_left = c->revision < h->oldest;

    if (at >= (has_left ? h->remains.count : h->end)) {
        return NULL;
    }
    const struct change *change = has_left ? &h->remains.changes[at] : history_at(h, at);

    return change->revision == c->revision ? change : NULL;
}

static struct candidate candidate_of(const struct history *h, uint64_t revision)
{
    struct candidate c = {.revision = revision,
                          .first = revision < h->oldest ? remains_seek(&h->remains, revision)
                                                        : history_seek(h, revision)};

    for (const struct change *change; (change = change_of(h, &c, c.count)) != NULL; c.count++) {
        if (c.count == REMAINS_CHANGES_MAX) {
            return (struct candidate){0};
        }
        c.keys += (uint32_t)STATE_CHANGE_COST + change_key(change)->key_size;
        c.values += change->before ? change->before->value_size : 0;
    }
    return c;
}

/* How many of its bytes stay, if each revision gets this share. */
static uint32_t bytes_kept(const struct candidate *c, uint32_t share)
{
    return c->keys > share ? 0 : c->keys + (c->values <= share / VALUE_WEIGHT ? c->values : 0);
}

static uint32_t share_of_each(const struct candidate *all, uint32_t count)
{
    for (uint32_t share = VALUE_WEIGHT * REMAINS_BYTES_MAX;; share -= share / 4) {
        uint64_t bytes = 0;

        for (uint32_t i = 0; i < count; i++) {
            bytes += bytes_kept(&all[i], share);
        }
        if (bytes <= REMAINS_BYTES_MAX) {
            return share;
        }
    }
}

static bool is_replaced(const struct change *change, const struct summary *summary)
{
    const struct span key = {.key = change->after->key, .key_size = change->after->key_size};

    return !summary_is_quiet(summary, &key, change->revision + 1);
}

static struct kv_item *keep_version(struct kv_item *item, bool is_kept)
{
    return is_kept || !item || item->version == 0 ? kv_ref(item)
                                                  : change_unknown(item->key, item->key_size);
}

/* A new version costs nothing while the state or the history has it. After that, no watch can use
 * it. The only change of a revision is the one that the summary names, so it needs no search. */
static void keep(struct remains *r, const struct history *h, const struct summary *summary,
                 const struct candidate *c, uint32_t bytes)
{
    for (uint32_t i = 0; i < c->count && bytes > 0; i++) {
        const struct change *change = change_of(h, c, i);
        const bool is_stale = c->count > 1 && change->after && is_replaced(change, summary);

        remains_add(r, &(struct change){c->revision,
                                        keep_version(change->before, bytes == c->keys + c->values),
                                        keep_version(change->after, !is_stale)});
    }
}

struct remains remains_select(const struct history *h, const struct summary *summary,
                              uint64_t oldest)
{
    uint64_t revisions[SUMMARY_PARTS_MAX];
    const uint32_t named = summary_revisions(summary, revisions);
    struct candidate *all = mem_alloc(SUMMARY_PARTS_MAX * sizeof *all);
    struct remains r = {0};
    uint32_t count = 0;

    for (uint32_t i = 0; i < named && revisions[i] < oldest; i++) {
        if (revisions[i] >= h->compacted && (i == 0 || revisions[i] != revisions[i - 1])) {
            all[count++] = candidate_of(h, revisions[i]);
        }
    }
    const uint32_t share = share_of_each(all, count);

    for (uint32_t i = 0; i < count; i++) {
        keep(&r, h, summary, &all[i], bytes_kept(&all[i], share));
    }
    mem_free(all);
    return r;
}
