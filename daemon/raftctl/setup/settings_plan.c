#include "raftctl/setup/settings_plan.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/mem.h"
#include "base/typed.h"
#include "client/node_config.h"
#include "raftctl/data/safe_file.h"
#include "raftctl/setup/conf_text.h"
#include "raftctl/setup/secret.h"

#define NEW_FILE                                                                                   \
    "# raftd.conf - configuration of raftd. raftd.conf(5) and `raftd --dump-config` show all "     \
    "keys.\n"

int plan_open(const char *path, struct settings_plan *out, struct ctl_error *e)
{
    int code = secret_read_file(path, &out->old_text);

    out->path = path;
    out->file_exists = code != -ENOENT;
    if (code && out->file_exists) {
        return ctl_fail(e, code == -EACCES ? -RD_EPERMISSION : -RD_EINVALID,
                        "cannot read %s: %s. Correct that, or name another file with --config",
                        path, err_text(code));
    }
    buf_put(&out->new_text, buf_str(&out->old_text), out->old_text.size);
    if (!out->file_exists) {
        buf_put_str(&out->new_text, NEW_FILE);
    }
    return 0;
}

void plan_done(struct settings_plan *p)
{
    for (uint32_t i = 0; i < p->changes_count; i++) {
        mem_free(p->changes[i]);
    }
    secret_done(&p->old_text);
    buf_done(&p->new_text);
    buf_done(&p->changes_text);
    buf_done(&p->conflicts);
}

/* Returns a setting from the file's text or the environment. It cannot use config_load(), because
 * before the changes, a file may lack its id, or ask for HTTPS without a certificate. */
struct setting plan_get_current(const struct settings_plan *p, const char *section, const char *key,
                                unsigned how)
{
    struct setting s = {0};
    struct buf typed = BUF_INIT;
    const unsigned line = conf_text_get(&p->old_text, section, key, &typed);

    (void)snprintf(s.origin, sizeof s.origin, "RAFTD_%s_%s", section, key);
    for (char *c = s.origin; *c; c++) {
        *c = (char)toupper((unsigned char)*c);
    }
    const char *variable = getenv(s.origin);      /* NOLINT(concurrency-mt-unsafe): one thread */
    const char *value = variable ? variable : ""; /* raftd takes it literally, unless it is empty */
    s.is_in_file = line != 0;
    s.is_given = line || *value;
    if (line) {
        (void)snprintf(s.origin, sizeof s.origin, "line %u", line);
        (void)buf_str(&typed);
        value = typed_extract_value((char *)typed.data, how, NULL);
    }
    (void)snprintf(s.value, sizeof s.value, "%s", value);
    buf_done(&typed);
    return s;
}

void plan_set_without_writing(struct settings_plan *p, const char *section, const char *key,
                              const char *value)
{
    struct buf change = BUF_INIT;

    rd_assert(p->changes_count < PLAN_CHANGES_MAX);
    buf_printf(&change, "%s.%s=", section, key);
    typed_put_quoted_if_needed(value, &change);
    p->changes[p->changes_count++] = mem_strdup(buf_str(&change));
    buf_done(&change);
}

void plan_set(struct settings_plan *p, const char *section, const char *key, const char *value)
{
    const struct setting old = plan_get_current(p, section, key, TYPED_TEXT);

    plan_set_without_writing(p, section, key, value);
    if (strcmp(old.value, value) != 0 || !old.is_in_file) {
        conf_text_set(&p->new_text, section, key, value);
        buf_printf(&p->changes_text, "%s[%s] %s = %s", p->changes_text.size ? "; " : "", section,
                   key, value);
    }
}

void plan_persist_env_variable(struct settings_plan *p, const char *section, const char *key)
{
    const struct setting given = plan_get_current(p, section, key, TYPED_TEXT);
    struct buf planned = BUF_INIT;

    if (given.is_given && !given.is_in_file &&
        !conf_text_get(&p->new_text, section, key, &planned)) {
        plan_set(p, section, key, given.value);
    }
    buf_done(&planned);
}

void plan_set_default(struct settings_plan *p, const char *section, const char *key,
                      const char *value)
{
    if (plan_get_current(p, section, key, TYPED_TEXT).is_given) {
        plan_persist_env_variable(p, section, key);
    } else {
        plan_set(p, section, key, value);
    }
}

void plan_add_conflict(struct settings_plan *p, const char *name, const struct setting *s,
                       const char *why, ...)
{
    va_list args;

    buf_printf(&p->conflicts, "%s%s (%s) is '%s', ", p->conflicts.size ? "; " : "", name, s->origin,
               s->value);
    va_start(args, why);
    buf_vprintf(&p->conflicts, why, args);
    va_end(args);
}

int plan_check(struct settings_plan *p, struct ctl_error *e)
{
    if (p->conflicts.size) {
        return ctl_fail(e, -RD_ECONFLICT,
                        "%s: %s. Delete or correct what is named here, and repeat the command",
                        p->path, buf_str(&p->conflicts));
    }
    /* The changes are passed as overrides, so that an error names the lines of the present file. */
    return node_config_load_path(p->file_exists ? p->path : "/dev/null",
                                 (const char *const *)p->changes, p->changes_count, &p->config, e);
}

static void count_changed_setting(void *arg, const struct config_option_info *info)
{
    (void)info;
    ++*(unsigned *)arg;
}

static int verify_new_config_file(const void *arg, const char *draft, struct ctl_error *e)
{
    const struct settings_plan *p = arg;
    struct config *loaded = mem_zalloc(sizeof *loaded);
    struct buf errors = BUF_INIT;
    unsigned differences = 0;
    int code = config_load(draft, NULL, 0, loaded, &errors, NULL);

    if (code == 0) {
        config_each_changed_option(&p->config, loaded, count_changed_setting, &differences);
    }
    if (code || differences) {
        code = ctl_fail(e, -RD_EINVALID,
                        "%s was not replaced, because its new text has another meaning than "
                        "planned. Move it away, repeat the command, and copy your settings back",
                        p->path);
    }
    buf_done(&errors);
    mem_free(loaded);
    return code;
}

int plan_write(struct settings_plan *p, struct ctl_error *e)
{
    const struct file_write_request content = {.bytes = &p->new_text,
                                               .permissions = {geteuid(), getegid(), 0644},
                                               .keeps_permissions = true,
                                               .verify = verify_new_config_file,
                                               .verify_arg = p};

    return p->changes_text.size ? place_write_atomic(p->path, &content, e) : 0;
}
