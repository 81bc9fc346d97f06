#include "raftctl/cluster/endpoint.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "base/err.h"
#include "base/fd.h"

static bool is_ipv6(const struct host_port *a)
{
    return strchr(a->host, ':') != NULL;
}

int endpoint_parse(const char *text, uint16_t port, struct host_port *out)
{
    char whole[UNITS_ADDRESS_SIZE];
    const bool is_bare = text[0] != '[' && strchr(text, ':') != strrchr(text, ':');

    if (units_parse_host_port(text, out) == 0) {
        return 0;
    }
    int size = snprintf(whole, sizeof whole, is_bare ? "[%s]:%u" : "%s:%u", text, port);
    return (size_t)size < sizeof whole ? units_parse_host_port(whole, out) : -RD_EINVALID;
}

void endpoint_text(const struct host_port *a, char text[UNITS_ADDRESS_SIZE])
{
    (void)snprintf(text, UNITS_ADDRESS_SIZE, is_ipv6(a) ? "[%s]:%u" : "%s:%u", a->host, a->port);
}

bool endpoint_is_loopback(const struct host_port *a)
{
    char text[UNITS_ADDRESS_SIZE];

    endpoint_text(a, text);
    return units_is_loopback(text);
}

/* ---- Names ---- */

/* Resolves the host into `*list`, which the caller frees. Returns 0, or an error of
 * getaddrinfo(). */
static int lookup_host(const struct host_port *a, struct addrinfo **list)
{
    *list = NULL;
    return getaddrinfo(a->host, NULL, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, list);
}

/* Returns the addresses of the host, which the caller frees, or NULL if the lookup fails. */
static struct addrinfo *resolve_host_or_null(const struct host_port *a)
{
    struct addrinfo *list;

    return lookup_host(a, &list) ? NULL : list;
}

bool endpoint_is_numeric(const char *text)
{
    struct host_port a;
    struct in_addr ignored;

    return endpoint_parse(text, ENDPOINT_PORT, &a) == 0 &&
           (is_ipv6(&a) || inet_pton(AF_INET, a.host, &ignored) == 1);
}

static enum endpoint_match match_resolved_addresses(const struct addrinfo *ours,
                                                    const struct host_port *other)
{
    struct addrinfo *theirs = resolve_host_or_null(other);
    bool shares = false;

    if (!theirs) {
        return ENDPOINT_UNKNOWN;
    }
    for (const struct addrinfo *a = ours; a; a = a->ai_next) {
        for (const struct addrinfo *b = theirs; b; b = b->ai_next) {
            shares |= a->ai_addrlen == b->ai_addrlen &&
                      memcmp(a->ai_addr, b->ai_addr, a->ai_addrlen) == 0;
        }
    }
    freeaddrinfo(theirs);
    return shares ? ENDPOINT_SAME : ENDPOINT_OTHER;
}

enum endpoint_match endpoint_resolves_to(const char *word, const char *address)
{
    struct host_port given, member;
    struct addrinfo *list;

    if (units_parse_host_port(address, &member) || endpoint_parse(word, member.port, &given) ||
        given.port != member.port) {
        return ENDPOINT_OTHER;
    }
    const int code = lookup_host(&given, &list);
    if (code) {
        return code == EAI_AGAIN ? ENDPOINT_UNKNOWN : ENDPOINT_OTHER;
    }
    const enum endpoint_match match = match_resolved_addresses(list, &member);
    freeaddrinfo(list);
    return match;
}

/* ---- This host ---- */

/* Returns true if `address` belongs to the interface address `own`. All of 127/8 counts as local,
 * although the interface has only 127.0.0.1, because Debian maps the host's name to 127.0.1.1. */
static bool is_interface_address(const struct sockaddr *address, const struct sockaddr *own)
{
    struct sockaddr_in a4, own4;
    struct sockaddr_in6 a6, own6;

    if (!own || own->sa_family != address->sa_family) {
        return false;
    }
    if (address->sa_family == AF_INET) {
        memcpy(&a4, address, sizeof a4);
        memcpy(&own4, own, sizeof own4);
        return a4.sin_addr.s_addr == own4.sin_addr.s_addr ||
               ntohl(a4.sin_addr.s_addr) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET;
    }
    memcpy(&a6, address, sizeof a6);
    memcpy(&own6, own, sizeof own6);
    return memcmp(&a6.sin6_addr, &own6.sin6_addr, sizeof a6.sin6_addr) == 0;
}

bool endpoint_is_this_host(const struct host_port *a)
{
    char name[UNITS_HOST_SIZE] = "";
    struct ifaddrs *own = NULL;
    bool is_here = false;

    (void)gethostname(name, sizeof name - 1);
    if (strcasecmp(name, a->host) == 0 || endpoint_is_loopback(a) || getifaddrs(&own)) {
        return true;
    }
    struct addrinfo *list = resolve_host_or_null(a);
    for (const struct addrinfo *i = list; i; i = i->ai_next) {
        for (const struct ifaddrs *o = own; o; o = o->ifa_next) {
            is_here = is_here || is_interface_address(i->ai_addr, o->ifa_addr);
        }
    }
    if (list) {
        freeaddrinfo(list);
    }
    freeifaddrs(own);
    return is_here;
}

static bool resolves_only_to_ipv6(const struct host_port *a)
{
    struct addrinfo *list = is_ipv6(a) ? NULL : resolve_host_or_null(a);
    bool is_only = true;

    if (!list) {
        return is_ipv6(a);
    }
    for (const struct addrinfo *i = list; i; i = i->ai_next) {
        is_only = is_only && i->ai_family == AF_INET6;
    }
    freeaddrinfo(list);
    return is_only;
}

/* Returns true if other hosts may reach `a` over IPv6. A name counts whenever this host supports
 * IPv6, because this host may resolve its own name differently from the others, for example to
 * 127.0.1.1. */
static bool may_be_ipv6(const struct host_port *a)
{
    struct in_addr number;

    if (inet_pton(AF_INET, a->host, &number) == 1) {
        return false;
    }
    const int fd = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
    fd_close(fd);
    return fd >= 0 || resolves_only_to_ipv6(a);
}

struct host_port endpoint_listen_address(const struct host_port *a)
{
    struct host_port listen = *a;

    if (!endpoint_is_loopback(a)) {
        (void)snprintf(listen.host, sizeof listen.host, "%s", may_be_ipv6(a) ? "::" : "0.0.0.0");
    }
    return listen;
}

bool endpoint_reaches_listener(const struct host_port *a, const struct host_port *listen)
{
    if (units_is_wildcard(listen)) {
        return is_ipv6(listen) || !resolves_only_to_ipv6(a);
    }
    return endpoint_is_loopback(a) || !endpoint_is_loopback(listen);
}
