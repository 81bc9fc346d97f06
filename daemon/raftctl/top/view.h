/* view.h - what the user of `top` has chosen to see, and the keys that change it. All zero is the view at the start. Threads: any. */
#ifndef RAFTD_RAFTCTL_TOP_VIEW_H
#define RAFTD_RAFTCTL_TOP_VIEW_H

#include <stdbool.h>
#include <stdint.h>

struct view {
    uint32_t page;  /* 0: all lists; else only the list with the id page - 1 */
    uint32_t order; /* see list_order() */
    bool reversed;
    bool help;
    bool quit;
    uint32_t scroll;  /* lines above the first visible one; layout() limits it */
    uint32_t visible; /* lines of the part that scrolls; layout() sets it */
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
};

/* Unknown keys change nothing. */
void view_press(struct view *v, int key);

/* Lines that explain keys and columns. Each text begins in column VIEW_HELP_INDENT. */
extern const char view_help[];
enum { VIEW_HELP_INDENT = 14 };

#endif
