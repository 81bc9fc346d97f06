#include "supervisor/lockfile/script_warnings.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/shell.h"
#include "base/text.h"
#include "supervisor/lockfile/script_text.h"
#include "supervisor/process/runner.h"
#include "supervisor/process/spawn.h"

#define SYSTEMD_PATH "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

enum { ANSWER_SIZE = 256 };

/* Runs /bin/sh, and stores the first line that it prints. The shell reads the script from its
 * standard input, because a dash from before 2020 runs the script of -c in spite of -n. */
static void run_shell(const char *options, const char *script, const char *argument,
                      char answer[ANSWER_SIZE])
{
    struct buf text = BUF_INIT;
    struct runner shell;
    const struct runner_task task = {.argv = (const char *[]){"sh", options, "--", argument, NULL},
                                     .program = "/bin/sh",
                                     .environment = (char *[]){NULL},
                                     .input = script,
                                     .captured_output = &text};

    runner_run(&shell, &task);
    (void)snprintf(answer, ANSWER_SIZE, "%s", buf_str(&text));
    buf_done(&text);
    answer[strcspn(answer, "\n")] = 0;
}

bool script_shell_has_amp_redirect(void)
{
    char answer[ANSWER_SIZE];

    run_shell("-s", "false &>/dev/null && echo no", NULL, answer);
    return strcmp(answer, "no") != 0;
}

/* ---- Programs ---- */

static bool is_builtin_or_keyword(const char *name)
{
    char answer[ANSWER_SIZE];

    if (!*name || strchr(name, '/')) {
        return false;
    }
    run_shell("-s", "command -v -- \"$1\"", name, answer);
    return strcmp(answer, name) == 0;
}

static bool is_in_path(const char *name, const struct script_use *use)
{
    const char *own = getenv("PATH"); /* NOLINT(concurrency-mt-unsafe): one thread */
    const char *path = own && !use->is_for_systemd ? own : SYSTEMD_PATH;
    char file[PATH_MAX];

    for (size_t size; *path; path += size + (path[size] == ':')) {
        size = strcspn(path, ":");
        (void)snprintf(file, sizeof file, "%.*s%s%s", (int)size, path, size ? "/" : "", name);
        if (spawn_find_program(file) == 0) {
            return true;
        }
    }
    return false;
}

static void warn_of_missing(const char *name, struct buf *out)
{
    if (spawn_find_program(name) == 0) {
        buf_printf(out,
                   "systemd will not find '%s', because it runs the script in / and with its own "
                   "PATH. Write the absolute path",
                   name);
    } else {
        buf_printf(out, "there is no program '%s'. Install it, or correct the name", name);
    }
}

static void check_program(const char *name, const struct script_use *use, struct buf *out)
{
    char file[PATH_MAX];
    struct stat st;

    if (!strchr(name, '/')) {
        if (!is_in_path(name, use)) {
            warn_of_missing(name, out);
        }
        return;
    }
    (void)snprintf(file, sizeof file, "%s%s", use->is_for_systemd && *name != '/' ? "/" : "", name);
    if (stat(file, &st)) {
        if (errno != EACCES) { /* root, who runs the unit, may be able to see the file */
            warn_of_missing(name, out);
        }
    } else if (!S_ISREG(st.st_mode)) {
        buf_printf(out, "%s is not a regular file. Name a program", name);
    } else if (!(st.st_mode & (S_IXUSR | S_IXGRP | S_IXOTH))) {
        buf_printf(out, "%s is not executable. Run: chmod +x %s", name,
                   shell_quote_path(name).text);
    } else if (spawn_find_program(file) && (geteuid() == 0 || !use->is_for_systemd)) {
        buf_printf(out,
                   "this user may not execute %s. Check its permissions, and its mount for noexec",
                   name);
    }
}

/* ---- The line ---- */

/* Returns false if the first word of a command may be something other than the name of a program:
 * an assignment, a function, a redirection such as 2>FILE, or a part of the shell's language. */
static bool is_program_name(struct script_word *w)
{
    const char *name = buf_str(&w->value);

    return !w->is_operator && !w->needs_shell_expansion && !strchr(name, '=') &&
           w->end[strspn(w->end, " \t")] != '(' && *w->end != '>' && *w->end != '<' &&
           !is_builtin_or_keyword(name);
}

/* Checks the commands up to the first one that is not a plain program, because that one may change
 * the meaning of later names, as cd does. */
static void check_commands(const char *script, const struct script_use *use, struct buf *out)
{
    struct script_word w = {.end = script};
    const size_t before = out->size;
    bool begins_command = true;

    while (out->size == before && script_next_word(w.end, &w)) {
        const size_t size = (size_t)(w.end - w.start);
        const bool has_quotes = strcspn(w.start, "\"'") < size;
        const char *lookalike = has_quotes ? NULL : text_find_lookalike(w.start, size);

        if (lookalike) {
            buf_printf(out, "in '%s': %s", buf_str(&w.value), lookalike);
        } else if (begins_command ? !is_program_name(&w) : strncmp(w.start, "<<", 2) == 0) {
            break;
        } else if (begins_command) {
            check_program(buf_str(&w.value), use, out);
        }
        begins_command = w.is_operator && strcspn(w.start, "<>") >= size;
    }
    buf_done(&w.value);
}

void script_append_first_warning(const char *script, const struct script_use *use, struct buf *out)
{
    struct buf command = BUF_INIT;
    char error[ANSWER_SIZE];
    const bool appends = script_put_command(script, use->has_arguments, &command);

    run_shell("-ns", buf_str(&command), NULL, error);
    if (*error) {
        buf_printf(out, "/bin/sh cannot parse it (%s). Check its quotes and brackets%s", error,
                   appends ? ", and write \"$@\" where the arguments belong" : "");
    } else {
        check_commands(script, use, out);
    }
    buf_done(&command);
}
