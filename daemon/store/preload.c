#include "store/preload.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/minmax.h"
#include "store/long_work.h"

#define MIB (UINT64_C(1) << 20)

static uint64_t half_of_memory(void)
{
    long pages = sysconf(_SC_PHYS_PAGES);
    long page_size = sysconf(_SC_PAGESIZE);

    return pages > 0 && page_size > 0 ? (uint64_t)pages / 2 * (uint64_t)page_size : 0;
}

int store_preload(int fd, uint64_t bytes)
{
    uint8_t *chunk = mem_alloc(STORE_PRELOAD_CHUNK);
    uint64_t end = min_u64(bytes, half_of_memory());
    uint64_t at = 0;
    ssize_t n = 1;
    int code = 0;

    (void)posix_fadvise(fd, 0, (off_t)end, POSIX_FADV_SEQUENTIAL);
    while (code == 0 && n > 0 && at < end) {
        do {
            n = pread(fd, chunk, min_u64(STORE_PRELOAD_CHUNK, end - at), (off_t)at);
        } while (n < 0 && errno == EINTR);
        at += n > 0 ? (uint64_t)n : 0;
        code = store_long_work_report("reading the data", "MiB", at / MIB, end / MIB);
    }
    (void)posix_fadvise(fd, 0, (off_t)end, POSIX_FADV_NORMAL);
    mem_free(chunk);
    return code;
}
