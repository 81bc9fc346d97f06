#include "raftd/server/holders.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/mem.h"
#include "base/minmax.h"

/* Returns true if the holder's claim is still valid. This includes the last millisecond, because
 * the holder's clock may be more precise. */
static bool is_claim_valid(const struct holder *row, mono_ms now)
{
    return row->claim_expires_at >= now;
}

static void remove_expired_claims(struct holders *h, mono_ms now)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < h->count; i++) {
        if (is_claim_valid(&h->claims[i], now)) {
            h->claims[kept++] = h->claims[i];
        }
    }
    h->count = kept;
}

static int compare_client_id(const void *client, const void *row)
{
    const uint64_t a = *(const uint64_t *)client, b = ((const struct holder *)row)->client_id;

    return (a > b) - (a < b);
}

static struct holder *find_holder(const struct holders *h, uint64_t client)
{
    return h->count ? bsearch(&client, h->claims, h->count, sizeof *h->claims, compare_client_id)
                    : NULL;
}

bool holders_record_claim(struct holders *h, uint64_t client, mono_ms now, mono_ms until,
                          uint32_t grace_ms)
{
    struct holder *row = find_holder(h, client);

    if (!row) {
        remove_expired_claims(h, now);
        if (h->count == HOLDERS_MAX) {
            return false;
        }
        h->claims = mem_grow(h->claims, h->count, &h->capacity, sizeof *h->claims);
        for (row = &h->claims[h->count++]; row > h->claims && row[-1].client_id > client; row--) {
            *row = row[-1];
        }
        *row = (struct holder){.client_id = client};
    }
    row->claim_expires_at = mono_later(until, row->claim_expires_at);
    row->grace_ms = grace_ms;
    return true;
}

bool holders_release(struct holders *h, uint64_t client, mono_ms now)
{
    struct holder *row = find_holder(h, client);

    if (row) {
        h->count--;
        memmove(row, row + 1, (size_t)(h->claims + h->count - row) * sizeof *row);
    }
    remove_expired_claims(h, now);
    return h->count == 0;
}

bool holders_has_valid_claim(const struct holders *h, uint64_t client, mono_ms now)
{
    const struct holder *row = find_holder(h, client);

    return row && is_claim_valid(row, now);
}

uint32_t holders_count_valid(const struct holders *h, mono_ms now)
{
    uint32_t alive = 0;

    for (uint32_t i = 0; i < h->count; i++) {
        alive += is_claim_valid(&h->claims[i], now);
    }
    return alive;
}

uint32_t holders_max_grace_ms(const struct holders *h, mono_ms now)
{
    uint32_t grace_ms = 0;

    for (uint32_t i = 0; i < h->count; i++) {
        grace_ms =
            max_u32(grace_ms, is_claim_valid(&h->claims[i], now) ? h->claims[i].grace_ms : 0);
    }
    return grace_ms;
}

mono_ms holders_next_expiry(const struct holders *h, mono_ms now)
{
    mono_ms due = UINT64_MAX;

    for (uint32_t i = 0; i < h->count; i++) {
        mono_ms lapsed = h->claims[i].claim_expires_at + 1;
        due = is_claim_valid(&h->claims[i], now) && lapsed < due ? lapsed : due;
    }
    return due;
}

/* ---- The names of execs ---- */

static struct named_exec *find_exec(const struct holders *h, uint64_t client)
{
    for (uint32_t i = 0; i < h->execs_count; i++) {
        if (h->execs[i].client_id == client && !h->execs[i].has_ended) {
            return &h->execs[i];
        }
    }
    return NULL;
}

/* Returns true if the exec's program may still be running. If the exec was killed, that is possible
 * until its claim has expired. */
static bool exec_may_be_running(const struct holders *h, const struct named_exec *exec, mono_ms now)
{
    return !exec->has_ended || holders_has_valid_claim(h, exec->client_id, now);
}

void holders_add_exec(struct holders *h, const struct named_exec *exec)
{
    if (!find_exec(h, exec->client_id)) {
        h->execs = mem_grow(h->execs, h->execs_count, &h->execs_capacity, sizeof *h->execs);
        h->execs[h->execs_count++] = *exec;
    }
}

const struct named_exec *holders_find_exec(const struct holders *h, uint64_t client)
{
    return find_exec(h, client);
}

const struct named_exec *holders_find_name_owner(const struct holders *h,
                                                 const struct named_exec *exec, mono_ms now)
{
    for (uint32_t i = 0; i < h->execs_count; i++) {
        const struct named_exec *other = &h->execs[i];

        if (other->owns_name && other->client_id != exec->client_id && other->uid == exec->uid &&
            strcmp(other->name, exec->name) == 0 && exec_may_be_running(h, other, now)) {
            return other;
        }
    }
    return NULL;
}

bool holders_have_duplicate_exec(const struct holders *h)
{
    for (uint32_t i = 0; i < h->execs_count; i++) {
        if (!h->execs[i].owns_name) {
            return true;
        }
    }
    return false;
}

bool holders_acquire_exec_name(struct holders *h, uint64_t client, mono_ms now)
{
    struct named_exec *exec = find_exec(h, client);

    rd_assert(exec);
    exec->owns_name = !holders_find_name_owner(h, exec, now);
    return exec->owns_name;
}

void holders_end_exec(struct holders *h, uint64_t client, mono_ms now)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < h->execs_count; i++) {
        h->execs[i].has_ended |= h->execs[i].client_id == client;
        if (exec_may_be_running(h, &h->execs[i], now)) {
            h->execs[kept++] = h->execs[i];
        }
    }
    h->execs_count = kept;
}

void holders_done(struct holders *h)
{
    mem_free(h->execs);
    mem_free(h->claims);
    *h = (struct holders){.count = 0};
}
