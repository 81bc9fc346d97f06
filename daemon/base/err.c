#include "base/err.h"

#include <stddef.h>
#include <string.h>

struct err_row {
    int code;
    const char *name;
    int raftctl_exit_status;
    const char *text;
};

#define ERR_ROW(symbol, value, name, status, text) {(value), (name), (status), (text)},
static const struct err_row err_table[] = {RD_ERRORS(ERR_ROW)};
#undef ERR_ROW

static const struct err_row *err_find(int code)
{
    for (size_t i = 0; i < sizeof err_table / sizeof err_table[0]; i++) {
        if (err_table[i].code == -code) {
            return &err_table[i];
        }
    }
    return NULL;
}

const char *err_name(int code)
{
    const struct err_row *row = err_find(code);

    return row ? row->name : (code == 0 ? "ok" : "system_error");
}

const char *err_text(int code)
{
    const struct err_row *row = err_find(code);
    const char *text = row ? row->text : code == 0 ? "ok" : strerrordesc_np(-code);

    return text ? text : "unknown error";
}

int err_raftctl_exit_status(int code)
{
    const struct err_row *row = err_find(code);

    return row ? row->raftctl_exit_status : (code == 0 ? 0 : 1);
}

int err_raftd_exit_status(int code)
{
    switch (-code) {
    case 0:
        return 0;
    case RD_EUSAGE:
        return RD_EXIT_USAGE;
    case RD_ECONFIG:
        return RD_EXIT_CONFIG;
    case RD_ECORRUPT:
    case RD_EFORMAT:
        return RD_EXIT_DATA;
    case RD_EDISK_FULL:
    case RD_EMAP_FULL: /* the log has reached its limit */
        return RD_EXIT_DISK_FULL;
    default:
        return RD_EXIT_IO;
    }
}
