/* search_list.h - the names that the name servers are asked for a host, as resolv.conf(5) says.
 *
 * evdns has a search of its own, but ends it at a domain that answers SERVFAIL.
 *
 * Threads:   any. */
#ifndef RAFTD_NET_SEARCH_LIST_H
#define RAFTD_NET_SEARCH_LIST_H

#include "base/buf.h"

struct search_list {
    struct buf domains; /* separated by blanks */
    uint32_t ndots;     /* a host with so many dots is first asked as it is */
};

void search_list_init(struct search_list *s);
void search_list_done(struct search_list *s);
/* Takes `search`, `domain` and `options` from a line of resolv.conf, and ignores other lines. */
void search_list_take_line(struct search_list *s, const char *line);
/* Call it after the last line, with the variables LOCALDOMAIN and RES_OPTIONS, or NULL. Without
 * any domain, that of this host's name counts. */
void search_list_finish(struct search_list *s, const char *local_domain, const char *options,
                        const char *own_name);

/* Puts the names into an empty buffer, in their order and each with its NUL. Returns how many; at least one. */
uint32_t search_list_names(const struct search_list *s, const char *host, struct buf *out);

#endif
