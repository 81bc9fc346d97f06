/* user_line.h - a line of the file of [api] users: `NAME sha256:HEX [PREFIX]`. raftd reads it, and
 * raftctl writes it. Threads: any. */
#ifndef RAFTD_BASE_USER_LINE_H
#define RAFTD_BASE_USER_LINE_H

#include "base/buf.h"

enum { USER_NAME_MAX = 64, USER_PREFIX_MAX = 480, USER_HASH_SIZE = 32 };

struct user { /* the texts are filled up with zeros */
    char name[USER_NAME_MAX + 1];
    char prefix[USER_PREFIX_MAX + 1]; /* "": all keys */
    uint8_t hash[USER_HASH_SIZE];     /* SHA-256 of the secret */
};

/* These two return NULL, or what is wrong. The sentence never repeats the input, which may be a
 * secret. A line with only blanks or a comment gives a user without a name. */
const char *user_line_init(struct user *out, const char *name, const char *prefix);
const char *user_line_read(char *line, struct user *out); /* changes the line */
/* Appends a sentence if the prefix will hardly match the keys that were meant. */
void user_line_doubt(const struct user *user, struct buf *doubt);
void user_line_write(const struct user *user, struct buf *out);

#endif
