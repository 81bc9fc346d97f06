#include "raftd/server/holders.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/mem.h"
#include "base/minmax.h"

/* Returns true if the holder's claim is still valid. This includes the last millisecond, because
 * the holder's clock may be more precise. */
static bool is_alive(const struct holder *row, mono_ms now)
{
    return row->until >= now;
}

static void forget_lapsed(struct holders *h, mono_ms now)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < h->count; i++) {
        if (is_alive(&h->rows[i], now)) {
            h->rows[kept++] = h->rows[i];
        }
    }
    h->count = kept;
}

static int compare(const void *client, const void *row)
{
    const uint64_t a = *(const uint64_t *)client, b = ((const struct holder *)row)->client;

    return (a > b) - (a < b);
}

static struct holder *find(const struct holders *h, uint64_t client)
{
    return h->count ? bsearch(&client, h->rows, h->count, sizeof *h->rows, compare) : NULL;
}

bool holders_hold(struct holders *h, uint64_t client, mono_ms now, mono_ms until, uint32_t grace_ms)
{
    struct holder *row = find(h, client);

    if (!row) {
        forget_lapsed(h, now);
        if (h->count == HOLDERS_MAX) {
            return false;
        }
        h->rows = mem_grow(h->rows, h->count, &h->capacity, sizeof *h->rows);
        for (row = &h->rows[h->count++]; row > h->rows && row[-1].client > client; row--) {
            *row = row[-1];
        }
        *row = (struct holder){.client = client};
    }
    row->until = mono_later(until, row->until);
    row->grace_ms = grace_ms;
    return true;
}

bool holders_release(struct holders *h, uint64_t client, mono_ms now)
{
    struct holder *row = find(h, client);

    if (row) {
        h->count--;
        memmove(row, row + 1, (size_t)(h->rows + h->count - row) * sizeof *row);
    }
    forget_lapsed(h, now);
    return h->count == 0;
}

bool holders_is_holding(const struct holders *h, uint64_t client, mono_ms now)
{
    const struct holder *row = find(h, client);

    return row && is_alive(row, now);
}

uint32_t holders_alive(const struct holders *h, mono_ms now)
{
    uint32_t alive = 0;

    for (uint32_t i = 0; i < h->count; i++) {
        alive += is_alive(&h->rows[i], now);
    }
    return alive;
}

uint32_t holders_grace(const struct holders *h, mono_ms now)
{
    uint32_t grace_ms = 0;

    for (uint32_t i = 0; i < h->count; i++) {
        grace_ms = max_u32(grace_ms, is_alive(&h->rows[i], now) ? h->rows[i].grace_ms : 0);
    }
    return grace_ms;
}

mono_ms holders_due(const struct holders *h, mono_ms now)
{
    mono_ms due = UINT64_MAX;

    for (uint32_t i = 0; i < h->count; i++) {
        mono_ms lapsed = h->rows[i].until + 1;
        due = is_alive(&h->rows[i], now) && lapsed < due ? lapsed : due;
    }
    return due;
}

/* ---- The names of execs ---- */

static struct named_exec *find_exec(const struct holders *h, uint64_t client)
{
    for (uint32_t i = 0; i < h->execs_count; i++) {
        if (h->execs[i].client == client && !h->execs[i].has_ended) {
            return &h->execs[i];
        }
    }
    return NULL;
}

/* Returns true if the exec's program may still be running. If the exec was killed, that is possible
 * until its claim has expired. */
static bool may_run(const struct holders *h, const struct named_exec *exec, mono_ms now)
{
    return !exec->has_ended || holders_is_holding(h, exec->client, now);
}

void holders_add_exec(struct holders *h, const struct named_exec *exec)
{
    if (!find_exec(h, exec->client)) {
        h->execs = mem_grow(h->execs, h->execs_count, &h->execs_capacity, sizeof *h->execs);
        h->execs[h->execs_count++] = *exec;
    }
}

const struct named_exec *holders_exec(const struct holders *h, uint64_t client)
{
    return find_exec(h, client);
}

const struct named_exec *holders_rival(const struct holders *h, const struct named_exec *exec,
                                       mono_ms now)
{
    for (uint32_t i = 0; i < h->execs_count; i++) {
        const struct named_exec *other = &h->execs[i];

        if (other->has_name && other->client != exec->client && other->uid == exec->uid &&
            strcmp(other->name, exec->name) == 0 && may_run(h, other, now)) {
            return other;
        }
    }
    return NULL;
}

bool holders_have_duplicate(const struct holders *h)
{
    for (uint32_t i = 0; i < h->execs_count; i++) {
        if (!h->execs[i].has_name) {
            return true;
        }
    }
    return false;
}

bool holders_take_name(struct holders *h, uint64_t client, mono_ms now)
{
    struct named_exec *exec = find_exec(h, client);

    rd_assert(exec);
    exec->has_name = !holders_rival(h, exec, now);
    return exec->has_name;
}

void holders_end_exec(struct holders *h, uint64_t client, mono_ms now)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < h->execs_count; i++) {
        h->execs[i].has_ended |= h->execs[i].client == client;
        if (may_run(h, &h->execs[i], now)) {
            h->execs[kept++] = h->execs[i];
        }
    }
    h->execs_count = kept;
}

void holders_done(struct holders *h)
{
    mem_free(h->execs);
    mem_free(h->rows);
    *h = (struct holders){.count = 0};
}
