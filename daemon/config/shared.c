#include "config/shared.h"

#include <string.h>

#include "base/check.h"
#include "base/mem.h"
#include "config/options.h"

static const struct config_option *option_of(enum shared_setting setting)
{
    const struct config_option *o =
        option_find(shared_settings[setting].section, shared_settings[setting].key);

    rd_assert(o);
    return o;
}

void config_put_shared(const struct config *c, enum shared_setting setting, struct buf *out)
{
    const struct config_option *o = option_of(setting);
    const size_t start = out->size;

    option_print(o, c, 0, out);
    if (strcmp(buf_str(out) + start, o->default_text) == 0) {
        out->size = start;
    }
}

const char *config_shared_default(enum shared_setting setting)
{
    return option_of(setting)->default_text;
}

static uint64_t number_of(enum shared_kind kind, const void *field)
{
    if (kind == SHARED_LIST) {
        return application_list_hash(field);
    }
    return kind != SHARED_FILE && *(const uint64_t *)field ? *(const uint64_t *)field
                                                           : SHARED_UNSET;
}

uint64_t config_parse_shared(enum shared_setting setting, const char *text)
{
    const struct config_option *o = option_of(setting);
    struct config *c = mem_zalloc(sizeof *c);
    struct buf why = BUF_INIT;
    const uint64_t value = option_set(o, text, c, &why)
                               ? 0
                               : number_of(shared_settings[setting].kind, (char *)c + o->offset);

    buf_done(&why);
    mem_free(c);
    return value;
}
