/* lists.h - the four lists of an overview: their rows, sort orders and tables. Threads: any. */
#ifndef RAFTD_RAFTCTL_TOP_LISTS_H
#define RAFTD_RAFTCTL_TOP_LISTS_H

#include <jansson.h>

#include "client/terminal.h"

enum list_id { LIST_MEMBERS, LIST_LOCKS, LIST_LEASES, LIST_HISTORY, LIST_COUNT };

enum { LIST_LOCKS_BY_NAME = 1 }; /* the number of a sort order */

struct list_order {
    const char *name;
    const char *sort_field; /* NULL: the order in which raftd sent the rows */
    bool descending;
};

struct overview_list {
    const char *title;
    const char *rows_field; /* the JSON field with the rows */
    const char
        *total_count_field; /* the field with the total, if raftd may send fewer rows; or NULL */
    const char *
        partial_count_flag_field; /* the field that is true if raftd has not counted all; or NULL */
    bool is_stale_without_leader; /* a node without a leader may have old rows */
    const struct list_order *sort_orders; /* ends with an order without a name */
    struct table table_template;          /* an empty table that says how to shrink the columns */
    void (*fill_table)(const json_t *overview, const json_t *rows, struct table *t);
};
extern const struct overview_list lists[LIST_COUNT];

/* Returns the list's rows, which are borrowed from the overview. The result is not an array if
 * raftd hides the list from this user. */
const json_t *list_rows(const struct overview_list *l, const json_t *overview);

/* Appends the size of a list, as "7" or "the first 100 of 250". Returns true if raftd may not have
 * sent all rows. */
bool list_put_count(const struct overview_list *l, const json_t *overview, struct buf *out);

/* Returns the list's sort order with this number. The numbers wrap around, so each is valid. */
const struct list_order *list_get_sort_order(const struct overview_list *l, uint32_t number);

/* Returns a new array with the same rows, sorted in this order. */
json_t *list_sort_rows(const json_t *rows, const struct list_order *order, bool reversed);

/* Returns a new array with all rows of the list, sorted. Locks that compare equal are sorted by
 * name. `is_short` means that the list shares the window with the other lists. */
json_t *list_sorted_overview_rows(const struct overview_list *l, const json_t *overview,
                                  uint32_t order, bool reversed, bool is_short);

/* Appends the list as a table: a line of headings, and one line for each row. `columns` is the
 * width, or 0 for no limit. */
void list_put_table(const struct overview_list *l, const json_t *overview, const json_t *rows,
                    size_t columns, struct buf *out);
/* Appends the table of `raftctl history`. For scripts, the leader's column has only its id. */
void list_put_leader_history(const json_t *answer, const json_t *changes, bool for_scripts,
                             struct buf *out);

#endif
