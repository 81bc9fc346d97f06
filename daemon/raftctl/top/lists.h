/* lists.h - the four lists of an overview: their rows, orders and tables. Threads: any. */
#ifndef RAFTD_RAFTCTL_TOP_LISTS_H
#define RAFTD_RAFTCTL_TOP_LISTS_H

#include <jansson.h>

#include "client/terminal.h"

enum list_id { LIST_MEMBERS, LIST_LOCKS, LIST_LEASES, LIST_HISTORY, LIST_COUNT };

enum { LIST_LOCKS_BY_NAME = 1 }; /* an order */

struct list_order {
    const char *name;
    const char *field; /* NULL: the order in which raftd sent the rows */
    bool descending;
};

struct list {
    const char *title;
    const char *field;               /* the rows */
    const char *count_field;         /* how many exist, if raftd may send fewer; or NULL */
    const char *partial_field;       /* true if raftd has not counted all; or NULL */
    bool is_replicated;              /* a node without a leader may have old rows */
    const struct list_order *orders; /* ends with an order without a name */
    struct table table;              /* empty; how it gets narrower */
    void (*fill)(const json_t *overview, const json_t *rows, struct table *t);
};
extern const struct list lists[LIST_COUNT];

/* Borrowed. It is not an array if raftd hides the list from this user. */
const json_t *list_rows(const struct list *l, const json_t *overview);

/* Append "7", or "the first 100 of 250". true: raftd may not have sent all rows. */
bool list_put_count(const struct list *l, const json_t *overview, struct buf *out);

/* The orders of a list repeat, so each number is valid. */
const struct list_order *list_order(const struct list *l, uint32_t number);

/* A new array with the same rows. */
json_t *list_sorted(const json_t *rows, const struct list_order *order, bool reversed);

/* A new array with all rows of the list. Locks that are equal in this order follow their names.
 * `is_short`: it shares the window with the other lists. */
json_t *list_ordered(const struct list *l, const json_t *overview, uint32_t order, bool reversed,
                     bool is_short);

/* Append a line of heads and one line for each row. `columns`: 0 for any width. */
void list_put(const struct list *l, const json_t *overview, const json_t *rows, size_t columns,
              struct buf *out);
/* The same for `raftctl history`. For scripts, the column of the leader has only its id. */
void list_put_history(const json_t *answer, const json_t *changes, bool for_scripts,
                      struct buf *out);

#endif
