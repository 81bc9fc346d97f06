/* member_id.h - an argument that names a member. `what` is the name of that argument, for the
 * error. Each fill_ function returns 0, or -RD_EUSAGE. Threads: any. */
#ifndef RAFTD_CLIENT_MEMBER_ID_H
#define RAFTD_CLIENT_MEMBER_ID_H

#include "client/error.h"
#include "core/wire/admin.h"

int fill_id(const char *what, const char *text, uint32_t *id, struct ctl_error *e);
/* A number is the id of a member. Any other word is its name or its address. */
int fill_id_or_name(const char *what, const char *text, uint32_t *id, struct admin_request *req,
                    struct ctl_error *e);
/* What else a command takes this name of a member for: "an id", "an address" or "an option".
 * NULL: nothing else. */
const char *member_name_mistaken_for(const char *name);

#endif
