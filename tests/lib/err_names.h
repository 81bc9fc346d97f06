/* err_names.h - finds an error code by its name. Threads: any. */
#ifndef RAFTD_TESTS_LIB_ERR_NAMES_H
#define RAFTD_TESTS_LIB_ERR_NAMES_H

#include <string.h>

#include "base/err.h"

#define ERR_CODE(symbol, value, name, status, text) -(symbol),

/* The negative code with this name, or -RD_EINVALID if there is none. */
static inline int err_by_name(const char *name)
{
    static const int codes[] = {RD_ERRORS(ERR_CODE)};

    for (size_t i = 0; i < sizeof codes / sizeof codes[0]; i++) {
        if (strcmp(err_name(codes[i]), name) == 0) {
            return codes[i];
        }
    }
    return -RD_EINVALID;
}

#endif
