#include "store/mapped.h"

#include <sys/mman.h>
#include <unistd.h>

enum {
    WINDOW_BYTES = 64 << 10, /* at a page fault, Linux maps all cached pages of such a window */
    MAPPED_MAX = 16 << 20,
};

void store_mapped_track_value(struct store_mapped_pages *m, MDB_val value)
{
    char *start = value.mv_data, *end = start + value.mv_size;
    const uintptr_t first = (uintptr_t)start / WINDOW_BYTES, last = (uintptr_t)end / WINDOW_BYTES;

    if (m->resident_bytes >= MAPPED_MAX) {
        char *page = m->start - (uintptr_t)m->start % (uintptr_t)sysconf(_SC_PAGESIZE);

        (void)madvise(page, (size_t)(m->end - page), MADV_DONTNEED);
        m->resident_bytes = 0;
    }
    m->resident_bytes += (last - first + (first != m->last_window_number)) * WINDOW_BYTES;
    m->last_window_number = last;
    m->start = !m->start || start < m->start ? start : m->start;
    m->end = !m->end || end > m->end ? end : m->end;
}
