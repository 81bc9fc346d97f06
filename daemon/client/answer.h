/* answer.h - fields of the JSON objects that raftd sends. `object` may be NULL. Threads: any. */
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

/* The object in a JSON text, owned by the caller. NULL: it is not JSON. */
json_t *answer_parse(const struct buf *text);

/* The text of a field. NULL: there is none. */
const char *answer_text(const json_t *object, const char *key);

/* The number in a field. `absent`: there is none. */
uint64_t answer_number(const json_t *object, const char *key, uint64_t absent);

bool answer_says(const json_t *object, const char *key);                 /* is the field `true`? */
bool answer_is(const json_t *object, const char *key, const char *text); /* has it this text? */

/* Append the bytes of the field `key`, or those of `key`_base64. false: there is neither. */
bool answer_bytes(const json_t *object, const char *key, struct buf *out);
/* The same for people, as terminal_escaped() writes them. */
bool answer_escaped(const json_t *object, const char *key, struct buf *out);

/* A field for people, as a text or as the next cell of a table. "-": it is absent or empty. */
const char *answer_or_dash(const json_t *object, const char *key);
struct human_text answer_digits(const json_t *object, const char *key);
void answer_number_cell(struct table *t, const json_t *object, const char *key);
void answer_duration_cell(struct table *t, const json_t *object, const char *key);

struct answer_name {
    const char *text; /* borrowed; NULL: not known */
    bool has_namesake;
};
/* Looks a member up in a status, an overview or an answer with `member_names`, also among the
 * former members. `name` is NULL unless the caller knows it already. */
struct answer_name answer_name_in(const json_t *answer, uint64_t id, const char *name);

/* Names a member as human_member() does. `members` is an array of objects with `id` and `name`, in
 * which it looks for a namesake. The result is not yet safe for a terminal. */
struct human_label answer_label(const json_t *members, uint64_t id, const char *name);
/* The same for the name that answer_name_in() finds. */
struct human_label answer_label_in(const json_t *answer, uint64_t id, const char *name);
/* The same for an object with `id` and `name`. */
struct human_label answer_node(const json_t *members, const json_t *member);
/* The same for the member with this id, in an answer to `status`. */
struct human_label answer_member(const json_t *status, uint64_t id);

#endif
