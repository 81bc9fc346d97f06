#include "ports/api/exchange.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/err.h"
#include "base/mem.h"
#include "base/units.h"

#define CONDITIONS "only PUT and DELETE of /v1/keys/KEY take conditions: If-Match and If-None-Match"
#define SEPARATORS ", \t"

static bool header_has_name(const struct http_field *h, const char *name)
{
    return (h->name[0] | ' ') == (name[0] | ' ') && strcasecmp(h->name, name) == 0;
}

/* ---- Conditions ---- */

/* Returns the revision in an ETag, or 0 if no key can have this tag. The ETag of a key is its
 * mod_revision in quotes, which a shell may have removed. */
static uint64_t parse_etag_revision(const char *tag, size_t size)
{
    const size_t quote = size > 1 && tag[0] == '"' && tag[size - 1] == '"';
    char digits[24];
    uint64_t revision;

    if (size >= sizeof digits) {
        return 0;
    }
    (void)snprintf(digits, sizeof digits, "%.*s", (int)(size - 2 * quote), tag + quote);
    return units_parse_number(digits, 1, INT64_MAX, &revision) ? 0 : revision;
}

/* Parses a list of ETags and adds them to `tags`, because several headers of one name form one
 * list. Returns NULL, or advice if there are too many. A weak tag counts only for If-None-Match
 * (RFC 9110, 13.1). Some clients put the * into quotes. */
static const char *parse_etags(const char *list, bool takes_weak, struct admin_etags *tags)
{
    tags->is_header_present = true;
    while (*(list += strspn(list, SEPARATORS))) {
        list += takes_weak && strncmp(list, "W/", 2) == 0 ? 2 : 0;
        const char *quote = list + strcspn(list, "\"" SEPARATORS);
        const char *end = *quote == '"' ? strchr(quote + 1, '"') : NULL;
        const size_t size = end ? (size_t)(end + 1 - list) : strcspn(list, SEPARATORS);
        const uint64_t revision = parse_etag_revision(list, size);

        if (revision && tags->count == ADMIN_ETAGS_MAX) {
            return "list at most 8 revisions";
        }
        if (revision) {
            tags->revisions[tags->count++] = revision;
        }
        tags->matches_any |= (size == 1 && *list == '*') || strncmp(list, "\"*\"", 3) == 0;
        list += size;
    }
    return NULL;
}

static struct admin_http_preconditions *get_or_create_conditions(struct admin_request *r)
{
    r->http_preconditions =
        r->http_preconditions ? r->http_preconditions : mem_zalloc(sizeof *r->http_preconditions);
    return r->http_preconditions;
}

/* ---- The body and the method ---- */

/* Returns true if a Content-Encoding header names a known coding, such as gzip. Other words are
 * ignored, because some clients name a character set there, which leaves the body as it is. */
static bool has_known_content_encoding(const char *list)
{
    static const char *const codings[] = {
        "aes128gcm", "aws-chunked", "base64", "br",  "bzip2",        "compress", "dcb", "dcz",
        "deflate",   "exi",         "gzip",   "lz4", "pack200-gzip", "snappy",   "xz",  "zstd"};

    while (*(list += strspn(list, SEPARATORS ";"))) {
        list += strncasecmp(list, "x-", 2) == 0 ? 2 : 0;
        const size_t size = strcspn(list, SEPARATORS ";");

        for (size_t i = 0; i < sizeof codings / sizeof *codings; i++) {
            if (size == strlen(codings[i]) && strncasecmp(list, codings[i], size) == 0) {
                return true;
            }
        }
        list += size;
    }
    return false;
}

static bool range_covers_whole_body(const char *range, size_t size)
{
    char whole[64];

    (void)snprintf(whole, sizeof whole, "bytes 0-%zu/%zu", size - 1, size);
    return strcasecmp(range, size ? whole : "bytes */0") == 0;
}

static bool overrides_method(const struct http_field *h, enum http_method method)
{
    return (header_has_name(h, "X-HTTP-Method-Override") || header_has_name(h, "X-HTTP-Method") ||
            header_has_name(h, "X-Method-Override")) &&
           strcasecmp(h->value, http_verbs[method]) != 0;
}

/* ---- A request ---- */

/* Checks one header of a write, and adds its conditions to `conditional`. Returns NULL, or the
 * advice for the client if the header is refused. */
static const char *check_header(struct http_request *r, const struct http_field *h,
                                struct admin_request *conditional)
{
    const size_t size = http_body(r)->size;

    if (header_has_name(h, "If-Match")) {
        return conditional
                   ? parse_etags(h->value, false, &get_or_create_conditions(conditional)->if_match)
                   : CONDITIONS;
    }
    if (!h->value[0]) {
        return NULL;
    }
    if (header_has_name(h, "If-None-Match") && conditional) {
        return parse_etags(h->value, true, &get_or_create_conditions(conditional)->if_none_match);
    }
    if (header_has_name(h, "If") ||
        (header_has_name(h, "If-None-Match") && strchr(h->value, '*'))) {
        return CONDITIONS;
    }
    if (header_has_name(h, "Content-Encoding") && size > 0 &&
        has_known_content_encoding(h->value)) {
        return "send the body without compression";
    }
    if (header_has_name(h, "Content-Range") && http_method(r) == HTTP_PUT &&
        !range_covers_whole_body(h->value, size)) {
        return "send the whole value";
    }
    return overrides_method(h, http_method(r)) ? "use that method itself" : NULL;
}

int headers_check_write_request(struct http_request *r, struct admin_request *conditional,
                                struct buf *why)
{
    const enum http_method method = http_method(r);
    struct http_field h = {0};

    if (method != HTTP_POST && method != HTTP_PUT && method != HTTP_DELETE) {
        return 0;
    }
    while (http_header_next(r, &h)) {
        const char *advice = check_header(r, &h, conditional);

        if (advice) {
            return buf_fail(why, -RD_EINVALID, "raftd cannot honour the header '%.30s: %.30s': %s",
                            h.name, h.value, advice);
        }
    }
    return 0;
}
