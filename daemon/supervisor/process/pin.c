#include "supervisor/process/pin.h"

#include <errno.h>
#include <gnu/libc-version.h>
#include <link.h>
#include <stdint.h>
#include <sys/auxv.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/check.h"

enum { RANGES_MAX = 32 }; /* three files have about four segments each */

struct ranges {
    struct range {
        uintptr_t start, end;
    } items[RANGES_MAX];
    size_t count;
};

/* Code of other libraries in a static raftctl, see pin.ld. Both are NULL in any other raftctl. */
extern const char pin_gap_start[] __attribute__((weak)), pin_gap_end[] __attribute__((weak));

static uintptr_t page_size(void)
{
    return (uintptr_t)getpagesize();
}

static char *page_of(uintptr_t address)
{
    return (char *)(address & ~(page_size() - 1)); /* NOLINT(performance-no-int-to-ptr) */
}

__attribute__((no_sanitize("address"))) static void touch_page(uintptr_t address)
{
    (void)*(volatile const char *)page_of(address);
}

/* ---- What is locked ---- */

static void add_range(struct ranges *r, uintptr_t start, uintptr_t end)
{
    rd_assert(r->count < RANGES_MAX);
    r->items[r->count++] = (struct range){(uintptr_t)page_of(start), end};
}

static void add_segment(struct ranges *r, uintptr_t start, uintptr_t end)
{
    const uintptr_t gap = (uintptr_t)pin_gap_start;

    if (start <= gap && gap < end) {
        add_range(r, start, gap);
        start = (uintptr_t)pin_gap_end;
    }
    add_range(r, start, end);
}

static bool is_object_to_lock(const struct dl_phdr_info *object)
{
    const uintptr_t in_raftctl = (uintptr_t)is_object_to_lock,
                    in_libc = (uintptr_t)gnu_get_libc_version();

    for (size_t i = 0; i < object->dlpi_phnum; i++) {
        const ElfW(Phdr) *segment = &object->dlpi_phdr[i];
        const uintptr_t start = object->dlpi_addr + segment->p_vaddr, size = segment->p_memsz;

        if (segment->p_type == PT_LOAD && (in_raftctl - start < size || in_libc - start < size)) {
            return true;
        }
    }
    return object->dlpi_addr == _r_debug.r_ldbase; /* libc reads variables of the loader */
}

static int add_loaded_object(struct dl_phdr_info *object, size_t size, void *ranges)
{
    const size_t count = is_object_to_lock(object) ? object->dlpi_phnum : 0;

    (void)size;
    for (size_t i = 0; i < count; i++) {
        const ElfW(Phdr) *segment = &object->dlpi_phdr[i];
        const uintptr_t start = object->dlpi_addr + segment->p_vaddr;

        if (segment->p_type == PT_LOAD) {
            add_segment(ranges, start, start + segment->p_memsz);
        }
    }
    return 0;
}

/* Adds the stack to the ranges to lock, up to the bytes of AT_RANDOM, which are above all frames.
 * The lowest page stays unlocked, because otherwise the stack could grow only within
 * RLIMIT_MEMLOCK. */
static void add_stack(struct ranges *r)
{
    const uintptr_t start = (uintptr_t)__builtin_frame_address(0) - PIN_STACK_BYTES;

    touch_page(start - page_size());
    add_range(r, start, getauxval(AT_RANDOM));
}

/* ---- Locking ---- */

/* Locks a range of memory, and returns false on failure. It uses MLOCK_ONFAULT and reads each page,
 * because mlock() would copy each writable page that is shared with the parent. */
static bool lock_range(const struct range *range)
{
    if (mlock2(page_of(range->start), range->end - range->start, MLOCK_ONFAULT) != 0) {
        return false;
    }
    for (uintptr_t at = range->start; at < range->end; at += page_size()) {
        touch_page(at);
    }
    return true;
}

/* Locks the page of `address` and its two neighbors, and returns true if the former is locked. A
 * neighbor may not be mapped. This covers libc's variables next to errno, and its record of the
 * thread next to the thread pointer, whose sizes are private, but below a page. */
static bool lock_pages_around(uintptr_t address)
{
    (void)mlock(page_of(address - page_size()), 1);
    (void)mlock(page_of(address + page_size()), 1);
    return mlock(page_of(address), 1) == 0;
}

static bool lock_all(const struct ranges *r)
{
    for (size_t i = 0; i < r->count; i++) {
        if (!lock_range(&r->items[i])) {
            return false;
        }
    }
    return lock_pages_around((uintptr_t)&errno) &&
           lock_pages_around((uintptr_t)__builtin_thread_pointer());
}

bool pin_memory(void)
{
    /* kept across a fork, because the search reads pages that are not locked */
    static struct ranges ranges;
    struct rlimit limit = {0};

    if (!ranges.count) {
        (void)dl_iterate_phdr(add_loaded_object, &ranges);
        add_stack(&ranges);
    }
    (void)getrlimit(RLIMIT_MEMLOCK, &limit);
    (void)setrlimit(RLIMIT_MEMLOCK, &(struct rlimit){limit.rlim_max, limit.rlim_max});
    const bool is_locked = lock_all(&ranges);
    (void)setrlimit(RLIMIT_MEMLOCK, &limit); /* the program inherits it */
    return is_locked;
}
