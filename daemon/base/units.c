#include "base/units.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <netinet/in.h>
#include <stdckdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/err.h"
#include "base/typed.h"

struct unit_factor {
    const char *names; /* separated by blanks, upper or lower case; the first one is printed */
    uint64_t factor;
};

static const struct unit_factor duration_units[] = {{"ms msec msecs millisecond milliseconds", 1},
                                                    {"s sec secs second seconds", 1000},
                                                    {"m min mins minute minutes", 60000},
                                                    {"h hr hrs hour hours", 3600000},
                                                    {"d day days", 86400000},
                                                    {"w week weeks", 604800000},
                                                    {NULL, 0}};
static const struct unit_factor size_units[] = {
    {" B byte bytes", 1},        {"K KB KiB Ki", 1ULL << 10}, {"M MB MiB Mi", 1ULL << 20},
    {"G GB GiB Gi", 1ULL << 30}, {"T TB TiB Ti", 1ULL << 40}, {NULL, 0}};

static int parse_digits(const char *text, uint64_t *value, const char **rest)
{
    char *end = NULL;

    if (!isdigit((unsigned char)text[0])) {
        return -RD_EINVALID;
    }
    errno = 0;
    unsigned long long v = strtoull(text, &end, 10);
    if (errno) {
        return -RD_EINVALID;
    }
    *value = v;
    *rest = end;
    return 0;
}

static const struct unit_factor *find_unit(const struct unit_factor *units, const char *name,
                                           size_t size)
{
    for (const struct unit_factor *u = units; u->names && size; u++) {
        const char *known = u->names;
        while (*known) {
            size_t known_size = strcspn(known, " ");
            if (known_size == size && strncasecmp(known, name, size) == 0) {
                return u;
            }
            known += known_size + (known[known_size] == ' ');
        }
    }
    return NULL;
}

/* Parses a number such as "1.5" into `whole` + `part` / `scale`, and moves *text past it. Returns 0
 * or -RD_EINVALID. */
static int parse_decimal(const char **text, uint64_t *whole, uint64_t *part, uint64_t *scale)
{
    enum { PLACES_MAX = 6 }; /* so that `part` times a terabyte fits */

    *part = 0;
    *scale = 1;
    if (parse_digits(*text, whole, text)) {
        return -RD_EINVALID;
    }
    if (**text != '.') {
        return 0;
    }
    const char *digits = *text + 1;
    if (parse_digits(digits, part, text) || *text - digits > PLACES_MAX) {
        return -RD_EINVALID;
    }
    for (; digits < *text; digits++) {
        *scale *= 10;
    }
    return 0;
}

/* Adds a part such as "1.5 h" to *sum, and moves *text behind it. Returns the unit, or NULL. */
static const struct unit_factor *
parse_and_add_quantity(const char **text, const struct unit_factor *units, uint64_t *sum)
{
    uint64_t whole, part, scale, value;

    if (parse_decimal(text, &whole, &part, &scale)) {
        return NULL;
    }
    const char *name = typed_skip_blanks(*text);
    size_t size = 0;
    while (isalpha((unsigned char)name[size])) {
        size++;
    }
    const struct unit_factor *u = find_unit(units, name, size);
    /* The last digit must matter: 0.5ms is not a whole number of milliseconds. */
    if (!u || u->factor < scale || ckd_mul(&value, whole, u->factor) ||
        ckd_add(&value, value, part * u->factor / scale) || ckd_add(sum, *sum, value)) {
        return NULL;
    }
    *text = typed_skip_blanks(name + size);
    return u;
}

/* Parses a sum of numbers with units, such as "1h 30m", where larger units come first. Returns 0 or
 * -RD_EINVALID. */
static int parse_with_unit(const char *text, const struct unit_factor *units, uint64_t *out)
{
    const struct unit_factor *before = NULL;
    uint64_t sum = 0;

    do {
        const struct unit_factor *u = parse_and_add_quantity(&text, units, &sum);
        if (!u || (before && u >= before)) {
            return -RD_EINVALID;
        }
        before = u;
    } while (*text);
    *out = sum;
    return 0;
}

int units_parse_duration(const char *text, uint64_t *ms)
{
    if (strcmp(text, "0") == 0) { /* the same in every unit */
        *ms = 0;
        return 0;
    }
    return parse_with_unit(text, duration_units, ms);
}

int units_parse_size(const char *text, uint64_t *bytes)
{
    return units_parse_number(text, 0, UINT64_MAX, bytes) == 0
               ? 0
               : parse_with_unit(text, size_units, bytes);
}

int units_parse_hex_id(const char *text, uint64_t *id)
{
    text += strncasecmp(text, "0x", 2) == 0 ? 2 : 0;
    *id = text[strspn(text, "0123456789abcdefABCDEF")] ? 0 : strtoull(text, NULL, 16);
    return *id > 0 && *id <= INT64_MAX ? 0 : -RD_EINVALID;
}

int units_parse_yes_no(const char *text, bool *yes)
{
    static const char *const words[][2] = {{"no", "yes"}, {"false", "true"}, {"off", "on"},
                                           {"0", "1"},    {"n", "y"},        {"f", "t"}};

    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++) {
        for (int value = 0; value < 2; value++) {
            if (strcasecmp(words[i][value], text) == 0) {
                *yes = value;
                return 0;
            }
        }
    }
    return -RD_EINVALID;
}

int units_parse_number(const char *text, uint64_t low, uint64_t high, uint64_t *value)
{
    uint64_t v;
    const char *rest;

    if (parse_digits(text, &v, &rest) || *rest || v < low || v > high) {
        return -RD_EINVALID;
    }
    *value = v;
    return 0;
}

static bool is_valid_host(const char *host, size_t size, bool bracketed)
{
    bool scope = false; /* after the '%' of [fe80::1%eth0] */

    if (size == 0 || size >= UNITS_HOST_SIZE) {
        return false;
    }
    for (size_t i = 0; i < size; i++) {
        unsigned char c = (unsigned char)host[i];
        bool of_address = isxdigit(c) || c == ':' || c == '.';
        bool of_name = isalnum(c) || c == '.' || c == '-' || c == '_';
        if (bracketed && !scope && c == '%' && i > 0 && i + 1 < size) {
            scope = true;
        } else if (bracketed && !scope ? !of_address : !of_name) {
            return false;
        }
    }
    return true;
}

int units_parse_host_port(const char *text, struct host_port *out)
{
    const char *host = text;
    const char *colon = strrchr(text, ':');
    uint64_t port;

    if (!colon || units_parse_number(colon + 1, 1, 65535, &port)) {
        return -RD_EINVALID;
    }
    size_t size = (size_t)(colon - text);
    bool bracketed = size >= 2 && text[0] == '[' && colon[-1] == ']';
    if (bracketed) {
        host++;
        size -= 2;
    }
    if (!is_valid_host(host, size, bracketed)) {
        return -RD_EINVALID;
    }
    memcpy(out->host, host, size);
    out->host[size] = 0;
    out->port = (uint16_t)port;
    return 0;
}

bool units_is_wildcard(const struct host_port *address)
{
    struct in_addr v4;
    struct in6_addr v6; /* zero can be written in many ways */

    return (inet_pton(AF_INET, address->host, &v4) == 1 && v4.s_addr == INADDR_ANY) ||
           (inet_pton(AF_INET6, address->host, &v6) == 1 && IN6_IS_ADDR_UNSPECIFIED(&v6));
}

/* Formats a value with the largest unit that divides it. */
static void format_with_unit(uint64_t value, const struct unit_factor *units, char *text,
                             size_t text_size)
{
    const struct unit_factor *best = units;

    for (const struct unit_factor *u = units + 1; u->names; u++) {
        if (value != 0 && value % u->factor == 0) {
            best = u;
        }
    }
    (void)snprintf(text, text_size, "%" PRIu64 "%.*s", value / best->factor,
                   (int)strcspn(best->names, " "), best->names);
}

void units_duration_text(uint64_t ms, char *text, size_t text_size)
{
    format_with_unit(ms, duration_units, text, text_size);
}

void units_size_text(uint64_t bytes, char *text, size_t text_size)
{
    format_with_unit(bytes, size_units, text, text_size);
}

bool units_same_address(const char *a, const char *b)
{
    struct host_port x, y;
    struct in6_addr x6, y6;

    if (units_parse_host_port(a, &x) || units_parse_host_port(b, &y) || x.port != y.port) {
        return false;
    }
    if (inet_pton(AF_INET6, x.host, &x6) == 1 && inet_pton(AF_INET6, y.host, &y6) == 1) {
        return memcmp(&x6, &y6, sizeof x6) == 0;
    }
    return strcasecmp(x.host, y.host) == 0;
}

bool units_names_address_or_host(const char *word, const char *address)
{
    const bool is_bare_ipv6 = word[0] != '[' && strchr(word, ':') != strrchr(word, ':');
    const char *port = strrchr(address, ':');
    char whole[UNITS_ADDRESS_SIZE];

    return units_same_address(word, address) ||
           (port &&
            (size_t)snprintf(whole, sizeof whole, is_bare_ipv6 ? "[%s]%s" : "%s%s", word, port) <
                sizeof whole &&
            units_same_address(whole, address));
}

bool units_is_loopback(const char *address)
{
    if (strncmp(address, "127.", strlen("127.")) == 0) { /* a host name can begin like that */
        return address[strspn(address, "0123456789.")] == ':';
    }
    return strncmp(address, "localhost:", strlen("localhost:")) == 0 ||
           strncmp(address, "[::1]:", strlen("[::1]:")) == 0;
}
