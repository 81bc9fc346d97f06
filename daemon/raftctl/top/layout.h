/* layout.h - turns an overview into the lines of a window. It uses no terminal, socket or clock.
 * Threads: any. */
#ifndef RAFTD_RAFTCTL_TOP_LAYOUT_H
#define RAFTD_RAFTCTL_TOP_LAYOUT_H

#include <jansson.h>

#include "raftctl/top/picture.h"
#include "raftctl/top/rates.h"
#include "raftctl/top/view.h"

struct layout_input {
    const json_t *overview; /* NULL: none has come yet */
    /* For the details: the last answer to `lock-history`, which may be about another lock. */
    const json_t *lock_history;
    const char *lock_history_error; /* why raftd gives no history; NULL if it does */
    struct rates rates;
    const char *overview_error; /* why the overview is old; NULL if it is current */
    uint64_t overview_age_ms;
    uint32_t columns; /* 0: any width */
    uint32_t rows;    /* 0: as many as all lists need, and no line of keys */
};

/* Lays out the screen of `top`, and returns its lines, which are exactly scene->rows unless that is
 * 0. The caller frees the picture. */
struct styled_lines layout_screen(const struct layout_input *scene, struct view *view);

#endif
