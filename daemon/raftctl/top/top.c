#include "raftctl/top/top.h"

#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "base/human.h"
#include "client/answer.h"
#include "client/call.h"
#include "client/client.h"
#include "client/lock_name.h"
#include "client/output.h"
#include "raftctl/cluster/health_check.h"
#include "raftctl/top/cells.h"
#include "raftctl/top/feed.h"
#include "raftctl/top/layout.h"
#include "raftctl/top/lists.h"
#include "raftctl/top/locks.h"
#include "raftctl/top/screen.h"

/* Requests one overview from raftd. Returns it, and the caller frees it, or returns NULL with the
 * error. */
static json_t *request_overview(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    struct admin_request req = {.command = "overview", .timeout_ms = command_timeout(ctl, inv)};

    return command_request_json(ctl, inv->command, &req, e);
}

/* ---- top ---- */

/* Prints the overview once, as JSON or as text. The text needs a second overview, to compute the
 * rates. */
static int print_overview_once(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    struct layout_input scene = {0};
    struct buf out = BUF_INIT;
    json_t *overview = request_overview(ctl, inv, e);

    if (status_is_starting_up(json_object_get(overview, "status"))) {
        json_decref(overview);
        (void)await_raftd_startup(ctl, command_timeout(ctl, inv));
        overview = request_overview(ctl, inv, e);
    }
    if (!overview || ctl->prints_json) {
        return overview ? ctl_print_json(overview, e) : e->code;
    }
    rates_add_sample(&scene.rates, overview);
    json_decref(overview);
    (void)poll(NULL, 0, FEED_EVERY_MS);
    overview = request_overview(ctl, inv, e);
    if (!overview) {
        return e->code;
    }
    rates_add_sample(&scene.rates, overview);
    scene.overview = overview;
    scene.columns = (uint32_t)terminal_columns();
    struct styled_lines p = layout_screen(&scene, &(struct view){0});
    picture_put_plain_text(&p, &out);
    picture_done(&p);
    json_decref(overview);
    return ctl_print_and_free(&out, e);
}

static void draw_screen(const struct overview_feed *f, struct view *view, uint64_t now)
{
    struct layout_input scene = {
        .overview = f->overview,
        .lock_history = f->lock_history,
        .lock_history_error = f->lock_history_error.code ? f->lock_history_error.message : NULL,
        .rates = f->rates,
        .overview_error = f->overview_error.code ? f->overview_error.message : NULL,
        .overview_age_ms = now - f->last_overview_at};

    screen_size(&scene.columns, &scene.rows);
    struct styled_lines p = layout_screen(&scene, view);
    screen_draw(&p);
    picture_done(&p);
}

/* Returns true if raftd has refused the first request, which ends `top`. It keeps waiting for a
 * raftd that is merely absent. */
static bool is_first_request_refused(const struct overview_feed *f)
{
    return !f->overview && f->overview_error.code && f->overview_error.code != -RD_EDAEMON;
}

static int run_interactive_view(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    struct view view = {0};
    struct overview_feed f = {.ctl = ctl, .command = inv->command, .view = &view};
    bool changed = true;
    int code = 0;

    while (!view.should_quit) {
        uint64_t now = mono_now_ms();
        changed |= feed_step(&f, now);
        if (is_first_request_refused(&f)) {
            *e = f.overview_error;
            code = e->code;
            break;
        }
        if (changed) {
            draw_screen(&f, &view, now);
        }
        bool had_details = view.shows_lock_details;
        changed =
            screen_wait_and_handle_keys(client_fd(ctl->client), f.next_request_at - now, &view);
        f.next_request_at = view.shows_lock_details && !had_details
                                ? 0
                                : f.next_request_at; /* request the lock's history at once */
    }
    json_decref(f.overview);
    json_decref(f.lock_history);
    return code;
}

int top_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    terminal_use_locale();
    if (ctl->prints_json || !isatty(STDIN_FILENO) || !isatty(STDOUT_FILENO)) {
        return print_overview_once(ctl, inv, e);
    }
    if (!screen_open()) {
        ctl_note(ctl,
                 "TERM names no terminal that can move its cursor, so top prints one snapshot. "
                 "Set TERM=xterm, or install the terminfo files of ncurses");
        return print_overview_once(ctl, inv, e);
    }
    int code = run_interactive_view(ctl, inv, e);
    screen_close();
    return code;
}

/* ---- locks ---- */

static void put_locks_for_terminal(const struct command_result *r, size_t columns, struct buf *out)
{
    enum { ROWS_IN_VIEW = 20 };
    json_t *locks = list_sorted_overview_rows(&lists[LIST_LOCKS], r->answer, 0, false, false);
    struct buf troubles = BUF_INIT;

    if (json_array_size(locks)) {
        list_put_table(&lists[LIST_LOCKS], r->answer, locks, columns, out);
    }
    size_t begin = out->size;
    locks_put_host_notes(r->answer, locks, out);
    terminal_wrap(out, begin, 2, columns);
    locks_put_problem_overview(r->answer, &troubles);
    if (troubles.size && json_array_size(locks) > ROWS_IN_VIEW) {
        buf_printf(out, "(first in the list: %s)\n", buf_str(&troubles));
    }
    buf_done(&troubles);
    json_decref(locks);
}

/* Appends the table of locks for a script. It has one row for each lock, so the lines about the
 * hosts are printed separately with ctl_note(). */
static void put_locks_for_scripts(const struct command_result *r, struct buf *out)
{
    json_t *all =
        list_sorted_overview_rows(&lists[LIST_LOCKS], r->answer, LIST_LOCKS_BY_NAME, false, false);
    struct buf notes = BUF_INIT;
    struct table t = {0};

    if (json_array_size(all)) {
        locks_fill_script_table(r->answer, all, &t);
        table_render_and_free(&t, out);
    }
    locks_put_host_notes(r->answer, all, &notes);
    for (const char *line = buf_str(&notes), *end; (end = strchr(line, '\n')); line = end + 1) {
        ctl_note(r->ctl, "%.*s", (int)(end - line), line);
    }
    buf_done(&notes);
    json_decref(all);
}

void render_locks(const struct command_result *r, struct buf *out)
{
    const struct overview_list *l = &lists[LIST_LOCKS];
    size_t columns = terminal_columns();
    struct buf count = BUF_INIT;
    const bool is_cut = list_put_count(l, r->answer, &count);

    terminal_use_locale();
    if (columns) {
        put_locks_for_terminal(r, columns, out);
    } else {
        put_locks_for_scripts(r, out);
    }
    if (is_cut) { /* below the table, where it stays in view */
        buf_printf(out, "(%s locks; raftctl holder NAME shows any lock)\n", buf_str(&count));
    } else if (out->size == 0) {
        ctl_note(r->ctl, "no locks");
    }
    if (json_is_false(json_object_get(r->answer, "leader_known"))) {
        ctl_note(r->ctl, "this node knows no leader, so the list may be out of date");
    }
    buf_done(&count);
}

/* ---- history ---- */

int fill_history_request(const struct invocation *inv, struct admin_request *req,
                         struct ctl_error *e)
{
    static const char command[] = "lock-history";

    if (!inv->given[OPT_LOCK]) {
        return 0;
    }
    memcpy(req->command, command, sizeof command);
    return lock_name_parse(inv->text[OPT_LOCK], &req->key, e);
}

static void render_lock_history(const struct command_result *r, const json_t *changes,
                                struct buf *out)
{
    struct buf name = BUF_INIT, pause = BUF_INIT;
    struct table t = {0};

    terminal_use_locale();
    cell_put_escaped_field(r->answer, "name", &name);
    if (json_array_size(changes)) {
        lock_fill_history_table(r->answer, changes, &t);
        table_render_and_free(&t, out);
    } else {
        ctl_note(
            r->ctl,
            "this node remembers no holder of the lock '%s': check the name with raftctl locks",
            buf_str(&name));
    }
    if (answer_is_true(r->answer, "changes_cut")) {
        ctl_note(r->ctl, "this node no longer has the older changes");
    }
    lock_put_pause_line(r->answer, r->answer, "the lock is ", &pause);
    if (pause.size) {
        ctl_note(r->ctl, "%.*s", (int)pause.size - 1, buf_str(&pause));
    }
    buf_done(&pause);
    buf_done(&name);
}

void render_history(const struct command_result *r, struct buf *out)
{
    const json_t *changes = json_object_get(r->answer, "changes");

    if (r->inv->given[OPT_SINCE] && !json_array_size(changes)) {
        ctl_note(r->ctl, "no change in the last %s", r->inv->text[OPT_SINCE]);
    } else if (r->inv->given[OPT_LOCK]) {
        render_lock_history(r, changes, out);
    } else if (json_array_size(changes)) {
        list_put_leader_history(r->answer, changes, terminal_columns() == 0, out);
    } else {
        ctl_note(r->ctl, "no change of leader since %s",
                 human_time_text(answer_number(r->answer, "since_ms", 0), 0).text);
    }
}
