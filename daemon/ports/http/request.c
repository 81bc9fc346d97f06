/* Allocates and frees requests, and gives access to their parts. */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/mem.h"
#include "net/listener.h"
#include "ports/http/internal.h"

enum { KEPT_MAX = 4 << 10 }; /* bytes in the buffers of a spare request */

struct http_request *request_new(struct http_conn *c)
{
    struct http_server *h = c->http;
    struct http_request *r = h->spare_requests_count ? h->spare_requests[--h->spare_requests_count]
                                                     : mem_zalloc(sizeof *r);

    r->http = h;
    r->conn = c;
    r->reply_headers.size = r->chunk_left = 0;
    r->is_chunked = false;
    message_begin(&r->message);
    return r;
}

void http_set_backlog_bytes(struct http_request *r, size_t size)
{
    size = r->conn ? size : 0;
    r->http->unsent_bytes += size - r->backlog_bytes;
    r->backlog_bytes = size;
}

static void destroy(struct http_request *r)
{
    message_done(&r->message);
    buf_done(&r->reply_headers);
    mem_free(r);
}

void request_free(struct http_request *r)
{
    struct http_server *h = r->http;

    http_set_backlog_bytes(r, 0);
    if (r->conn) {
        r->conn->request = NULL;
    }
    if (h->spare_requests_count < HTTP_SPARES_MAX &&
        r->message.head.capacity + r->message.body.capacity <= KEPT_MAX) {
        h->spare_requests[h->spare_requests_count++] = r;
    } else {
        destroy(r);
    }
}

void requests_free_spare(struct http_server *h)
{
    while (h->spare_requests_count > 0) {
        destroy(h->spare_requests[--h->spare_requests_count]);
    }
}

/* ---- Reading ---- */

const char *const http_verbs[] = {[HTTP_GET] = "GET",         [HTTP_HEAD] = "HEAD",
                                  [HTTP_OPTIONS] = "OPTIONS", [HTTP_POST] = "POST",
                                  [HTTP_PUT] = "PUT",         [HTTP_DELETE] = "DELETE"};

struct http_conn *http_conn_of(const struct http_request *r)
{
    return r->conn;
}

bool http_client_is_gone(const struct http_request *r)
{
    return !r->conn;
}

bool http_client_input_ended(const struct http_request *r)
{
    return !r->conn || r->conn->input_ended;
}

bool http_is_local(const struct http_request *r)
{
    return r->conn && listener_client_is_local(r->conn->fd);
}

enum http_method http_method(const struct http_request *r)
{
    return r->method;
}

bool http_reply_may_have_body(const struct http_request *r)
{
    return r->method != HTTP_HEAD && r->method != HTTP_OPTIONS;
}

const char *http_path(const struct http_request *r)
{
    return (const char *)r->message.head.data + r->message.path_offset;
}

const char *http_query(const struct http_request *r)
{
    return (const char *)r->message.head.data + r->message.query_offset;
}

const char *http_header(const struct http_request *r, const char *name)
{
    return message_header(&r->message, name);
}

bool http_header_next(const struct http_request *r, struct http_field *field)
{
    field->name = message_next_field(&r->message, field->name, &field->value);
    return field->name != NULL;
}

bool http_has_fragment(const struct http_request *r)
{
    return r->message.has_fragment;
}

struct buf *http_body(struct http_request *r)
{
    return &r->message.body;
}

void http_free_request_body(struct http_request *r)
{
    if (r->message.body.capacity > KEPT_MAX) {
        buf_done(&r->message.body);
    }
}

/* Appends `text` to `out` with %XX decoded and each '+' replaced by `plus`. Stops before one of the
 * characters in `ends`, or at the end of the text, and returns that position. */
static const char *unescape(const char *text, const char *ends, char plus, struct buf *out)
{
    while (!strchr(ends, *text)) {
        bool is_escape = *text == '%' && isxdigit((uint8_t)text[1]) && isxdigit((uint8_t)text[2]);

        buf_put_u8(out, is_escape ? (uint8_t)strtoul((const char[]){text[1], text[2], 0}, NULL, 16)
                                  : (uint8_t)(*text == '+' ? plus : *text));
        text += is_escape ? 3 : 1;
    }
    return text;
}

void http_unescape(const char *text, struct buf *out)
{
    (void)unescape(text, "", '+', out);
}

bool http_query_next(const char **query, struct buf *name, struct buf *value)
{
    const char *begin = *query + strspn(*query, "&");

    name->size = value->size = 0;
    const char *end = unescape(begin, "&=", ' ', name);
    *query = *end == '=' ? unescape(end + 1, "&", ' ', value) : end;
    return *begin != 0;
}

bool http_query_get(const struct http_request *r, const char *name, struct buf *value)
{
    struct buf found = BUF_INIT;
    const char *query = http_query(r);
    bool has = false;

    while (!has && http_query_next(&query, &found, value)) {
        has = strcmp(buf_str(&found), name) == 0;
    }
    buf_done(&found);
    return has;
}

bool http_query_has(const struct http_request *r, const char *name)
{
    struct buf value = BUF_INIT;
    const bool has = http_query_get(r, name, &value);

    buf_done(&value);
    return has;
}

/* Returns true if the headers show that a browser has sent the request. Sec-Fetch-Mode is no such
 * sign, because the fetch() of Node.js sends it. */
bool http_is_from_browser(const struct http_request *r, bool by_name)
{
    const char *agent = by_name ? http_header(r, "User-Agent") : NULL;

    return http_header(r, "Origin") || http_header(r, "Sec-Fetch-Site") ||
           (agent && strncmp(agent, "Mozilla/", strlen("Mozilla/")) == 0);
}

bool http_accepts_media_type(const struct http_request *r, const char *type)
{
    const char *accept = http_header(r, "Accept");
    size_t size = strlen(type);

    for (const char *p = accept ? accept : ""; *p; p += strcspn(p, ","), p += *p == ',') {
        p += strspn(p, " \t");
        if (strncasecmp(p, type, size) == 0 && strchr(",; \t", p[size])) {
            size_t length = strcspn(p, ",");
            return !(length >= 4 && memcmp(p + length - 4, ";q=0", 4) == 0);
        }
    }
    return false;
}
