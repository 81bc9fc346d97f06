#include "supervisor/lockfile/script_warnings.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/fd.h"
#include "supervisor/lockfile/script_text.h"
#include "supervisor/process/runner.h"
#include "supervisor/process/spawn.h"

#define SYSTEMD_PATH "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

enum { HEAD_SIZE = 256 }; /* the kernel reads so much of an interpreter line */

/* `list` has a blank before and after each word. */
static bool is_among(const char *word, const char *list)
{
    char padded[32];

    return !strchr(word, ' ') &&
           snprintf(padded, sizeof padded, " %s ", word) < (int)sizeof padded &&
           strstr(list, padded);
}

/* The first line that the shell prints. It reads the script from its standard input, because a dash
 * from before 2020 runs that of -c in spite of -n. */
static void ask_shell(const char *options, const char *script, const char *argument,
                      char said[HEAD_SIZE])
{
    struct buf text = BUF_INIT;
    struct runner shell;
    const struct runner_task task = {.argv = (const char *[]){"sh", options, "--", argument, NULL},
                                     .program = "/bin/sh",
                                     .environment = (char *[]){NULL},
                                     .input = script,
                                     .text = &text};

    runner_run(&shell, &task);
    (void)snprintf(said, HEAD_SIZE, "%s", buf_str(&text));
    buf_done(&text);
    said[strcspn(said, "\n")] = 0;
}

/* ---- Programs ---- */

static bool is_of_shell(const char *name)
{
    char said[HEAD_SIZE];

    ask_shell("-s", "command -v -- \"$1\"", name, said);
    return strcmp(said, name) == 0;
}

/* False: no directory of `path` has the name. */
static bool find_in(const char *path, const char *name, char file[PATH_MAX])
{
    for (size_t size; path && *path; path += size + (path[size] == ':')) {
        size = strcspn(path, ":");
        (void)snprintf(file, PATH_MAX, "%.*s%s%s", (int)size, path, size ? "/" : "", name);
        if (spawn_look(file) == 0) {
            return true;
        }
    }
    return false;
}

static const char *path_of(const struct script_use *use)
{
    const char *own = getenv("PATH"); /* NOLINT(concurrency-mt-unsafe): one thread */

    return own && !use->is_for_systemd ? own : SYSTEMD_PATH;
}

/* Returns whether the file is a script with an interpreter line. */
static bool warn_of_interpreter(const char *file, const struct script_use *use, struct buf *out)
{
    char head[HEAD_SIZE + 1] = "", found[PATH_MAX], *rest;
    const int fd = open(file, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    const bool is_read = fd >= 0 && read(fd, head, HEAD_SIZE) > 0;

    fd_close(fd);
    head[strcspn(head, "\n")] = 0;
    if (strncmp(head, "\xef\xbb\xbf#!", 5) == 0) {
        buf_printf(out, "%s has a byte order mark before its #!. Save it without one", file);
    }
    if (!is_read || strncmp(head, "#!", 2) != 0) {
        return false;
    }
    if (strchr(head, '\r')) {
        buf_printf(out, "%s has the line ends of Windows. Run: sed -i 's/\\r$//' '%s'", file, file);
        return true;
    }
    const char *program = strtok_r(head + 2, " \t", &rest), *next = strtok_r(NULL, " \t", &rest);
    const char *missing = program && spawn_look(program) ? program : NULL;
    if (program && !missing && next && strcmp(program, "/usr/bin/env") == 0 &&
        isalpha((unsigned char)*next) && !find_in(path_of(use), next, found)) {
        missing = next;
    }
    if (missing) {
        buf_printf(out,
                   "the first line of %s names '%s', which is no program on this host. Install "
                   "it, or correct that line",
                   file, missing);
    }
    return true;
}

static void warn_of_missing(const char *name, bool follows_semicolon, struct buf *out)
{
    buf_printf(out, "there is no program '%s'. ", name);
    if (strpbrk(name, " \t")) {
        buf_put_str(out, "Quotes make one name of a command and its arguments. Remove them");
    } else if (strchr(name, '#')) {
        buf_put_str(out, "Put a blank before the # of a comment");
    } else if (is_among(name, " [[ source function ")) {
        buf_put_str(out, "/bin/sh runs the line, and is not bash. Move the line into a script");
    } else if (follows_semicolon && !strchr(name, '/')) {
        buf_put_str(out, "In a script, ; begins the next command. Begin a comment with #");
    } else {
        buf_put_str(out, "Install it, or correct the name");
    }
}

/* Returns as warn_of_interpreter(). */
static bool warn_of_program(const char *name, bool follows_semicolon, const struct script_use *use,
                            struct buf *out)
{
    char file[PATH_MAX];
    struct stat st;

    if (!strchr(name, '/')) {
        if (find_in(path_of(use), name, file)) {
            return warn_of_interpreter(file, use, out);
        }
        if (*name && is_of_shell(name)) {
            return false;
        }
        if (spawn_look(name) == 0) {
            buf_printf(out,
                       "'%s' is in your PATH, but not in that of systemd. Write its whole path",
                       name);
        } else {
            warn_of_missing(name, follows_semicolon, out);
        }
        return false;
    }
    (void)snprintf(file, sizeof file, "%s%s", use->is_for_systemd && *name != '/' ? "/" : "", name);
    const int error = stat(file, &st) ? errno : 0;
    if (error == EACCES) { /* root may see more */
        return false;
    }
    if (error && access(name, F_OK) == 0) {
        buf_printf(out, "systemd runs '%s' in the directory /. Write its whole path", name);
    } else if (error) {
        warn_of_missing(name, follows_semicolon, out);
    } else if (!S_ISREG(st.st_mode)) {
        buf_printf(out, "%s is not a regular file. Name a program", name);
    } else if (!(st.st_mode & (S_IXUSR | S_IXGRP | S_IXOTH))) {
        buf_printf(out, "%s is not executable. Run: chmod +x '%s'", name, name);
    } else if (spawn_look(file) && (geteuid() == 0 || !use->is_for_systemd)) {
        buf_printf(out, "this user may not execute %s. Check its rights, and its mount for noexec",
                   name);
    } else {
        return warn_of_interpreter(file, use, out);
    }
    return false;
}

/* ---- The line ---- */

enum expected { PROGRAM, WRAPPED, SOURCE, ARGUMENT };

struct walk {
    const struct script_use *use;
    struct buf *out;
    enum expected next;
    bool is_target;         /* the next word is that of a redirection */
    bool is_lost;           /* the line may have changed what a name means */
    bool follows_semicolon; /* this command does */
    bool is_script;         /* this command is a file with an interpreter line */
    bool follows_script;    /* an earlier one is */
    bool is_in_background;  /* the last command is */
};

static void take_operator(struct walk *k, const char *text)
{
    char said[HEAD_SIZE];

    if (strcmp(text, "&>") == 0) {
        ask_shell("-s", "echo \"$BASH_VERSION\"", NULL, said);
        buf_put_str(k->out, *said ? ""
                                  : "/bin/sh reads &> as & and >, so it does not wait for the "
                                    "command. Write >FILE 2>&1");
    }
    k->is_lost |= strcmp(text, "<<") == 0 || (*text == '(' && k->next != PROGRAM);
    k->is_target = strpbrk(text, "<>");
    if (!k->is_target && *text != ')') {
        k->next = PROGRAM;
        k->follows_semicolon = *text == ';';
        k->is_in_background = strcmp(text, "&") == 0;
        k->follows_script |= k->is_script;
        k->is_script = false;
    }
}

static void take_program(struct walk *k, const struct script_word *w, const char *text)
{
    const size_t name_size = strcspn(text, "=/ ");
    const char *slash = strrchr(text, '/'), *base = slash ? slash + 1 : text;

    k->is_in_background = false;
    k->is_lost |= strncmp(text, "PATH=", strlen("PATH=")) == 0 ||
                  is_among(text, " . eval export alias case for ") ||
                  w->end[strspn(w->end, " \t")] == '(';
    if ((name_size && text[name_size] == '=') ||
        is_among(text, " ! { if then elif else while until do ") ||
        (isdigit((unsigned char)*text) && (k->next == WRAPPED || *w->end == '>'))) {
        return;
    }
    const bool is_option = k->next == WRAPPED && *text == '-';
    k->next = is_among(base, " exec env nohup timeout sudo ")             ? WRAPPED
              : is_among(base, " sh bash dash python python3 perl ruby ") ? SOURCE
                                                                          : ARGUMENT;
    if (!k->is_lost && !w->is_expanded && !is_option) {
        k->is_script = warn_of_program(text, k->follows_semicolon, k->use, k->out);
    }
    k->is_lost |= strcmp(text, "cd") == 0;
}

static void take_word(struct walk *k, struct script_word *w)
{
    const char *text = buf_str(&w->value);

    if (w->is_operator) {
        take_operator(k, text);
    } else if (w->has_web_character) {
        buf_printf(k->out,
                   "'%s' has a curly quote, a long dash or a no-break space, which the shell "
                   "reads as a letter. Type it again",
                   text);
    } else if (*text == '\\' && w->end == w->start + 1) {
        buf_put_str(k->out, "a \\ does not continue the line. Write the script on one line");
    } else if (k->is_target) {
        k->is_target = false;
    } else if (k->next == PROGRAM || k->next == WRAPPED) {
        take_program(k, w, text);
    } else if (k->next == SOURCE && *text == '/' && !w->is_expanded && access(text, F_OK) &&
               errno == ENOENT) {
        buf_printf(k->out, "there is no file '%s'. Install it, or correct the name", text);
    } else if (k->is_script && is_among(text, " ! // ") && *w->start == *text) {
        buf_printf(k->out, "the script gets %s and the rest as arguments. Begin a comment with #",
                   text);
    } else {
        k->next = ARGUMENT;
    }
}

static void warn_of_syntax(const char *script, const char *command, struct buf *out)
{
    char said[HEAD_SIZE], alone[HEAD_SIZE];

    ask_shell("-ns", command, NULL, said);
    if (!*said) {
        return;
    }
    ask_shell("-ns", script, NULL, alone);
    if (*alone) {
        buf_printf(out, "/bin/sh cannot read it (%s). Check its quotes and brackets", alone);
    } else {
        buf_put_str(out, "the arguments cannot be appended to it. Write \"$@\" where they belong");
    }
}

void script_warning(const char *script, const struct script_use *use, struct buf *out)
{
    struct walk k = {.use = use, .out = out};
    struct script_word w = {.end = script};
    struct buf command = BUF_INIT;
    const size_t before = out->size;
    const bool appends = script_put_command(script, use->has_arguments, &command);

    warn_of_syntax(script, buf_str(&command), out);
    while (out->size == before && script_next_word(w.end, &w)) {
        take_word(&k, &w);
    }
    const bool is_clear = out->size == before;
    if (is_clear && appends && w.is_operator) {
        buf_printf(out,
                   "the arguments are appended after its %s, so the script does not get them. "
                   "Write \"$@\" where they belong",
                   buf_str(&w.value));
    } else if (is_clear && appends && k.follows_script && !k.is_script) {
        buf_put_str(out,
                    "only its last command gets the arguments. Write \"$@\" where they belong");
    } else if (is_clear && !use->has_arguments && k.is_in_background) {
        buf_put_str(out, "it ends with &, so it always passes. Remove the &");
    }
    buf_done(&w.value);
    buf_done(&command);
}
