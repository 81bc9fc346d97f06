/* details.h - the cursor in the list of locks, and the details of its lock. Threads: any. */
#ifndef RAFTD_RAFTCTL_TOP_DETAILS_H
#define RAFTD_RAFTCTL_TOP_DETAILS_H

#include "raftctl/top/layout.h"

/* Find the cursor's lock in this overview, and move on by view->moved. If that lock is gone, the
 * cursor keeps its row, unless the details are open. */
void details_move_cursor(const json_t *overview, struct view *view);

/* The caller frees the picture. */
struct picture details_of(const struct scene *scene, const struct view_cursor *cursor);

#endif
