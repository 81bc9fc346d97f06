/* headers.h - the headers that change what a write means. Each is honoured or refused, because a
 * write that ignored it would overwrite a value, or store a part of one. For this directory only. */
#ifndef RAFTD_API_HEADERS_H
#define RAFTD_API_HEADERS_H

#include "http/server.h"
#include "native/native.h"

/* Checks a POST, PUT or DELETE, and passes all other requests. If-Match and If-None-Match become
 * conditions of `conditional`. If that is NULL, If-Match and `If-None-Match: *` are refused.
 * Returns 0, or -RD_EINVALID with the reason appended to `why`. */
int headers_read(struct http_request *r, struct admin_request *conditional, struct buf *why);

#endif
