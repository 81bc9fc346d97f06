/* leased.h - the keys that `restore` and `recover` bring back, and that may name an earlier leader.
 *
 * A key with a lease names a live host or a leader, and the lost writes may have changed that. For
 * example, Patroni promotes the host that its old key names. Threads: any. */
#ifndef RAFTD_RAFTCTL_DATA_LEASED_H
#define RAFTD_RAFTCTL_DATA_LEASED_H

#include <jansson.h>

#include "core/state/state.h"

enum { LEASED_NAMES_MAX = 10, LEASED_NAME_BYTES = 100 };
enum { LEASED_NAME_SIZE = LEASED_NAME_BYTES + sizeof "..." };

struct leased_keys { /* plain data, so a child can answer with it */
    uint64_t count;
    uint32_t names_count;
    char names[LEASED_NAMES_MAX][LEASED_NAME_SIZE]; /* printable; may be cut short */
};

/* Counts the keys that have a lease, and collects the first names. The keys of lock candidates come
 * last, because their eviction makes them harmless. */
void leased_collect_keys(const struct state *s, struct leased_keys *out);

/* Finds a key from which an application could choose a leader that has outdated data. That is a key
 * with a lease that belongs to no lock, or the record in which LavinMQ or the barrier for DRBD
 * keeps its current hosts. Returns false if there is none. */
bool leased_find_stale_leader_key(const struct state *s, char name[LEASED_NAME_SIZE]);

/* Appends lines that name the leased keys and point to the steps in the manual. Each line begins
 * with a newline. `are_stopped` means that the user has confirmed that the applications are
 * stopped. */
void leased_put_advice(const struct leased_keys *l, bool are_stopped, struct buf *out);
/* Adds `leased_keys` and `leased_keys_count` to the object, and returns it. */
json_t *leased_add_json(const struct leased_keys *l, json_t *object);

#endif
