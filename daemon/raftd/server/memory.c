#include "raftd/server/memory.h"

#include <event2/event.h>
#include <malloc.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "store/worker.h"

enum {
    POLL_MS = 1000,
    UNUSED_MIN = 1 << 20, /* fewer unused bytes are not worth a trim */
    WASTE_PER_US = 1024,  /* see should_trim() */
    MAPS_MAX = 2,         /* of the log and of the state */
};

struct memory_trimmer {
    struct store_worker worker;
    struct mapped_file {
        void *start, *end;
    } lmdb_maps[MAPS_MAX];
    uint32_t maps_count;
    uint64_t unused_bytes_sum; /* the unused bytes, added up over the polls since the last trim */
    uint64_t last_trim_cpu_us; /* the processor time of the last trim */
};

/* ---- A pool for libevent's small blocks. libevent keeps one for each descriptor that was ever
 * used. In the heap, each would lie among the blocks of a connection, and keep a page after that
 * connection has ended ---- */

static union pool_block {
    union pool_block *next; /* while it is free */
    max_align_t aligned;
    uint8_t bytes[32];
} pool[1 << 16], *free_blocks;
static size_t pool_used; /* blocks that were ever used; the later ones take no memory yet */

static bool is_in_pool(const void *block)
{
    return (uintptr_t)block - (uintptr_t)pool < sizeof pool;
}

static void *libevent_alloc(size_t size)
{
    union pool_block *block = free_blocks;

    if (size > sizeof *block || (!block && pool_used == sizeof pool / sizeof *pool)) {
        return mem_alloc(size);
    }
    free_blocks = block ? block->next : NULL;
    return block ? block : &pool[pool_used++];
}

static void libevent_free(void *block)
{
    if (is_in_pool(block)) {
        ((union pool_block *)block)->next = free_blocks;
        free_blocks = block;
    } else {
        mem_free(block);
    }
}

static void *libevent_realloc(void *block, size_t size)
{
    if (!is_in_pool(block)) {
        return mem_realloc(block, size);
    }
    void *moved = memcpy(mem_alloc(size), block, min_u64(size, sizeof *pool));

    libevent_free(block);
    return moved;
}

/* Installs the pool for libevent, and fixes glibc's thresholds. Otherwise, once glibc has freed a
 * large block, it takes blocks of that size from its heap, and keeps them. */
void memory_configure_allocators(void)
{
    event_set_mem_functions(libevent_alloc, libevent_realloc, libevent_free);
#ifdef M_MMAP_THRESHOLD
    enum { LARGE_BYTES = 4 << 20 }; /* above the buffers for the largest value */
    enum { TOP_BYTES = 2 << 20 };   /* no trim reaches the free top of another thread's heap */

    /* NOLINTBEGIN(concurrency-mt-unsafe): before there is a second thread */
    (void)mallopt(M_MMAP_THRESHOLD, LARGE_BYTES);
    (void)mallopt(M_TRIM_THRESHOLD, TOP_BYTES);
    /* NOLINTEND(concurrency-mt-unsafe) */
#endif
}

/* ---- The heaps ---- */

/* Returns true if enough memory has been unused for long enough to justify a trim. The loop thread
 * may have to wait during a trim, and a heap with many holes makes each trim slow. So after a trim
 * of 10 ms, the next one needs 10 MiB at one poll, or 1 MiB at ten polls. */
static bool should_trim(struct memory_trimmer *m)
{
    const size_t unused = mem_freed_bytes_estimate();

    m->unused_bytes_sum = unused < UNUSED_MIN ? 0 : m->unused_bytes_sum + unused;
    return m->unused_bytes_sum > m->last_trim_cpu_us * WASTE_PER_US;
}

/* Returns free heap memory to the system, and records the cost. Only processor time counts, because
 * otherwise a busy machine would delay the next trim for minutes. */
static void trim_heaps(struct memory_trimmer *m)
{
    const uint64_t before = mono_now_us(), used_before = mono_thread_cpu_us();

    mem_release_to_system();
    m->unused_bytes_sum = 0;
    m->last_trim_cpu_us = mono_thread_cpu_us() - used_before;
    log_debug("raftd", "gave free memory back", LOG_U64("took_us", mono_now_us() - before));
}

/* ---- LMDB's files ---- */

/* Finds the memory maps of LMDB's files in /proc/self/maps, because LMDB does not report their
 * addresses. Without /proc, it finds none. */
static void find_lmdb_maps(struct memory_trimmer *m)
{
    FILE *maps = fopen("/proc/self/maps", "re");
    char *line = NULL;
    size_t capacity = 0;

    if (!maps) {
        return;
    }
    while (m->maps_count < MAPS_MAX && getline(&line, &capacity, maps) >= 0) {
        struct mapped_file *map = &m->lmdb_maps[m->maps_count];
        char permissions[5];

        m->maps_count += sscanf(line, "%p-%p %4s", &map->start, &map->end, permissions) == 3 &&
                         strcmp(permissions, "r--s") == 0 && strstr(line, "/data.mdb\n");
    }
    mem_free(line);
    (void)fclose(maps);
}

/* Drops the pages of a mapped file from the process's resident memory, which checkpoints would
 * double over time. The pages stay in the kernel's cache, so a reader that needs one again does not
 * wait for the disk. */
static void drop_resident_pages(const struct mapped_file *map)
{
    (void)madvise(map->start, (size_t)((char *)map->end - (char *)map->start), MADV_DONTNEED);
}

/* ---- The thread ---- */

static uint32_t release_unused_memory(void *memory, bool *news)
{
    struct memory_trimmer *m = memory;

    *news = false;
    for (uint32_t i = 0; i < m->maps_count; i++) {
        drop_resident_pages(&m->lmdb_maps[i]);
    }
    if (should_trim(m)) {
        trim_heaps(m);
    }
    return POLL_MS;
}

static int start_memory_thread(struct memory_trimmer *m)
{
    int code =
        store_worker_init(&m->worker, "raftd-memory", "memory", NULL, release_unused_memory, m);

    if (code == 0 && (code = store_worker_start(&m->worker)) != 0) {
        store_worker_done(&m->worker);
    }
    return code;
}

struct memory_trimmer *memory_thread_open(void)
{
    struct memory_trimmer *m = mem_zalloc(sizeof *m);

    find_lmdb_maps(m);
    const int code = start_memory_thread(m);
    if (code) {
        log_warning("raftd", "the memory thread cannot be started: free memory stays with raftd",
                    LOG_ERR(code), LOG_STR("do", "raise the limits for threads and open files"));
        mem_free(m);
        return NULL;
    }
    return m;
}

void memory_thread_close(struct memory_trimmer *m)
{
    if (m) {
        store_worker_done(&m->worker);
        mem_free(m);
    }
}
