#include "base/shell.h"

#include <string.h>

#include "base/utf8.h"

#define PLAIN "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-+./:@,%"

/* Returns the size of the first character, or 0 if it needs an octal escape. */
static size_t quotable_char_size(struct cursor name, bool is_portable)
{
    const size_t size = *name.data < 0x80 ? 1 : utf8_sequence_length(name.data, name.left);

    return size && (is_portable || *name.data != '\'') &&
                   !utf8_is_control(utf8_decode(name.data, size))
               ? size
               : 0;
}

/* Quotes a name for a shell. One with a quote or a control character is written as $'a\047b',
 * because unlike 'a'\''b' that form stays within its quotes even if the log or JSON doubles the
 * backslash. The dash shell does not know it, so with `is_portable` it is used only for control
 * characters. */
static struct shell_word quote(struct cursor name, const char *before_dash, bool is_portable)
{
    bool is_plain = name.left > 0, has_escapes = false;
    struct shell_word word = {"..."};
    struct buf text = BUF_INIT;

    for (struct cursor rest = name; rest.left && !has_escapes;) {
        const size_t size = quotable_char_size(rest, is_portable);

        has_escapes = size == 0;
        is_plain &= size == 1 && strchr(PLAIN, *rest.data);
        (void)cursor_bytes(&rest, size);
    }
    buf_put_str(&text, name.left && *name.data == '-' ? before_dash : "");
    buf_put_str(&text, has_escapes ? "$'" : is_plain ? "" : "'");
    while (name.left) {
        const size_t size = quotable_char_size(name, is_portable && !has_escapes);

        if (size == 0 || (has_escapes && *name.data == '\\')) {
            buf_printf(&text, "\\%03o", cursor_u8(&name));
        } else {
            buf_put_str(&text, *name.data == '\'' ? "'\\'" : "");
            buf_put(&text, cursor_bytes(&name, size), size);
        }
    }
    buf_put_str(&text, is_plain ? "" : "'");
    if (text.size < sizeof word.text) {
        memcpy(word.text, buf_str(&text), text.size + 1);
    }
    buf_done(&text);
    return word;
}

struct shell_word shell_quote(struct cursor name, const char *before_dash)
{
    return quote(name, before_dash, false);
}

struct shell_word shell_quote_word(const char *name)
{
    return shell_quote(cursor_over(name, strlen(name)), "");
}

struct shell_word shell_quote_operand(const char *name)
{
    return shell_quote(cursor_over(name, strlen(name)), "-- ");
}

struct shell_word shell_quote_path(const char *path)
{
    return quote(cursor_over(path, strlen(path)), "./", true);
}
