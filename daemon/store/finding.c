#include "store/finding.h"

#include <lmdb.h>
#include <stdarg.h>
#include <stdio.h>

#include "store/files.h"

void store_finding_add(struct store_finding *f, enum store_file_status status,
                       const char *directory, const char *name, const char *format, ...)
{
    va_list args;

    if (status <= f->status) {
        return;
    }
    f->status = status;
    const int used = snprintf(f->text, sizeof f->text, "%.120s/%.20s ", directory, name);
    va_start(args, format);
    (void)vsnprintf(f->text + used, sizeof f->text - (size_t)used, format, args);
    va_end(args);
}

void store_finding_add_error(struct store_finding *f, const char *directory, const char *name,
                             int error)
{
    store_finding_add(f, STORE_UNCHECKED, directory, name, "cannot be checked: %s",
                      mdb_strerror(error));
}

void store_finding_add_rows(struct store_finding *f, const char *directory)
{
    store_finding_add(f, STORE_ROWS_DAMAGED, directory, STORE_STATE_FILE,
                      "is damaged: its rows do not match their checksum");
}
