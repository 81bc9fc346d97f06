/* screen.h - the terminal of `top`. ncurses sends only the characters that have changed.
 *
 * If a signal stops or ends the process, the terminal is restored first. Threads: one, with one screen. */
#ifndef RAFTD_RAFTCTL_TOP_SCREEN_H
#define RAFTD_RAFTCTL_TOP_SCREEN_H

#include "raftctl/top/picture.h"
#include "raftctl/top/view.h"

/* Standard input and output must be a terminal. false: it cannot move its cursor. */
bool screen_open(void);
void screen_close(void);

void screen_size(uint32_t *columns, uint32_t *rows);
void screen_show(const struct picture *p);

/* Wait for the user, until `fd` (-1: none) is readable, or for `ms`. Keys change the view, and a
 * closed terminal sets view->quit. true: the picture has to be made again. */
bool screen_wait(int fd, uint64_t ms, struct view *view);

#endif
