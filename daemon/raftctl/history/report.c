/* report.c - the command `report`, which writes one file for a bug report. Each part is the output
 * of another process with a time limit, so a part that fails or hangs does not affect the
 * others. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/utsname.h>
#include <time.h>
#include <unistd.h>

#include "base/fd.h"
#include "base/shell.h"
#include "base/utf8.h"
#include "client/answer.h"
#include "client/call.h"
#include "client/output.h"
#include "raftctl/history/commands.h"
#include "raftctl/history/secrets.h"
#include "supervisor/process/runner.h"

enum {
    VIEW_MS = 3000,            /* for raftd's answer, without --timeout */
    PART_MS = 120000,          /* for a journal, or the settings */
    PART_BYTES_MAX = 16 << 20, /* the end of a longer part is kept */
    UNITS_MAX = 32,            /* of applications */
    WORDS_MAX = 16 + 2 * OPTION_UNITS_MAX + UNITS_MAX,
};

struct bug_report {
    struct ctl *ctl;
    const struct invocation *inv;
    char raftctl_path[PATH_MAX]; /* the path of this program */
    int fd, write_error;         /* the file, and the first error of a write */
    json_t *application_units; /* names of the systemd units in which privileged applications run */
    json_t *missing_parts;     /* one sentence for each thing that the report lacks */
};

struct report_part {
    const char *title;
    const char *argv[WORDS_MAX]; /* its command line */
    size_t argc;
    bool (*line_filter)(const char *line); /* filters the output; NULL keeps all lines */
};

static void add_argument(struct report_part *p, const char *word)
{
    p->argv[p->argc++] = word;
}

static void add_arguments(struct report_part *p, const char *const *words)
{
    while (*words) {
        add_argument(p, *words++);
    }
}

#define WORDS(...) ((const char *const[]){__VA_ARGS__, NULL})

/* ---- The file ---- */

/* Writes a section without its secrets, and frees the text. */
static void write_section(struct bug_report *r, const char *title, struct buf *text)
{
    struct buf out = BUF_INIT;

    buf_printf(&out, "===== %s\n", title);
    secrets_hide(text, &out);
    buf_put_u8(&out, '\n');
    r->write_error = r->write_error ? r->write_error : fd_write_all(r->fd, out.data, out.size);
    buf_done(&out);
    buf_done(text);
}

static void record_missing_part(struct bug_report *r, const char *title, const char *why)
{
    struct buf text = BUF_INIT, hidden = BUF_INIT;

    buf_printf(&text, "%s: %s", title, why);
    utf8_make_printable(text.data, text.size);
    secrets_hide(&text, &hidden);
    (void)json_array_append_new(r->missing_parts, json_stringn(buf_str(&hidden), hidden.size - 1));
    buf_done(&text);
    buf_done(&hidden);
}

static void write_list_section(struct bug_report *r, const char *title, const json_t *list)
{
    struct buf text = BUF_INIT;

    ANSWER_FOREACH (item, list) {
        buf_printf(&text, "%s\n", json_string_value(item));
    }
    buf_put_str(&text, text.size ? "" : "none");
    write_section(r, title, &text);
}

/* ---- Parts ---- */

static void filter_lines(struct buf *text, bool (*keeps)(const char *line))
{
    struct buf kept = BUF_INIT;
    char *state = NULL;

    (void)buf_str(text);
    for (char *line = strtok_r((char *)text->data, "\n", &state); line;
         line = strtok_r(NULL, "\n", &state)) {
        if (keeps(line)) {
            buf_printf(&kept, "%s\n", line);
        }
    }
    buf_done(text);
    *text = kept;
}

/* Drops the beginning of `text`, so that at most `size` bytes remain, and returns true if it has
 * dropped anything. Only whole lines are dropped, because a secret would not be recognised in a
 * partial line. */
static bool keep_last_lines(struct buf *text, size_t size)
{
    const uint8_t *end =
        text->size > size ? memchr(text->data + text->size - size, '\n', size) : NULL;

    if (end) {
        buf_drop_front(text, (size_t)(end + 1 - text->data));
    }
    return end != NULL;
}

/* Runs the command of a report part to its end, and collects its output in `text`. Returns false if
 * the output was too long, so that its beginning was dropped. */
static bool run_part_command(const struct bug_report *r, const struct report_part *p,
                             struct runner *run, struct buf *text)
{
    mono_ms note_at = ctl_deadline_in(PROGRESS_NO_REPORT_MS);
    bool is_whole = true;

    runner_start(run, &(struct runner_task){.argv = p->argv,
                                            .output = RUNNER_TWO_PIPES,
                                            .captured_output = text,
                                            .limit_ms = PART_MS});
    while (!runner_step(run)) {
        if (text->size > PART_BYTES_MAX && keep_last_lines(text, PART_BYTES_MAX / 2)) {
            is_whole = false;
        }
        if (mono_now_ms() >= note_at) {
            ctl_note(r->ctl, "reading %s, for %s so far ...", p->title,
                     human_duration_text(mono_now_ms() - run->started_at).text);
            note_at = ctl_deadline_in(5 * (uint64_t)PROGRESS_EVERY_MS);
        }
        runner_wait(run, NULL, 0, note_at);
    }
    runner_finish(run);
    return is_whole;
}

/* Runs the command of a part, writes its output to the report, and records what is missing. Returns
 * false if the command has failed. */
static bool run_and_write_part(struct bug_report *r, const struct report_part *p)
{
    struct buf text = BUF_INIT, why = BUF_INIT;
    struct runner run;

    if (!run_part_command(r, p, &run, &text)) {
        record_missing_part(r, p->title, "it is too long, so the report has only its end");
    }
    if (run.result.status != 0) {
        buf_printf(&why, "%s: ", p->argv[0]);
        runner_describe(&run, &why);
        record_missing_part(r, p->title, buf_str(&why));
    } else if (strstr(buf_str(&text), "No journal files were") ||
               strstr(buf_str(&text), "Hint: You are currently not seeing messages")) {
        record_missing_part(r, p->title,
                            "this host has no journal, or only root may read all of it");
    }
    if (p->line_filter) {
        filter_lines(&text, p->line_filter);
    }
    write_section(r, p->title, &text);
    buf_done(&why);
    return run.result.status == 0;
}

/* ---- raftd's views ---- */

static uint32_t raftd_request_timeout(const struct bug_report *r)
{
    return (uint32_t)options_number(r->inv, OPT_TIMEOUT, VIEW_MS);
}

static void write_raftctl_output(struct bug_report *r, const char *title, const char *const *words)
{
    struct report_part p = {.title = title};
    char timeout[sizeof "4294967295ms"];

    (void)snprintf(timeout, sizeof timeout, "%ums", raftd_request_timeout(r));
    add_arguments(&p,
                  WORDS(r->raftctl_path, "--socket", r->ctl->socket_path, "--timeout", timeout));
    add_arguments(&p, words);
    (void)run_and_write_part(r, &p);
}

/* Adds the systemd unit of a process to `r->units`. The unit is the first service in the process's
 * control group. */
static void record_unit_of_process(struct bug_report *r, json_int_t pid)
{
    char path[64], groups[4096] = "";

    (void)snprintf(path, sizeof path, "/proc/%lld/cgroup", pid);
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    (void)!read(fd, groups, sizeof groups - 1);
    fd_close(fd);
    char *end = strstr(groups, ".service");
    if (!end) {
        return;
    }
    end[strlen(".service")] = '\0';
    const char *name = strrchr(groups, '/');
    ANSWER_FOREACH (unit, r->application_units) {
        name = name && strcmp(json_string_value(unit), name + 1) != 0 ? name : NULL;
    }
    if (name && json_array_size(r->application_units) < UNITS_MAX) {
        (void)json_array_append_new(r->application_units, json_string(name + 1));
    }
}

/* Asks raftd for the processes of its applications, and collects their units in `r->units`. Returns
 * false if raftd does not answer. */
static bool find_application_units(struct bug_report *r)
{
    struct admin_request req = {.command = "application-pids",
                                .timeout_ms = raftd_request_timeout(r)};
    struct ctl_error e = {0};
    json_t *answer = command_request_json(r->ctl, r->inv->command, &req, &e);
    const bool answers = answer || e.details.is_unknown_request || e.code == -RD_EPERMISSION;

    ANSWER_FOREACH (pid, json_object_get(answer, "pids")) {
        record_unit_of_process(r, json_integer_value(pid));
    }
    if (!answer) {
        record_missing_part(
            r, answers ? "the units of the applications" : "raftd's views and history", e.message);
    }
    json_decref(answer);
    return answers;
}

/* Writes the output of raftctl's status commands to the report. The locks are included only as
 * JSON, because their values cannot be hidden in the table. */
static void write_status_outputs(struct bug_report *r)
{
    write_raftctl_output(r, "raftctl version", WORDS("version"));
    write_raftctl_output(r, "raftctl status", WORDS("status"));
    write_raftctl_output(r, "raftctl history --all", WORDS("history", "--all"));
    write_raftctl_output(r, "raftctl status --json", WORDS("status", "--json"));
    write_raftctl_output(r, "raftctl locks --json", WORDS("locks", "--json"));
}

/* ---- The host ---- */

static void write_host_info(struct bug_report *r, const struct utsname *host)
{
    struct buf text = BUF_INIT;

    buf_printf(&text, "raftctl " RAFTD_VERSION " on %s, %s %s %s, at %s", host->nodename,
               host->sysname, host->release, host->machine,
               human_time_text(mono_wall_ms(), 0).text);
    write_section(r, "the host", &text);
}

static bool is_non_comment_line(const char *line)
{
    return line[0] != '#';
}

/* Writes the output of `raftd --dump-config` to the report. raftd is searched beside raftctl first,
 * because it is installed in sbin, which may not be in the PATH. */
static void write_settings(struct bug_report *r)
{
    struct report_part p = {.title = "the settings", .line_filter = is_non_comment_line};
    const char *slash = strrchr(r->raftctl_path, '/');
    char raftd[PATH_MAX + sizeof "/../sbin/raftd"];

    (void)snprintf(raftd, sizeof raftd, "%.*s/../sbin/raftd",
                   slash ? (int)(slash - r->raftctl_path) : 0, r->raftctl_path);
    add_arguments(&p, WORDS(access(raftd, X_OK) == 0 ? raftd : "raftd", "--dump-config"));
    if (r->inv->given[OPT_CONFIG]) {
        add_arguments(&p, WORDS("-c", r->inv->text[OPT_CONFIG]));
    }
    (void)run_and_write_part(r, &p);
}

/* ---- The journals ---- */

static struct report_part make_journalctl_part(const char *title)
{
    struct report_part p = {.title = title};

    add_arguments(&p,
                  WORDS("journalctl", "--no-pager", "--since=-24h", "--output=short-iso-precise"));
    return p;
}

/* Writes the journal of raftd's units and of --unit to the report. journalctl's --unit includes
 * systemd's lines about a unit and its core dumps, but fails if the journal has no such unit. Then
 * raftd's own lines are used, because it may run in a unit with another name. */
static void write_unit_journals(struct bug_report *r)
{
    struct report_part p = make_journalctl_part("the journal of raftd's units, and of --unit");

    add_arguments(&p, WORDS("--unit", "raftd*"));
    for (uint32_t i = 0; i < r->inv->units.count; i++) {
        add_arguments(&p, WORDS("--unit", r->inv->units.text[i]));
    }
    if (!run_and_write_part(r, &p)) {
        p = make_journalctl_part("the journal of raftd's process");
        add_argument(&p, "_COMM=raftd");
        (void)run_and_write_part(r, &p);
    }
}

/* Writes raftctl's journal lines, and systemd's lines about the applications' units, to the report.
 * raftctl logs a failed check in its application's unit, which may have ended since. An
 * application's own output may be private, so it is included only with --unit. */
static void write_application_journal(struct bug_report *r)
{
    struct report_part p =
        make_journalctl_part("the journal of raftctl, and systemd's lines about the applications");
    char matches[UNITS_MAX][sizeof "UNIT=" + NAME_MAX];

    add_argument(&p, "_COMM=raftctl");
    for (size_t i = 0; i < json_array_size(r->application_units); i++) {
        (void)snprintf(matches[i], sizeof matches[i], "UNIT=%s",
                       json_string_value(json_array_get(r->application_units, i)));
        add_arguments(&p, i ? WORDS(matches[i]) : WORDS("+", matches[i]));
    }
    (void)run_and_write_part(r, &p);
}

static bool is_about_a_crash(const char *line)
{
    return strstr(line, "raftd") || strstr(line, "raftctl") || strstr(line, "Out of memory") ||
           strstr(line, "I/O error");
}

static void write_kernel_log(struct bug_report *r)
{
    struct report_part p = make_journalctl_part("the kernel's lines about raftd, memory and disks");

    p.line_filter = is_about_a_crash;
    add_argument(&p, "_TRANSPORT=kernel");
    (void)run_and_write_part(r, &p);
}

/* ---- The command ---- */

static void write_all_sections(struct bug_report *r, const struct utsname *host)
{
    write_host_info(r, host);
    if (find_application_units(r)) {
        write_status_outputs(r);
        write_list_section(r, "the units of privileged applications", r->application_units);
    }
    write_settings(r);
    write_unit_journals(r);
    write_application_journal(r);
    write_kernel_log(r);
    write_list_section(r, "missing in this report", r->missing_parts);
}

static bool is_unit_journal_included(const struct bug_report *r, const char *unit)
{
    for (uint32_t i = 0; i < r->inv->units.count; i++) {
        const char *given = r->inv->units.text[i], *suffix = unit + strlen(given);

        if (strncmp(unit, given, strlen(given)) == 0 && (!*suffix || !strcmp(suffix, ".service"))) {
            return true;
        }
    }
    return strncmp(unit, "raftd", strlen("raftd")) == 0;
}

static int print_result(const struct bug_report *r, const char *path, struct ctl_error *e)
{
    struct buf out = BUF_INIT;

    if (r->ctl->prints_json) {
        return ctl_print_json(json_pack("{s:o?,s:O,s:O}", "file", json_string(path), "units",
                                        r->application_units, "missing", r->missing_parts),
                              e);
    }
    ANSWER_FOREACH (why, r->missing_parts) {
        ctl_warn("report", "missing: %s", json_string_value(why));
    }
    ANSWER_FOREACH (unit, r->application_units) {
        if (!is_unit_journal_included(r, json_string_value(unit))) {
            ctl_note(r->ctl, "an application runs in %s. For its own output, add --unit %s",
                     json_string_value(unit), shell_quote_word(json_string_value(unit)).text);
        }
    }
    ctl_note(r->ctl, "the journals have what your scripts have printed, so read the file before "
                     "you send it");
    terminal_printf(&out, "%s\n", path);
    return ctl_print_and_free(&out, e);
}

static void make_report_file_name(const struct utsname *host, char *out, size_t size)
{
    const time_t now = (time_t)(mono_wall_ms() / 1000);
    char stamp[sizeof "20270104-223000"] = "";
    struct tm local;

    (void)strftime(stamp, sizeof stamp, "%Y%m%d-%H%M%S", localtime_r(&now, &local));
    (void)snprintf(out, size, "raftd-report-%s-%s.txt", host->nodename, stamp);
}

/* Runs the command `report`. The file has to be new, because an existing one may be a link, or
 * readable by other users. */
int report_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    struct bug_report r = {.ctl = ctl, .inv = inv};
    struct utsname host;
    char name[NAME_MAX];

    (void)uname(&host);
    make_report_file_name(&host, name, sizeof name);
    const char *path = inv->args_count ? inv->args[0] : name;
    r.fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (r.fd < 0) {
        return ctl_fail(e, -errno, "%s cannot be made: %s. Name a new file in a writable directory",
                        path, err_text(-errno));
    }
    if (readlink("/proc/self/exe", r.raftctl_path, sizeof r.raftctl_path - 1) <= 0) {
        (void)snprintf(r.raftctl_path, sizeof r.raftctl_path, "raftctl");
    }
    r.application_units = json_array();
    r.missing_parts = json_array();
    write_all_sections(&r, &host);
    r.write_error = r.write_error || fsync(r.fd) == 0 ? r.write_error : -errno;
    fd_close(r.fd);
    const int code = r.write_error ? ctl_fail(e, r.write_error,
                                              "%s is incomplete: %s. Name a file on another disk",
                                              path, err_text(r.write_error))
                                   : print_result(&r, path, e);
    json_decref(r.application_units);
    json_decref(r.missing_parts);
    return code;
}
