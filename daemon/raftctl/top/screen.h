/* screen.h - the terminal of `top`. ncurses sends only the characters that have changed.
 *
 * If a signal stops or ends the process, the terminal is restored first. Threads: one, with one
 * screen. */
#ifndef RAFTD_RAFTCTL_TOP_SCREEN_H
#define RAFTD_RAFTCTL_TOP_SCREEN_H

#include "raftctl/top/picture.h"
#include "raftctl/top/view.h"

/* Starts ncurses on standard input and output, which must be a terminal. Returns false if the
 * terminal cannot move its cursor. */
bool screen_open(void);
void screen_close(void);

void screen_size(uint32_t *columns, uint32_t *rows);
void screen_draw(const struct styled_lines *p);

/* Waits for a key, until `fd` (-1: none) is readable, or for `ms`. Keys change the view, and a
 * closed terminal sets view->should_quit. Returns true if the screen has to be drawn again. */
bool screen_wait_and_handle_keys(int fd, uint64_t ms, struct view *view);

#endif
