#include "client/lock_name.h"

#include <string.h>

#include "core/state/command.h"

int lock_name_parse(const char *text, struct blob **out, struct ctl_error *e)
{
    size_t size = strlen(text);

    if (size == 0 || size > STATE_NAME_MAX) {
        return ctl_fail(e, size ? -RD_ETOO_LARGE : -RD_EINVALID,
                        "the name of the lock has %zu bytes; give 1 to %d", size, STATE_NAME_MAX);
    }
    *out = blob_copy(text, size);
    return 0;
}
