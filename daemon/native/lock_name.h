/* lock_name.h - finds a lock by a host name, which has neither capitals nor slashes.
 * Threads: that of the state. */
#ifndef RAFTD_NATIVE_LOCK_NAME_H
#define RAFTD_NATIVE_LOCK_NAME_H

#include "state/state.h"

enum { LOCK_NAME_STEPS_MAX = 2048 }; /* searches in the index of locks */
enum { LOCK_NAME_SCAN_MAX = 1000 };  /* locks */

/* `folded` has no capitals, and 1 to STATE_NAME_MAX bytes. In the name of the lock, each letter may be
 * a capital, and each dot a slash. Of several such locks, the one wins that follows `folded` for longest.
 * 0; -RD_ENOT_FOUND; -RD_ETOO_LARGE if the search needs too many steps. */
int lock_name_find(const struct state *state, const char *folded, struct state_line *out);
/* Does the name of a lock end with a dot and `folded`, in any of those forms? No index has the ends
 * of names, so with more than LOCK_NAME_SCAN_MAX locks it returns true at once. */
bool lock_name_may_end_with(const struct state *state, const char *folded);

#endif
