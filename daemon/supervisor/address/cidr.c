#include "supervisor/address/cidr.h"

#include <arpa/inet.h>
#include <string.h>

#include "base/units.h"

uint8_t cidr_address_bytes(const struct cidr *c)
{
    return c->family == AF_INET ? 4 : 16;
}

bool cidr_parse(const char *text, struct cidr *out)
{
    char host[INET6_ADDRSTRLEN] = "";
    size_t size = strcspn(text, "/");
    const char *slash = text + size;
    uint64_t prefix = 0;

    if (size > 2 && text[0] == '[' && text[size - 1] == ']') {
        text++;
        size -= 2;
    }
    if (size >= sizeof host) {
        return false;
    }
    memcpy(host, text, size);
    *out = (struct cidr){.family = strchr(host, ':') ? AF_INET6 : AF_INET};
    if (slash[0] && units_parse_number(slash + 1, 1, 8ULL * cidr_address_bytes(out), &prefix)) {
        return false;
    }
    out->prefix = (uint8_t)prefix;
    return inet_pton(out->family, host, out->bytes) == 1;
}

struct cidr_text cidr_text(const struct cidr *c)
{
    struct cidr_text out = {""};

    (void)inet_ntop(c->family, c->bytes, out.text, sizeof out.text);
    return out;
}

struct cidr cidr_with_full_prefix(const struct cidr *c)
{
    struct cidr alone = *c;

    alone.prefix = (uint8_t)(8 * cidr_address_bytes(c));
    return alone;
}

bool cidr_has_full_prefix(const struct cidr *c)
{
    return c->prefix == 8 * cidr_address_bytes(c);
}

static unsigned bit(const struct cidr *c, unsigned at)
{
    return (unsigned)c->bytes[at / 8] >> (7 - at % 8) & 1;
}

bool cidr_is_same(const struct cidr *a, const struct cidr *b)
{
    return a->family == b->family && memcmp(a->bytes, b->bytes, cidr_address_bytes(a)) == 0;
}

bool cidr_is_link_local(const struct cidr *c)
{
    return c->family == AF_INET6 && c->bytes[0] == 0xfe && (c->bytes[1] & 0xc0) == 0x80;
}

bool cidr_contains(const struct cidr *subnet, const struct cidr *c)
{
    unsigned at = 0;

    while (at < subnet->prefix && bit(subnet, at) == bit(c, at)) {
        at++;
    }
    return subnet->family == c->family && at == subnet->prefix;
}

/* Returns true for the network or broadcast address of an IPv4 subnet. A subnet of two addresses
 * has neither (RFC 3021). */
static bool is_network_or_broadcast(const struct cidr *c)
{
    unsigned at = c->prefix;

    while (at < 32 && bit(c, at) == bit(c, 31)) {
        at++;
    }
    return c->prefix < 31 && at == 32;
}

bool cidr_is_usable_host_address(const struct cidr *c)
{
    if (c->family == AF_INET) {
        return c->bytes[0] != 0 && c->bytes[0] < 224 && !is_network_or_broadcast(c);
    }
    return c->bytes[0] != 0 && c->bytes[0] != 0xff;
}
