/* typed.h - reads values that people typed: in raftd.conf, after -o, and as options of raftctl.
 *
 * Blanks around the value are removed, and so is one pair of quotes around the whole value.
 *
 * A '#' or ';' after a blank begins a comment. In a text (TYPED_TEXT) it belongs to the value
 * - between quotes or brackets: "password='x # y'"
 * - if it is a '#' and a word follows directly: "node #1". In raftctl's options, so does a ';'.
 *
 * If the user may have meant something else, the caller gets a warning to report. The only error is
 * a look-alike (text.h) in place of a blank or a quote, which typed_check_lookalikes() finds.
 *
 * Threads: any. Ownership: the value points into the text. */
#ifndef RAFTD_BASE_TYPED_H
#define RAFTD_BASE_TYPED_H

#include <stddef.h>

#include "base/buf.h"

#define TYPED_INVITATION "raftd_invite_" /* the prefix of each invitation, which is a secret */

enum {
    TYPED_WORD = 0, /* a number, an address, a choice */
    TYPED_TEXT = 1, /* may contain blanks, quotes, '#' and ';' */
    /* With TYPED_TEXT. If the whole text, with its quotes or comment, names a file or a directory
     * that is not empty, it is the value, because that directory may hold a node's data. */
    TYPED_PATH = 2,
    TYPED_ARGUMENT = 4, /* an option of raftctl, where " ;x" is not a comment */
    TYPED_SECRET = 8,   /* it may contain a password, so no warning repeats it */
};

/* Returns the cause and the remedy if the text has a curly quote or a no-break space where a quote
 * or a blank would be syntax. Otherwise returns NULL. Between straight quotes, both are data. */
const char *typed_check_lookalikes(const char *text, unsigned how);

/* Extracts the value from typed text, without its blanks, quotes and comment. Modifies `text` and
 * returns a pointer into it. If the user may have meant something else, a warning is appended to
 * `warning`, which may be NULL. */
char *typed_extract_value(char *text, unsigned how, struct buf *warning);

/* Appends a warning if the value has a placeholder that a shell or a template should have filled
 * in. The warning does not repeat the value. */
void typed_warn_of_placeholder(const char *value, struct buf *warning);

/* Appends the value so that typed_extract_value() returns it, with quotes if needed. */
void typed_put_quoted_if_needed(const char *value, struct buf *out);

/* Returns how many bytes of an argument a message may repeat: all of it, or only its beginning if
 * it seems to have a password, as amqp://user:password@host and --token=x do. */
int typed_size_before_secret(const char *argument);
/* Removes a secret from `message` in place. Each occurrence of `argument`, or of its value after
 * the =, is cut to typed_size_before_secret() and ends with "...". */
void typed_hide_secret(char *message, const char *argument);

/* Returns true if both texts have the same value once quotes and comments are removed. Never
 * allocates. */
bool typed_values_equal(const char *a, const char *b);

/* Returns the size in bytes of the blank at the beginning of `text`, or 0 if there is none. */
size_t typed_blank_size(const char *text);
const char *typed_skip_blanks(const char *text);

#endif
