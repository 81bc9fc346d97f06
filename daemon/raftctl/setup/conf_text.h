/* conf_text.h - reads and changes one key in the text of a raftd.conf, and keeps all other bytes.
 *
 * It finds lines by the rules of config/file.c, but checks nothing: the file may be incomplete
 * until it has been changed. Threads: any. */
#ifndef RAFTD_RAFTCTL_SETUP_CONF_TEXT_H
#define RAFTD_RAFTCTL_SETUP_CONF_TEXT_H

#include "base/buf.h"

/* Finds the last line that sets this key, and appends what follows its =, including quotes and
 * comment. Returns the number of that line, or 0 if there is none. */
unsigned conf_text_get(const struct buf *text, const char *section, const char *key,
                       struct buf *typed);

/* Sets a key's value in the text, in the last line that sets the key. Without such a line, it adds
 * one: after the key's example in a comment, or else after the last setting of the section, or else
 * in a new section. */
void conf_text_set(struct buf *text, const char *section, const char *key, const char *value);

#endif
