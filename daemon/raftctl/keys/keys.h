/* keys.h - put, get, del and list: their requests, and their answers as text. Threads: one. */
#ifndef RAFTD_RAFTCTL_KEYS_KEYS_H
#define RAFTD_RAFTCTL_KEYS_KEYS_H

#include "client/command.h"

fill_fn fill_put, fill_list;
fill_fn fill_get_or_del; /* get, del */

render_fn render_put, render_get, render_del, render_list;

#endif
