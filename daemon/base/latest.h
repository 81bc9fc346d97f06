/* latest.h - finds the last item of each key in a list. Threads: any. */
#ifndef RAFTD_BASE_LATEST_H
#define RAFTD_BASE_LATEST_H

#include "base/buf.h"

typedef struct cursor latest_key_fn(const void *list, uint32_t number);

/* One flag for each item: true if no later one has its key. The caller frees the array. */
bool *latest_find(const void *list, uint32_t count, latest_key_fn *key_of);

#endif
