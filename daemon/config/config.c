/* config.c - reads the whole configuration, and writes it for --dump-config. */
#include "config/config.h"

#include <string.h>

#include "base/check.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/typed.h"
#include "base/utf8.h"
#include "config/load.h"

int config_source_load(const struct config_source *source, struct config *out, struct buf *errors,
                       struct buf *warnings)
{
    struct config_loader *l = mem_zalloc(sizeof *l);
    int rc = -RD_ECONFIG;

    l->path = source->path;
    l->running_node_id = source->node_id;
    l->errors = errors;
    l->warnings = warnings;
    for (const struct config_option *o = option_table; o < option_table + OPTIONS; o++) {
        rd_assert(!*o->default_text || option_set(o, o->default_text, &l->config, errors) == 0);
    }
    bool readable = load_file(l, source);
    for (uint32_t i = 0; i < source->overrides_count; i++) {
        load_override(l, source->overrides[i]);
    }
    if (readable) { /* else it is not known which variables count */
        load_environment(l);
        load_fill_defaults_and_check(l);
    }
    if (l->errors_count == 0) {
        *out = l->config;
        rc = 0;
    }
    mem_free(l);
    return rc;
}

int config_load(const char *path, const char *const *overrides, uint32_t overrides_count,
                struct config *out, struct buf *errors, struct buf *warnings)
{
    const struct config_source source = {
        .path = path ? path : CONFIG_DEFAULT_PATH,
        .overrides = overrides,
        .overrides_count = overrides_count,
        .is_default_file_missing = !path && load_is_file_missing(CONFIG_DEFAULT_PATH),
    };

    return config_source_load(&source, out, errors, warnings);
}

struct config_origin config_origin(const struct config *c, const char *section, const char *key)
{
    const struct config_option *o = option_find(section, key);

    rd_assert(o);
    return c->option_origins[o - option_table];
}

void config_put_error_prefix(const struct config *c, const char *path, const char *section,
                             const char *key, struct buf *out)
{
    const struct config_origin origin = config_origin(c, section, key);
    const struct config_option *o = option_find(section, key);
    struct buf override = BUF_INIT;

    buf_printf(&override, "%s.%s=", section, key);
    option_print(o, c, 0, &override);
    const struct value_location place = {.line = origin.line,
                                         .override_argument =
                                             origin.is_override ? buf_str(&override) : NULL,
                                         .env_option = origin.is_from_env ? o : NULL};
    load_put_location_prefix(path, place, out);
    buf_printf(out, "%s.%s: ", section, key);
    buf_done(&override);
}

/* Writes the help of an option as comment lines. */
static void dump_help(const struct config_option *o, FILE *out)
{
    enum { COLUMNS = 78 };
    int column = 0;

    for (const char *word = o->help; *word;) {
        int size = (int)strcspn(word, " ");
        if (column == 0 || column + 1 + size > COLUMNS) {
            column = fprintf(out, "%s# %.*s", column ? "\n" : "", size, word) - (column ? 1 : 0);
        } else {
            column += fprintf(out, " %.*s", size, word);
        }
        word += size;
        word += *word == ' ';
    }
    (void)fprintf(out, "\n");
}

static void dump_origin(const struct config_option *o, const struct config_origin *origin,
                        const char *path, FILE *out)
{
    const struct config_option_info info = option_info(o);
    struct buf text = BUF_INIT;

    if (origin->is_computed) {
        buf_put_str(&text, "computed");
    } else if (origin->is_from_env) {
        buf_put_str(&text, info.env_variable);
    } else if (origin->line) {
        buf_printf(&text, "%s:%d", path, origin->line);
        if (origin->last_line != origin->line) {
            buf_printf(&text, "-%d", origin->last_line);
        }
        buf_put_str(&text, origin->is_override ? " and -o" : "");
    } else {
        buf_put_str(&text, origin->is_override ? "-o" : "default");
    }
    if (origin->overrides_env_variable) {
        buf_printf(&text, " (%s is ignored)", info.env_variable);
    }
    utf8_make_printable(text.data, text.size);
    (void)fprintf(out, "# Source: %s\n", buf_str(&text));
    buf_done(&text);
}

static void dump_values(const struct config_option *o, const struct config *c, FILE *out)
{
    struct buf value = BUF_INIT;
    struct buf typed = BUF_INIT;
    uint32_t lines = option_value_count(o, c);

    if (lines == 0) {
        (void)fprintf(out, "%s =\n", o->key);
    }
    for (uint32_t i = 0; i < lines; i++) {
        value.size = 0;
        typed.size = 0;
        option_print(o, c, i, &value);
        typed_put_quoted_if_needed(buf_str(&value), &typed);
        (void)fprintf(out, "%s =%s%s\n", o->key, typed.size ? " " : "", buf_str(&typed));
    }
    buf_done(&value);
    buf_done(&typed);
}

void config_dump(const struct config *c, const char *path, FILE *out)
{
    (void)fprintf(out, "# The configuration in effect, with the source of each value.\n");
    for (size_t i = 0; i < OPTIONS; i++) {
        const struct config_option *o = &option_table[i];
        if (i == 0 || strcmp(o->section, option_table[i - 1].section) != 0) {
            (void)fprintf(out, "\n[%s]\n", o->section);
        }
        dump_help(o, out);
        dump_origin(o, &c->option_origins[i], path, out);
        dump_values(o, c, out);
    }
}
