#include "ports/http/host_names.h"

#include <limits.h>
#include <netdb.h>
#include <netinet/in.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#define LOCALHOST ".localhost" /* no DNS server answers for such a name (RFC 6761) */

enum { NAMES_SIZE_MAX = 8192 }; /* an /etc/hosts that blocks advertising has thousands of names */

/* Returns the length of the host in HOST[:PORT], without the final dot of an absolute name. */
static size_t host_part_length(const char *address)
{
    const size_t size = strcspn(address, ":");

    return size - (size > 0 && address[size - 1] == '.');
}

void host_names_add(struct buf *names, const char *address)
{
    const char *scheme_end = strstr(address, "://");
    const char *host = scheme_end ? scheme_end + strlen("://") : address;

    buf_put(names, host, host_part_length(host));
    buf_put_u8(names, 0);
}

/* NOLINTBEGIN(concurrency-mt-unsafe): no other thread lists the hosts */
void host_names_add_own(struct buf *names)
{
    char own[HOST_NAME_MAX + 1] = "";
    const struct hostent *entry;

    (void)gethostname(own, sizeof own - 1);
    host_names_add(names, own);
    own[strcspn(own, ".")] = 0;
    host_names_add(names, own);
    while (names->size < NAMES_SIZE_MAX && (entry = gethostent()) != NULL) {
        if (entry->h_addrtype == AF_INET && entry->h_addr_list[0][0] == IN_LOOPBACKNET) {
            host_names_add(names, entry->h_name);
            for (char *const *alias = entry->h_aliases; *alias; alias++) {
                host_names_add(names, *alias);
            }
        }
    }
    endhostent();
}
/* NOLINTEND(concurrency-mt-unsafe) */

static bool host_equals_name(const char *host, size_t size, const char *name)
{
    return strlen(name) == size && strncasecmp(host, name, size) == 0;
}

bool host_names_accept(const struct buf *names, const char *header)
{
    const size_t size = header ? host_part_length(header) : 0, suffix = strlen(LOCALHOST);

    if (size == 0 || header[0] == '[' || strspn(header, "0123456789.") >= size ||
        strchr(header, ':') != strrchr(header, ':') /* IPv6 without brackets */ ||
        host_equals_name(header, size, &LOCALHOST[1]) ||
        (size > suffix && host_equals_name(header + size - suffix, suffix, LOCALHOST))) {
        return true;
    }
    for (size_t at = 0; at < names->size; at += strlen((const char *)names->data + at) + 1) {
        if (host_equals_name(header, size, (const char *)names->data + at)) {
            return true;
        }
    }
    return false;
}
