/* text.h - the reader for all text files that users write, such as raftd.conf and the input of
 * `raftctl batch`.
 *
 * A file is UTF-8, with or without a byte order mark (BOM), and its lines end with LF or CRLF. The
 * reader reports anything else as an error of the line, and never guesses what was meant.
 *
 * The reader does no I/O. The caller passes a buffer with the whole file, or appends to the buffer
 * as the input arrives. Threads: any. */
#ifndef RAFTD_BASE_TEXT_H
#define RAFTD_BASE_TEXT_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"

struct text_reader {
    /* Set by the caller. The other fields begin as zeros. */
    const struct buf *input;
    size_t line_max;      /* in bytes */
    bool has_input_ended; /* nothing more will be appended to `in` */

    uint64_t line_number;       /* of the last line that was returned, from 1 */
    size_t next_line_offset;    /* where the next line begins in `in` */
    size_t scanned_offset;      /* there is no LF between `next_line_offset` and this offset */
    bool is_skipping_long_line; /* the rest of a line that is too long has not arrived yet */
};

struct text_line {
    const char *text; /* points into the buffer; without the BOM and the line end */
    size_t size;
    const char *error; /* a constant with the cause and the remedy; NULL: the line is valid text */
    bool is_too_long;  /* `text` may then be only the beginning of the line */
};

/* Returns a reader for a buffer that holds a whole file. Its lines may have any length. */
struct text_reader text_reader_for_file(const struct buf *file);

/* Returns the next line, or false if the input has ended or the line is not complete yet. A line
 * that is too long is returned at once, because its end may never come. A file in UTF-16 has only
 * one line, which carries the error. */
bool text_next_line(struct text_reader *r, struct text_line *out);

/* Removes the lines that were returned from `in`, which is the reader's buffer. Call this before
 * appending more input, so that a stream needs memory for only one line. */
void text_drop_read_lines(struct text_reader *r, struct buf *in);

/* Checks all lines of a whole file. Returns NULL, or the first error and the number of its line. */
const char *text_check_encoding(const struct buf *file, uint64_t *number);

/* Returns the size of the BOM at the beginning of the text, or 0. */
size_t text_bom_size(const char *text, size_t size);

/* A look-alike is a character that word processors and web pages put in place of ASCII, such as a
 * curly quote or a no-break space. It is valid in data, so each parser refuses it only where it
 * expects syntax. */
struct text_lookalike {
    const char *bytes;
    const char *error; /* the cause and the remedy */
    bool is_invisible;
};

/* Returns the look-alike at the beginning of the string, or NULL. */
const struct text_lookalike *text_lookalike_at(const char *text);

/* Returns the error of the first look-alike in the first `size` bytes of the string, or NULL. */
const char *text_find_lookalike(const char *text, size_t size);

/* Like text_find_lookalike(), for a name. Only invisible look-alikes count, because a name may
 * contain a curly apostrophe. */
const char *text_find_invisible(const char *text, size_t size);

#endif
