#include "client/member_id.h"

#include <arpa/inet.h>
#include <string.h>

#include "base/units.h"

int parse_member_id_argument(const char *what, const char *text, uint32_t *id, struct ctl_error *e)
{
    uint64_t number;

    if (units_parse_number(text, 1, UINT32_MAX, &number)) {
        return ctl_fail(e, -RD_EUSAGE, "%s: '%s' is not the id of a node, 1 to 4294967295", what,
                        text);
    }
    *id = (uint32_t)number;
    return 0;
}

/* Returns true if the text is a number, including one that is not a valid id, such as -1 or 1.5. */
static bool is_number(const char *text)
{
    static const char digits[] = "0123456789";

    text += text[0] == '-' || text[0] == '+';
    text += strspn(text, digits);
    text += text[0] == '.';
    return text[strspn(text, digits)] == 0;
}

/* Returns true if the text is an IP address or HOST:PORT. inet_aton() is used because it also
 * accepts the short forms that a resolver accepts, such as 10.1. */
static bool is_address(const char *text)
{
    struct host_port with_port;
    struct in6_addr six;
    struct in_addr four;

    return (inet_aton(text, &four) && !strchr(text, ' ')) || inet_pton(AF_INET6, text, &six) == 1 ||
           text[0] == '[' || units_parse_host_port(text, &with_port) == 0;
}

const char *member_name_ambiguity(const char *name)
{
    if (is_number(name)) {
        return "an id";
    }
    return is_address(name) ? "an address" : name[0] == '-' ? "an option" : NULL;
}

int parse_member_id_or_name(const char *what, const char *text, uint32_t *id,
                            struct admin_request *req, struct ctl_error *e)
{
    if (!is_number(text) && strlen(text) < sizeof req->text_argument) {
        memcpy(req->text_argument, text, strlen(text) + 1);
        return 0;
    }
    return parse_member_id_argument(what, text, id, e);
}
