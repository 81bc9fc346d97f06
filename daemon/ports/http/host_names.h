/* host_names.h - which values of the header Host a port on loopback accepts.
 *
 * A web page can point its own host name at 127.0.0.1 (DNS rebinding), and the browser then lets it
 * read the answers of a local port. Such a request still has the page's name in Host. */
#ifndef RAFTD_PORTS_HTTP_HOST_NAMES_H
#define RAFTD_PORTS_HTTP_HOST_NAMES_H

#include "base/buf.h"

/* Appends the names that the system has for this host: its host name, and the names of loopback
 * addresses in /etc/hosts. Each name ends with a NUL. It is not thread-safe. */
void host_names_add_own(struct buf *names);
/* Appends the host of NAME, HOST:PORT or SCHEME://HOST:PORT. */
void host_names_add(struct buf *names, const char *address);
/* Returns true if the Host header is absent (NULL), or has an IP address, localhost, or one of
 * `names`. */
bool host_names_accept(const struct buf *names, const char *header);

#endif
