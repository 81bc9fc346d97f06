/* member_id.h - parses an argument that names a member. `what` is the name of that argument, for
 * the error message. Each fill_ function returns 0 or -RD_EUSAGE. Threads: any. */
#ifndef RAFTD_CLIENT_MEMBER_ID_H
#define RAFTD_CLIENT_MEMBER_ID_H

#include "client/error.h"
#include "core/wire/admin.h"

int parse_member_id_argument(const char *what, const char *text, uint32_t *id, struct ctl_error *e);
/* Parses a member argument. A number is stored in `*id`. Any other word is a name or an address,
 * and is copied to `req->text` to be resolved later. */
int parse_member_id_or_name(const char *what, const char *text, uint32_t *id,
                            struct admin_request *req, struct ctl_error *e);
/* Returns what a command would mistake this member name for: "an id", "an address" or "an option".
 * Returns NULL if the name is unambiguous. */
const char *member_name_ambiguity(const char *name);

#endif
