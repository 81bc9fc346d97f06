/* Parses requests with llhttp or http-parser. The parser gets one whole line at a time, so its
 * callbacks get whole texts. This file refuses the forms in which a proxy might see another end of
 * the request. Where the two libraries differ, it decides itself, or gives them a form on which
 * they agree. */
#include "ports/http/message.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/mem.h"
#include "base/minmax.h"
#include "base/utf8.h"

/* ---- The library ---- */

#ifdef HAVE_LLHTTP
#include <llhttp.h>

typedef llhttp_t http_parser;
typedef llhttp_settings_t http_parser_settings;
#define http_method_str llhttp_method_name
#define http_should_keep_alive llhttp_should_keep_alive

/* Initializes llhttp, and turns off the checks that read_first_line() and
 * check_encoding_and_expect() do instead. */
static void parser_begin(http_parser *p, const http_parser_settings *settings)
{
    llhttp_init(p, HTTP_REQUEST, settings);
    llhttp_set_lenient_version(p, 1);
    llhttp_set_lenient_chunked_length(p, 1);
    llhttp_set_lenient_transfer_encoding(p, 1);
}

/* Passes text to llhttp, and returns its error, HPE_*. llhttp pauses after a whole request with
 * `Upgrade`, which counts as success, because raftd ignores that header. */
static int parser_run(http_parser *p, const http_parser_settings *settings, const char *text,
                      size_t size)
{
    const llhttp_errno_t error = llhttp_execute(p, text, size);

    (void)settings;
    return error == HPE_PAUSED_UPGRADE ? HPE_OK : (int)error;
}
#else
#include <http_parser.h>

#define F_CONTENT_LENGTH F_CONTENTLENGTH

static void parser_begin(http_parser *p, const http_parser_settings *settings)
{
    (void)settings;
    http_parser_init(p, HTTP_REQUEST);
}

static int parser_run(http_parser *p, const http_parser_settings *settings, const char *text,
                      size_t size)
{
    (void)http_parser_execute(p, settings, text, size);
    return p->http_errno;
}
#endif

/* ---- Headers ---- */

const char *message_next_field(const struct http_message *m, const char *name, const char **value)
{
    const char *head = (const char *)m->head.data;

    name = name ? *value + strlen(*value) + 1 : head + m->headers_offset;
    if (name == head + m->head.size) {
        return NULL;
    }
    *value = name + strlen(name) + 1;
    return name;
}

static bool header_name_equals(const char *name, const char *wanted)
{
    return (name[0] | ' ') == (wanted[0] | ' ') && strcasecmp(name, wanted) == 0;
}

const char *message_header(const struct http_message *m, const char *name)
{
    const char *value = NULL;

    for (const char *at = NULL; (at = message_next_field(m, at, &value)) != NULL;) {
        if (header_name_equals(at, name)) {
            return value;
        }
    }
    return NULL;
}

/* ---- The parser's callbacks ---- */

static void put_text(struct buf *out, const char *text, size_t size)
{
    buf_reserve(out, size + 2);
    memcpy(out->data + out->size, text, size);
    out->size += size;
    out->data[out->size++] = 0;
}

static int on_url(http_parser *p, const char *text, size_t size)
{
    struct http_message *m = p->data;

    put_text(&m->head, text, size);
    m->headers_offset = (uint32_t)m->head.size;
    return 0;
}

static int on_header_name(http_parser *p, const char *text, size_t size)
{
    struct http_message *m = p->data;

    if (m->parse_state == PART_HEAD) {
        put_text(&m->head, text, size);
        m->head.data[m->head.size++] = 0; /* an empty value */
    }
    return memchr(text, ' ', size) != NULL;
}

static int on_header_value(http_parser *p, const char *text, size_t size)
{
    struct http_message *m = p->data;

    while (size > 0 && (text[size - 1] == ' ' || text[size - 1] == '\t')) {
        size--;
    }
    if (m->parse_state == PART_HEAD && size > 0) {
        m->head.size--;
        put_text(&m->head, text, size);
    }
    return 0;
}

static int on_headers_complete(http_parser *p)
{
    struct http_message *m = p->data;

    m->parse_state = p->flags & F_CHUNKED ? PART_CHUNK : PART_BODY;
    m->body_bytes_left = p->flags & F_CONTENT_LENGTH ? p->content_length : 0;
    m->keeps_alive = m->keeps_alive && http_should_keep_alive(p);
    return 0;
}

static int on_chunk_header(http_parser *p)
{
    struct http_message *m = p->data;

    m->body_bytes_left = p->content_length;
    m->parse_state = m->body_bytes_left ? PART_CHUNK_END : PART_TRAILERS;
    return 0;
}

static int on_request_complete(http_parser *p)
{
    struct http_message *m = p->data;

    m->parse_state = PART_DONE;
    return 0;
}

static const http_parser_settings callbacks = {.on_url = on_url,
                                               .on_header_field = on_header_name,
                                               .on_header_value = on_header_value,
                                               .on_headers_complete = on_headers_complete,
                                               .on_chunk_header = on_chunk_header,
                                               .on_message_complete = on_request_complete};

/* Gives the parser the first `size` bytes of a line, and CRLF. Returns its error, HPE_*. */
static int parse_line(struct http_message *m, const char *line, size_t size)
{
    if (line[size] == '\r') {
        return parser_run(m->parser, &callbacks, line, size + 2);
    }
    const int error = size ? parser_run(m->parser, &callbacks, line, size) : HPE_OK;
    return error ? error : parser_run(m->parser, &callbacks, "\r\n", 2);
}

/* ---- The head ---- */

/* Splits the request's target into path and query, and ends each with a NUL. A client that sends a
 * whole URI takes raftd for a proxy, and its connection is not kept alive. */
static void split_target(struct http_message *m)
{
    char *target = (char *)m->head.data;
    const char *host = *target == '/' ? NULL : strstr(target, "://");
    char *path = host ? target + (host + 3 - target) + strcspn(host + 3, "/?#") : target;
    char *end = path + strcspn(path, "#");

    m->keeps_alive = !host;
    m->has_fragment = *end == '#';
    *end = 0;
    char *question_mark = path + strcspn(path, "?");
    m->path_offset = (uint32_t)(path - target);
    m->query_offset = (uint32_t)(question_mark - target) + (*question_mark == '?');
    *question_mark = 0;
}

static enum http_request_error check_encoding_and_expect(struct http_message *m)
{
    bool may_be_chunked =
        m->parse_state == PART_CHUNK && !m->is_http_1_0 && !message_header(m, "Content-Length");
    const char *value = NULL;

    for (const char *name = NULL; (name = message_next_field(m, name, &value)) != NULL;) {
        if (header_name_equals(name, "Transfer-Encoding")) {
            if (!may_be_chunked || strcasecmp(value, "chunked") != 0) {
                return HTTP_AMBIGUOUS;
            }
            may_be_chunked = false;
        } else if (header_name_equals(name, "Expect") && !m->is_http_1_0 &&
                   m->parse_state != PART_DONE) {
            if (strcasecmp(value, "100-continue") != 0) {
                return HTTP_UNKNOWN_EXPECT;
            }
            m->expects_continue = true;
        }
    }
    return HTTP_FINE;
}

/* ---- Lines. Their `size` does not count the LF or CRLF that follows. ---- */

/* Returns true if the line has no control characters, and does not continue the previous line by
 * beginning with a blank. */
static bool is_line_well_formed(const char *line, size_t size)
{
    bool has_control = false;

    for (size_t i = utf8_count_plain_ascii((const uint8_t *)line, size); i < size; i++) {
        has_control |= (uint8_t)line[i] < ' ' && line[i] != '\t';
    }
    return !has_control && line[0] != ' ' && line[0] != '\t';
}

static size_t size_without_end_blanks(const char *line, size_t size)
{
    while (size > 0 && isblank((uint8_t)line[size - 1])) {
        size--;
    }
    return size;
}

/* Returns true if the number is close to 2^64 or above. Such numbers are refused here, because the
 * two libraries differ in which of them they accept. */
static bool is_near_uint64_max(const char *number, unsigned base)
{
    return isxdigit((uint8_t)*number) &&
           strtoull(number, NULL, (int)base) / base == UINT64_MAX / base;
}

/* Parses the request line, and returns HTTP_FINE or why it is refused. llhttp refuses tabs and
 * bytes above 127 in a path or a query, where curl sends UTF-8 as it is. So the parser gets a `|`
 * for each, which is valid only there. RTSP and the further methods that llhttp knows are
 * refused. */
static enum http_request_error read_first_line(struct http_message *m, const char *line,
                                               size_t size)
{
    const http_parser *p = m->parser;
    const size_t end = size_without_end_blanks(line, size);
    char plain[HTTP_KEY_HEADERS_MAX + 1];

    for (size_t i = 0; i < end; i++) {
        plain[i] = (char)(line[i] == '\t' || (uint8_t)line[i] > 127 ? '|' : line[i]);
    }
    plain[end] = '\r';
    plain[end + 1] = '\n';
    const int error = parse_line(m, plain, end);
    if (error == HPE_INVALID_METHOD || p->method > HTTP_SOURCE) {
        return memmem(line, size, " HTTP/1.", 8) ? HTTP_UNKNOWN_METHOD : HTTP_MALFORMED;
    }
    if (error || p->http_major != 1 || memcmp(line + end - 8, "RTSP", 4) == 0) {
        return HTTP_MALFORMED;
    }
    if (p->method > HTTP_PUT && p->method != HTTP_OPTIONS && p->method != HTTP_TRACE &&
        p->method != HTTP_PATCH) {
        return HTTP_UNKNOWN_METHOD;
    }
    m->method = http_method_str(p->method);
    m->is_http_1_0 = p->http_minor == 0;
    line += strlen(m->method);
    memcpy(m->head.data, line + strspn(line, " "), m->headers_offset - 1);
    split_target(m);
    return HTTP_FINE;
}

/* Parses one line of the headers or trailers, and returns HTTP_FINE or why it is refused. A tab
 * after Content-Length and an identical repeat of that header are kept from the parser, which would
 * refuse them although the length is unambiguous. */
static enum http_request_error read_header_line(struct http_message *m, const char *line,
                                                size_t size)
{
    static const char name[] = "Content-Length:";
    const size_t end = size_without_end_blanks(line, size);

    if (end >= sizeof name && strncasecmp(line, name, sizeof name - 1) == 0) {
        const size_t begin = sizeof name - 1 + strspn(line + sizeof name - 1, " \t");
        const char *first = message_header(m, "Content-Length");

        if (first && strlen(first) == end - begin &&
            memcmp(first, line + begin, end - begin) == 0) {
            return HTTP_FINE;
        }
        if (!first && is_near_uint64_max(line + begin, 10)) {
            return HTTP_TOO_LARGE;
        }
        size = end;
    }
    switch (parse_line(m, line, size)) {
    case HPE_OK:
        return HTTP_FINE;
    case HPE_INVALID_CONTENT_LENGTH:
    case HPE_UNEXPECTED_CONTENT_LENGTH:
    case HPE_INVALID_TRANSFER_ENCODING:
        return HTTP_AMBIGUOUS;
    default:
        return HTTP_MALFORMED;
    }
}

static enum http_request_error read_head_line(struct http_message *m, const char *line, size_t size)
{
    if (!is_line_well_formed(line, size)) {
        return HTTP_MALFORMED;
    }
    if (m->head_line_count == 1) {
        return read_first_line(m, line, size);
    }
    const enum http_request_error problem = read_header_line(m, line, size);
    return problem || m->parse_state == PART_HEAD ? problem : check_encoding_and_expect(m);
}

/* Parses the line with the size of a chunk, and returns false if it is invalid. Only blanks and
 * extensions may follow the size. raftd ignores them, so the parser does not get them. */
static bool read_chunk_size(struct http_message *m, const char *line)
{
    const size_t digits = strspn(line, "0123456789abcdefABCDEF");
    const char next = line[digits + strspn(line + digits, " ")];

    return digits > 0 && (next == ';' || next == '\r') && !is_near_uint64_max(line, 16) &&
           parse_line(m, line, digits) == HPE_OK;
}

static bool read_chunk_line(struct http_message *m, const char *line, size_t size)
{
    if (line[size] != '\r' || !is_line_well_formed(line, size)) {
        return false;
    }
    if (m->parse_state == PART_CHUNK_END) {
        m->parse_state = PART_CHUNK;
        return size == 0 && parse_line(m, line, 0) == HPE_OK;
    }
    return m->parse_state == PART_CHUNK ? read_chunk_size(m, line)
                                        : read_header_line(m, line, size) == HTTP_FINE;
}

/* Parses the next line from `in`, and returns HTTP_FINE or why it is refused. An incomplete line
 * stays in `in`. */
static enum http_request_error read_line(struct http_message *m, struct cursor *in, size_t size_max)
{
    const uint8_t *end = memchr(in->data, '\n', in->left);
    size_t size = end ? (size_t)(end - in->data) + 1 : in->left;
    bool is_field = m->parse_state == PART_HEAD || m->parse_state == PART_TRAILERS;

    if (size + (is_field ? m->head_bytes : 0) > size_max) {
        return m->parse_state == PART_HEAD ? HTTP_LONG_HEAD : HTTP_BAD_FRAMING;
    }
    if (!end) {
        return HTTP_FINE;
    }
    const char *line = (const char *)cursor_bytes(in, size);
    m->head_bytes += is_field ? (uint32_t)size : 0;
    if (is_field &&
        ++m->head_line_count > HTTP_LINES_MAX + 2) { /* with the first line and the empty one */
        return HTTP_BAD_FRAMING;
    }
    size -= size > 1 && line[size - 2] == '\r' ? 2 : 1;
    if (m->parse_state == PART_HEAD) {
        return read_head_line(m, line, size);
    }
    return read_chunk_line(m, line, size) ? HTTP_FINE : HTTP_BAD_FRAMING;
}

/* ---- The request ---- */

static enum http_request_error read_body_bytes(struct http_message *m, struct cursor *in)
{
    size_t size = min_u64(m->body_bytes_left, in->left);
    const char *data = (const char *)cursor_bytes(in, size);

    buf_put(&m->body, data, size);
    m->body_bytes_left -= size;
    return parser_run(m->parser, &callbacks, data, size) ? HTTP_MALFORMED : HTTP_FINE;
}

enum http_request_error message_read(struct http_message *m, struct cursor *in, uint32_t body_max)
{
    enum http_request_error problem = HTTP_FINE;

    for (size_t took = 1; !problem && took > 0 && in->left > 0 && m->parse_state != PART_DONE;) {
        size_t before = in->left;

        problem = m->body_bytes_left
                      ? read_body_bytes(m, in)
                      : read_line(m, in, body_max ? HTTP_KEY_HEADERS_MAX : HTTP_HEADERS_MAX);
        took = before - in->left;
        m->bytes_read += took;
        if (!problem && (m->body_bytes_left > body_max - m->body.size ||
                         m->bytes_read > (size_t)body_max + HTTP_FRAMING_MAX)) {
            problem = HTTP_TOO_LARGE;
        }
    }
    return problem == HTTP_TOO_LARGE && body_max == 0 ? HTTP_NO_BODY : problem;
}

void message_begin(struct http_message *m)
{
    http_parser *p = m->parser ? m->parser : mem_alloc(sizeof *p);

    *m = (struct http_message){.parser = p, .head = m->head, .body = m->body};
    m->head.size = m->body.size = 0;
    parser_begin(p, &callbacks);
    p->data = m;
}

void message_done(struct http_message *m)
{
    mem_free(m->parser);
    buf_done(&m->head);
    buf_done(&m->body);
}
