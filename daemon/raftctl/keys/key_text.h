/* key_text.h - keys and values as lines that people can edit: KEY, a tab, VALUE.
 *
 * \n, \t, \\ and \xHH stand for bytes; "" is the empty value. Any bytes can be written and read
 * back. Blanks around key and value are ignored, because editors cut or align them. One pair of
 * quotes around them is removed, because spreadsheets add it. A line that begins with # is a
 * comment. Threads: any. */
#ifndef RAFTD_RAFTCTL_KEYS_KEY_TEXT_H
#define RAFTD_RAFTCTL_KEYS_KEY_TEXT_H

#include "base/buf.h"

/* The comments at the start of an export, and its last line, which shows that it is complete. */
extern const char key_text_head[];
#define KEY_TEXT_END "# the end of the export"

/* Append the line, with its newline. */
void key_text_put(const struct buf *key, const struct buf *value, struct buf *out);
/* Append the comment that names the lease of the next key. NULL: nothing is appended. */
void key_text_put_lease(const char *lease, struct buf *out);

/* Read a line without its end. 1: it has a key, of any size; 0: a blank line or a comment;
 * -RD_EINVALID: *why is the reason. Replaces the content of `key` and `value`. */
int key_text_read(const char *line, size_t size, struct buf *key, struct buf *value,
                  const char **why);
/* Of a line with a key: has it a third column? */
bool key_text_has_more_columns(const char *line, size_t size);
/* Could they be the titles of a spreadsheet's columns? */
bool key_text_is_title(const struct buf *key, const struct buf *value);

enum key_text_comment {
    KEY_TEXT_OTHER,
    KEY_TEXT_HEAD,          /* the start of an export, so KEY_TEXT_END has to follow */
    KEY_TEXT_UNMARKED_HEAD, /* the start of an older export, which has no KEY_TEXT_END */
    KEY_TEXT_LAST,          /* KEY_TEXT_END */
};

/* Returns the meaning of a line without a key. If it is a comment of key_text_put_lease(), its lease
 * replaces the content of `lease`. */
enum key_text_comment key_text_read_comment(const char *line, size_t size, struct buf *lease);

#endif
