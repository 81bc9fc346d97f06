#include "raftctl/top/view.h"

#include <string.h>

#include "raftctl/top/lists.h"

enum { PAGES = LIST_COUNT + 1, FAR = 1000000 };

const char view_help[] =
    "Keys\n"
    "  q           quit\n"
    "  ? h F1      show or close this help\n"
    "  s r         sort by the next column; reverse the order\n"
    "  1 2 3 4     show only the members, locks, leases or history\n"
    "  0           show all lists\n"
    "  Tab         show the next list (also Left and Right)\n"
    "  Up Down     select a lock, or scroll (also PgUp, PgDn, Home, End)\n"
    "  Enter       show or close the details of the selected lock\n"
    "  Esc         close the help or the details; else show all lists\n"
    "  Ctrl-L      draw the screen again\n"
    "Columns\n"
    "  *           this node\n"
    "  LAG         entries of the leader's log that the member does not have\n"
    "  CONTACT     time since the member last answered the leader\n"
    "  STATE       the details of a lock explain it; capitals mean trouble\n"
    "  MEMBER      the member through which the holder holds the lock; ?: unknown\n"
    "  HOLDER      the value that the holder gave to the lock\n"
    "  SINCE       when the holder last changed; <: at that time or earlier\n"
    "  WAITING     clients that wait for the lock\n"
    "  NEXT        their members, in the order of the queue; !: it is not ready\n"
    "  OUT         members outside the queue; the details of a lock say why\n"
    "  UNITS       its first systemd unit; the details of a lock have all\n"
    "  FENCE       a number that grows with each new holder\n"
    "  TTL         a lease expires if it is not renewed for this time\n"
    "  GAP         time between the heartbeats of two leaders, or without a holder\n";

bool view_shows_lock_list(const struct view *v)
{
    return v->page == 0 || v->page == LIST_LOCKS + 1;
}

static void show_page(struct view *v, int page)
{
    v->page = (uint32_t)page % PAGES;
    v->shows_help = v->shows_lock_details = false;
    v->list_scroll_offset = 0;
    v->pending_row_move = 0;
}

static void turn_page(struct view *v, int by)
{
    show_page(v, (int)v->page + PAGES + by);
}

static int clamp_int(int number, int low, int high)
{
    return number < low ? low : number > high ? high : number;
}

static void scroll_lines(struct view *v, int by)
{
    if (v->shows_help || v->shows_lock_details) {
        v->text_scroll_offset = (uint32_t)clamp_int((int)v->text_scroll_offset + by, 0, FAR);
    } else {
        v->pending_row_move = clamp_int(v->pending_row_move + by, -FAR, FAR);
    }
}

static void scroll_pages(struct view *v, int by)
{
    scroll_lines(v, by * (int)v->visible_line_count);
}

/* Changes the sorting: to the next column if `by` is 1, and to the other direction if it is 0. */
static void change_sort_order(struct view *v, int by)
{
    v->sort_order += (uint32_t)by;
    v->is_sort_reversed = by == 0 && !v->is_sort_reversed;
    turn_page(v, 0);
}

static void toggle_help(struct view *v, int unused)
{
    (void)unused;
    v->shows_help = !v->shows_help;
    v->text_scroll_offset = 0;
}

static void toggle_details(struct view *v, int unused)
{
    (void)unused;
    v->shows_lock_details =
        v->shows_help ? v->shows_lock_details : !v->shows_lock_details && view_shows_lock_list(v);
    v->shows_help = false;
    v->text_scroll_offset = 0;
}

static void handle_escape_key(struct view *v, int unused)
{
    if (v->shows_help || v->shows_lock_details) {
        toggle_details(v, unused);
    } else {
        v->cursor.lock_name_size = 0;
        show_page(v, 0);
    }
}

static void request_quit(struct view *v, int unused)
{
    (void)unused;
    v->should_quit = true;
}

static const struct {
    char keys[3];
    void (*key_handler)(struct view *v, int argument);
    int argument;
} bindings[] = {
    {"qQ", request_quit, 0},
    {{VIEW_HELP, 'h'}, toggle_help, 0},
    {"sS", change_sort_order, 1},
    {"rR", change_sort_order, 0},
    {{VIEW_ENTER, '\r'}, toggle_details, 0},
    {"\x1b", handle_escape_key, 0},
    {"0", show_page, 0},
    {"1", show_page, 1},
    {"2", show_page, 2},
    {"3", show_page, 3},
    {"4", show_page, 4},
    {{VIEW_RIGHT, '\t'}, turn_page, 1},
    {{VIEW_LEFT}, turn_page, -1},
    {{VIEW_DOWN}, scroll_lines, 1},
    {{VIEW_UP}, scroll_lines, -1},
    {{VIEW_END}, scroll_lines, FAR},
    {{VIEW_HOME}, scroll_lines, -FAR},
    {{VIEW_PAGE_DOWN}, scroll_pages, 1},
    {{VIEW_PAGE_UP}, scroll_pages, -1},
};

void view_handle_key(struct view *v, int key)
{
    for (size_t i = 0; key > 0 && key < 0x80 && i < sizeof bindings / sizeof bindings[0]; i++) {
        if (strchr(bindings[i].keys, key)) {
            bindings[i].key_handler(v, bindings[i].argument);
        }
    }
}
