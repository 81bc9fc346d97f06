#include "core/state/internal_keys.h"

#include <inttypes.h>
#include <stdio.h>

#include "core/state/internal.h"

static const char loss_key[] = INTERNAL_LOSS_KEY;

uint32_t internal_keys_split_span(const struct key_span *span, struct key_span parts[2])
{
    static const uint8_t first[] = INTERNAL_PREFIX, after[] = "\0raftd0";
    const uint16_t size = sizeof first - 1;

    if (span->end_size == 0 || !span_has_key(span, first, size)) {
        return 0;
    }
    parts[0] = (struct key_span){span->key, first, span->key_size, size};
    parts[1] = (struct key_span){after, span->end, size, span->end_size};
    return span_has_key(span, after, size) ? 2 : 1;
}

/* ---- Flags. The value of CANDIDATE_FLAG_MEMBER is: u32 member, u8 flags, the candidate's key
 * ---- */

enum { YIELDS = 1, UNFIT = 2, AWARE = 4, PAUSABLE = 8, MEMBER_HEAD = 5 };

/* Returns the internal key of one of a lease's flags. The key does not end with the lease id, so
 * that it cannot be taken for a lock candidate's key. */
static struct internal_key candidate_flag_key(enum candidate_flag flag, uint64_t lease)
{
    struct internal_key key = {.size = sizeof INTERNAL_PREFIX - 1, .bytes = INTERNAL_PREFIX};

    key.size += (uint16_t)snprintf((char *)key.bytes + key.size, sizeof key.bytes - key.size,
                                   "lease-%" PRIx64 "-%d", lease, (int)flag);
    return key;
}

static const struct kv_item *find_candidate_flag(const struct state *s, enum candidate_flag flag,
                                                 uint64_t lease)
{
    const struct internal_key key = candidate_flag_key(flag, lease);

    return kv_find(&s->keys, key.bytes, key.size);
}

struct candidate_flags candidate_flags_find(const struct state *s, uint64_t lease)
{
    const struct kv_item *member = find_candidate_flag(s, CANDIDATE_FLAG_MEMBER, lease);
    struct cursor value =
        member ? cursor_over(kv_value(member), member->value_size) : cursor_over(NULL, 0);
    struct candidate_flags c = {.member = cursor_u32(&value)};
    const struct kv_item *chosen = find_candidate_flag(s, CANDIDATE_FLAG_CHOSEN, lease);
    uint8_t flags = cursor_u8(&value);

    c.candidate_key = value;
    c.yields_when_asked = flags & YIELDS;
    c.is_unfit = flags & UNFIT;
    c.is_drainable = flags & AWARE;
    c.is_pausable = flags & PAUSABLE;
    c.is_evicted = lease_is_evicted(s, lease);
    c.is_asked_to_yield = find_candidate_flag(s, CANDIDATE_FLAG_ASKED, lease) != NULL;
    c.is_starting = chosen != NULL;
    c.member_flag_revision = member ? member->mod_revision : 0;
    c.chosen_revision = chosen ? chosen->mod_revision : 0;
    return c;
}

uint32_t lease_count_internal_keys(const struct state *s, uint64_t lease)
{
    uint32_t count = 0;

    for (struct kv_item *item =
             kv_first_leased_from_key(&s->keys, lease, INTERNAL_PREFIX, sizeof INTERNAL_PREFIX - 1);
         item && is_internal_key(item->key, item->key_size); item = kv_next_leased(item)) {
        count++;
    }
    return count;
}

bool lease_is_evicted(const struct state *s, uint64_t lease)
{
    return find_candidate_flag(s, CANDIDATE_FLAG_EVICTED, lease) != NULL;
}

bool candidate_flags_match_key(const struct candidate_flags *c, const void *key, size_t key_size)
{
    return c->candidate_key.left == key_size && memcmp(c->candidate_key.data, key, key_size) == 0;
}

bool lease_has_other_candidate(const struct state *s, uint64_t lease, const void *key,
                               size_t key_size)
{
    const struct candidate_flags c = candidate_flags_find(s, lease);
    const struct kv_item *other =
        c.candidate_key.left ? kv_find(&s->keys, c.candidate_key.data, c.candidate_key.left) : NULL;

    return other && other->lease == lease && !candidate_flags_match_key(&c, key, key_size);
}

struct state_op candidate_flag_op(enum state_op_type type, enum candidate_flag flag, uint64_t lease,
                                  struct internal_key *memory)
{
    *memory = candidate_flag_key(flag, lease);
    return (struct state_op){
        .type = type, .key = memory->bytes, .key_size = memory->size, .lease = lease};
}

struct state_op candidate_member_flag_op(uint64_t lease, const struct candidate_flags *c,
                                         struct member_flag_buffer *memory)
{
    struct state_op put =
        candidate_flag_op(STATE_OP_PUT, CANDIDATE_FLAG_MEMBER, lease, &memory->key);

    for (unsigned i = 0; i < 4; i++) { /* as buf_put_u32() */
        memory->value[i] = (uint8_t)(c->member >> (8 * i));
    }
    memory->value[4] = (uint8_t)((c->yields_when_asked ? YIELDS : 0) | (c->is_unfit ? UNFIT : 0) |
                                 (c->is_drainable ? AWARE : 0) | (c->is_pausable ? PAUSABLE : 0));
    memcpy(memory->value + MEMBER_HEAD, c->candidate_key.data, c->candidate_key.left);
    put.value = memory->value;
    put.value_size = MEMBER_HEAD + (uint32_t)c->candidate_key.left;
    return put;
}

struct key_span candidate_flags_span(uint64_t lease, struct internal_key memory[2])
{
    memory[0] = candidate_flag_key(0, lease);
    memory[1] = candidate_flag_key(CANDIDATE_FLAG_COUNT, lease);
    return (struct key_span){memory[0].bytes, memory[1].bytes, memory[0].size, memory[1].size};
}

/* ---- A member that is about to be removed ---- */

static struct internal_key leaving_flag_key(uint32_t member)
{
    struct internal_key key = {.size = sizeof INTERNAL_PREFIX - 1, .bytes = INTERNAL_PREFIX};

    key.size += (uint16_t)snprintf((char *)key.bytes + key.size, sizeof key.bytes - key.size,
                                   "leaving-%" PRIu32, member);
    return key;
}

struct state_op leaving_flag_put_op(uint32_t member, const struct uuid *store, uint64_t lease,
                                    struct internal_key *memory)
{
    *memory = leaving_flag_key(member);
    return (struct state_op){.type = STATE_OP_PUT,
                             .key = memory->bytes,
                             .key_size = memory->size,
                             .value = store ? store->bytes : NULL,
                             .value_size = store ? sizeof store->bytes : 0,
                             .lease = lease};
}

static struct state_kv find_leaving_flag(const struct state *s, uint32_t member)
{
    const struct internal_key key = leaving_flag_key(member);
    struct state_kv kv;

    return state_get(s, key.bytes, key.size, &kv) ? kv : (struct state_kv){0};
}

bool leaving_flag_is_set(const struct state *s, uint32_t member, const struct uuid *store)
{
    const struct state_kv kv = find_leaving_flag(s, member);

    return kv.lease && (!store || kv.value_size != sizeof store->bytes ||
                        memcmp(kv.value, store->bytes, kv.value_size) == 0);
}

uint64_t leaving_flag_lease(const struct state *s, uint32_t member)
{
    return find_leaving_flag(s, member).lease;
}

uint64_t leaving_flag_revision(const struct state *s, uint32_t member)
{
    return find_leaving_flag(s, member).create_revision;
}

/* ---- A loss of entries ---- */

void internal_record_data_loss(struct state *s, uint64_t revision, struct state_rows *rows)
{
    struct buf value = BUF_INIT;

    buf_put_u64(&value, s->index);
    buf_put_u64(&value, revision);
    state_write_without_entry(s,
                              &(struct state_op){.type = STATE_OP_PUT,
                                                 .key = (const uint8_t *)loss_key,
                                                 .key_size = sizeof loss_key - 1,
                                                 .value = value.data,
                                                 .value_size = (uint32_t)value.size},
                              rows);
    buf_done(&value);
}

bool lease_predates_data_loss(const struct state *s, uint64_t lease)
{
    struct state_kv loss;

    if (!state_get(s, loss_key, sizeof loss_key - 1, &loss)) {
        return false;
    }
    const struct state_lease *found = state_find_lease(s, lease);
    struct cursor index = cursor_over(loss.value, loss.value_size);
    return found && found->grant_index <= cursor_u64(&index);
}
