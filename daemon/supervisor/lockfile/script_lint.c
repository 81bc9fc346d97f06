#include "supervisor/lockfile/script_lint.h"

#include <fcntl.h>
#include <regex.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/buf.h"
#include "supervisor/lockfile/lock_file.h"
#include "supervisor/lockfile/script_text.h"

enum { SCRIPT_SIZE = 65536 };

struct subject {
    struct invocation *inv;
    enum option_id key;
    const char *own_line; /* raftctl's command line */
};

/* ---- Simple commands. More of the shell's grammar is a task for ShellCheck ---- */

/* The index after the word that names this program. 0: there is none. */
static uint32_t after(const struct script_step *s, const char *program)
{
    for (uint32_t i = 0; i < s->count && strcmp(s->words[0], "echo") != 0; i++) {
        const char *slash = strrchr(s->words[i], '/');

        if (strcmp(slash ? slash + 1 : s->words[i], program) == 0) {
            return i + 1;
        }
    }
    return 0;
}

static bool has_option(const struct script_step *s, uint32_t from, char letter,
                       const char *long_form)
{
    for (uint32_t i = from; i < s->count; i++) {
        const char *word = s->words[i];

        if (strcmp(word, long_form) == 0 ||
            (word[0] == '-' && word[1] != '-' && strchr(word, letter))) {
            return true;
        }
    }
    return false;
}

/* ---- The mistakes ---- */

/* The pattern is the last word that is neither an option nor a part of a redirection. */
static bool pattern_matches(const struct script_step *s, uint32_t from, const char *line)
{
    const int flags = has_option(s, from, 'i', "--ignore-case") ? REG_ICASE : 0;
    const char *pattern = "";
    regex_t compiled;

    for (uint32_t i = from; i < s->count && !strchr(s->words[i], '>'); i++) {
        pattern = s->words[i][0] == '-' ? pattern : s->words[i];
    }
    if (!pattern[0] || regcomp(&compiled, pattern, REG_EXTENDED | REG_NOSUB | flags) != 0) {
        return false;
    }
    const bool matches = regexec(&compiled, line, 0, NULL, 0) == 0;
    regfree(&compiled);
    return matches;
}

static bool is_for_other_user(const struct script_step *s, uint32_t from)
{
    return (has_option(s, from, 'u', "--euid") || has_option(s, from, 'U', "--uid")) &&
           !after(s, "root") && !after(s, "0");
}

static bool pgrep_finds(const struct script_step *s, const char *line)
{
    const uint32_t from = after(s, "pgrep") ? after(s, "pgrep") : after(s, "pkill");

    return from && has_option(s, from, 'f', "--full") && !has_option(s, from, 'x', "--exact") &&
           !is_for_other_user(s, from) && pattern_matches(s, from, line);
}

/* `ps -e` and `ps -C NAME` show no command line of raftctl. */
static bool lists_command_lines(const struct script_step *s)
{
    const uint32_t from = after(s, "ps");
    bool lists = false;

    for (uint32_t i = from; from && i < s->count; i++) {
        const char *word = s->words[i];

        lists |= strstr(word, "args") || strstr(word, "cmd") || strstr(word, "command") ||
                 (i == from && strpbrk(word, "xfF"));
    }
    return lists && !has_option(s, from, 'C', "--pid") && !has_option(s, from, 'p', "--pid");
}

static bool stops_keepalived(const struct script_step *s)
{
    const bool kills = (after(s, "killall") || after(s, "pkill")) && !after(s, "-0");

    return (after(s, "keepalived") || after(s, "keepalived.service")) &&
           (kills || after(s, "stop"));
}

/* Follows one process through a pipeline that begins with ps. */
struct sieve {
    bool is_listed;
    bool is_chosen; /* by a grep without -v */
};

static uint32_t after_grep(const struct script_step *s)
{
    return after(s, "grep") ? after(s, "grep") : after(s, "egrep");
}

/* True: the pipeline ends here, and has chosen the process with this command line. */
static bool sift(struct sieve *v, const struct script_step *s, const char *line)
{
    const uint32_t grep = after_grep(s);

    if (v->is_listed && grep) {
        const bool inverts = has_option(s, grep, 'v', "--invert-match");

        v->is_listed = pattern_matches(s, grep, line) != inverts;
        v->is_chosen |= !inverts;
    }
    const bool finds = v->is_listed && v->is_chosen && !s->feeds_next;
    v->is_listed = s->feeds_next && (v->is_listed || lists_command_lines(s));
    v->is_chosen &= v->is_listed;
    return finds;
}

static void put_words(const struct script_step *s, struct buf *line)
{
    line->size = 0;
    for (uint32_t i = 0; i < s->count; i++) {
        buf_printf(line, "%s%s", i ? " " : "", s->words[i]);
    }
}

static void warn(const struct subject *x, const char *place, const char *fault, const char *found,
                 const char *advice)
{
    struct buf text = BUF_INIT;

    buf_printf(&text, "%s %s%s. So it may pass while the service is down. %s", place, fault, found,
               advice);
    lock_file_warn(x->inv, x->key, x->inv->line[x->key], buf_str(&text));
    buf_done(&text);
}

/* A script that counts the lines has usually allowed for that of grep. */
static void examine(const struct subject *x, const char *text, const char *place)
{
    static const char better[] = "Use pidof or pgrep -x, or send the service a request";
    static struct script_step s; /* large */
    struct sieve own = {0}, of_grep = {0};
    struct buf grep_line = BUF_INIT;
    bool finds = false, finds_grep = false, stops = false;

    while (*text) {
        text = script_read_step(text, &s);
        const uint32_t grep = after_grep(&s);
        if (grep && !of_grep.is_chosen) { /* the grep that chooses is the one to be found */
            put_words(&s, &grep_line);
        }
        finds |= sift(&own, &s, x->own_line) || pgrep_finds(&s, x->own_line);
        finds_grep |= sift(&of_grep, &s, buf_str(&grep_line)) && grep &&
                      !has_option(&s, grep, 'c', "--count");
        stops |= stops_keepalived(&s);
    }
    if (finds) {
        warn(x, place, "searches command lines, and finds raftctl's own: ", x->own_line, better);
    } else if (finds_grep) {
        warn(x, place, "searches command lines, and finds that of its own grep", "", better);
    }
    if (stops) {
        warn(x, place, "stops keepalived, which does not move this lock", "",
             "Replace that command with exit 1");
    }
    buf_done(&grep_line);
}

/* As in `sh FILE`, `bash -e FILE` and `. FILE`. */
static bool has_shell(const struct script_step *s)
{
    static const char *const shells[] = {"sh", "bash", "dash", ".", "source"};

    for (uint32_t i = 0; i < s->count; i++) {
        const char *slash = strrchr(s->words[i], '/');
        const char *name = slash ? slash + 1 : s->words[i];

        for (size_t k = 0; k < sizeof shells / sizeof shells[0]; k++) {
            if (strcmp(name, shells[k]) == 0) {
                return true;
            }
        }
    }
    return false;
}

/* Only what can run is opened. A data file may be on the service's disk, where a read can hang and
 * keeps the mount busy. A file with a zero byte is no script. */
static void examine_file(const struct subject *x, const char *path, bool is_for_shell)
{
    static char text[SCRIPT_SIZE];
    struct stat file;

    if (path[0] != '/' || stat(path, &file) || !S_ISREG(file.st_mode) || !file.st_size ||
        !(is_for_shell || file.st_mode & (S_IXUSR | S_IXGRP | S_IXOTH))) {
        return;
    }
    const int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    const ssize_t size = read(fd, text, sizeof text - 1);
    (void)close(fd);
    if (size > 0 && !memchr(text, 0, (size_t)size)) {
        text[size] = 0;
        examine(x, text, path);
    }
}

/* The words of it that a search for a service may find. */
static void put_own_line(const struct invocation *inv, struct buf *line)
{
    static const enum option_id texts[] = {OPT_LOCK_FILE, OPT_CHECK, OPT_READY, OPT_NOTIFY};

    buf_printf(line, "raftctl %s%s%s", inv->command->name, inv->args[0] ? " " : "",
               inv->args[0] ? inv->args[0] : "");
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        if (inv->set[texts[i]] && !inv->line[texts[i]]) {
            buf_printf(line, " --%s %s", ctl_options[texts[i]].name, inv->text[texts[i]]);
        }
    }
    for (size_t i = 0; inv->rest[i]; i++) {
        buf_printf(line, " %s%s", i ? "" : "-- ", inv->rest[i]);
    }
}

/* With `move` in the line, a standby that only asks would move the address. */
static void examine_attach(struct invocation *inv)
{
    struct buf command = BUF_INIT;
    struct script_word w = {.end = inv->text[OPT_ATTACH]};
    bool names_call = false;

    while (script_next_word(w.end, &w)) {
        names_call =
            strcmp(buf_str(&w.value), "move") == 0 || strcmp(buf_str(&w.value), "where") == 0;
    }
    if (names_call && script_put_command(inv->text[OPT_ATTACH], true, &command)) {
        lock_file_warn(
            inv, OPT_ATTACH, inv->line[OPT_ATTACH],
            "raftctl appends where or move, so the script gets two such words. Remove this one");
    }
    buf_done(&w.value);
    buf_done(&command);
}

void script_lint(struct invocation *inv)
{
    static const enum option_id scripts[] = {OPT_CHECK, OPT_READY};
    static struct script_step s; /* large */
    struct buf line = BUF_INIT;

    if (inv->set[OPT_ATTACH]) {
        examine_attach(inv);
    }
    put_own_line(inv, &line);
    for (size_t i = 0; i < sizeof scripts / sizeof scripts[0]; i++) {
        const struct subject x = {inv, scripts[i], buf_str(&line)};
        const char *text = inv->set[scripts[i]] ? inv->text[scripts[i]] : "";

        examine(&x, text, "it");
        while (*text) {
            text = script_read_step(text, &s);
            for (uint32_t word = 0; word < s.count; word++) {
                examine_file(&x, s.words[word], has_shell(&s));
            }
        }
    }
    buf_done(&line);
}
