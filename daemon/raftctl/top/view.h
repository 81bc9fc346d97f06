/* view.h - what the user of `top` has chosen to see, and the keys that change it. All zero is the
 * view at the start. Threads: any. */
#ifndef RAFTD_RAFTCTL_TOP_VIEW_H
#define RAFTD_RAFTCTL_TOP_VIEW_H

#include <stddef.h>
#include <stdint.h>

enum { VIEW_NAME_MAX = 480 }; /* bytes; enough for the key of any lock candidate */

/* The lock under the cursor. It is kept by its name, because its row changes. */
struct view_cursor {
    uint8_t lock_name[VIEW_NAME_MAX];
    size_t lock_name_size; /* 0: there is no cursor */
    uint32_t row;
};

struct view {
    uint32_t page;       /* 0: all lists; else only the list with the id page - 1 */
    uint32_t sort_order; /* see list_get_sort_order() */
    bool is_sort_reversed;
    bool shows_help;
    bool shows_lock_details; /* of the lock under the cursor */
    bool should_quit;
    int pending_row_move; /* rows down; layout_screen() moves the cursor, or else a list, this far */
    uint32_t
        list_scroll_offset; /* rows of a list above the first visible one; layout_screen() sets it */
    uint32_t
        text_scroll_offset; /* the same for the help and the details; layout_screen() limits it */
    uint32_t visible_line_count; /* lines of the part that scrolls; layout_screen() sets it */
    struct view_cursor cursor;   /* layout_screen() sets it */
};

/* The characters that stand for special keys, as in less(1). */
enum {
    VIEW_UP = 'k',
    VIEW_DOWN = 'j',
    VIEW_PAGE_UP = 'b',
    VIEW_PAGE_DOWN = ' ',
    VIEW_HOME = 'g',
    VIEW_END = 'G',
    VIEW_LEFT = '<',
    VIEW_RIGHT = '>',
    VIEW_HELP = '?',
    VIEW_ENTER = '\n',
};

/* Changes the view for a key press. Unknown keys change nothing. */
void view_handle_key(struct view *v, int key);

/* Returns true if the current page shows the list of locks. */
bool view_shows_lock_list(const struct view *v);

/* Lines that explain keys and columns. Each text begins in column VIEW_HELP_INDENT. */
extern const char view_help[];
enum { VIEW_HELP_INDENT = 14 };

#endif
