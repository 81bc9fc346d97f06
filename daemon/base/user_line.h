/* user_line.h - a line of the file of [api] users: `NAME sha256:HEX [PREFIX]`. raftd reads it, and
 * raftctl writes it. Threads: any. */
#ifndef RAFTD_BASE_USER_LINE_H
#define RAFTD_BASE_USER_LINE_H

#include "base/buf.h"

enum { USER_NAME_MAX = 64, USER_PREFIX_MAX = 480, USER_HASH_SIZE = 32 };

struct user { /* the texts are filled up with zeros */
    char name[USER_NAME_MAX + 1];
    char key_prefix[USER_PREFIX_MAX + 1]; /* "": all keys */
    uint8_t secret_hash[USER_HASH_SIZE];  /* SHA-256 of the secret */
};

/* These fill `out` from a name and a prefix, or from a line of the file. They return NULL or what
 * is wrong, and never repeat the input, which may be a secret. A line with only blanks or a comment
 * gives a user without a name. */
const char *user_line_init(struct user *out, const char *name, const char *prefix);
const char *user_line_read(char *line, struct user *out); /* changes the line */
/* Appends a warning if the user's key prefix is unlikely to match the intended keys, because it has
 * a * or a placeholder. */
void user_line_warn_of_prefix(const struct user *user, struct buf *warning);
void user_line_write(const struct user *user, struct buf *out);

#endif
