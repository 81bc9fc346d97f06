#include "raftctl/data/leased.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/utf8.h"

struct search {
    struct leased *found;
    bool wants_contestants;
};

static bool note_key(void *arg, const struct state_kv *kv)
{
    const struct search *search = arg;
    struct leased *l = search->found;

    if (kv->lease == 0 || (state_contestant_prefix(kv) > 0) != search->wants_contestants) {
        return true;
    }
    l->count++;
    if (l->names_count < LEASED_NAMES_MAX) {
        const bool is_long = kv->key_size > LEASED_NAME_BYTES;
        const size_t size = is_long ? LEASED_NAME_BYTES : kv->key_size;
        char *name = l->names[l->names_count++];

        memcpy(name, kv->key, size);
        utf8_make_printable(name, size);
        (void)snprintf(name + size, sizeof "...", "%s", is_long ? "..." : "");
    }
    return true;
}

void leased_find(const struct state *s, struct leased *out)
{
    *out = (struct leased){0};
    state_each(s, NULL, 0, NULL, 0, note_key, &(struct search){out, false});
    state_each(s, NULL, 0, NULL, 0, note_key, &(struct search){out, true});
}

void leased_put_advice(const struct leased *l, struct buf *out)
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
    buf_put_str(
        out,
        "\nPatroni, LavinMQ and a service on DRBD can lose data if they run with old keys. "
        "Stop them on all hosts before raftd starts. Then read \"After recover or restore\", and "
        "follow \"Patroni and LavinMQ\" in man raftd-recovery.");
}

json_t *leased_add_json(const struct leased *l, json_t *object)
{
    json_t *names = json_array();

    for (uint32_t i = 0; i < l->names_count; i++) {
        (void)json_array_append_new(names, json_string(l->names[i]));
    }
    (void)json_object_set_new(object, "leased_keys", names);
    (void)json_object_set_new(object, "leased_keys_count", json_integer((json_int_t)l->count));
    return object;
}
