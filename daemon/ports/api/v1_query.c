#include "ports/api/v1_query.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/err.h"
#include "base/units.h"
#include "ports/http/server.h"

/* ---- Kinds of values ---- */

static int read_number(const char *text, void *field)
{
    return units_parse_number(text, 0, INT64_MAX, field);
}

static int parse_lease_id(const char *text, void *field)
{
    return units_parse_hex_id(text, field);
}

static int parse_wait_duration(const char *text, void *field)
{
    return units_parse_duration(text, field) || *(uint64_t *)field > STATE_TTL_MAX_S * 1000;
}

static int read_ttl(const char *text, void *field)
{
    return parse_wait_duration(text, field) || *(uint64_t *)field == 0;
}

static int read_flag(const char *text, void *field)
{
    return units_parse_yes_no(text[0] ? text : "yes", field);
}

#define BYTES HTTP_STRING, NULL, NULL
#define NUMBER HTTP_INTEGER, read_number, "a number"
#define LEASE HTTP_STRING, parse_lease_id, "the hexadecimal id of a lease"
#define FLAG HTTP_FLAG, read_flag, "yes or no"
#define AT(field) offsetof(struct v1_query, field)

/* clang-format off */
static const struct parameter {
    const char *name;
    enum http_parameter_type type;
    int (*parse)(const char *text, void *field); /* returns nonzero for bad text; NULL for a blob */
    const char *expected_format;
    size_t value_offset, is_set_offset; /* offsets of the value, and of a bool that is set with it (or 0) */
    const char *help;
} parameters[V1_PARAMETERS] = {
    [V1_KEY] = {"key", BYTES, AT(request.key), 0,
        "Only this key. Give it or `prefix`, but not both."},
    [V1_PREFIX] = {"prefix", BYTES, AT(request.key), AT(request.is_prefix_watch),
        "Only the keys that begin with this. If it is empty, all keys."},
    [V1_FROM] = {"from", BYTES, AT(request.start_key), 0,
        "The list begins at this key. For a further page, give the `next` of the last one."},
    [V1_LOCK] = {"lock", BYTES, AT(request.fence_lock_name), 0,
        "A condition: the holder of this lock has the fence in `fence`."},
    [V1_LIMIT] = {"limit", NUMBER, AT(request.limit), 0,
        "The list has at most this many keys. 0, the default, means no limit."},
    [V1_IF_REVISION] = {"if_revision", NUMBER, AT(request.if_revision), AT(request.has_if_revision),
        "A condition: the key has this mod_revision. 0 means that the key does not exist."},
    [V1_FENCE] = {"fence", NUMBER, AT(request.fence), AT(request.has_fence),
        "A condition: the holder of the lock has this fence. In a write without `lock`, it is the "
        "fence of raftd's own leader: the current term."},
    [V1_AFTER] = {"after", NUMBER, AT(request.start_after), AT(request.has_start_after),
        "The stream begins with the changes after this revision. The default is the current one."},
    [V1_REVISION] = {"revision", NUMBER, AT(request.start_after), 0,
        "The list shows the keys as they were at this revision. For a further page, give the "
        "`revision` of the first one. 0, the default, means the current revision."},
    [V1_LEASE] = {"lease", LEASE, AT(request.lease), 0,
        "The id of an existing lease, in hexadecimal. No request takes it together with `ttl`."},
    [V1_AFTER_LEASE] = {"after", LEASE, AT(request.start_after), 0,
        "The list of leases begins after this id. For a further page, give the `more_after` of the "
        "last one."},
    [V1_TTL] = {"ttl", HTTP_STRING, read_ttl,
        "a time above 0 with a unit, as in 30s, of at most 9000000000s", AT(request.ttl_ms), 0,
        "raftd makes a new lease with this TTL: a time with a unit, as in 30s."},
    [V1_WAIT] = {"wait", HTTP_STRING, parse_wait_duration, "a time with a unit, as in 30s", AT(options.lock_wait_ms), 0,
        "How long the request waits for the lock: a time with a unit, as in 30s. The default is 0s."},
    [V1_STALE] = {"stale", FLAG, AT(request.allow_stale_read), 0,
        "The node answers from its own state, also without a quorum. That state may be outdated."},
    [V1_KEYS_ONLY] = {"keys_only", FLAG, AT(request.keys_only), 0,
        "Each key has the `size` of its value instead of the value."},
    [V1_RAW] = {"raw", FLAG, AT(options.wants_raw_value), 0,
        "The answer is the value itself, as application/octet-stream. Errors are still JSON."},
    [V1_WATCH] = {"watch", FLAG, AT(is_watch), 0,
        "The answer is a stream: the state of the lock now, and after each change."},
    [V1_FORCE] = {"force", FLAG, AT(request.force), 0,
        "The request may remove the holder of a lock, because that holder is known to have stopped."},
};
/* clang-format on */

struct http_parameter v1_query_parameter_doc(enum v1_parameter parameter)
{
    const struct parameter *p = &parameters[parameter];

    return (struct http_parameter){.name = p->name, .type = p->type, .help = p->help};
}

/* ---- One parameter ---- */

int v1_query_refuse(struct v1_query *out, int code, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    (void)vsnprintf(out->error_text, sizeof out->error_text, format, args);
    va_end(args);
    return code;
}

int v1_query_set_parameter(enum v1_parameter parameter, struct buf *text, struct v1_query *out)
{
    const struct parameter *p = &parameters[parameter];
    void *field = (char *)out + p->value_offset;

    if (text->size > STATE_KEY_MAX) {
        return v1_query_refuse(out, -RD_ETOO_LARGE, ADMIN_TOO_LARGE, p->name, (unsigned)text->size,
                               STATE_KEY_MAX);
    }
    if (!p->parse) {
        *(struct blob **)field = blob_copy(text->data, text->size);
    } else if (strlen(buf_str(text)) != text->size || p->parse(buf_str(text), field)) {
        return v1_query_refuse(out, -RD_EINVALID, "%s: '%.40s' is not %s", p->name, buf_str(text),
                               p->expected_format);
    }
    if (p->is_set_offset) {
        *(bool *)((char *)out + p->is_set_offset) = true;
    }
    return 0;
}

/* ---- The query ---- */

static int refuse_unknown_parameter(const char *name, unsigned allowed, struct v1_query *out)
{
    struct buf names = BUF_INIT;

    for (enum v1_parameter p = 0; p < V1_PARAMETERS; p++) {
        if (allowed & 1U << p) {
            buf_printf(&names, "%s%s", names.size ? ", " : "", parameters[p].name);
        }
    }
    int code =
        v1_query_refuse(out, -RD_EINVALID, "there is no parameter '%.40s'; this request takes %s",
                        name, allowed ? buf_str(&names) : "none");
    buf_done(&names);
    return code;
}

static int parse_named_parameter(const char *name, struct buf *value, unsigned allowed,
                                 unsigned *seen, struct v1_query *out)
{
    static const enum v1_parameter rivals[][2] = {{V1_KEY, V1_PREFIX}, {V1_TTL, V1_LEASE}};
    enum v1_parameter p = 0;

    while (p < V1_PARAMETERS && !(allowed & 1U << p && strcmp(parameters[p].name, name) == 0)) {
        p++;
    }
    if (p == V1_PARAMETERS) {
        return refuse_unknown_parameter(name, allowed, out);
    }
    if (*seen & 1U << p) {
        return v1_query_refuse(out, -RD_EINVALID, "%s is given twice", name);
    }
    *seen |= 1U << p;
    for (size_t i = 0; i < sizeof rivals / sizeof *rivals; i++) {
        if (*seen & 1U << rivals[i][0] && *seen & 1U << rivals[i][1]) {
            return v1_query_refuse(out, -RD_EINVALID, "give %s or %s, but not both",
                                   parameters[rivals[i][0]].name, parameters[rivals[i][1]].name);
        }
    }
    return v1_query_set_parameter(p, value, out);
}

int v1_query_read(const char *query, unsigned allowed, struct v1_query *out)
{
    struct buf name = BUF_INIT, value = BUF_INIT;
    unsigned seen = 0;
    int code = 0;

    while (code == 0 && http_query_next(&query, &name, &value)) {
        code = parse_named_parameter(buf_str(&name), &value, allowed, &seen, out);
    }
    buf_done(&name);
    buf_done(&value);
    return code;
}

/* ---- A body ---- */

static bool is_body_field_name_at(const char *body, const char *at, size_t size)
{
    static const char of_part[] = "name=\""; /* in a multipart form */
    size_t before = sizeof of_part - 1;
    const char *after = at + size;

    if ((size_t)(at - body) >= before && memcmp(at - before, of_part, before) == 0) {
        return *after == '"';
    }
    after += strspn(after, "\"' \t\r\n");
    return (at == body || strchr("?&{,\"'\n", at[-1])) && (*after == '=' || *after == ':');
}

/* Returns true if the JSON value at `at`, without its quotes, is exactly `text`. */
static bool json_value_equals(const char *at, const char *text)
{
    const bool is_quoted = *at == '"';
    const size_t size = strcspn(at + is_quoted, is_quoted ? "\"\\" : ",} \t\r\n");

    at += is_quoted;
    return size == strlen(text) && memcmp(at, text, size) == 0 && (!is_quoted || at[size] == '"');
}

/* Returns true if the body's field at `at` is null, or has the same value as that parameter in the
 * query. */
static bool is_redundant_body_field(const char *at, const char *name, const char *query)
{
    struct buf key = BUF_INIT, asked = BUF_INIT, value = BUF_INIT;
    const char *after = at + strlen(name);
    bool is_asked = false, is_same = false;

    while (!is_asked && http_query_next(&query, &key, &asked)) {
        is_asked = strcmp(buf_str(&key), name) == 0;
    }
    if (*after == '=') {
        is_same = is_asked && http_query_next(&at, &key, &value) && value.size == asked.size &&
                  memcmp(buf_str(&value), buf_str(&asked), value.size) == 0;
    } else if (*after == '"' && after[1 + strspn(after + 1, " \t\r\n")] == ':') {
        after = strchr(after, ':') + 1;
        after += strspn(after, " \t\r\n");
        is_same = *after != '"' && json_value_equals(after, "null");
        is_same = is_same || (is_asked && json_value_equals(after, buf_str(&asked)));
    }
    buf_done(&key);
    buf_done(&asked);
    buf_done(&value);
    return is_same;
}

const char *v1_query_find_body_param(const char *body, const char *query, unsigned allowed)
{
    for (enum v1_parameter p = 0; p < V1_PARAMETERS; p++) {
        const char *name = parameters[p].name;

        for (const char *at = body; allowed & 1U << p && (at = strstr(at, name)) != NULL; at++) {
            if (is_body_field_name_at(body, at, strlen(name)) &&
                !is_redundant_body_field(at, name, query)) {
                return name;
            }
        }
    }
    return NULL;
}
