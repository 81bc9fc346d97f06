/* The encoding is the size and the CRC32C of a text, and then that text. Each of its lines has
 * HOST:PORT and the numeric addresses, separated by blanks. */
#include "net/address_book.h"

#include <string.h>
#include <strings.h>

#include "base/crc.h"
#include "base/mem.h"

enum { ENCODING = 1 }; /* the start value of the CRC, so that another encoding does not pass */

struct address_row {
    struct host_port name;
    struct address_list addresses;
};

void address_book_done(struct address_book *book)
{
    mem_free(book->rows);
    *book = (struct address_book){0};
}

/* Returns the index of the row for `name`, or the number of rows if there is none. */
static uint32_t find_row_index(const struct address_book *book, const struct host_port *name)
{
    uint32_t i = 0;

    while (i < book->count && (book->rows[i].name.port != name->port ||
                               strcasecmp(book->rows[i].name.host, name->host) != 0)) {
        i++;
    }
    return i;
}

struct address_list address_book_get(const struct address_book *book, const struct host_port *name)
{
    const uint32_t i = book ? find_row_index(book, name) : 0;

    return book && i < book->count ? book->rows[i].addresses : (struct address_list){0};
}

static bool has_same_items(const struct address_list *a, const struct address_list *b)
{
    bool is_same = a->count == b->count;

    for (uint32_t i = 0; is_same && i < a->count; i++) {
        is_same = address_list_has(b, &a->items[i]);
    }
    return is_same;
}

static void remove_row(struct address_book *book, uint32_t i)
{
    book->count--;
    memmove(&book->rows[i], &book->rows[i + 1], (book->count - i) * sizeof *book->rows);
}

void address_book_put(struct address_book *book, const struct host_port *name,
                      const struct address_list *list)
{
    if (!book ||
        address_list_resolve(&(struct address_list){0}, name->host, 0, AI_NUMERICHOST) == 0) {
        return;
    }
    const uint32_t i = find_row_index(book, name);
    book->edit_count += i == book->count || !has_same_items(&book->rows[i].addresses, list);
    if (i < book->count || book->count == ADDRESS_BOOK_ROWS_MAX) {
        remove_row(book, i < book->count ? i : 0);
    }
    book->rows = mem_grow(book->rows, book->count, &book->capacity, sizeof *book->rows);
    book->rows[book->count++] = (struct address_row){*name, *list};
}

static void encode_row(const struct address_row *row, struct buf *text)
{
    buf_printf(text, "%s:%u", row->name.host, row->name.port);
    for (const union ip_address *a = row->addresses.items;
         a < row->addresses.items + row->addresses.count; a++) {
        char host[NI_MAXHOST] = "";

        (void)getnameinfo(&a->any, ip_address_size(a), host, sizeof host, NULL, 0, NI_NUMERICHOST);
        buf_printf(text, " %s", host);
    }
    buf_put_u8(text, '\n');
}

void address_book_encode(const struct address_book *book, struct buf *out)
{
    struct buf text = BUF_INIT;

    for (uint32_t i = 0; i < book->count; i++) {
        encode_row(&book->rows[i], &text);
    }
    buf_put_u32(out, (uint32_t)text.size);
    buf_put_u32(out, crc32c(ENCODING, buf_str(&text), text.size));
    buf_put_str(out, buf_str(&text));
    buf_done(&text);
}

/* Parses one line of the encoded book and adds its row. An address whose interface no longer
 * exists, as in fe80::1%eth1, is left out. */
static void parse_line(struct address_book *book, char *line)
{
    struct address_list list = {0};
    struct host_port name;

    if (units_parse_host_port(strsep(&line, " "), &name)) {
        return;
    }
    while (line) {
        (void)address_list_resolve(&list, strsep(&line, " "), name.port, AI_NUMERICHOST);
    }
    address_book_put(book, &name, &list);
}

bool address_book_decode(struct address_book *book, const uint8_t *data, size_t size)
{
    struct cursor in = cursor_over(data, size);
    const uint32_t text_size = cursor_u32(&in);
    const uint32_t sum = cursor_u32(&in);
    const uint8_t *bytes = cursor_bytes(&in, text_size);

    if (!bytes || crc32c(ENCODING, bytes, text_size) != sum) {
        return false;
    }
    char *text = memcpy(mem_zalloc((size_t)text_size + 1), bytes, text_size);
    for (char *rest = text; rest;) {
        parse_line(book, strsep(&rest, "\n"));
    }
    mem_free(text);
    book->edit_count = 0;
    return true;
}
