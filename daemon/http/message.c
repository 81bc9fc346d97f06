/* http-parser gets one whole line at a time, so its callbacks get whole texts. It is lenient about
 * the ends of lines and chunks. A proxy might see another end of the request there, so this file
 * refuses those forms. */
#include "http/message.h"

#include <ctype.h>
#include <http_parser.h>
#include <string.h>
#include <strings.h>

#include "base/mem.h"
#include "base/utf8.h"

/* ---- Headers ---- */

const char *message_next_field(const struct http_message *m, const char *name, const char **value)
{
    const char *head = (const char *)m->head.data;

    name = name ? *value + strlen(*value) + 1 : head + m->fields;
    if (name == head + m->head.size) {
        return NULL;
    }
    *value = name + strlen(name) + 1;
    return name;
}

static bool is_named(const char *name, const char *wanted)
{
    return (name[0] | ' ') == (wanted[0] | ' ') && strcasecmp(name, wanted) == 0;
}

const char *message_header(const struct http_message *m, const char *name)
{
    const char *value = NULL;

    for (const char *at = NULL; (at = message_next_field(m, at, &value)) != NULL;) {
        if (is_named(at, name)) {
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
    m->fields = (uint32_t)m->head.size;
    return 0;
}

static int on_name(http_parser *p, const char *text, size_t size)
{
    struct http_message *m = p->data;

    if (m->part == PART_HEAD) {
        put_text(&m->head, text, size);
        m->head.data[m->head.size++] = 0; /* an empty value */
    }
    return memchr(text, ' ', size) != NULL;
}

static int on_value(http_parser *p, const char *text, size_t size)
{
    struct http_message *m = p->data;

    while (size > 0 && (text[size - 1] == ' ' || text[size - 1] == '\t')) {
        size--;
    }
    if (m->part == PART_HEAD && size > 0) {
        m->head.size--;
        put_text(&m->head, text, size);
    }
    return 0;
}

static int on_head(http_parser *p)
{
    struct http_message *m = p->data;

    m->part = p->flags & F_CHUNKED ? PART_CHUNK : PART_BODY;
    m->left = p->flags & F_CONTENTLENGTH ? p->content_length : 0;
    m->keeps_alive = m->keeps_alive && http_should_keep_alive(p);
    return 0;
}

static int on_chunk(http_parser *p)
{
    struct http_message *m = p->data;

    m->left = p->content_length;
    m->part = m->left ? PART_CHUNK_END : PART_TRAILERS;
    return 0;
}

static int on_end(http_parser *p)
{
    struct http_message *m = p->data;

    m->part = PART_DONE;
    return 0;
}

static size_t parse(struct http_message *m, const char *text, size_t size)
{
    static const http_parser_settings settings = {.on_url = on_url,
                                                  .on_header_field = on_name,
                                                  .on_header_value = on_value,
                                                  .on_headers_complete = on_head,
                                                  .on_chunk_header = on_chunk,
                                                  .on_message_complete = on_end};

    return http_parser_execute(m->parser, &settings, text, size);
}

/* ---- The head ---- */

/* Ends path and query with a NUL. A client that sends a whole URI takes raftd for a proxy. */
static void split_target(struct http_message *m)
{
    char *target = (char *)m->head.data;
    const char *host = *target == '/' ? NULL : strstr(target, "://");
    char *path = host ? target + (host + 3 - target) + strcspn(host + 3, "/?#") : target;
    char *end = path + strcspn(path, "#");

    m->keeps_alive = !host;
    m->has_fragment = *end == '#';
    *end = 0;
    char *mark = path + strcspn(path, "?");
    m->path = (uint32_t)(path - target);
    m->query = (uint32_t)(mark - target) + (*mark == '?');
    *mark = 0;
}

static enum http_problem check_first_line(struct http_message *m)
{
    const http_parser *p = m->parser;

    if (p->http_major != 1 || m->fields == 0) {
        return HTTP_MALFORMED;
    }
    if (p->method > HTTP_PUT && p->method != HTTP_OPTIONS && p->method != HTTP_TRACE &&
        p->method != HTTP_PATCH) {
        return HTTP_UNKNOWN_METHOD;
    }
    m->method = http_method_str(p->method);
    m->is_old = p->http_minor == 0;
    split_target(m);
    return HTTP_FINE;
}

static enum http_problem check_head(struct http_message *m)
{
    bool may_be_chunked = m->part == PART_CHUNK && !m->is_old;
    const char *value = NULL;

    for (const char *name = NULL; (name = message_next_field(m, name, &value)) != NULL;) {
        if (is_named(name, "Transfer-Encoding")) {
            if (!may_be_chunked || strcasecmp(value, "chunked") != 0) {
                return HTTP_AMBIGUOUS;
            }
            may_be_chunked = false;
        } else if (is_named(name, "Expect") && !m->is_old && m->part != PART_DONE) {
            if (strcasecmp(value, "100-continue") != 0) {
                return HTTP_UNKNOWN_EXPECT;
            }
            m->expects_continue = true;
        }
    }
    return HTTP_FINE;
}

/* `at` is where the parser has stopped. */
static enum http_problem problem_of_head(const struct http_message *m, const char *line,
                                         size_t size, size_t at)
{
    switch (m->parser->http_errno) {
    case HPE_INVALID_METHOD:
        return memmem(line, size, " HTTP/1.", 8) ? HTTP_UNKNOWN_METHOD : HTTP_MALFORMED;
    case HPE_INVALID_CONTENT_LENGTH:
        return at < size && isdigit((uint8_t)line[at]) ? HTTP_TOO_LARGE : HTTP_AMBIGUOUS;
    case HPE_UNEXPECTED_CONTENT_LENGTH:
    case HPE_INVALID_TRANSFER_ENCODING:
        return HTTP_AMBIGUOUS;
    default:
        return HTTP_MALFORMED;
    }
}

/* ---- Lines ---- */

/* It continues no other line, and has no control characters before its end. */
static bool is_clean(const char *line, size_t size)
{
    bool has_control = false;

    size -= size > 1 && line[size - 2] == '\r' ? 2 : 1;
    for (size_t i = utf8_count_plain((const uint8_t *)line, size); i < size; i++) {
        has_control |= (uint8_t)line[i] < ' ' && line[i] != '\t';
    }
    return !has_control && line[0] != ' ' && line[0] != '\t';
}

/* The size of a line without its end and the blanks before that. */
static size_t text_size(const char *line, size_t size)
{
    while (size > 0 && isspace((uint8_t)line[size - 1])) {
        size--;
    }
    return size;
}

/* http-parser refuses blanks after the version, a tab after Content-Length, and a repeat of that
 * header. None of them leaves the end of the request in doubt, so it does not get them. */
static size_t parse_head_line(struct http_message *m, const char *line, size_t size)
{
    static const char name[] = "Content-Length:";
    const size_t end = text_size(line, size);
    const bool is_length =
        m->lines > 1 && end >= sizeof name && strncasecmp(line, name, sizeof name - 1) == 0;
    const char *first = is_length ? message_header(m, "Content-Length") : NULL;

    if (first) {
        const size_t begin = sizeof name - 1 + strspn(line + sizeof name - 1, " \t");

        if (strlen(first) == end - begin && memcmp(first, line + begin, end - begin) == 0) {
            return size;
        }
    }
    if ((is_length || m->lines == 1) && isblank((uint8_t)line[end])) {
        const size_t at = parse(m, line, end);

        return at < end ? at : end + parse(m, "\r\n", 2);
    }
    return parse(m, line, size);
}

static enum http_problem read_head_line(struct http_message *m, const char *line, size_t size)
{
    if (!is_clean(line, size)) {
        return HTTP_MALFORMED;
    }
    size_t at = parse_head_line(m, line, size);
    if (m->parser->http_errno) {
        return problem_of_head(m, line, size, at);
    }
    if (m->lines == 1) {
        return check_first_line(m);
    }
    return m->part == PART_HEAD ? HTTP_FINE : check_head(m);
}

/* Only blanks and extensions may follow the size. */
static bool is_chunk_size(const char *line)
{
    while (isxdigit((uint8_t)*line)) {
        line++;
    }
    while (*line == ' ') {
        line++;
    }
    return *line == ';' || *line == '\r';
}

static enum http_problem read_chunk_line(struct http_message *m, const char *line, size_t size)
{
    if (size < 2 || line[size - 2] != '\r' || !is_clean(line, size) ||
        (m->part == PART_CHUNK_END && size > 2) ||
        (m->part == PART_CHUNK && !is_chunk_size(line))) {
        return HTTP_TOO_GREEDY;
    }
    m->part = m->part == PART_CHUNK_END ? PART_CHUNK : m->part;
    (void)parse(m, line, size);
    return m->parser->http_errno ? HTTP_TOO_GREEDY : HTTP_FINE;
}

/* Takes nothing if the line is not complete. */
static enum http_problem read_line(struct http_message *m, struct cursor *in)
{
    const uint8_t *end = memchr(in->data, '\n', in->left);
    size_t size = end ? (size_t)(end - in->data) + 1 : in->left;
    bool is_field = m->part == PART_HEAD || m->part == PART_TRAILERS;

    if (size + (is_field ? m->line_bytes : 0) > HTTP_HEADERS_MAX) {
        return m->part == PART_HEAD ? HTTP_LONG_HEAD : HTTP_TOO_GREEDY;
    }
    if (!end) {
        return HTTP_FINE;
    }
    const char *line = (const char *)cursor_bytes(in, size);
    m->line_bytes += is_field ? (uint32_t)size : 0;
    if (is_field && ++m->lines > HTTP_LINES_MAX + 2) { /* with the first line and the empty one */
        return HTTP_TOO_GREEDY;
    }
    return m->part == PART_HEAD ? read_head_line(m, line, size) : read_chunk_line(m, line, size);
}

/* ---- The request ---- */

static enum http_problem read_data(struct http_message *m, struct cursor *in)
{
    size_t size = m->left < in->left ? (size_t)m->left : in->left;
    const char *data = (const char *)cursor_bytes(in, size);

    buf_put(&m->body, data, size);
    m->left -= size;
    (void)parse(m, data, size);
    return m->parser->http_errno ? HTTP_MALFORMED : HTTP_FINE;
}

enum http_problem message_read(struct http_message *m, struct cursor *in, uint32_t body_max)
{
    enum http_problem problem = HTTP_FINE;

    for (size_t took = 1; !problem && took > 0 && in->left > 0 && m->part != PART_DONE;) {
        size_t before = in->left;

        problem = m->left ? read_data(m, in) : read_line(m, in);
        took = before - in->left;
        m->size += took;
        if (!problem &&
            (m->left > body_max - m->body.size || m->size > (size_t)body_max + HTTP_FRAMING_MAX)) {
            problem = HTTP_TOO_LARGE;
        }
    }
    return problem == HTTP_TOO_LARGE && body_max == 0 ? HTTP_NO_BODY : problem;
}

void message_begin(struct http_message *m)
{
    *m = (struct http_message){.parser = m->parser ? m->parser : mem_alloc(sizeof *m->parser),
                               .head = m->head,
                               .body = m->body};
    m->head.size = m->body.size = 0;
    m->parser->data = m;
    http_parser_init(m->parser, HTTP_REQUEST);
}

void message_done(struct http_message *m)
{
    mem_free(m->parser);
    buf_done(&m->head);
    buf_done(&m->body);
}
