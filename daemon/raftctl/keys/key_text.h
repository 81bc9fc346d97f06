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

/* Appends the line for a key and its value, with its newline. */
void key_text_put_line(const struct buf *key, const struct buf *value, struct buf *out);
/* Appends the comment that names the lease of the next key. Does nothing if `lease` is NULL. */
void key_text_put_lease_comment(const char *lease, struct buf *out);

/* Parses a line without its line break into `key` and `value`, replacing their contents. Returns 1
 * for a key of any size, 0 for a blank line or a comment, or -RD_EINVALID with the reason in
 * *why. */
int key_text_parse_line(const char *line, size_t size, struct buf *key, struct buf *value,
                        const char **why);
/* Returns true if a line with a key has a third tab-separated column. */
bool key_text_has_third_column(const char *line, size_t size);
/* Returns true if the key and the value resemble the column titles of a spreadsheet. */
bool key_text_is_title_row(const struct buf *key, const struct buf *value);

enum key_text_comment_kind {
    KEY_TEXT_OTHER,
    KEY_TEXT_HEAD,          /* the start of an export, so KEY_TEXT_END has to follow */
    KEY_TEXT_UNMARKED_HEAD, /* the start of an older export, which has no KEY_TEXT_END */
    KEY_TEXT_LAST,          /* KEY_TEXT_END */
};

/* Returns the meaning of a line without a key. If it is a comment of key_text_put_lease_comment(),
 * its lease replaces the content of `lease`. */
enum key_text_comment_kind key_text_read_comment(const char *line, size_t size, struct buf *lease);

#endif
