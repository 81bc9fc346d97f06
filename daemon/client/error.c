#include "client/error.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/utf8.h"

int ctl_fail(struct ctl_error *e, int code, const char *format, ...)
{
    struct ctl_error made = {.code = code};
    va_list args;

    va_start(args, format);
    (void)vsnprintf(made.message, sizeof made.message, format, args);
    va_end(args);
    utf8_make_printable(made.message, strlen(made.message));
    *e = made;
    return code;
}

const char *ctl_error_code_name(int code)
{
    switch (-code) {
    case RD_EDAEMON:
        return err_name(-RD_EUNREACHABLE);
    case RD_EUSAGE:
        return err_name(-RD_EINVALID);
    case EACCES:
    case EPERM:
        return err_name(-RD_EPERMISSION);
    default:
        return err_name(code);
    }
}

bool ctl_is_transient_error(int code)
{
    return code == -RD_EDAEMON || code == -RD_ENOT_READY || code == -RD_ETIMEOUT ||
           code == -RD_ENO_LEADER || code == -RD_ENO_QUORUM || code == -RD_EUNKNOWN_OUTCOME;
}
