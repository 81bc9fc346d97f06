#include "base/text.h"

#include <string.h>

#include "base/utf8.h"

#define BOM "\xef\xbb\xbf"
#define CURLY_QUOTE "found a curly quote; replace it with a straight quote (\" or ')"

/* ---- Lines ---- */

size_t text_bom_size(const char *text, size_t size)
{
    return size >= strlen(BOM) && memcmp(text, BOM, strlen(BOM)) == 0 ? strlen(BOM) : 0;
}

/* Returns true if the text seems to be UTF-16: it begins with that BOM, or exactly one of its first
 * two bytes is zero. */
static bool is_utf16(const char *text, size_t size)
{
    return size >= 2 && (memcmp(text, "\xff\xfe", 2) == 0 || memcmp(text, "\xfe\xff", 2) == 0 ||
                         !text[0] != !text[1]);
}

static const char *find_encoding_error(const struct text_line *line)
{
    if (memchr(line->text, 0, line->size)) {
        return "found a NUL byte, so this is not plain text; save it as UTF-8";
    }
    if (memchr(line->text, '\r', line->size)) {
        return "found a carriage return (CR) without a line feed; save the text with LF or CRLF "
               "line endings";
    }
    /* A line that is too long may have been cut inside a character. */
    if (!line->is_too_long && !utf8_is_valid(line->text, line->size)) {
        return "found bytes that are not UTF-8; save the text as UTF-8";
    }
    return NULL;
}

/* Returns the offset of the next LF, or the size of the buffer if there is none. */
static size_t find_line_end(struct text_reader *r)
{
    const struct buf *in = r->input;
    const uint8_t *lf = r->scanned_offset < in->size ? memchr(in->data + r->scanned_offset, '\n',
                                                              in->size - r->scanned_offset)
                                                     : NULL;

    r->scanned_offset = lf ? (size_t)(lf - in->data) : in->size;
    return r->scanned_offset;
}

/* Moves the reader past the line that ends at the offset `end`. */
static void advance_past_line(struct text_reader *r, size_t end)
{
    r->is_skipping_long_line = end == r->input->size;
    r->next_line_offset = r->scanned_offset = end + !r->is_skipping_long_line;
}

struct text_reader text_reader_for_file(const struct buf *file)
{
    return (struct text_reader){.input = file, .line_max = SIZE_MAX, .has_input_ended = true};
}

bool text_next_line(struct text_reader *r, struct text_line *out)
{
    if (r->is_skipping_long_line) {
        advance_past_line(r, find_line_end(r));
    }
    const size_t end = find_line_end(r), size = end - r->next_line_offset;
    const bool is_too_long = size > r->line_max;

    if (end == r->input->size && !is_too_long && !(r->has_input_ended && size)) {
        return false;
    }
    const char *text = (const char *)r->input->data + r->next_line_offset;
    const size_t bom = r->line_number == 0 ? text_bom_size(text, size) : 0;

    *out = (struct text_line){.text = text + bom, .size = size - bom, .is_too_long = is_too_long};
    out->size -= out->size && out->text[out->size - 1] == '\r';
    if (r->line_number++ == 0 && is_utf16(text, r->input->size)) {
        out->error = "the text is UTF-16; save it as UTF-8";
        r->has_input_ended = true;
        advance_past_line(r, r->input->size);
    } else {
        out->error = find_encoding_error(out);
        advance_past_line(r, end);
    }
    return true;
}

void text_drop_read_lines(struct text_reader *r, struct buf *in)
{
    buf_drop_front(in, r->next_line_offset);
    r->scanned_offset -= r->next_line_offset;
    r->next_line_offset = 0;
}

const char *text_check_encoding(const struct buf *file, uint64_t *number)
{
    struct text_reader r = text_reader_for_file(file);
    struct text_line line = {0};

    while (!line.error && text_next_line(&r, &line)) {
    }
    *number = r.line_number;
    return line.error;
}

/* ---- Look-alikes ---- */

static const struct text_lookalike lookalikes[] = {
    {"\xc2\xa0", "found a no-break space (U+00A0); replace it with an ordinary space", true},
    {"\xe2\x80\x8b", "found a zero-width space (U+200B); delete it", true},
    {BOM, "found a byte order mark (U+FEFF) that does not begin the file; delete it", true},
    {"\xe2\x80\x93", "found an en dash (U+2013); replace it with - or --", false},
    {"\xe2\x80\x98", CURLY_QUOTE, false},
    {"\xe2\x80\x99", CURLY_QUOTE, false},
    {"\xe2\x80\x9c", CURLY_QUOTE, false},
    {"\xe2\x80\x9d", CURLY_QUOTE, false},
    {"\xe2\x80\x9e", CURLY_QUOTE, false},
};

const struct text_lookalike *text_lookalike_at(const char *text)
{
    for (size_t i = 0; *text & 0x80 && i < sizeof lookalikes / sizeof *lookalikes; i++) {
        if (strncmp(text, lookalikes[i].bytes, strlen(lookalikes[i].bytes)) == 0) {
            return &lookalikes[i];
        }
    }
    return NULL;
}

static const char *find_lookalike(const char *text, size_t size, bool only_invisible)
{
    for (size_t i = 0; i < size; i++) {
        const struct text_lookalike *found = text_lookalike_at(text + i);

        if (found && (found->is_invisible || !only_invisible)) {
            return found->error;
        }
    }
    return NULL;
}

const char *text_find_lookalike(const char *text, size_t size)
{
    return find_lookalike(text, size, false);
}

const char *text_find_invisible(const char *text, size_t size)
{
    return find_lookalike(text, size, true);
}
