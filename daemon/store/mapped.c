#include "store/mapped.h"

#include <sys/mman.h>
#include <unistd.h>

enum {
    WINDOW_BYTES = 64 << 10, /* at a page fault, Linux maps all cached pages of such a window */
    MAPPED_MAX = 16 << 20,
};

void store_mapped_add(struct store_mapped *m, MDB_val value)
{
    char *start = value.mv_data, *end = start + value.mv_size;
    const uintptr_t first = (uintptr_t)start / WINDOW_BYTES, last = (uintptr_t)end / WINDOW_BYTES;

    if (m->bytes >= MAPPED_MAX) {
        char *page = m->start - (uintptr_t)m->start % (uintptr_t)sysconf(_SC_PAGESIZE);

        (void)madvise(page, (size_t)(m->end - page), MADV_DONTNEED);
        m->bytes = 0;
    }
    m->bytes += (last - first + (first != m->window)) * WINDOW_BYTES;
    m->window = last;
    m->start = !m->start || start < m->start ? start : m->start;
    m->end = !m->end || end > m->end ? end : m->end;
}
