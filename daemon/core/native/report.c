#include "core/native/report.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/err.h"
#include "base/minmax.h"
#include "base/utf8.h"
#include "core/state/answer.h"

enum {
    LEASE_KEYS_MAX = 1000,  /* keys that are listed with a lease */
    LEASES_BYTES = 1 << 20, /* a longer list of leases continues in the next reply */
    PAST_KEYS_MAX = 10000,  /* in one list at an earlier revision */
};

void native_report_lease_id(struct jw *j, const char *field, uint64_t lease)
{
    char text[17];

    (void)snprintf(text, sizeof text, "%" PRIx64, lease);
    jw_str(j, field, lease ? text : NULL);
}

/* ---- Writes ---- */

void native_report_put(struct buf *out, const struct state *state, uint64_t lease,
                       uint64_t previous_lease, const struct state_result *r)
{
    struct jw j = jw_begin_object(out);

    jw_u64(&j, "revision", r->revision);
    jw_u64(&j, "index", r->index);
    jw_u64(&j, "term", r->term);
    if (previous_lease) {
        native_report_lease_id(&j, "previous_lease", previous_lease);
    }
    if (lease) {
        const struct state_lease *found =
            state_find_lease(state, lease); /* it may have ended since */

        native_report_lease_id(&j, "lease", lease);
        jw_u64(&j, "ttl_ms", found ? found->ttl_s * 1000 : 0);
    }
    jw_object_end(&j);
}

void native_report_del(struct buf *out, const struct state_result *r)
{
    buf_printf(out, "{\"deleted\":%" PRIu32 ",\"revision\":%" PRIu64 ",\"index\":%" PRIu64 "}",
               r->deleted, r->revision, r->index);
}

void native_report_revoked(struct buf *out, uint64_t lease, const struct state_result *r)
{
    struct jw j = jw_begin_object(out);

    native_report_lease_id(&j, "lease", lease);
    jw_u64(&j, "deleted", r->deleted);
    jw_u64(&j, "revision", r->revision);
    jw_object_end(&j);
}

/* ---- Leases ---- */

struct lease_keys {
    struct jw *json;
    uint32_t keys_seen;
};

static bool put_lease_key(void *arg, const struct state_kv *kv)
{
    struct lease_keys *keys = arg;

    if (++keys->keys_seen > LEASE_KEYS_MAX) {
        return false;
    }
    if (utf8_is_valid(kv->key, kv->key_size)) {
        jw_strn(keys->json, NULL, kv->key, kv->key_size);
    } else {
        jw_object(keys->json, NULL);
        jw_str_or_base64(keys->json, "key", kv->key, kv->key_size);
        jw_object_end(keys->json);
    }
    return true;
}

void native_report_lease(struct jw *j, const struct state *state, const struct peer_lease *lease)
{
    struct lease_keys keys = {.json = j};

    jw_object(j, NULL);
    native_report_lease_id(j, "lease", lease->id);
    jw_u64(j, "ttl_ms", lease->ttl_s * 1000);
    jw_u64(j, "remaining_ms", lease->remaining_ms);
    jw_array(j, "keys");
    state_each_key_of_lease(state, lease->id, put_lease_key, &keys);
    jw_array_end(j);
    jw_bool(j, "more_keys", keys.keys_seen > LEASE_KEYS_MAX);
    jw_object_end(j);
}

void native_report_leases(struct buf *out, const struct state *state,
                          const struct peer_lease *leases, uint32_t count)
{
    struct jw j = jw_begin_object(out);
    uint64_t last = 0;

    jw_array(&j, "leases");
    for (uint32_t i = 0; i < count && out->size < LEASES_BYTES; i++) {
        last = leases[i].id;
        if (leases[i].ttl_s > 0) {
            native_report_lease(&j, state, &leases[i]);
        }
    }
    jw_array_end(&j);
    native_report_lease_id(&j, "more_after", state_lease_lower_bound(state, last + 1) ? last : 0);
    jw_object_end(&j);
}

/* ---- Watches ---- */

void native_report_watch_start(struct buf *out, const char *cluster, uint64_t revision)
{
    buf_printf(out, "{\"events\":[],\"revision\":%" PRIu64 ",\"cluster_id\":\"%s\"}", revision,
               cluster);
}

void native_report_event(struct jw *j, const struct watch_event *event)
{
    jw_object(j, NULL);
    jw_str(j, "event", event->deleted ? "delete" : "put");
    jw_u64(j, "revision", event->kv.mod_revision);
    jw_str_or_base64(j, "key", event->kv.key, event->kv.key_size);
    if (!event->deleted) {
        jw_str_or_base64(j, "value", event->kv.value, event->kv.value_size);
        native_report_lease_id(j, "lease", event->kv.lease);
    }
    jw_object_end(j);
}

void native_report_events(struct buf *out, const struct watch_event *events, uint32_t count,
                          uint64_t revision)
{
    struct jw j = jw_begin_object(out);

    jw_array(&j, "events");
    for (uint32_t i = 0; i < count; i++) {
        native_report_event(&j, &events[i]);
    }
    jw_array_end(&j);
    jw_u64(&j, "revision", revision);
    jw_object_end(&j);
}

/* ---- Keys and values ---- */

static void put_kv(struct jw *j, const struct state_kv *kv, bool key_only)
{
    jw_object(j, NULL);
    jw_str_or_base64(j, "key", kv->key, kv->key_size);
    if (key_only) {
        jw_u64(j, "size", kv->value_size);
    } else {
        jw_str_or_base64(j, "value", kv->value, kv->value_size);
    }
    jw_u64(j, "create_revision", kv->create_revision);
    jw_u64(j, "mod_revision", kv->mod_revision);
    jw_u64(j, "version", kv->version);
    if (kv->lease) {
        native_report_lease_id(j, "lease", kv->lease);
    }
    jw_object_end(j);
}

void native_report_get(struct buf *out, const struct state_kv *kv)
{
    struct jw j = jw_begin(out);

    put_kv(&j, kv, false);
}

struct key_listing {
    struct jw json;
    size_t start_offset; /* where the result begins in the buffer */
    uint64_t remaining_keys;
    bool keys_only;
    bool has_more;
    struct state_kv first_omitted_key; /* if `has_more`: the first key that was left out */
    bool too_large;
};

static bool add_key_to_listing(void *arg, const struct state_kv *kv)
{
    struct key_listing *run = arg;

    if (run->remaining_keys == 0) {
        run->has_more = true;
        run->first_omitted_key = *kv;
        return false;
    }
    run->remaining_keys--;
    put_kv(&run->json, kv, run->keys_only);
    run->too_large = run->json.out->size - run->start_offset > NATIVE_JSON_MAX;
    return !run->too_large;
}

/* Lists the keys as they were at an earlier revision. Returns 0, -RD_EFUTURE or -RD_ECOMPACTED. */
static int list_at_past_revision(const struct state *state, const struct admin_request *r,
                                 struct key_listing *run, struct state_answer *found)
{
    uint8_t end[STATE_KEY_MAX];
    const struct key_span all =
        span_of_prefix(r->key ? r->key->data : NULL, r->key ? (uint16_t)r->key->size : 0, end);
    const bool is_later = r->start_key && key_compare(r->start_key->data, r->start_key->size,
                                                      all.key, all.key_size) > 0;
    struct state_result result;

    run->remaining_keys = min_u64(run->remaining_keys, PAST_KEYS_MAX);
    struct blob *txn = state_txn_encode_single(
        NULL, &(struct state_op){
                  .type = STATE_OP_RANGE,
                  .key = is_later ? r->start_key->data : all.key,
                  .key_size = is_later ? (uint16_t)r->start_key->size : all.key_size,
                  .end = all.end,
                  .end_size = all.end_size,
                  .query = {.limit = run->remaining_keys + 1, .revision = r->start_after}});

    state_run_read_txn(state, txn->data, txn->size, &result, found);
    blob_unref(txn);
    for (uint32_t i = 0; i < found->keys_count; i++) {
        const struct state_kv kv = answer_key_at(found, i);

        if (!add_key_to_listing(run, &kv)) {
            break;
        }
    }
    /* If one read cannot examine all later changes, the revision is as unusable as a compacted
     * one. */
    return result.code == -RD_ETOO_LARGE ? -RD_ECOMPACTED : result.code;
}

int native_report_list(struct buf *out, const struct state *state, const struct admin_request *r)
{
    const uint64_t revision = r->start_after ? r->start_after : state_revision(state);
    struct key_listing run = {.json = jw_begin(out),
                              .start_offset = out->size,
                              .remaining_keys = r->limit ? r->limit : UINT64_MAX,
                              .keys_only = r->keys_only};
    struct state_answer found = {0};
    int code = 0;

    jw_object(&run.json, NULL);
    jw_u64(&run.json, "revision", revision);
    jw_array(&run.json, "kvs");
    if (revision == state_revision(state)) {
        state_each_key(state, r->key ? r->key->data : NULL, r->key ? r->key->size : 0,
                       r->start_key ? r->start_key->data : NULL,
                       r->start_key ? r->start_key->size : 0, add_key_to_listing, &run);
    } else {
        code = list_at_past_revision(state, r, &run, &found);
    }
    jw_array_end(&run.json);
    jw_bool(&run.json, "more", run.has_more);
    if (run.has_more) {
        jw_str_or_base64(&run.json, "next", run.first_omitted_key.key,
                         run.first_omitted_key.key_size);
    }
    jw_object_end(&run.json);
    answer_done(&found);
    code = run.too_large ? -RD_ETOO_LARGE : code;
    out->size = code ? run.start_offset : out->size;
    return code;
}
