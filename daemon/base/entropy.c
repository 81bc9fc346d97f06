#include "base/entropy.h"

#include <sys/random.h>

#include "base/check.h"

void entropy_fill(void *out, size_t size)
{
    rd_assert(getrandom(out, size, 0) == (ssize_t)size);
}
