/* password.h - finds a password in a text that raftd publishes to every local user, such as the
 * value of a lock. Pure. Threads: any. */
#ifndef RAFTD_BASE_PASSWORD_H
#define RAFTD_BASE_PASSWORD_H

#include "base/buf.h"

#define PASSWORD_REFUSAL                                                                           \
    "contains a password, which every local user could read over HTTP and DNS. Remove the "        \
    "password, and give it to the clients in their own configuration"

/* Returns the offset of the first password, or `size` if there is none. It recognizes the forms
 * user:password@host and password=SECRET in the first 4096 bytes. */
size_t password_offset(const void *text, size_t size);

bool password_is_in(const char *text);

/* Appends the text with *** in place of each password. */
void password_put_redacted(struct buf *out, struct cursor text);

#endif
