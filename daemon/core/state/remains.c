#include "core/state/remains.h"

#include "base/mem.h"

void remains_drop_from_revision(struct kept_revisions *r, uint64_t revision)
{
    while (r->count > 0 && r->changes[r->count - 1].revision >= revision) {
        change_done(&r->changes[--r->count]);
    }
}

void remains_done(struct kept_revisions *r)
{
    remains_drop_from_revision(r, 0);
    mem_free(r->changes);
    *r = (struct kept_revisions){0};
}

void remains_add_change(struct kept_revisions *r, const struct change *change)
{
    r->changes = mem_grow(r->changes, r->count, &r->capacity, sizeof *r->changes);
    r->changes[r->count++] = *change;
}

uint32_t remains_seek_revision(const struct kept_revisions *r, uint64_t revision)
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
