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

#include "raftctl/keys/key_list.h"

/* Returns true if the text could be the beginning of JSON with keys. */
bool key_json_may_be_json(const char *text, size_t size);

/* Returns true if the input is meant as JSON, and not as the text of key_text.h, whose first key
 * may also begin with { or [. */
bool key_json_is_json_input(const char *text, size_t size);

/* Parses JSON documents, and adds their keys to `out`. Returns 0, or a negative code and the
 * error. */
int key_json_read(const char *text, size_t size, struct key_list *out, struct ctl_error *e);

#endif
