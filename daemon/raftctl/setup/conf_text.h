/* conf_text.h - reads and changes one key in the text of a raftd.conf, and keeps all other bytes.
 *
 * It finds lines by the rules of config/file.c, but checks nothing: the file may be incomplete
 * until it has been changed. Threads: any. */
#ifndef RAFTD_RAFTCTL_SETUP_CONF_TEXT_H
#define RAFTD_RAFTCTL_SETUP_CONF_TEXT_H

#include "base/buf.h"

/* Appends what follows the = in the last line of this key, with quotes and comment. Returns the
 * number of that line; 0: there is none. */
unsigned conf_text_get(const struct buf *text, const char *section, const char *key,
                       struct buf *typed);

/* Replaces the value in that line. Without such a line, adds one: after the key's example in a
 * comment, or else after the last setting of the section, or else in a new section. */
void conf_text_set(struct buf *text, const char *section, const char *key, const char *value);

#endif
