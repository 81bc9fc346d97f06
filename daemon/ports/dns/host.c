#include "ports/dns/internal.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/units.h"

#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define DIGITS "0123456789"

enum { TEXT_SIZE = 1024, LABEL_MAX = 63 };

enum host_value_form {
    FORM_OTHER,
    FORM_BARE_NAME, /* may be any word, and is the default value of `raftctl lock` */
    FORM_ADDRESS,   /* an IP address, or a host with a port or a scheme. The host may be empty */
};

/* Returns true if the text is a valid host name. Its last label must not be a number, as it is in a
 * version or a malformed IP address. */
static bool is_valid_host_name(const char *text)
{
    for (;;) {
        size_t size = strspn(text, LETTERS DIGITS "-_");

        if (size == 0 || size > LABEL_MAX || (text[size] && text[size] != '.')) {
            return false;
        }
        if (!text[size] || !text[size + 1]) {
            return strspn(text, DIGITS) < size;
        }
        text += size + 1;
    }
}

/* Stores `text` as the host, and returns false if it is neither an IP address nor a host name. */
static bool set_host(struct dns_host *host, const char *text)
{
    size_t size = strlen(text);

    host->ip_size = inet_pton(AF_INET, text, host->ip) == 1    ? 4
                    : inet_pton(AF_INET6, text, host->ip) == 1 ? 16
                                                               : 0;
    if (size > DNS_NAME_MAX || (!host->ip_size && !is_valid_host_name(text))) {
        return false;
    }
    (void)snprintf(host->text, sizeof host->text, "%.*s", (int)size - (text[size - 1] == '.'),
                   text);
    return true;
}

/* Truncates a URL in place and returns its HOST or HOST:PORT, or NULL if the text is not a URL.
 * `*port` gets the default port of http or https, or else 0. */
static char *host_part_of_url(char *text, uint16_t *port)
{
    char *start = text + strspn(text, LETTERS DIGITS "+-.:");

    if (start < text + 2 || strncmp(start - 1, "://", 3) != 0) {
        return NULL;
    }
    *port = strncasecmp(text, "http:", 5) == 0 ? 80 : strncasecmp(text, "https:", 6) == 0 ? 443 : 0;
    start += 2;
    start[strcspn(start, "/?#")] = 0;
    char *user_end = strrchr(start, '@');
    return user_end ? user_end + 1 : start;
}

/* Splits HOST[:PORT] in place, stores the port if there is one, and returns the host without the
 * brackets of IPv6. Returns NULL if the port is invalid. */
static char *split_host_and_port(char *text, uint16_t *port)
{
    char *end = strchr(text, text[0] == '[' ? ']' : ':');
    uint64_t number = *port;

    if (!end || (*end == ':' && strchr(end + 1, ':'))) {
        return text;
    }
    const char *rest = end + (*end == ']');
    if (*rest && (*rest != ':' || units_parse_number(rest + 1, 1, UINT16_MAX, &number))) {
        return NULL;
    }
    *port = (uint16_t)number;
    char *host = text + (*end == ']');
    *end = 0;
    return host;
}

static enum host_value_form parse_holder_value(struct cursor value, struct dns_host *out)
{
    char text[TEXT_SIZE] = "";
    struct dns_host host = {.port = 0};

    while (value.left &&
           (value.data[value.left - 1] == '\n' || value.data[value.left - 1] == '\r')) {
        value.left--;
    }
    if (value.left == 0 || value.left >= sizeof text || memchr(value.data, 0, value.left)) {
        return FORM_OTHER;
    }
    memcpy(text, value.data, value.left);
    char *url_host = host_part_of_url(text, &host.port);
    if (!url_host) {
        text[strcspn(text, "/")] = 0; /* a path, or the length of a network's prefix */
    }
    const char *name = split_host_and_port(url_host ? url_host : text, &host.port);
    if (!name || (name[0] ? !set_host(&host, name) : !host.port)) {
        return FORM_OTHER;
    }
    *out = host;
    return url_host || host.port || host.ip_size ? FORM_ADDRESS : FORM_BARE_NAME;
}

/* Returns true if the host in a holder's value only stands for the holder's own member: it is
 * empty, a wildcard address, or the member's host or name. */
static bool refers_to_own_member(const struct dns_host *host, const struct dns_host *member,
                                 const char *member_name)
{
    static const uint8_t wildcard[sizeof host->ip];

    if (host->ip_size) {
        return memcmp(host->ip, wildcard, host->ip_size) == 0;
    }
    return !host->text[0] || (member->text[0] && (strcasecmp(host->text, member->text) == 0 ||
                                                  strcasecmp(host->text, member_name) == 0));
}

struct dns_host dns_host_of_holder(const struct dns_holder *holder, bool is_leader)
{
    struct dns_host member = {.port = 0}, host = {.port = 0};
    enum host_value_form form = parse_holder_value(holder->lock_value, &host);

    (void)parse_holder_value(cursor_over(holder->member_address, strlen(holder->member_address)),
                             &member);
    if (form == FORM_ADDRESS && !refers_to_own_member(&host, &member, holder->member_name)) {
        return host;
    }
    if (form == FORM_BARE_NAME && !member.text[0] && strchr(host.text, '.')) {
        return host;
    }
    if (!member.ip_size && holder->member_ip[0]) { /* many resolvers do not follow a CNAME */
        (void)set_host(&member, holder->member_ip);
    }
    member.port = form == FORM_ADDRESS || !is_leader ? host.port : member.port;
    return member;
}
