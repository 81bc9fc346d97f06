#include "supervisor/address/address_option.h"

#include <stdio.h>
#include <string.h>

#define BLANKS " \t"

/* Copies an interface name or label to `name`. Returns false if the text is empty or too long, or
 * if `name` is already set. */
static bool copy_name(char name[IFNAMSIZ], const char *text, size_t size)
{
    if (name[0] || !size || size >= IFNAMSIZ) {
        return false;
    }
    memcpy(name, text, size);
    return true;
}

static bool read_address(const char *word, struct address_option *out)
{
    const char *percent = strchrnul(word, '%'), *rest = strchrnul(percent, '/');
    char plain[2 * INET6_ADDRSTRLEN];

    (void)snprintf(plain, sizeof plain, "%.*s%s", (int)(percent - word), word, rest);
    return cidr_parse(plain, &out->cidr) &&
           (!*percent || copy_name(out->interface, percent + 1, (size_t)(rest - percent - 1)));
}

static int read_dev_and_label(const char *text, char **rest, struct address_option *out,
                              struct ctl_error *e)
{
    for (const char *key; (key = strtok_r(NULL, BLANKS, rest));) {
        const char *name = strtok_r(NULL, BLANKS, rest);
        const bool is_label = strcmp(key, "label") == 0;

        if (!is_label && strcmp(key, "dev") != 0) {
            return ctl_fail(e, -RD_EINVALID,
                            "--address: '%s' has the word '%s'. Only dev and label can follow an "
                            "address",
                            text, key);
        }
        if (!name || !copy_name(is_label ? out->label : out->interface, name, strlen(name))) {
            return ctl_fail(e, -RD_EINVALID,
                            "--address: '%s' needs one name of at most %d characters for %s, as in "
                            "10.0.0.100/24 dev eth0 label eth0:1",
                            text, IFNAMSIZ - 1, key);
        }
    }
    return 0;
}

int address_option_parse(const char *text, struct address_option *out, struct ctl_error *e)
{
    char words[256], *rest;
    const bool fits = snprintf(words, sizeof words, "%s", text) < (int)sizeof words;
    const char *first = strtok_r(words, BLANKS, &rest);

    *out = (struct address_option){0};
    if (!fits || !first || !read_address(first, out)) {
        return ctl_fail(e, -RD_EINVALID,
                        "--address: '%s' is not an IP address, as in 10.0.0.100/24, fd00::100/64 "
                        "or 10.0.0.100/24%%eth0",
                        text);
    }
    if (read_dev_and_label(text, &rest, out, e)) {
        return e->code;
    }
    char *colon = strchr(out->interface, ':');
    if (colon && colon > out->interface &&
        copy_name(out->label, out->interface, strlen(out->interface))) {
        *colon = '\0';
    }
    if (out->label[0] && out->cidr.family == AF_INET6) {
        return ctl_fail(e, -RD_EINVALID,
                        "--address: '%s' has a label, but Linux has labels only for IPv4. Leave it "
                        "out",
                        text);
    }
    return 0;
}
