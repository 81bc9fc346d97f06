/* pool.h - memory for the parts of a message, which is freed all at once. Threads: any. */
#ifndef RAFTD_CALL_POOL_H
#define RAFTD_CALL_POOL_H

#include <stddef.h>
#include <stdint.h>

struct pool { /* all zeros: empty */
    void **blocks;
    uint32_t count, capacity;
};

void *pool_keep(struct pool *p, void *block);                /* takes one from mem_alloc() */
void *pool_array(struct pool *p, size_t count, size_t size); /* zeroed */
void *pool_list(struct pool *p, size_t count);               /* of pointers to messages */
char *pool_text(struct pool *p, const char *text);           /* a copy */
void pool_done(struct pool *p);                              /* it can be used again */

#endif
