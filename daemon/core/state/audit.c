#include "core/state/audit.h"

#include "base/mem.h"
#include "core/state/internal.h"
#include "core/state/internal_keys.h"
#include "core/state/rows.h"

struct digest_audit {
    uint64_t keys_digest, deleted_keys_digest, leases_digest; /* the sums of their hashes */
    uint64_t keys_count;                                      /* without the internal keys */
    /* The rows of requests and of the level. They are kept whole, because their part of the digest
     * is not a simple sum, and there are only a few. */
    struct kv_map request_and_level_rows;
    bool has_invalid_row;
};

struct digest_audit *audit_new(void)
{
    struct digest_audit *a = mem_zalloc(sizeof *a);

    kv_map_init(&a->request_and_level_rows);
    return a;
}

void audit_free(struct digest_audit *a)
{
    if (a) {
        kv_map_done(&a->request_and_level_rows);
        mem_free(a);
    }
}

bool audit_has_invalid_row(const struct digest_audit *a)
{
    return a->has_invalid_row;
}

static bool is_request_or_level_row(const void *key, size_t key_size, const void *value,
                                    size_t value_size)
{
    struct request_id id;
    struct state_result result;
    unsigned level;

    return rows_parse_request(key, key_size, value, value_size, &id, &result) == 0 ||
           rows_parse_level(key, key_size, value, value_size, &level) == 0;
}

static void track_request_or_level_row(struct digest_audit *a, const struct state_kv *row,
                                       bool is_gone)
{
    struct kv_item *old = kv_find(&a->request_and_level_rows, row->key, row->key_size);

    if (old || !is_gone) {
        kv_replace(&a->request_and_level_rows, old, is_gone ? NULL : kv_item_new(row));
        kv_unref(old);
    }
}

void audit_count_row(struct digest_audit *a, const void *key, size_t key_size, const void *value,
                     size_t value_size, bool is_gone)
{
    const uint64_t sign = is_gone ? UINT64_MAX : 1;
    struct state_lease lease;
    struct state_kv kv;

    if (rows_parse_key(key, key_size, value, value_size, &kv) == 0) {
        a->keys_digest += sign * kv_hash(&kv);
        a->keys_count += is_internal_key(kv.key, kv.key_size) ? 0 : sign;
    } else if (rows_parse_tombstone(key, key_size, value, value_size, &kv) == 0) {
        a->deleted_keys_digest += sign * kv_hash(&kv);
    } else if (rows_parse_lease(key, key_size, value, value_size, &lease) == 0) {
        a->leases_digest += sign * lease_hash(&lease);
    } else if (is_request_or_level_row(key, key_size, value, value_size)) {
        kv = (struct state_kv){.key = key,
                               .key_size = (uint16_t)key_size,
                               .value = value,
                               .value_size = (uint32_t)value_size};
        track_request_or_level_row(a, &kv, is_gone);
    } else {
        a->has_invalid_row = true;
    }
}

uint64_t audit_key_count(const struct digest_audit *a)
{
    return a->keys_count;
}

unsigned audit_state_level(const struct digest_audit *a)
{
    const uint8_t key = ROW_LEVEL;
    const struct kv_item *row = kv_find(&a->request_and_level_rows, &key, sizeof key);

    return row ? *kv_value(row) : 1;
}

bool audit_matches_digest(const struct digest_audit *a, uint64_t revision, uint64_t digest)
{
    struct state *s = state_new();
    bool is_valid = !a->has_invalid_row;

    for (struct kv_item *row = kv_lower_bound(&a->request_and_level_rows, NULL, 0); row;
         row = kv_next(row)) {
        is_valid &= state_load_row(s, row->key, row->key_size, kv_value(row), row->value_size) == 0;
    }
    s->revision = revision;
    s->keys.digest = a->keys_digest;
    s->last_deleted_keys.digest = a->deleted_keys_digest;
    s->leases.digest = a->leases_digest;
    is_valid &= state_digest(s) == digest;
    state_free(s);
    return is_valid;
}
