/* answer.h - reads fields of the JSON objects that raftd sends. `object` may be NULL. Threads:
 * any. */
#ifndef RAFTD_CLIENT_ANSWER_H
#define RAFTD_CLIENT_ANSWER_H

#include <jansson.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/human.h"
#include "client/terminal.h"

/* Loops over an array, which may be NULL. It declares `row`, which is borrowed. */
/* NOLINTBEGIN(bugprone-macro-parentheses): `row` is a name */
#define ANSWER_FOREACH(row, rows)                                                                  \
    for (size_t row##_at = 0; row##_at != SIZE_MAX; row##_at = SIZE_MAX)                           \
        for (json_t * row; (row = json_array_get(rows, row##_at)) != NULL; row##_at++)
/* NOLINTEND(bugprone-macro-parentheses) */

/* Parses a JSON text. Returns a value that the caller owns, or NULL if the text is not JSON. */
json_t *answer_parse(const struct buf *text);

/* Returns the string in the field `key`, or NULL if there is none. */
const char *answer_text(const json_t *object, const char *key);

/* Returns the integer in the field `key`, or `absent` if there is none. */
uint64_t answer_number(const json_t *object, const char *key, uint64_t absent);

bool answer_is_true(const json_t *object, const char *key); /* true if the field is `true` */
/* true if the field equals `text` */
bool answer_text_equals(const json_t *object, const char *key, const char *text);

/* Appends the bytes of the field `key`, or the decoded bytes of the field `key`_base64. Returns
 * false if neither exists. */
bool answer_put_bytes(const json_t *object, const char *key, struct buf *out);
/* Appends the bytes of a field like answer_put_bytes(), but escaped by terminal_put_escaped(). */
bool answer_put_escaped(const json_t *object, const char *key, struct buf *out);

/* These functions format a field for display, as a text or as the next cell of a table. An absent
 * or empty field becomes "-". */
const char *answer_text_or_dash(const json_t *object, const char *key);
struct human_text answer_number_text(const json_t *object, const char *key);
void answer_number_cell(struct table *t, const json_t *object, const char *key);
void answer_duration_cell(struct table *t, const json_t *object, const char *key);

struct answer_member_name {
    const char *text; /* borrowed; NULL: not known */
    bool has_namesake;
};
/* Returns the name of member `id`, and whether another member has the same name. `answer` is a
 * status, an overview or an answer with `member_names`; former members are searched too. `name` is
 * NULL unless the caller already knows it. */
struct answer_member_name answer_find_member_name(const json_t *answer, uint64_t id,
                                                  const char *name);

/* Returns the display name of a member, as human_member_name() does. `members`, an array of objects
 * with `id` and `name`, is searched for another member of the same name. The result is not yet safe
 * for a terminal. */
struct human_label answer_member_label(const json_t *members, uint64_t id, const char *name);
/* Returns the display name of member `id`, using the name that answer_find_member_name() finds. */
struct human_label answer_find_member_label(const json_t *answer, uint64_t id, const char *name);
/* Returns the display name of `member`, an object with `id` and `name`, as answer_member_label()
 * does. */
struct human_label answer_label_of_member(const json_t *members, const json_t *member);
/* Returns the display name of member `id`, which is searched in an answer to `status`. */
struct human_label answer_label_from_status(const json_t *status, uint64_t id);

#endif
