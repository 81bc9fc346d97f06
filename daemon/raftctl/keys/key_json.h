/* key_json.h - keys and values in JSON, as etcd and raftd print them.
 *
 * The text has any number of these, one after the other or in an array:
 *   {"header":{...},"kvs":[...]}   of etcdctl or etcd's gateway: key and value are base64
 *   {"revision":N,"kvs":[...]}     of `list`: key and value are text, or key_base64 and
 *                                  value_base64
 *   {"key":...,"mod_revision":N}   of `get` and `export`: one such key
 *
 * Keys with a lease are left out, because no client would renew a copy. Threads: one. */
#ifndef RAFTD_RAFTCTL_KEYS_KEY_JSON_H
#define RAFTD_RAFTCTL_KEYS_KEY_JSON_H

#include "raftctl/keys/json_stream.h"
#include "raftctl/keys/key_list.h"

struct key_json_input {
    struct json_stream *stream;
    /* Is called with the stream's `arg` after each key, and ends the reading by failing.
     * `held_bytes` is the least that the quota counts for keys that are not in the list yet. */
    int (*after_key)(void *arg, uint64_t held_bytes, struct ctl_error *e);
};

/* Returns true if the input is meant as JSON, and not as the text of key_text.h, whose first key
 * may also begin with { or [. `text` is the whole input, or more than KEY_LINE_MAX bytes of it. */
bool key_json_is_json_input(const char *text, size_t size);

/* Parses JSON documents, and adds their keys to `out`. Returns 0, or a negative code and the
 * error. */
int key_json_read(const struct key_json_input *input, struct key_list *out, struct ctl_error *e);

#endif
