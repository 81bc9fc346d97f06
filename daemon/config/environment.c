/* environment.c - reads the variables RAFTD_SECTION_KEY.
 *
 * Other programs set variables with this prefix, too. So an unknown name is never an error, and a
 * variable is no error either if the file or -o sets its option. */
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/similar.h"
#include "base/utf8.h"
#include "config/load.h"

#define PREFIX "RAFTD_"
#define SEPARATORS ", \t\r\n"

/* Patterns of variables that are no settings. */
static const struct {
    const char *name, *value;
} foreign[] = {
    /* raftctl sets them for the programs that it runs */
    {"RAFTD_CLUSTER_ID", "*"},
    {"RAFTD_MEMBER", "*"},
    /* Kubernetes and Docker's links set them for a service named raftd or raftd-ANYTHING */
    {"*_SERVICE_HOST", "*"},
    {"*_SERVICE_PORT*", "*"},
    {"*_PORT", "*://*"},
    {"*_PORT_[0-9]*", "*"},
    {"*_ENV_*", "*"},
    {"*_NAME", "/*/raftd*"}, /* a link named raftd-node sets RAFTD_NODE_NAME=/web/raftd-node */
};

static bool is_unrelated_variable(const char *name, const char *value)
{
    for (size_t i = 0; i < sizeof foreign / sizeof *foreign; i++) {
        if (fnmatch(foreign[i].name, name, 0) == 0 &&
            fnmatch(foreign[i].value, value, FNM_CASEFOLD) == 0) {
            return true;
        }
    }
    return false;
}

/* ---- Values ---- */

/* Warns if a variable's value is enclosed in quotes, because `docker run --env-file` keeps quotes
 * that a shell would remove. */
static void warn_of_quotes(struct config_loader *l, const struct config_option *o,
                           const char *value)
{
    const size_t size = strlen(value);
    struct buf why = BUF_INIT;

    if (o->kind == OPTION_TEXT && size > 1 && strchr("\"'", *value) && value[size - 1] == *value) {
        buf_printf(&why, "the quotes of %.300s are part of the value; remove them",
                   o->flags & OPTION_SECRET ? "the variable" : value);
    }
    load_warning(l, o, (struct value_location){.env_option = o}, &why);
    buf_done(&why);
}

static void load_variable_value(struct config_loader *l, const struct config_option *o,
                                const char *value)
{
    const struct value_location place = {.env_option = o};

    if (!(o->flags & OPTION_REPEATABLE)) {
        warn_of_quotes(l, o, value);
        load_value(l, o, value, place);
    } else if (strcasecmp(value, "none") == 0) {
        load_value(l, o, "", place);
    } else {
        char *text = mem_strdup(value);
        char *rest = NULL;
        for (char *item = strtok_r(text, SEPARATORS, &rest); item;
             item = strtok_r(NULL, SEPARATORS, &rest)) {
            load_value(l, o, item, place);
        }
        mem_free(text);
    }
}

/* Returns true if `b` has each value that `a` has for this option, in any order. */
static bool has_all_values(const struct config_option *o, const struct config *a,
                           const struct config *b)
{
    struct buf wanted = BUF_INIT, text = BUF_INIT;
    bool is_found = true;

    for (uint32_t i = 0; is_found && i < option_value_count(o, a); i++) {
        wanted.size = 0;
        option_print(o, a, i, &wanted);
        is_found = false;
        for (uint32_t k = 0; !is_found && k < option_value_count(o, b); k++) {
            text.size = 0;
            option_print(o, b, k, &text);
            is_found = strcmp(buf_str(&wanted), buf_str(&text)) == 0;
        }
    }
    buf_done(&wanted);
    buf_done(&text);
    return is_found;
}

/* Warns that a variable is ignored if the file sets its option to another value. The warning has no
 * values, because they may be secrets. */
static void warn_if_file_overrides(struct config_loader *l, const struct config_option *o,
                                   const char *value, int line)
{
    struct config_loader *trial = mem_zalloc(sizeof *trial);
    struct buf errors = BUF_INIT, why = BUF_INIT;

    trial->errors = &errors;
    trial->config = l->config;
    load_variable_value(trial, o, value);
    if (errors.size || !has_all_values(o, &trial->config, &l->config) ||
        !has_all_values(o, &l->config, &trial->config)) {
        buf_printf(
            &why,
            "the variable is ignored, because %s:%d sets another value; remove one of the two",
            l->path, line);
    }
    load_warning(l, o, (struct value_location){.env_option = o}, &why);
    buf_done(&why);
    buf_done(&errors);
    mem_free(trial);
}

/* Returns true if the option is node.id and its variable comes from raftctl exec, which passes it
 * to its child together with RAFTD_CLUSTER_ID. */
static bool is_id_set_by_raftctl_exec(const struct config_option *o)
{
    /* NOLINTNEXTLINE(concurrency-mt-unsafe): nothing changes the environment */
    return o == option_find("node", "id") && getenv("RAFTD_CLUSTER_ID");
}

static void apply_variable(struct config_loader *l, const struct config_option *o,
                           const char *value)
{
    const size_t row = (size_t)(o - option_table);
    struct config_origin *origin = &l->config.option_origins[row];

    if (!l->options[row].is_set_by_user) {
        load_variable_value(l, o, value);
        return;
    }
    origin->overrides_env_variable = !origin->is_from_env;
    if (origin->line && !origin->is_override && !l->options[row].was_value_refused &&
        !is_id_set_by_raftctl_exec(o)) {
        warn_if_file_overrides(l, o, value, origin->line);
    }
}

/* ---- Names ---- */

/* Returns how much a misspelt variable name differs from that of an option: 0 is the best match,
 * and UINT32_MAX means that it was not meant for this option. */
static uint32_t name_distance(const char *name, const struct config_option *o)
{
    enum { TYPO_MAX = 2 };
    const struct config_option_info info = option_info(o);
    const char *written = name + strlen(PREFIX);
    const char *known = info.env_variable + strlen(PREFIX);
    const size_t section = strlen(o->section);
    const uint32_t distance = similar_distance(written, known);

    if (strcasecmp(written, known) == 0 || strcasecmp(written, o->key) == 0) {
        return 0; /* in lower case, or without its section */
    }
    if (strncasecmp(written, o->section, section) != 0 || written[section] != '_') {
        return distance <= TYPO_MAX ? distance : UINT32_MAX; /* not in its section */
    }
    bool is_beginning = written[section + 1] && strncasecmp(written, known, strlen(written)) == 0;
    return is_beginning ? 1 : distance;
}

static void warn_of_misspelt_variable(struct config_loader *l, const char *name)
{
    const struct config_option *best = NULL;
    uint32_t best_unlikeness = UINT32_MAX;

    for (size_t i = 0; i < OPTIONS; i++) {
        const uint32_t u = name_distance(name, &option_table[i]);
        if (u < best_unlikeness) {
            best_unlikeness = u;
            best = &option_table[i];
        }
    }
    if (best && l->warnings) {
        const struct config_option_info info = option_info(best);
        const size_t start = l->warnings->size;

        buf_printf(l->warnings, "%.100s: warning: unknown variable, ignored; did you mean %s?",
                   name, info.env_variable);
        utf8_make_printable(l->warnings->data + start, l->warnings->size - start);
        buf_put_u8(l->warnings, '\n');
    }
}

static void read_variable(struct config_loader *l, const char *name, const char *value)
{
    if (*value == 0 || is_unrelated_variable(name, value)) { /* compose makes an unset ${X} empty */
        return;
    }
    for (size_t i = 0; i < OPTIONS; i++) {
        const struct config_option_info info = option_info(&option_table[i]);
        if (strcmp(name, info.env_variable) == 0) {
            apply_variable(l, &option_table[i], value);
            return;
        }
    }
    warn_of_misspelt_variable(l, name);
}

void load_environment(struct config_loader *l)
{
    for (char **entry = environ; entry && *entry; entry++) {
        if (strncmp(*entry, PREFIX, strlen(PREFIX)) == 0 && strchr(*entry, '=')) {
            char *name = mem_strdup(*entry);
            char *equals = strchr(name, '=');

            *equals = 0;
            read_variable(l, name, equals + 1);
            mem_free(name);
        }
    }
}
