/* key_text.h - keys and values as lines that people can edit: KEY, a tab, VALUE.
 *
 * \n, \t, \\ and \xHH stand for bytes; "" is the empty value. Any bytes can be written and read
 * back. Blanks around key and value are ignored, because editors cut or align them. One pair of
 * quotes around them is removed, because spreadsheets add it. A line that begins with # is a
 * comment. Threads: any. */
#ifndef RAFTD_RAFTCTL_KEYS_KEY_TEXT_H
#define RAFTD_RAFTCTL_KEYS_KEY_TEXT_H

#include "base/buf.h"

/* The comments at the start of such a file. */
extern const char key_text_head[];

/* Append the line, with its newline. */
void key_text_put(const struct buf *key, const struct buf *value, struct buf *out);
/* Append the comment that names the lease of the next key. NULL: nothing is appended. */
void key_text_put_lease(const char *lease, struct buf *out);

/* Read a line without its end. 1: it has a key, of any size; 0: a blank line or a comment;
 * -RD_EINVALID: *why is the reason. Replaces the content of `key` and `value`. */
int key_text_read(const char *line, size_t size, struct buf *key, struct buf *value,
                  const char **why);
/* Of a line with a key: has it a third column? That is a part of the value. */
bool key_text_has_more_columns(const char *line, size_t size);
/* Could they be the titles of a spreadsheet's columns? */
bool key_text_is_title(const struct buf *key, const struct buf *value);
/* If the line is a comment of key_text_put_lease(), its lease replaces the content of `lease`. */
void key_text_read_lease(const char *line, size_t size, struct buf *lease);

#endif
