/* value.c - converts the text of an option to its field, and back. */
#include <arpa/inet.h>
#include <ctype.h>
#include <inttypes.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>

#include "base/err.h"
#include "base/human.h"
#include "base/password.h"
#include "base/shell.h"
#include "base/utf8.h"
#include "config/options.h"

static void *mutable_option_field(const struct config_option *o, struct config *c)
{
    return (char *)c + o->offset;
}

static const void *const_option_field(const struct config_option *o, const struct config *c)
{
    return (const char *)c + o->offset;
}

void config_address_text(const struct host_port *address, char text[UNITS_ADDRESS_SIZE])
{
    struct in6_addr v6;
    char host[UNITS_HOST_SIZE];

    memcpy(host, address->host, sizeof host);
    for (char *p = host; *p; p++) {
        *p = (char)tolower((unsigned char)*p);
    }
    if (inet_pton(AF_INET6, host, &v6) == 1) {
        (void)inet_ntop(AF_INET6, &v6, host, sizeof host);
    }
    (void)snprintf(text, UNITS_ADDRESS_SIZE, strchr(host, ':') ? "[%s]:%u" : "%s:%u", host,
                   address->port);
}

/* Returns false if the host resembles a numeric address but is not a valid one. Names pass, and are
 * resolved later. */
static bool is_plausible_host(const char *host)
{
    char bare[UNITS_HOST_SIZE];
    unsigned char ip[sizeof(struct in6_addr)];

    (void)snprintf(bare, sizeof bare, "%s", host);
    if (strchr(bare, ':')) {
        bare[strcspn(bare, "%")] = 0; /* fe80::1%eth0 */
        return inet_pton(AF_INET6, bare, ip) == 1;
    }
    return bare[strspn(bare, "0123456789.")] != 0 || inet_pton(AF_INET, bare, ip) == 1;
}

static int parse_address(const char *value, struct host_port *out, struct buf *why)
{
    struct host_port address;

    if (units_parse_host_port(value, &address) || !is_plausible_host(address.host)) {
        return buf_fail(
            why, -RD_EINVALID,
            "\"%.300s\" is not an address; write HOST:PORT with a port of 1..65535, such as "
            "10.0.0.1:7400, n1.example.org:7400 or [::1]:7400",
            value);
    }
    *out = address;
    return 0;
}

/* Parses an address that other nodes dial into its canonical text. Returns 0, or -RD_EINVALID with
 * a reason, also for a wildcard. */
static int parse_dialable_address(const char *value, char text[UNITS_ADDRESS_SIZE], struct buf *why)
{
    struct host_port address;

    if (parse_address(value, &address, why)) {
        return -RD_EINVALID;
    }
    if (units_is_wildcard(&address)) {
        return buf_fail(
            why, -RD_EINVALID,
            "\"%.300s\" is a wildcard, which other nodes cannot dial; write the address at "
            "which the other members reach the node",
            value);
    }
    config_address_text(&address, text);
    return 0;
}

static int set_advertise(const char *value, struct config *c, struct buf *why)
{
    char text[UNITS_ADDRESS_SIZE] = "";

    if (*value && parse_dialable_address(value, text, why)) {
        return -RD_EINVALID;
    }
    memcpy(c->advertise, text, sizeof text);
    return 0;
}

static int add_founding_member(const char *value, struct config *c, struct buf *why)
{
    const char *at = strchr(value, '@');
    char number[16] = "";
    uint64_t id;

    if (*value == 0) {
        c->members_count = 0;
        return 0;
    }
    if (at && (size_t)(at - value) < sizeof number) {
        memcpy(number, value, (size_t)(at - value));
    }
    if (!at || units_parse_number(number, 1, UINT32_MAX, &id)) {
        return buf_fail(
            why, -RD_EINVALID,
            "\"%.300s\" is not a member; write ID@HOST:PORT with an id of 1..4294967295, such "
            "as 1@10.0.0.1:7400",
            value);
    }
    if (c->members_count == CONFIG_FOUNDERS_MAX) {
        return buf_fail(
            why, -RD_EINVALID,
            "more than %d members; found the cluster with at most that many and add the "
            "others with `raftctl add-server`",
            CONFIG_FOUNDERS_MAX);
    }
    char text[UNITS_ADDRESS_SIZE] = "";
    if (parse_dialable_address(at + 1, text, why)) {
        return -RD_EINVALID;
    }
    c->members[c->members_count].id = (uint32_t)id;
    memcpy(c->members[c->members_count].address, text, sizeof text);
    c->members_count++;
    return 0;
}

/* Checks an address of the form "unix:/path", and copies it to `text`. Returns 0, or -RD_EINVALID
 * with a reason. */
static int parse_unix(const char *value, char text[UNITS_ADDRESS_SIZE], struct buf *why)
{
    const char *path = value + strlen("unix:");

    if (*path != '/' || strlen(path) >= sizeof((struct config *)0)->admin_socket) {
        return buf_fail(
            why, -RD_EINVALID,
            "\"%.300s\" is no Unix socket; write unix: and an absolute path of at most 107 "
            "bytes, such as unix:/run/raftd/http.sock",
            value);
    }
    (void)snprintf(text, UNITS_ADDRESS_SIZE, "%s", value);
    return 0;
}

static int parse_listen(const char *value, char text[UNITS_ADDRESS_SIZE], struct buf *why)
{
    struct host_port address;

    if (parse_address(value, &address, why)) {
        return -RD_EINVALID;
    }
    config_address_text(&address, text);
    return 0;
}

/* Returns the path of a control group without the mount point, or the "0::" of
 * /proc/self/cgroup. */
static const char *strip_cgroup_mount_prefix(const char *value)
{
    static const char *const starts[] = {"/sys/fs/cgroup/unified", "/sys/fs/cgroup", "0::"};

    for (size_t i = 0; i < sizeof starts / sizeof *starts; i++) {
        size_t size = strlen(starts[i]);

        if (strncmp(value, starts[i], size) == 0 && (value[size] == '/' || !value[size])) {
            return value + size;
        }
    }
    return value;
}

/* Checks the path of a control group, and writes it as systemd does:
 * "/system.slice/lavinmq.service". Returns 0, or -RD_EINVALID with a reason. */
static int parse_cgroup(const char *value, char text[UNITS_ADDRESS_SIZE], struct buf *why)
{
    const char *path = strip_cgroup_mount_prefix(value);
    struct buf whole = BUF_INIT;

    if (!strchr(value, '/') && (strstr(value, ".service") || strstr(value, ".scope"))) {
        return buf_fail(
            why, -RD_EINVALID,
            "\"%.100s\" is a unit, not its control group; write what `systemctl show -P "
            "ControlGroup %s` prints, such as /system.slice/%.100s",
            value, shell_quote_operand(value).text, value);
    }
    if (strcasestr(value, "patroni")) {
        return buf_fail(why, -RD_EINVALID,
                        "\"%.300s\" is a group of Patroni. PostgreSQL keeps running when Patroni "
                        "has ended, so an early end of its lease could give two primaries; remove "
                        "this group",
                        value);
    }
    buf_printf(&whole, "/%s", path + (path[0] == '/'));
    buf_put_str(&whole, whole.data[whole.size - 1] == '/' ? "" : "/");
    const char *p = buf_str(&whole);
    bool is_valid = whole.size > 1 && whole.size <= UNITS_ADDRESS_SIZE && !strstr(p, "//") &&
                    !strstr(p, "/./") && !strstr(p, "/../") && !strpbrk(p, ",*");
    if (is_valid) {
        (void)snprintf(text, whole.size, "%s", p);
    } else {
        buf_printf(why,
                   "\"%.300s\" is not one control group below the root; write a path of at most %d "
                   "bytes without .. and *, such as system.slice/lavinmq.service",
                   value, UNITS_ADDRESS_SIZE - 1);
    }
    buf_done(&whole);
    return is_valid ? 0 : -RD_EINVALID;
}

static int add_list_item(const struct config_option *o, const char *value, struct config *c,
                         struct buf *why)
{
    struct config_list *list = mutable_option_field(o, c);
    bool is_group = o->kind == OPTION_CGROUP;
    bool is_unix = o->kind == OPTION_HTTP && strncmp(value, "unix:", strlen("unix:")) == 0;
    char text[UNITS_ADDRESS_SIZE] = "";

    if (*value == 0) {
        list->count = 0;
        return 0;
    }
    int code;
    if (is_group) {
        code = parse_cgroup(value, text, why);
    } else if (is_unix) {
        code = parse_unix(value, text, why);
    } else {
        code = parse_listen(value, text, why);
    }
    if (code) {
        return -RD_EINVALID;
    }
    for (uint32_t i = 0; i < list->count; i++) {
        if (strcmp(list->items[i], text) == 0) {
            return buf_fail(why, -RD_EINVALID, "%s is listed twice; delete one", text);
        }
    }
    if (list->count == CONFIG_LIST_MAX) {
        return buf_fail(why, -RD_EINVALID, "more than %d %s", CONFIG_LIST_MAX,
                        is_group ? "groups; delete some"
                                 : "addresses; delete some, or listen on 0.0.0.0 or [::]");
    }
    memcpy(list->items[list->count++], text, sizeof text);
    return 0;
}

static int add_name(const struct config_option *o, struct application_list *list, const char *name,
                    int size, struct buf *why)
{
    if (o->kind == OPTION_WORDS && (size == 0 || size >= APPLICATION_NAME_SIZE)) {
        return buf_fail(why, -RD_EINVALID, "a name has %d bytes; write one of 1 to %d", size,
                        APPLICATION_NAME_SIZE - 1);
    }
    if (o->kind == OPTION_NAMES && !application_name_is_valid(name, (size_t)size)) {
        return buf_fail(why, -RD_EINVALID, "\"%.*s\" is not a name; " APPLICATION_NAME_RULE, size,
                        name);
    }
    if (list->count == APPLICATION_NAMES_MAX) {
        return buf_fail(why, -RD_EINVALID, "more than %d names; delete some",
                        APPLICATION_NAMES_MAX);
    }
    const char *added = memcpy(list->names[list->count], name, (size_t)size);
    if (strcasecmp(added, "none") == 0) {
        return buf_fail(why, -RD_EINVALID, "none is in a list; write either none or names");
    }
    for (uint32_t i = 0; i < list->count; i++) {
        if (strcmp(list->names[i], added) == 0) {
            return buf_fail(why, -RD_EINVALID, "%s is listed twice; delete one", added);
        }
    }
    list->count++;
    return 0;
}

/* Parses a list of names, separated by commas or blanks, into the option's field. Returns 0, or
 * -RD_EINVALID with a reason. */
static int set_names(const struct config_option *o, const char *value, struct config *c,
                     struct buf *why)
{
    struct application_list list = {.is_configured = *value != 0};

    for (const char *p = strcasecmp(value, "none") == 0 ? "" : value; *p; p += strspn(p, ", ")) {
        const size_t size = strcspn(p, ", ");

        if (add_name(o, &list, p, (int)size, why)) {
            return -RD_EINVALID;
        }
        p += size;
    }
    memcpy((char *)c + o->offset, &list, sizeof list);
    return 0;
}

static void print_names(const struct application_list *list, struct buf *out)
{
    buf_put_str(out, list->is_configured && !list->count ? "none" : "");
    for (uint32_t i = 0; i < list->count; i++) {
        buf_printf(out, "%s%s", i ? ", " : "", list->names[i]);
    }
}

static int set_text(const struct config_option *o, const char *value, struct config *c,
                    struct buf *why)
{
    size_t size = strlen(value);

    if (size >= o->size) {
        return buf_fail(why, -RD_EINVALID, "is %zu bytes long; shorten it to at most %zu", size,
                        o->size - 1);
    }
    memset(mutable_option_field(o, c), 0, o->size);
    memcpy(mutable_option_field(o, c), value, size);
    return 0;
}

/* Writes a number the way users write it for this kind of option. */
static struct human_text number_text(enum config_option_kind kind, uint64_t value)
{
    struct human_text out = {""};

    if (kind == OPTION_DURATION) {
        units_duration_text(value, out.text, sizeof out.text);
    } else if (kind == OPTION_SIZE) {
        units_size_text(value, out.text, sizeof out.text);
    } else {
        (void)snprintf(out.text, sizeof out.text, "%" PRIu64, value);
    }
    return out;
}

static int set_number(const struct config_option *o, const char *value, struct config *c,
                      struct buf *why)
{
    static const char *const expected[] = {
        [OPTION_ID] = "number; write decimal digits",
        [OPTION_COUNT] = "number; write decimal digits",
        [OPTION_DURATION] = "duration; write a number and ms, s, m or h, such as 500ms",
        [OPTION_SIZE] = "size; write bytes, or a number and K, M, G or T, such as 64M"};
    uint64_t number = 0;

    if (*value == 0) { /* OPTION_EMPTY_OK: 0 means that it is not set */
        memcpy(mutable_option_field(o, c), &number, sizeof number);
        return 0;
    }
    const int code = o->kind == OPTION_DURATION ? units_parse_duration(value, &number)
                     : o->kind == OPTION_SIZE   ? units_parse_size(value, &number)
                                                : units_parse_number(value, 0, UINT64_MAX, &number);

    if (code) {
        return buf_fail(why, -RD_EINVALID, "\"%.300s\" is not a %s", value, expected[o->kind]);
    }
    if (number < o->min_value || number > o->max_value) {
        return buf_fail(why, -RD_EINVALID, "%s is out of range; write a value from %s to %s", value,
                        number_text(o->kind, o->min_value).text,
                        number_text(o->kind, o->max_value).text);
    }
    if (o->kind == OPTION_ID) {
        uint32_t id = (uint32_t)number;
        memcpy(mutable_option_field(o, c), &id, sizeof id);
    } else {
        memcpy(mutable_option_field(o, c), &number, sizeof number);
    }
    return 0;
}

static int set_admin_socket_mode(const char *value, struct config *c, struct buf *why)
{
    size_t digits = strspn(value, "01234567");
    uint32_t mode = (uint32_t)strtoul(value, NULL, 8);

    if (digits < 3 || digits > 4 || value[digits] || mode > 0777) {
        return buf_fail(
            why, -RD_EINVALID,
            "\"%.300s\" is not a mode; write octal permissions from 0200 to 0777, such as 0660",
            value);
    }
    if (!(mode & S_IWUSR)) {
        return buf_fail(why, -RD_EINVALID,
                        "\"%s\" does not let raftd's own user connect to the socket; write octal "
                        "permissions such as 0660, and in YAML put them in quotes",
                        value);
    }
    c->admin_socket_mode = mode;
    return 0;
}

static int set_log_format(const char *value, struct config *c, struct buf *why)
{
    bool json = strcasecmp(value, "json") == 0;

    if (!json && strcasecmp(value, "text") != 0) {
        return buf_fail(why, -RD_EINVALID, "\"%.300s\" is not a format; write text or json", value);
    }
    c->log_format = json ? LOG_FORMAT_JSON : LOG_FORMAT_TEXT;
    return 0;
}

/* Refuses characters that would not survive --dump-config and reading it again. */
static int check_printable_utf8(const char *value, struct buf *why)
{
    if (!utf8_is_valid(value, strlen(value))) {
        return buf_fail(why, -RD_EINVALID, "is not UTF-8; write it in that encoding");
    }
    for (const char *p = value; *p; p++) {
        if ((unsigned char)*p < 0x20 || *p == 0x7f) {
            return buf_fail(why, -RD_EINVALID, "holds the control character 0x%02x; remove it",
                            (unsigned)(unsigned char)*p);
        }
    }
    return 0;
}

int option_set(const struct config_option *o, const char *value, struct config *c, struct buf *why)
{
    if (*value == 0 && !(o->flags & OPTION_EMPTY_OK)) {
        buf_put_str(why, "has no value; write one");
        if (*o->default_text) {
            buf_printf(why, ", or delete the line for the default %s", o->default_text);
        }
        return -RD_EINVALID;
    }
    if (check_printable_utf8(value, why)) {
        return -RD_EINVALID;
    }
    switch (o->kind) {
    case OPTION_ID:
    case OPTION_COUNT:
    case OPTION_DURATION:
    case OPTION_SIZE:
        return set_number(o, value, c, why);
    case OPTION_MODE:
        return set_admin_socket_mode(value, c, why);
    case OPTION_TEXT:
        return o->flags & OPTION_SECRET && password_is_in(value)
                   ? buf_fail(why, -RD_EINVALID, PASSWORD_REFUSAL)
                   : set_text(o, value, c, why);
    case OPTION_LISTEN:
        return parse_address(value, &c->listen, why);
    case OPTION_ADVERTISE:
        return set_advertise(value, c, why);
    case OPTION_MEMBER:
        return add_founding_member(value, c, why);
    case OPTION_HTTP:
    case OPTION_DNS:
    case OPTION_CGROUP:
        return add_list_item(o, value, c, why);
    case OPTION_NAMES:
    case OPTION_WORDS:
        return set_names(o, value, c, why);
    case OPTION_LEVEL:
        return log_level_by_name(value, &c->log_level)
                   ? 0
                   : buf_fail(
                         why, -RD_EINVALID,
                         "\"%.300s\" is not a level; write error, warning, notice, info or debug",
                         value);
    case OPTION_FORMAT:
        return set_log_format(value, c, why);
    case OPTION_YES_NO:
        break;
    }
    return units_parse_yes_no(value, mutable_option_field(o, c))
               ? buf_fail(why, -RD_EINVALID, "\"%.300s\" is neither; write yes or no", value)
               : 0;
}

uint32_t option_value_count(const struct config_option *o, const struct config *c)
{
    if (o->kind == OPTION_MEMBER) {
        return c->members_count;
    }
    return o->flags & OPTION_REPEATABLE
               ? ((const struct config_list *)const_option_field(o, c))->count
               : 1;
}

void option_print(const struct config_option *o, const struct config *c, uint32_t nth,
                  struct buf *out)
{
    char address[UNITS_ADDRESS_SIZE];

    switch (o->kind) {
    case OPTION_ID:
        buf_printf(out, "%" PRIu32, c->node_id);
        break;
    case OPTION_COUNT:
    case OPTION_DURATION:
    case OPTION_SIZE:
        if (*(const uint64_t *)const_option_field(o, c) || !(o->flags & OPTION_EMPTY_OK)) {
            buf_put_str(out,
                        number_text(o->kind, *(const uint64_t *)const_option_field(o, c)).text);
        }
        break;
    case OPTION_MODE:
        buf_printf(out, "%04o", (unsigned)c->admin_socket_mode);
        break;
    case OPTION_TEXT:
    case OPTION_ADVERTISE:
        buf_put_str(out, const_option_field(o, c));
        break;
    case OPTION_LISTEN:
        config_address_text(&c->listen, address);
        buf_put_str(out, address);
        break;
    case OPTION_MEMBER:
        buf_printf(out, "%" PRIu32 "@%s", c->members[nth].id, c->members[nth].address);
        break;
    case OPTION_HTTP:
    case OPTION_DNS:
    case OPTION_CGROUP:
        buf_put_str(out, ((const struct config_list *)const_option_field(o, c))->items[nth]);
        break;
    case OPTION_NAMES:
    case OPTION_WORDS:
        print_names((const void *)((const char *)c + o->offset), out);
        break;
    case OPTION_LEVEL:
        buf_put_str(out, log_level_name(c->log_level));
        break;
    case OPTION_FORMAT:
        buf_put_str(out, c->log_format == LOG_FORMAT_JSON ? "json" : "text");
        break;
    case OPTION_YES_NO:
        buf_put_str(out, *(const bool *)const_option_field(o, c) ? "yes" : "no");
        break;
    }
}
