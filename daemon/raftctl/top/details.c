#include "raftctl/top/details.h"

#include <string.h>

#include "base/minmax.h"
#include "client/answer.h"
#include "raftctl/cluster/status.h"
#include "raftctl/top/cells.h"
#include "raftctl/top/lists.h"
#include "raftctl/top/locks.h"

/* ---- The cursor ---- */

static bool is_lock_under_cursor(const struct view_cursor *cursor, const json_t *row)
{
    struct buf name = BUF_INIT;

    cell_put_raw_lock_name(row, &name);
    bool is_same = name.size && name.size == cursor->lock_name_size &&
                   memcmp(name.data, cursor->lock_name, name.size) == 0;
    buf_done(&name);
    return is_same;
}

/* Returns the row of the lock under the cursor, or -1 if that lock is not listed. */
static int64_t find_cursor_row(const struct view_cursor *cursor, const json_t *rows)
{
    for (size_t i = 0; i < json_array_size(rows); i++) {
        if (is_lock_under_cursor(cursor, json_array_get(rows, i))) {
            return (int64_t)i;
        }
    }
    return -1;
}

static void place_cursor(struct view_cursor *cursor, const json_t *rows, int64_t row)
{
    int64_t last = (int64_t)json_array_size(rows) - 1;
    struct buf name = BUF_INIT;

    row = row > last ? last : row;
    cursor->row = row < 0 ? 0 : (uint32_t)row;
    cell_put_raw_lock_name(json_array_get(rows, cursor->row), &name);
    cursor->lock_name_size = min_u64(name.size, sizeof cursor->lock_name);
    memcpy(cursor->lock_name, buf_str(&name), cursor->lock_name_size);
    buf_done(&name);
}

void details_move_cursor(const json_t *overview, struct view *view)
{
    struct view_cursor *cursor = &view->cursor;

    if (!view_shows_lock_list(view) ||
        !(cursor->lock_name_size || view->pending_row_move || view->shows_lock_details)) {
        return;
    }
    json_t *rows = list_sorted_overview_rows(&lists[LIST_LOCKS], overview, view->sort_order,
                                             view->is_sort_reversed, view->page == 0);
    int64_t row = find_cursor_row(cursor, rows);
    if (row >= 0 || cursor->lock_name_size == 0) {
        place_cursor(cursor, rows, row + view->pending_row_move);
    } else if (!view->shows_lock_details) {
        place_cursor(cursor, rows, (int64_t)cursor->row + view->pending_row_move);
    }
    view->shows_lock_details = view->shows_lock_details && cursor->lock_name_size;
    json_decref(rows);
}

/* ---- The details ---- */

static void add_lock_history(struct styled_lines *p, const struct layout_input *scene)
{
    const json_t *all = json_object_get(scene->lock_history, "changes");
    json_t *changes = list_sort_rows(all, list_get_sort_order(&lists[LIST_HISTORY], 0), false);
    struct table t = {.width_max = scene->columns};
    struct buf text = BUF_INIT;
    uint32_t head = p->count;

    if (json_array_size(changes)) {
        lock_fill_history_table(scene->overview, changes, &t);
        table_render_and_free(&t, &text);
        picture_add_text_and_free(p, STYLE_PLAIN, &text);
        p->lines[head].style = STYLE_HEAD;
    }
    if (answer_is_true(scene->lock_history, "changes_cut")) {
        picture_add_line(p, STYLE_PLAIN, "(this node no longer has the older changes)");
    }
    json_decref(changes);
}

struct styled_lines details_render_lock(const struct layout_input *scene,
                                        const struct view_cursor *cursor)
{
    struct styled_lines p = {.max_width = scene->columns};
    json_t *rows = locks_collect_rows(scene->overview);
    int64_t row = find_cursor_row(cursor, rows);
    struct buf text = BUF_INIT;

    buf_put_str(&text, "lock      ");
    terminal_put_escaped(&text, cursor->lock_name, cursor->lock_name_size);
    picture_add_wrapped_text(&p, STYLE_HEAD, &text, STATUS_INDENT);
    if (row >= 0) {
        lock_put_details(scene->overview, json_array_get(rows, (size_t)row), &text);
    } else {
        buf_put_str(&text, "state     not in the list any more\n");
    }
    if (scene->lock_history_error) {
        buf_put_str(&text, "history   ");
        terminal_put_safe(&text, scene->lock_history_error);
    }
    picture_add_wrapped_text(&p, STYLE_PLAIN, &text, STATUS_INDENT);
    if (is_lock_under_cursor(cursor, scene->lock_history)) {
        picture_add_line(&p, STYLE_PLAIN, "");
        add_lock_history(&p, scene);
    }
    json_decref(rows);
    return p;
}
