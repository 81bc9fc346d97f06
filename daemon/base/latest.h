/* latest.h - finds the last item of each key in a list. Threads: any. */
#ifndef RAFTD_BASE_LATEST_H
#define RAFTD_BASE_LATEST_H

#include "base/buf.h"

typedef struct cursor latest_key_fn(const void *list, uint32_t number);

/* Returns an array with one flag for each item, which is true if no later item has the same key.
 * The caller frees the array. */
bool *latest_flag_last_per_key(const void *list, uint32_t count, latest_key_fn *key_of);

#endif
