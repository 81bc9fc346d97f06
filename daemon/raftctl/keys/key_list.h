/* key_list.h - the keys of a file that `import` has read. Threads: one. */
#ifndef RAFTD_RAFTCTL_KEYS_KEY_LIST_H
#define RAFTD_RAFTCTL_KEYS_KEY_LIST_H

#include "base/buf.h"
#include "base/mem.h"
#include "client/error.h"
#include "core/state/command.h"

enum {
    KEY_ESCAPE_SIZE = 6, /* \u0001 */
    /* The largest key and value with an escape for each byte, and some blanks. */
    KEY_LINE_MAX = KEY_ESCAPE_SIZE * (STATE_KEY_MAX + STATE_VALUE_MAX),
};
#define KEY_TOO_LONG "it has more than %d bytes, which no key and value need"

struct key_item {
    struct blob *key, *value;
    uint64_t position_in_file; /* its line; in JSON, its number among the keys */
    uint64_t occurrences;      /* how often the file has this key; 0: the item is finished */
    uint64_t mod_revision;     /* of the key's last change in the cluster; 0: the key is absent */
};

struct key_list {
    bool
        skips_invalid_keys; /* what cannot be stored is left out with a warning, instead of an error */
    bool is_from_json;
    struct key_item *items;
    uint32_t count, capacity;
    uint64_t quota_bytes;            /* of the items, as the quota counts it */
    uint64_t rejected_count;         /* keys that were left out because of `skips_invalid_keys` */
    uint64_t skipped_leased_count;   /* keys that were left out because of a lease */
    struct buf skipped_leased_names; /* the first of their names, for a message */
};

/* Adds a copy of the key and the value, if raftd can store them. Returns 0, or a negative code and
 * the error. */
int key_list_add(struct key_list *l, const struct buf *key, const struct buf *value, uint64_t place,
                 struct ctl_error *e);
/* Rejects a key for the reason in `e`, and returns that code. With `skips_invalid_keys`, it only
 * warns and returns 0. */
int key_list_reject_key(struct key_list *l, uint64_t place, struct ctl_error *e);
void key_list_skip_leased(struct key_list *l, const void *key, size_t key_size, uint64_t times);

/* Prefixes the error's message with the item's location: "line 3: ", or in JSON "key 'a/b': ".
 * Returns e->code. */
int key_list_add_error_location(const struct key_list *l, const struct key_item *item,
                                struct ctl_error *e);

/* Keeps only the last item of each key. */
void key_list_drop_repeated(struct key_list *l);
void key_list_drop_finished(struct key_list *l);
void key_list_done(struct key_list *l);

#endif
