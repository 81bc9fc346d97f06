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

    return command_ask_json(ctl, inv->command, &req, e);
}

/* ---- top ---- */

/* Prints the overview once, as JSON or as text. The text needs a second overview, to compute the
 * rates. */
static int print_once(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    struct scene scene = {0};
    struct buf out = BUF_INIT;
    json_t *overview = request_overview(ctl, inv, e);

    if (status_is_starting_up(json_object_get(overview, "status"))) {
        json_decref(overview);
        (void)await_raftd_startup(ctl, command_timeout(ctl, inv));
        overview = request_overview(ctl, inv, e);
    }
    if (!overview || ctl->json) {
        return overview ? ctl_print_json(overview, e) : e->code;
    }
    rates_take(&scene.rates, overview);
    json_decref(overview);
    (void)poll(NULL, 0, FEED_EVERY_MS);
    overview = request_overview(ctl, inv, e);
    if (!overview) {
        return e->code;
    }
    rates_take(&scene.rates, overview);
    scene.overview = overview;
    scene.columns = (uint32_t)terminal_columns();
    struct picture p = layout(&scene, &(struct view){0});
    picture_put(&p, &out);
    picture_done(&p);
    json_decref(overview);
    return ctl_print(&out, e);
}

static void draw(const struct feed *f, struct view *view, uint64_t now)
{
    struct scene scene = {.overview = f->overview,
                          .lock_history = f->lock_history,
                          .lock_refusal = f->lock_refusal.code ? f->lock_refusal.message : NULL,
                          .rates = f->rates,
                          .trouble = f->trouble.code ? f->trouble.message : NULL,
                          .age_ms = now - f->answered};

    screen_size(&scene.columns, &scene.rows);
    struct picture p = layout(&scene, view);
    screen_show(&p);
    picture_done(&p);
}

/* Returns true if raftd has refused the first request, which ends `top`. It keeps waiting for a
 * raftd that is merely absent. */
static bool is_refused(const struct feed *f)
{
    return !f->overview && f->trouble.code && f->trouble.code != -RD_EDAEMON;
}

static int show_live(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    struct view view = {0};
    struct feed f = {.ctl = ctl, .command = inv->command, .view = &view};
    bool changed = true;
    int code = 0;

    while (!view.quit) {
        uint64_t now = mono_now_ms();
        changed |= feed_step(&f, now);
        if (is_refused(&f)) {
            *e = f.trouble;
            code = e->code;
            break;
        }
        if (changed) {
            draw(&f, &view, now);
        }
        bool had_details = view.details;
        changed = screen_wait(client_fd(ctl->client), f.due - now, &view);
        f.due = view.details && !had_details ? 0 : f.due; /* request the lock's history at once */
    }
    json_decref(f.overview);
    json_decref(f.lock_history);
    return code;
}

int top_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    terminal_use_locale();
    if (ctl->json || !isatty(STDIN_FILENO) || !isatty(STDOUT_FILENO)) {
        return print_once(ctl, inv, e);
    }
    if (!screen_open()) {
        ctl_note(ctl, "TERM names no terminal that can move its cursor, so top prints one picture. "
                      "Set TERM=xterm, or install the terminfo files of ncurses");
        return print_once(ctl, inv, e);
    }
    int code = show_live(ctl, inv, e);
    screen_close();
    return code;
}

/* ---- locks ---- */

static void put_for_people(const struct command_result *r, size_t columns, struct buf *out)
{
    enum { ROWS_IN_VIEW = 20 };
    json_t *locks = list_ordered(&lists[LIST_LOCKS], r->answer, 0, false, false);
    struct buf troubles = BUF_INIT;

    if (json_array_size(locks)) {
        list_put(&lists[LIST_LOCKS], r->answer, locks, columns, out);
    }
    size_t begin = out->size;
    locks_put_hosts(r->answer, locks, out);
    terminal_wrap(out, begin, 2, columns);
    locks_put_troubles(r->answer, &troubles);
    if (troubles.size && json_array_size(locks) > ROWS_IN_VIEW) {
        buf_printf(out, "(first in the list: %s)\n", buf_str(&troubles));
    }
    buf_done(&troubles);
    json_decref(locks);
}

/* Appends the table of locks for a script. It has one row for each lock, so the lines about the
 * hosts are printed separately with ctl_note(). */
static void put_for_scripts(const struct command_result *r, struct buf *out)
{
    json_t *all = list_ordered(&lists[LIST_LOCKS], r->answer, LIST_LOCKS_BY_NAME, false, false);
    struct buf notes = BUF_INIT;
    struct table t = {0};

    if (json_array_size(all)) {
        locks_fill_for_scripts(r->answer, all, &t);
        table_end(&t, out);
    }
    locks_put_hosts(r->answer, all, &notes);
    for (const char *line = buf_str(&notes), *end; (end = strchr(line, '\n')); line = end + 1) {
        ctl_note(r->ctl, "%.*s", (int)(end - line), line);
    }
    buf_done(&notes);
    json_decref(all);
}

void render_locks(const struct command_result *r, struct buf *out)
{
    const struct list *l = &lists[LIST_LOCKS];
    size_t columns = terminal_columns();
    struct buf count = BUF_INIT;
    const bool is_cut = list_put_count(l, r->answer, &count);

    terminal_use_locale();
    if (columns) {
        put_for_people(r, columns, out);
    } else {
        put_for_scripts(r, out);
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

int fill_history(const struct invocation *inv, struct admin_request *req, struct ctl_error *e)
{
    static const char command[] = "lock-history";

    if (!inv->set[OPT_LOCK]) {
        return 0;
    }
    memcpy(req->command, command, sizeof command);
    return lock_name_read(inv->text[OPT_LOCK], &req->key, e);
}

static void render_lock_history(const struct command_result *r, const json_t *changes,
                                struct buf *out)
{
    struct buf name = BUF_INIT, pause = BUF_INIT;
    struct table t = {0};

    terminal_use_locale();
    cell_put_bytes(r->answer, "name", &name);
    if (json_array_size(changes)) {
        lock_fill_history(r->answer, changes, &t);
        table_end(&t, out);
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

    if (r->inv->set[OPT_SINCE] && !json_array_size(changes)) {
        ctl_note(r->ctl, "no change in the last %s", r->inv->text[OPT_SINCE]);
    } else if (r->inv->set[OPT_LOCK]) {
        render_lock_history(r, changes, out);
    } else if (json_array_size(changes)) {
        list_put_history(r->answer, changes, terminal_columns() == 0, out);
    } else {
        ctl_note(r->ctl, "no change of leader since %s",
                 human_time_text(answer_number(r->answer, "since_ms", 0), 0).text);
    }
}
