/* details.h - the cursor in the list of locks, and the details of its lock. Threads: any. */
#ifndef RAFTD_RAFTCTL_TOP_DETAILS_H
#define RAFTD_RAFTCTL_TOP_DETAILS_H

#include "raftctl/top/layout.h"

/* Finds the selected lock in this overview, and moves the cursor by view->moved rows. If that lock
 * is gone, the cursor keeps its row, unless the details are open. */
void details_move_cursor(const json_t *overview, struct view *view);

/* Returns the lines with the details and the history of the selected lock. The caller frees the
 * picture. */
struct styled_lines details_render_lock(const struct layout_input *scene,
                                        const struct view_cursor *cursor);

#endif
