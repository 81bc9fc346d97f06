/* mem.h - memory, and bytes with several owners.
 *
 * An allocation never returns NULL. If the system has no memory left, the process prints one
 * line and ends. Callers limit what a client can make raftd allocate.
 *
 * Threads: mem_* any. Reference counts of blobs are not atomic, so only the loop thread changes
 * them. Another thread may read the bytes while the loop thread holds a reference for it. */
#ifndef RAFTD_BASE_MEM_H
#define RAFTD_BASE_MEM_H

#include <stddef.h>
#include <stdint.h>

void *mem_alloc(size_t size);              /* uninitialised */
void *mem_zalloc(size_t size);             /* zeroed */
void *mem_realloc(void *p, size_t size);   /* p may be NULL */
void *mem_dup(const void *p, size_t size); /* copy */
char *mem_strdup(const char *s);
/* Grows an array of `count` items, if necessary, so that it has space for one more. Returns the
 * array, which may have moved. */
void *mem_grow(void *items, uint32_t count, uint32_t *capacity, size_t item_size);
void mem_free(void *p);       /* NULL is allowed */
size_t mem_capacity(void *p); /* at least the size that was asked for; 0 for NULL */

/* Returns an estimate of the bytes that were freed since mem_release_to_system(), and not allocated
 * again. */
size_t mem_freed_bytes_estimate(void);
void mem_record_freed(size_t bytes); /* counts what a library has freed */
/* Gives the free pages within glibc's heaps to the system. Meanwhile, other threads may have to
 * wait in an allocation. With another libc, it only resets the count. */
void mem_release_to_system(void);

/* Keeps up to 1,024 freed blocks of one size, for code that needs one for each request. One
 * thread. */
struct mem_cache { /* all zeros: empty */
    void *first_free_block;
    uint32_t count;
};
void *mem_cache_take(struct mem_cache *c, size_t size); /* uninitialised */
void mem_cache_return_block(struct mem_cache *c, void *block);
void mem_cache_done(struct mem_cache *c);

/* Immutable bytes with a reference count. */
struct blob {
    uint32_t refs;
    uint32_t size;  /* bytes */
    uint8_t data[]; /* written only before the blob is shared */
};

struct blob *blob_new(size_t size);                    /* one reference, uninitialised */
struct blob *blob_copy(const void *data, size_t size); /* one reference */
struct blob *blob_ref(struct blob *b);                 /* NULL returns NULL */
void blob_unref(struct blob *b);                       /* NULL is allowed */
struct blob *blob_take(struct blob **from); /* takes over the reference; *from becomes NULL */

#endif
