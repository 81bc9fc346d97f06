#include "supervisor/lockfile/script_lint.h"

#include <fcntl.h>
#include <poll.h>
#include <regex.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/buf.h"
#include "supervisor/lockfile/lock_file.h"
#include "supervisor/lockfile/script_text.h"
#include "supervisor/lockfile/script_warnings.h"
#include "supervisor/process/subprocess.h"

enum { SCRIPT_SIZE = 65536, FINDING_SIZE = 768, SEARCH_MS = 5000 };

struct lint_finding { /* the first mistake that was found */
    enum option_id key;
    char text[FINDING_SIZE]; /* "" if there is none */
};

struct lint_context {
    struct lint_finding *finding;
    enum option_id key;
    const char *raftctl_command_line; /* raftctl's command line */
};

/* ---- Simple commands. More of the shell's grammar is a task for ShellCheck ---- */

/* Returns the index after the command's word that names this program, or 0 if there is none. */
static uint32_t index_after_program(const struct script_simple_command *s, const char *program)
{
    for (uint32_t i = 0; i < s->count && strcmp(s->words[0], "echo") != 0; i++) {
        const char *slash = strrchr(s->words[i], '/');

        if (strcmp(slash ? slash + 1 : s->words[i], program) == 0) {
            return i + 1;
        }
    }
    return 0;
}

static bool has_option(const struct script_simple_command *s, uint32_t from, char letter,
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

/* Returns true if the regular expression of a grep or pgrep command matches `line`. The pattern is
 * the last word that is neither an option nor a part of a redirection. */
static bool pattern_matches(const struct script_simple_command *s, uint32_t from, const char *line)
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

static bool is_for_other_user(const struct script_simple_command *s, uint32_t from)
{
    return (has_option(s, from, 'u', "--euid") || has_option(s, from, 'U', "--uid")) &&
           !index_after_program(s, "root") && !index_after_program(s, "0");
}

/* Returns true if pgrep has an option that selects processes in a way that may leave out
 * raftctl. */
static bool has_narrowing_pgrep_option(const struct script_simple_command *s, uint32_t from)
{
    return has_option(s, from, 'x', "--exact") || has_option(s, from, 'A', "--ignore-ancestors") ||
           has_option(s, from, 'F', "--pidfile") || has_option(s, from, 'P', "--parent") ||
           is_for_other_user(s, from);
}

static bool pgrep_matches_command_line(const struct script_simple_command *s, const char *line)
{
    const uint32_t from = index_after_program(s, "pgrep") ? index_after_program(s, "pgrep")
                                                          : index_after_program(s, "pkill");

    return from && has_option(s, from, 'f', "--full") && !has_narrowing_pgrep_option(s, from) &&
           pattern_matches(s, from, line);
}

/* Returns true if the command is a `ps` that would print raftctl's command line. `ps -e` and `ps -C
 * NAME` do not. */
static bool lists_command_lines(const struct script_simple_command *s)
{
    const uint32_t from = index_after_program(s, "ps");
    bool lists = false;

    for (uint32_t i = from; from && i < s->count; i++) {
        const char *word = s->words[i];

        lists |= strstr(word, "args") || strstr(word, "cmd") || strstr(word, "command") ||
                 (i == from && strpbrk(word, "xfF"));
    }
    return lists && !has_option(s, from, 'C', "--pid") && !has_option(s, from, 'p', "--pid");
}

static bool stops_keepalived(const struct script_simple_command *s)
{
    const bool kills = (index_after_program(s, "killall") || index_after_program(s, "pkill")) &&
                       !index_after_program(s, "-0");

    return (index_after_program(s, "keepalived") || index_after_program(s, "keepalived.service")) &&
           (kills || index_after_program(s, "stop"));
}

static bool is_command(const struct script_simple_command *s, const char *name)
{
    return s->count && strcmp(s->words[0], name) == 0;
}

static bool exits_with_failure(const struct script_simple_command *s)
{
    return is_command(s, "exit") && s->count > 1 && strcmp(s->words[1], "0") != 0;
}

/* The state of following one process through a pipeline that begins with ps. */
struct ps_pipeline {
    bool is_process_in_output;
    bool is_matched_by_grep; /* a grep without -v has selected the process */
};

static uint32_t index_after_grep(const struct script_simple_command *s)
{
    return index_after_program(s, "grep") ? index_after_program(s, "grep")
                                          : index_after_program(s, "egrep");
}

/* Follows the process with the command line `line` through the next command of a ps pipeline.
 * Returns true if the pipeline ends here, and has selected that process. */
static bool follow_ps_pipeline(struct ps_pipeline *v, const struct script_simple_command *s,
                               const char *line)
{
    const uint32_t grep = index_after_grep(s);

    if (v->is_process_in_output && grep) {
        const bool inverts = has_option(s, grep, 'v', "--invert-match");

        v->is_process_in_output = pattern_matches(s, grep, line) != inverts;
        v->is_matched_by_grep |= !inverts;
    }
    const bool is_logged = index_after_program(s, ">>") && !index_after_program(s, "null");
    const bool finds =
        v->is_process_in_output && v->is_matched_by_grep && !s->pipes_into_next && !is_logged;
    v->is_process_in_output =
        s->pipes_into_next && (v->is_process_in_output || lists_command_lines(s));
    v->is_matched_by_grep &= v->is_process_in_output;
    return finds;
}

static void put_words(const struct script_simple_command *s, struct buf *line)
{
    line->size = 0;
    for (uint32_t i = 0; i < s->count; i++) {
        buf_printf(line, "%s%s", i ? " " : "", s->words[i]);
    }
}

static void record_lint_finding(const struct lint_context *x, const char *place, const char *fault,
                                const char *found, const char *advice)
{
    struct lint_finding *f = x->finding;

    if (!f->text[0]) {
        f->key = x->key;
        (void)snprintf(f->text, sizeof f->text,
                       "%.200s %s%.200s, so it can pass while the service is down. %s", place,
                       fault, found, advice);
    }
}

/* Reports a check script that finds raftctl or its own grep among the processes, or that stops
 * keepalived. A script that counts the lines has usually allowed for grep's own line. A script with
 * `case`, such as an init script, is accepted, because it is unknown which of its parts is the
 * check. */
static void lint_script(const struct lint_context *x, const char *text, const char *place)
{
    static const char better[] = "Use pidof or pgrep -x, or send the service a request";
    static struct script_simple_command s; /* too large for the stack */
    struct ps_pipeline own = {0}, of_grep = {0};
    struct buf grep_line = BUF_INIT;
    bool finds = false, finds_grep = false, stops = false, has_modes = false;

    while (*text) {
        text = script_read_simple_command(text, &s);
        const uint32_t grep = index_after_grep(&s);
        if (grep &&
            !of_grep.is_matched_by_grep) { /* the selecting grep is the one that may find itself */
            put_words(&s, &grep_line);
        }
        finds |= follow_ps_pipeline(&own, &s, x->raftctl_command_line) ||
                 pgrep_matches_command_line(&s, x->raftctl_command_line);
        finds_grep |= follow_ps_pipeline(&of_grep, &s, buf_str(&grep_line)) && grep &&
                      !has_option(&s, grep, 'c', "--count");
        stops = stops_keepalived(&s) || (stops && !exits_with_failure(&s));
        has_modes |= is_command(&s, "case");
    }
    buf_done(&grep_line);
    if (has_modes) {
        return;
    }
    if (finds) {
        record_lint_finding(x, place, "searches command lines, and finds raftctl's own: ",
                            x->raftctl_command_line, better);
    } else if (finds_grep) {
        record_lint_finding(x, place, "searches command lines, and finds that of its own grep", "",
                            better);
    }
    if (stops) {
        record_lint_finding(x, place, "stops keepalived, which does not move this lock", "",
                            "Replace that command with exit 1");
    }
}

/* Reports a check that runs in the background. The shell does not wait for such a command, and
 * reports success for it. */
static void lint_background(const struct lint_context *x, const char *line)
{
    struct script_word w = {.end = line};
    bool may_exit = false, ends_in_background = false, redirects_both = false;

    while (script_next_word(w.end, &w)) {
        const char *word = buf_str(&w.value);

        may_exit |= strcmp(word, "exit") == 0 || strcmp(word, "set") == 0;
        ends_in_background = w.is_operator && strcmp(word, "&") == 0;
        if (w.is_operator) {
            redirects_both = strcmp(word, "&>") == 0 || (redirects_both && !strpbrk(word, ";\n"));
        }
    }
    buf_done(&w.value);
    if (ends_in_background && !may_exit) {
        record_lint_finding(x, "it", "runs in the background", "", "Remove the & at its end");
    } else if (redirects_both && !script_shell_has_amp_redirect()) {
        record_lint_finding(x, "it", "runs in the background, because /bin/sh reads &> as & and >",
                            "", "Write >FILE 2>&1");
    }
}

/* Returns true if any word names a shell, `.` or `source`. The command may then run a file that is
 * not executable, as in `sh FILE`. */
static bool runs_file_through_shell(const struct script_simple_command *s)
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

/* Lints the file at an absolute path if it is a script. Only a file that can run is opened, because
 * a data file may be on the service's disk, where a read can hang and keeps the mount busy. A file
 * with a zero byte is no script. */
static void lint_file(const struct lint_context *x, const char *path, bool is_for_shell)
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
        lint_script(x, text, path);
    }
}

/* Appends the parts of raftctl's own command line that a check's search for the service may
 * match. */
static void put_raftctl_command_line(const struct invocation *inv, struct buf *line)
{
    static const enum option_id texts[] = {OPT_LOCK_FILE, OPT_CHECK, OPT_READY, OPT_NOTIFY};

    buf_printf(line, "raftctl %s%s%s", inv->command->name, inv->args[0] ? " " : "",
               inv->args[0] ? inv->args[0] : "");
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        if (inv->given[texts[i]] && !inv->file_line[texts[i]]) {
            buf_printf(line, " --%s %s", ctl_options[texts[i]].name, inv->text[texts[i]]);
        }
    }
    for (size_t i = 0; inv->program_argv[i]; i++) {
        buf_printf(line, " %s%s", i ? "" : "-- ", inv->program_argv[i]);
    }
}

/* Lints the scripts of --check and --ready in a subprocess, and sends the first mistake to
 * raftctl. */
static void lint_in_subprocess(void *invocation)
{
    static const enum option_id scripts[] = {OPT_CHECK, OPT_READY};
    static struct script_simple_command s; /* too large for the stack */
    const struct invocation *inv = *(const struct invocation **)invocation;
    struct lint_finding finding = {0};
    struct buf line = BUF_INIT;

    put_raftctl_command_line(inv, &line);
    for (size_t i = 0; i < sizeof scripts / sizeof scripts[0]; i++) {
        const struct lint_context x = {&finding, scripts[i], buf_str(&line)};
        const char *text = inv->given[scripts[i]] ? inv->text[scripts[i]] : "";

        lint_background(&x, text);
        lint_script(&x, text, "it");
        while (*text) {
            text = script_read_simple_command(text, &s);
            for (uint32_t word = 0; word < s.count; word++) {
                lint_file(&x, s.words[word], runs_file_through_shell(&s));
            }
        }
    }
    buf_done(&line);
    (void)send(SUBPROCESS_SOCKET, &finding, sizeof finding, MSG_NOSIGNAL);
}

int script_lint_checks(const struct invocation *inv, const char *override, struct ctl_error *e)
{
    struct lint_finding finding = {0};
    struct subprocess finder;

    if ((inv->given[OPT_CHECK] || inv->given[OPT_READY]) &&
        subprocess_start(&finder, lint_in_subprocess, (void *)&inv) == 0) {
        (void)poll(&(struct pollfd){.fd = finder.socket, .events = POLLIN}, 1, SEARCH_MS);
        (void)subprocess_receive(&finder, &finding, sizeof finding);
        subprocess_kill_and_reap(&finder);
    }
    if (!finding.text[0]) {
        return 0;
    }
    const uint32_t line = inv->file_line[finding.key];
    (void)ctl_fail(e, -RD_EINVALID, "%s%s: %s. To use it anyway, %s", line ? "" : "--",
                   ctl_options[finding.key].name, finding.text, override);
    return lock_file_add_error_location(inv, line, e);
}

/* Warns if the command of --attach already ends with `move` or `where`. With `move`, a standby that
 * only asks would move the address. */
void script_lint_attach(struct invocation *inv)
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
            inv, OPT_ATTACH, inv->file_line[OPT_ATTACH],
            "raftctl appends where or move, so the script gets two such words. Remove this one");
    }
    buf_done(&w.value);
    buf_done(&command);
}
