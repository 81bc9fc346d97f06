/* users.h - the file of [api] users, and the credentials that requests carry.
 *
 * A line is `NAME sha256:HEX [PREFIX]`. Secrets are long and random, so one fast hash is enough. A
 * token is NAME:HMAC, keyed with that hash. So each member with the same line accepts it, and no
 * member stores it. While a secret is changed, a name has two lines, and each is a `struct user`.
 *
 * Threads: any. Ownership: a user is borrowed from its list. */
#ifndef RAFTD_PORTS_API_USERS_H
#define RAFTD_PORTS_API_USERS_H

#include "base/buf.h"
#include "base/user_line.h"
#include "base/uuid.h"
#include "core/etcd/errors.h"

struct users;

/* Reads the users file. Returns 0, or -RD_ECONFIG with lines "FILE:LINE: what\n" appended to
 * `errors`. */
int users_load(const char *path, struct buf *errors, struct users **out);
void users_free(struct users *users); /* Frees the list, which may be NULL. */
bool users_equal(const struct users *a, const struct users *b);
const struct user *users_all(const struct users *users, uint32_t *count);
/* Returns the user in `users` whose name, hash and prefix equal those of `user`, or NULL. */
const struct user *users_find_same(const struct users *users, const struct user *user);

/* Returns the user with this name and secret, or NULL if either is wrong. */
const struct user *users_log_in(const struct users *users, const char *name, const char *secret);
void users_put_token(const struct user *user, const struct uuid *cluster, struct buf *out);
/* Finds the user for the credentials of a request, which are "Basic ...", a token, or NULL. Returns
 * ETCD_OK with the user in `*out`, or the reason for the refusal. */
enum etcd_failure users_authenticate(const struct users *users, const char *credentials,
                                     const struct uuid *cluster, const struct user **out);
/* Returns `name` in a form that may be logged: the name if a user has it, and otherwise NULL,
 * because the text may be a secret. */
const char *users_loggable_name(const struct users *users, const char *name);
const char *users_name_in_credentials(const struct users *users, const char *credentials);

#endif
