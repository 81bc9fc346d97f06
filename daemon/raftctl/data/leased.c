#include "raftctl/data/leased.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/utf8.h"

struct leased_search {
    struct leased_keys *found;
    bool wants_lock_candidates;
};

static void copy_printable_key(const struct state_kv *kv, char name[LEASED_NAME_SIZE])
{
    const bool is_long = kv->key_size > LEASED_NAME_BYTES;
    const size_t size = is_long ? LEASED_NAME_BYTES : kv->key_size;

    memcpy(name, kv->key, size);
    utf8_make_printable(name, size);
    (void)snprintf(name + size, sizeof "...", "%s", is_long ? "..." : "");
}

static bool count_key(void *arg, const struct state_kv *kv)
{
    const struct leased_search *search = arg;
    struct leased_keys *l = search->found;

    if (kv->lease == 0 || (state_candidate_prefix_size(kv) > 0) != search->wants_lock_candidates) {
        return true;
    }
    l->count++;
    if (l->names_count < LEASED_NAMES_MAX) {
        copy_printable_key(kv, l->names[l->names_count++]);
    }
    return true;
}

void leased_collect_keys(const struct state *s, struct leased_keys *out)
{
    *out = (struct leased_keys){0};
    state_each_key(s, NULL, 0, NULL, 0, count_key, &(struct leased_search){out, false});
    state_each_key(s, NULL, 0, NULL, 0, count_key, &(struct leased_search){out, true});
}

static bool may_name_leader(const struct state_kv *kv)
{
    static const char drbd[] = "raftd-drbd/", lavinmq[] = "/isr";
    const size_t size = kv->key_size, start = strlen(drbd), end = strlen(lavinmq);

    if (kv->lease) {
        return state_candidate_prefix_size(kv) == 0;
    }
    return (size > start && memcmp(kv->key, drbd, start) == 0) ||
           (size > end && memcmp(kv->key + size - end, lavinmq, end) == 0);
}

static bool find_outdated_key(void *name, const struct state_kv *kv)
{
    if (!may_name_leader(kv)) {
        return true;
    }
    copy_printable_key(kv, name);
    return false;
}

bool leased_find_stale_leader_key(const struct state *s, char name[LEASED_NAME_SIZE])
{
    name[0] = 0;
    state_each_key(s, NULL, 0, NULL, 0, find_outdated_key, name);
    return name[0] != 0;
}

void leased_put_advice(const struct leased_keys *l, bool are_stopped, struct buf *out)
{
    if (l->count > 0) {
        buf_printf(out, "\n%" PRIu64 " %s back, and may name an earlier leader:", l->count,
                   l->count == 1 ? "key with a lease comes" : "keys with a lease come");
    }
    for (uint32_t i = 0; i < l->names_count; i++) {
        buf_printf(out, "\n  %s", l->names[i]);
    }
    if (l->count > l->names_count) {
        buf_printf(out, "\n  and %" PRIu64 " more: after the start, raftctl leases lists them",
                   l->count - l->names_count);
    }
    buf_printf(out,
               "\n%s read \"After recover or restore\", and follow \"Patroni and LavinMQ\" in man "
               "raftd-recovery.",
               are_stopped
                   ? "Before you start Patroni, LavinMQ or a service on DRBD,"
                   : "Patroni, LavinMQ and a service on DRBD can lose data if they run with "
                     "old keys. Stop them on all hosts before raftd starts. Then");
}

json_t *leased_add_json(const struct leased_keys *l, json_t *object)
{
    json_t *names = json_array();

    for (uint32_t i = 0; i < l->names_count; i++) {
        (void)json_array_append_new(names, json_string(l->names[i]));
    }
    (void)json_object_set_new(object, "leased_keys", names);
    (void)json_object_set_new(object, "leased_keys_count", json_integer((json_int_t)l->count));
    return object;
}
