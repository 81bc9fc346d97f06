/* file.c - reads raftd.conf, and files like it, with inih.
 *
 * inih gives no line numbers, takes an indented line for one more value of the key before it, and
 * stays in the old section after a malformed "[section". How it cuts long lines and comments
 * depends on its build. So each line is checked and kept here, and inih gets only its key. */
#include <errno.h>
#include <fcntl.h>
#include <ini.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "base/check.h"
#include "base/err.h"
#include "base/minmax.h"
#include "base/text.h"
#include "config/load.h"

enum {
    FILE_BYTES_MAX = 1024 * 1024,
    LINE_BYTES_MAX = 2047, /* enough for the longest value and a comment */
    KEY_BYTES_MAX = 100,   /* that inih gets; no known key is that long */
};

#define BLANKS " \t"
#define SPACES " \t\v\f"

struct config_reader {
    struct config_loader *loader;
    struct text_reader lines;
    char line_text[LINE_BYTES_MAX + 1]; /* of the current line */
    const char *value;                  /* in `text` */
    char section[64];
    bool is_skipping_section; /* the section is unknown or malformed: one error is enough */
};

static struct value_location current_line_location(const struct config_reader *r)
{
    return (struct value_location){.line = (int)r->lines.line_number};
}

static bool is_blank_or_comment(const char *text)
{
    text += strspn(text, BLANKS);
    return *text == 0 || *text == ';' || *text == '#';
}

/* Handles a section header, where `text` begins with '['. After an unknown or malformed one, the
 * lines up to the next section are skipped. */
static void enter_section(struct config_reader *r, const char *text)
{
    const char *name = text + 1 + strspn(text + 1, BLANKS);
    size_t size = strcspn(name, "]");

    r->is_skipping_section = true;
    if (name[size] != ']' || !is_blank_or_comment(name + size + 1)) {
        load_error(r->loader, current_line_location(r),
                   "malformed section \"%.60s\"; write [name], with nothing but a comment after it "
                   "(the lines up to the next section are not checked)",
                   text);
        return;
    }
    while (size && strchr(BLANKS, name[size - 1])) {
        size--;
    }
    (void)snprintf(r->section, sizeof r->section, "%.*s", (int)size, name);
    if (r->loader->custom_schema) {
        r->is_skipping_section =
            !option_name_matches(r->loader->custom_schema->section, r->section);
        if (r->is_skipping_section) {
            load_error(r->loader, current_line_location(r),
                       "unknown section [%s]; write [%s], or delete this line", r->section,
                       r->loader->custom_schema->section);
        }
    } else if (option_is_section(r->section)) {
        r->is_skipping_section = false;
        if (option_name_matches("node", r->section) && r->loader->node_section_line == 0) {
            r->loader->node_section_line = current_line_location(r).line;
        }
    } else {
        struct buf hint = BUF_INIT;
        option_suggest_section(r->section, &hint);
        load_error(r->loader, current_line_location(r), "unknown section [%s]%s", r->section,
                   buf_str(&hint));
        buf_done(&hint);
    }
}

/* Returns true if this line sets a key in a known section. It also handles section headers, and
 * reports a malformed line. */
static bool classify_and_check_line(struct config_reader *r, const char *text)
{
    if (is_blank_or_comment(text)) {
        return false;
    }
    const size_t key_size = strcspn(text, "=:;#");
    const char *lookalike = text_find_lookalike(text, key_size);
    if (lookalike) {
        load_error(r->loader, current_line_location(r), "%s", lookalike);
        r->is_skipping_section |= memchr(text, '[', key_size) != NULL;
        return false;
    }
    if (*text == '[') {
        enter_section(r, text);
        return false;
    }
    if (r->is_skipping_section) {
        return false;
    }
    if (r->section[0] == 0 && !r->loader->custom_schema) {
        load_error(r->loader, current_line_location(r),
                   "no section yet; write [node] or another section before it");
        r->is_skipping_section = true;
        return false;
    }
    if ((text[key_size] != '=' && text[key_size] != ':') || key_size == 0) {
        const char *advice =
            r->loader->custom_schema ? r->loader->custom_schema->suggest_correction(text) : NULL;

        load_error(r->loader, current_line_location(r),
                   "expected \"key = value\", found \"%.60s\"%s%s", text, advice ? "; " : "",
                   advice ? advice : "");
        return false;
    }
    return true;
}

/* Splits the current line: keeps the value in the reader, and writes "key=" to `out` for inih. A
 * key that is cut keeps its last byte, because inih would remove blanks at its end, and the rest
 * could be a known key. */
static void split_key_and_value(struct config_reader *r, char *out, size_t out_size)
{
    char *separator = r->line_text + strcspn(r->line_text, "=:");
    /* If a line fills the buffer, inih expects more of it. */
    const size_t most = min_u64(out_size - 3, KEY_BYTES_MAX);

    *separator = 0;
    r->value = load_trim(separator + 1, SPACES);
    char *key = load_trim(r->line_text, SPACES);
    if (strlen(key) > most) {
        key[most - 1] = key[strlen(key) - 1];
    }
    (void)snprintf(out, out_size, "%.*s=", (int)most, key);
}

/* Supplies the next line to inih, as fgets() would. A line without a key becomes an empty one, so
 * that inih's line count stays correct. */
static char *read_line(char *text, int text_size, void *arg)
{
    struct config_reader *r = arg;
    struct text_line line;

    rd_assert(text_size > 3);
    text[0] = 0;
    if (!text_next_line(&r->lines, &line)) {
        return NULL;
    }
    if (line.size > LINE_BYTES_MAX) {
        load_error(r->loader, current_line_location(r),
                   "line of %zu bytes; shorten it to at most %d", line.size, LINE_BYTES_MAX);
    } else {
        memcpy(r->line_text, line.text, line.size);
        r->line_text[line.size] = 0;
        if (classify_and_check_line(r, r->line_text + strspn(r->line_text, BLANKS))) {
            split_key_and_value(r, text, (size_t)text_size);
        }
    }
    return text;
}

static void handle_custom_schema_key(struct config_reader *r, const struct config_file_schema *keys,
                                     const char *key)
{
    struct buf hint = BUF_INIT;

    for (uint32_t i = 0; keys->names[i]; i++) {
        if (option_name_matches(keys->names[i], key)) {
            const char *why =
                keys->on_value(keys->arg, i, r->value, (uint32_t)r->lines.line_number);
            if (why) {
                load_error(r->loader, current_line_location(r), "%s", why);
            }
            return;
        }
    }
    if (keys->suggest_correction(key)) {
        buf_printf(&hint, "; %s", keys->suggest_correction(key));
    } else {
        option_suggest_similar_key(keys->section, keys->names, key, &hint);
    }
    load_error(r->loader, current_line_location(r), "unknown key \"%.60s\"%s", key, buf_str(&hint));
    buf_done(&hint);
}

static int handle_key_value(void *arg, const char *section, const char *key, const char *value)
{
    struct config_reader *r = arg;

    (void)section;
    (void)value;
    if (!key) { /* some builds of inih report what they take for a section */
        return 1;
    }
    const struct config_option *o = option_find(r->section, key);
    if (r->loader->custom_schema) {
        handle_custom_schema_key(r, r->loader->custom_schema, key);
    } else if (o) {
        load_value(r->loader, o, r->value, current_line_location(r));
    } else {
        struct buf hint = BUF_INIT;
        option_suggest_key(r->section, key, &hint);
        load_error(r->loader, current_line_location(r), "unknown key \"%.60s\" in [%s]%s", key,
                   r->section, buf_str(&hint));
        buf_done(&hint);
    }
    return 1;
}

static void parse(struct config_loader *l, const struct buf *content)
{
    struct config_reader r = {.loader = l, .lines = text_reader_for_file(content)};
    int rc = ini_parse_stream(read_line, &r, handle_key_value, &r);

    if (rc) { /* every line was checked, so this is a different inih */
        load_error(l, (struct value_location){.line = rc > 0 ? rc : 0}, "inih cannot parse it (%d)",
                   rc);
    }
}

/* Returns true if the file is valid UTF-8 text. Reports only the first error, because all other
 * lines are likely to have it too. */
static bool check_file_encoding(struct config_loader *l, const struct buf *content)
{
    uint64_t line;
    const char *error = text_check_encoding(content, &line);

    if (error) {
        load_error(l, (struct value_location){.line = (int)line}, "%s", error);
    }
    return !error;
}

/* Reads a file or a pipe to its end. Returns 0 or -errno. `fd` is non-blocking, so that a signal
 * ends the wait for a pipe. */
static int read_all(int fd, bool is_pipe, struct buf *out)
{
    struct pollfd wait = {.fd = fd, .events = POLLIN};

    for (;;) {
        buf_reserve(out, 4096);
        ssize_t n = read(fd, out->data + out->size, 4096);
        /* A named pipe also reads as empty before its writer has opened it. */
        bool is_early = n == 0 && is_pipe && out->size == 0 && wait.revents == 0;

        if (n > 0) {
            out->size += (size_t)n;
        } else if (is_early || (n < 0 && is_pipe && errno == EAGAIN)) {
            if (poll(&wait, 1, -1) < 0) {
                return -errno;
            }
        } else if (n == 0) {
            return 0;
        } else if (errno != EINTR) {
            return -errno;
        }
        if (out->size > FILE_BYTES_MAX) {
            return -EFBIG;
        }
    }
}

static bool is_dev_null(const struct stat *st)
{
    return S_ISCHR(st->st_mode) && st->st_rdev == makedev(1, 3);
}

/* Reads the configuration file into `content`; a pipe is accepted only with `may_wait`. Returns
 * false after reporting an error. */
static bool read_file(struct config_loader *l, bool may_wait, struct buf *content)
{
    const struct value_location whole = {0};
    struct stat st;
    int fd = open(l->path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);

    if (fd < 0) {
        const char *remedy = "";
        if (errno == ENOENT || errno == ENOTDIR) {
            remedy = "; create it, or name another file with -c";
        } else if (errno == EACCES) {
            remedy = "; make it readable for the user raftd runs as";
        }
        load_error(l, whole, "cannot be opened: %s%s", err_text(-errno), remedy);
        return false;
    }
    int rc = fstat(fd, &st) == 0 ? 0 : -errno;
    const bool is_pipe = rc == 0 && may_wait && S_ISFIFO(st.st_mode);
    const bool is_other = rc == 0 && !S_ISREG(st.st_mode) && !is_pipe && !is_dev_null(&st);
    rc = rc || is_other ? rc : read_all(fd, is_pipe, content);
    (void)close(fd);
    if (is_other) {
        load_error(l, whole, "%s",
                   S_ISDIR(st.st_mode)
                       ? "is a directory; name the file in it"
                       : "is not a regular file; name one, or /dev/null for no file");
    } else if (rc == -EFBIG) {
        load_error(l, whole, "is larger than %d bytes; this is not a raftd.conf", FILE_BYTES_MAX);
    } else if (rc) {
        load_error(l, whole, "cannot be read: %s", err_text(rc));
    }
    return rc == 0 && !is_other;
}

/* Returns true if nothing exists at `path`. A broken link, or a directory that this user cannot
 * search, does not count as missing. */
bool load_is_file_missing(const char *path)
{
    struct stat st;

    return lstat(path, &st) != 0 && errno == ENOENT;
}

bool load_file(struct config_loader *l, const struct config_source *source)
{
    struct buf content = BUF_INIT;
    const struct buf *text = source->is_piped ? &source->piped_text : &content;

    l->has_no_file = source->is_default_file_missing && load_is_file_missing(l->path);
    if (l->has_no_file) {
        return true;
    }
    bool readable =
        (source->is_piped || read_file(l, false, &content)) && check_file_encoding(l, text);
    if (readable) {
        parse(l, text);
    }
    buf_done(&content);
    return readable;
}

void config_read_keys(const char *path, const struct config_file_schema *keys, struct buf *errors)
{
    struct config_loader l = {.path = path, .custom_schema = keys, .errors = errors};

    (void)load_file(&l, &(struct config_source){0});
}

int config_source_open(struct config_source *source, const char *path, struct buf *errors)
{
    struct stat st;

    source->path = path ? path : CONFIG_DEFAULT_PATH;
    source->is_default_file_missing = !path && load_is_file_missing(source->path);
    source->is_piped = stat(source->path, &st) == 0 && S_ISFIFO(st.st_mode);
    if (!source->is_piped) {
        return 0;
    }
    struct config_loader l = {.path = source->path, .errors = errors};
    return read_file(&l, true, &source->piped_text) ? 0 : -RD_ECONFIG;
}

void config_source_done(struct config_source *source)
{
    buf_done(&source->piped_text);
}
