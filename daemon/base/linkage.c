#include "base/linkage.h"

#include <link.h>

/* The first object is the program. It names a dynamic linker, unless it is static. */
static int look_at_program(struct dl_phdr_info *program, size_t size, void *is_static)
{
    (void)size;
    for (size_t i = 0; i < program->dlpi_phnum; i++) {
        if (program->dlpi_phdr[i].p_type == PT_INTERP) {
            *(bool *)is_static = false;
        }
    }
    return 1;
}

bool linkage_is_static(void)
{
    bool is_static = true;

    (void)dl_iterate_phdr(look_at_program, &is_static);
    return is_static;
}
