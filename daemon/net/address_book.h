/* address_book.h - the addresses that last worked for host names.
 *
 * They let a node reach the other members and open its ports while the name servers fail. raftd
 * saves the book in the cache file log/addresses. A row is for a host and a port, because two
 * members may be behind one name. A numeric host gets no row.
 *
 * Threads: loop thread only.
 * Limits: ADDRESS_BOOK_ROWS_MAX rows. A further one replaces the least recently confirmed row. */
#ifndef RAFTD_NET_ADDRESS_BOOK_H
#define RAFTD_NET_ADDRESS_BOOK_H

#include "base/buf.h"
#include "base/units.h"
#include "net/addresses.h"

enum { ADDRESS_BOOK_ROWS_MAX = 256, ADDRESS_BOOK_BYTES_MAX = 128 << 10 };

struct address_book { /* all zeros: empty */
    struct address_row *rows;
    uint32_t count, capacity;
    uint64_t edit_count;
};

void address_book_done(struct address_book *book);

/* These store and return the addresses remembered for a host and port. `book` may be NULL, and then
 * nothing is remembered. */
void address_book_put(struct address_book *book, const struct host_port *name,
                      const struct address_list *list);
struct address_list address_book_get(const struct address_book *book, const struct host_port *name);

void address_book_encode(const struct address_book *book, struct buf *out);
/* Fills an empty book from its encoded form, which does not count as an edit. Returns false if the
 * bytes are incomplete or corrupt. */
bool address_book_decode(struct address_book *book, const uint8_t *data, size_t size);

#endif
