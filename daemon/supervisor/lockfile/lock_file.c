#include "supervisor/lockfile/lock_file.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/shell.h"
#include "base/text.h"
#include "base/typed.h"
#include "client/command.h"
#include "config/config.h"
#include "supervisor/lockfile/keepalived_keywords.h"

#define EXAMPLE                                                                                    \
    ", with lines such as:\n  address = 10.0.0.101/24\n  unit = var-lib-redis.mount\n"             \
    "  unit = redis-server.service\n  check = redis-cli -e ping"
#define SEPARATORS ", \t"

enum { LINKS_MAX = 40 };

/* ---- The permissions of the file ---- */

static int fail_to_read(const char *path, int error, struct ctl_error *e)
{
    if (error != ENOENT) {
        return ctl_fail(e, -RD_EINVALID, "cannot read %s: %s", path, err_text(-error));
    }
    (void)ctl_fail(e, -RD_EINVALID, "%s does not exist. Create it", path);
    const size_t used = strlen(e->message);
    (void)snprintf(e->message + used, sizeof e->message - used, EXAMPLE);
    e->trailing_example_size = strlen(e->message + used);
    return e->code;
}

/* Returns an error if another user could change `part`, which is a component of the lock file's
 * path, and otherwise 0. A directory with the sticky bit, such as /tmp, is safe, because other
 * users cannot replace a file in it. */
static int check_permissions(const char *path, const char *part, const struct stat *st,
                             struct ctl_error *e)
{
    const bool is_own = st->st_uid == 0 || st->st_uid == geteuid();
    const bool is_sticky = S_ISDIR(st->st_mode) && st->st_mode & S_ISVTX;

    if (is_own && (S_ISLNK(st->st_mode) || is_sticky || !(st->st_mode & (S_IWGRP | S_IWOTH)))) {
        return 0;
    }
    return ctl_fail(e, -RD_EPERMISSION,
                    "another user can change %s, and so run commands as this user. %s: %s %s", path,
                    S_ISDIR(st->st_mode) ? "Move it to another directory, or run" : "Run",
                    is_own ? "chmod go-w" : "chown -h root", shell_quote_path(part).text);
}

/* Checks that the lock file is a readable regular file that no other user can change. Returns 0, or
 * an error. It checks each component from the root down, and begins again with the target of a
 * link. */
static int check_path(const char *path, struct ctl_error *e)
{
    char whole[3 * PATH_MAX], part[sizeof whole], target[PATH_MAX] = "";
    struct stat st;

    if (stat(path, &st) || access(path, R_OK) || (*path != '/' && !getcwd(target, sizeof target))) {
        return fail_to_read(path, errno, e);
    }
    if (!S_ISREG(st.st_mode)) {
        return ctl_fail(e, -RD_EINVALID, "%s is not a regular file. Name one", path);
    }
    (void)snprintf(whole, sizeof whole, "%s%s%s", target, *target ? "/" : "", path);
    for (size_t start = 0, end = 1, links = 0; start < end;) {
        (void)snprintf(part, sizeof part, "%.*s", (int)end, whole);
        if (lstat(part, &st) ? fail_to_read(path, errno, e)
                             : check_permissions(path, part, &st, e)) {
            return e->code;
        }
        const ssize_t size = readlink(part, target, sizeof target);
        if (size > 0) {
            const int n = snprintf(part, sizeof part, "%.*s%.*s%s", *target == '/' ? 0 : (int)start,
                                   whole, (int)size, target, whole + end);
            if (++links > LINKS_MAX || n >= (int)sizeof part) {
                return fail_to_read(path, ELOOP, e);
            }
            memcpy(whole, part, sizeof whole);
            end = 0;
        }
        start = end + strspn(whole + end, "/");
        end = start + strcspn(whole + start, "/");
    }
    return 0;
}

/* ---- Values ---- */

struct lock_file_parser {
    enum option_id option_ids[OPT_COUNT]; /* the option of each key */
    struct invocation *invocation;
    /* values that the command line overrides, which are only checked */
    struct invocation overridden;
    struct ctl_error error;
    uint32_t first_backslash_line; /* the first line that ends with a backslash */
};

/* Keeps an allocated block reachable until the process ends, and returns it. It is never freed. */
static void *retain_until_exit(void *block)
{
    static void **kept;
    static uint32_t count, capacity;

    kept = (void **)mem_grow((void *)kept, count, &capacity, sizeof *kept);
    return kept[count++] = block;
}

static char *copy_string_until_exit(const char *text)
{
    return retain_until_exit(mem_strdup(text));
}

/* Returns a script from the lock file as the shell should get it. The shell itself interprets
 * quotes and comments. Only quotes around the whole script are removed, unless the shell needs them
 * for the path of a program. */
static char *unquote_script_value(const char *typed)
{
    char *copy = copy_string_until_exit(typed);
    char *inner = typed_extract_value(copy, TYPED_TEXT, NULL);
    const char *after = typed + (inner - copy) + strlen(inner);
    const bool is_wrapped =
        inner > copy && !strchr(inner, *typed) && after[strcspn(after, "#;")] != ';';
    const bool is_path = *inner == '$' || access(inner, F_OK) == 0;

    return !*inner || (is_wrapped && !is_path) ? inner : copy_string_until_exit(typed);
}

/* Appends to `address` the `dev NAME` and `label NAME` that follow it in a list. Returns the next
 * item of the list, or NULL. */
static char *append_dev_and_label(struct buf *address, char **rest)
{
    char *word = strtok_r(NULL, SEPARATORS, rest);

    while (word && (strcmp(word, "dev") == 0 || strcmp(word, "label") == 0)) {
        char *name = strtok_r(NULL, SEPARATORS, rest);

        buf_printf(address, " %s %s", word,
                   name ? typed_extract_value(name, TYPED_WORD, NULL) : "");
        word = strtok_r(NULL, SEPARATORS, rest);
    }
    return word;
}

static int parse_list(struct invocation *inv, enum option_id id, char *list, uint32_t line,
                      struct ctl_error *e)
{
    const char *lookalike = text_find_lookalike(list, strlen(list));

    if (lookalike) { /* no address or unit has such a character in its name */
        return ctl_fail(e, -RD_EUSAGE, "%s: %s", ctl_options[id].name, lookalike);
    }
    char *rest;
    char *item = strtok_r(list, SEPARATORS, &rest);
    int code;

    do {
        struct buf text = BUF_INIT;

        buf_put_str(&text, item ? typed_extract_value(item, TYPED_WORD, NULL) : "");
        item =
            id == OPT_VIP ? append_dev_and_label(&text, &rest) : strtok_r(NULL, SEPARATORS, &rest);
        code = options_set_value(inv, id, copy_string_until_exit(buf_str(&text)), line, e);
        buf_done(&text);
    } while (code == 0 && item);
    return code;
}

static const char *parse_key(void *arg, uint32_t key, const char *typed, uint32_t line)
{
    struct lock_file_parser *r = arg;
    const enum option_id id = r->option_ids[key];
    struct invocation *inv =
        r->invocation->text[id] && !r->invocation->file_line[id] ? &r->overridden : r->invocation;
    const unsigned how = id == OPT_VALUE                       ? TYPED_TEXT | TYPED_SECRET
                         : id == OPT_SOCKET || id == OPT_LABEL ? TYPED_TEXT
                                                               : TYPED_WORD;
    struct buf warning = BUF_INIT;
    char *text = ctl_options[id].script_kind
                     ? unquote_script_value(typed)
                     : typed_extract_value(copy_string_until_exit(typed), how, &warning);
    int code;

    if (!r->first_backslash_line && *typed && typed[strlen(typed) - 1] == '\\') {
        r->first_backslash_line = line;
    }
    if (!warning.size && id == OPT_PREFER && strpbrk(text, "\"',")) {
        buf_printf(&warning, "is read as the one name %s. Name one member, without quotes", text);
    }
    if (warning.size && inv == r->invocation) {
        lock_file_warn(inv, id, line, buf_str(&warning));
    }
    buf_done(&warning);
    const char *lookalike =
        typed_check_lookalikes(typed, ctl_options[id].script_kind ? TYPED_TEXT : how);
    if (lookalike) {
        code = ctl_fail(&r->error, -RD_EUSAGE, "%s: %s", ctl_options[id].name, lookalike);
    } else if (options_value_list(inv, id)) {
        code = parse_list(inv, id, text, line, &r->error);
    } else if (inv->file_line[id]) {
        code =
            ctl_fail(&r->error, -RD_EUSAGE,
                     "%s is set twice, first on line %u; delete one of the two lines%s",
                     ctl_options[id].name, inv->file_line[id],
                     ctl_options[id].script_kind == SCRIPT_PLAIN ? ", or join them with &&" : "");
    } else {
        code = options_set_value(inv, id, text, line, &r->error);
    }
    return code ? r->error.message : NULL;
}

static int read_keys(const char *path, struct invocation *inv, struct ctl_error *e)
{
    struct lock_file_parser r = {.option_ids = {OPT_SOCKET}, .invocation = inv};
    const char *names[OPT_COUNT] = {ctl_options[OPT_SOCKET].name};
    struct buf errors = BUF_INIT;
    uint32_t count = 1;

    for (const enum option_id *o = inv->command->options; *o != OPT_END; o++) {
        if (*o != OPT_LOCK_FILE && *o != OPT_DRY_RUN && *o != OPT_CLEAN_UP && *o != OPT_RELOAD &&
            *o != OPT_FREE_UNITS) {
            r.option_ids[count] = *o;
            names[count++] = ctl_options[*o].name;
        }
    }
    config_read_keys(
        path, &(struct config_file_schema){"lock", names, parse_key, &r, keepalived_keyword_advice},
        &errors);
    const int first = (int)strcspn(buf_str(&errors), "\n");
    const int code = first ? ctl_fail(e, -RD_EINVALID, "%.*s", first, buf_str(&errors)) : 0;
    if (code && r.first_backslash_line) {
        (void)ctl_fail(e, code, "%s. The \\ at the end of line %u does not continue that line",
                       e->message, r.first_backslash_line);
    }
    buf_done(&errors);
    return code;
}

int lock_file_read(const char *path, struct invocation *inv, struct ctl_error *e)
{
    inv->text[OPT_LOCK_FILE] = copy_string_until_exit(path);
    if (check_path(path, e) || read_keys(path, inv, e)) {
        e->exit_status = inv->command->usage_exit_status;
        return e->code;
    }
    return 0;
}

int lock_file_add_error_location(const struct invocation *inv, uint32_t line, struct ctl_error *e)
{
    struct ctl_error placed;

    if (line) {
        (void)ctl_fail(&placed, e->code, "%s:%u: %s", inv->text[OPT_LOCK_FILE], line, e->message);
        memcpy(e->message, placed.message, sizeof e->message);
    }
    return e->code;
}

void lock_file_warn(struct invocation *inv, enum option_id id, uint32_t line, const char *text)
{
    struct ctl_error warning;
    const size_t size = inv->warnings_count * sizeof *inv->warnings;
    const char **warnings = (const char **)retain_until_exit(mem_zalloc(size + sizeof *warnings));

    (void)ctl_fail(&warning, 0, "%s%s: %s", line ? "" : "--", ctl_options[id].name, text);
    (void)lock_file_add_error_location(inv, line, &warning);
    if (size) {
        memcpy((void *)warnings, (const void *)inv->warnings, size);
    }
    warnings[inv->warnings_count++] = copy_string_until_exit(warning.message);
    inv->warnings = warnings;
}
