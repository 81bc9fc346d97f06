/* The reading of one request. Each text arrives whole, and in two parts at each position. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <string.h>

#include "ports/http/message.h"

#define POST "POST / HTTP/1.1\r\n"
#define CHUNKED POST "Transfer-Encoding: chunked\r\n\r\n"

enum { BODY_MAX = 20 };

static struct http_message message;

/* Returns what it has left in `rest`. */
static enum http_request_error read_parts(const char *text, size_t first, struct cursor *rest)
{
    *rest = cursor_over(text, first);
    message_begin(&message);
    enum http_request_error problem = message_read(&message, rest, BODY_MAX);
    rest->left += strlen(text) - first;
    return problem ? problem : message_read(&message, rest, BODY_MAX);
}

static void bodies_end_where_the_client_means(void **state)
{
    static const struct {
        const char *text, *body;
    } rows[] = {
        {POST "\r\nN", ""},
        {"POST / HTTP/1.0\nContent-Length:5 \n\nhelloN", "hello"},
        {POST "Connection: Upgrade\r\nUpgrade: h2c\r\nContent-Length: 2\r\n\r\nhiN", "hi"},
        {POST "Content-Length: 2\r\nX: y\r\ncontent-length:\t2 \r\n\r\nhiN", "hi"},
        {POST "Content-Length:\t12\t\r\nContent-Length: 12\r\n\r\n0123456789abN", "0123456789ab"},
        {"POST / HTTP/1.1 \r\nContent-Length: 2\r\n\r\nhiN", "hi"},
        {"POST /caf\xc3\xa9?a=\xff HTTP/1.1\r\nContent-Length: 2\r\n\r\nhiN", "hi"},
        {"POST  /  HTTP/1.2\r\nContent-Length: 2\r\n\r\nhiN", "hi"},
        {CHUNKED "2 ;a=\"b; =\r\nhi\r\n0;;\r\n\r\nN", "hi"},
        {POST "Content-Lengthy: 5\r\n\r\nN", ""},
        {CHUNKED "2;a=b\r\n\r\n\r\n00A \r\n0123456789\r\n0\r\na: b\r\n\r\nN", "\r\n0123456789"},
        {POST "transfer-encoding:\tCHUNKED \r\n\r\n1\r\na\r\n0\r\n\r\nN", "a"},
    };
    struct cursor rest;

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        for (size_t first = 0; first <= strlen(rows[i].text); first++) {
            assert_int_equal(read_parts(rows[i].text, first, &rest), HTTP_FINE);
            assert_int_equal(message.parse_state, PART_DONE);
            assert_string_equal(buf_str(&message.body), rows[i].body);
            assert_int_equal(rest.left, 1);
            assert_null(message_header(&message, "a")); /* a trailer is no header */
        }
    }
}

static void forms_that_a_proxy_might_read_otherwise_are_refused(void **state)
{
    static const struct {
        const char *text;
        enum http_request_error problem;
    } rows[] = {
        {POST "Content-Length: 1\r\nContent-Length: 2\r\n\r\n", HTTP_AMBIGUOUS},
        {POST "Content-Length: 1\r\nContent-Length: 10\t\r\n\r\n", HTTP_AMBIGUOUS},
        {POST "Content-Length: 10\r\nContent-Length: 1\r\n\r\n", HTTP_AMBIGUOUS},
        {POST "Content-Length: 1\r\nContent-Length: \r\n\r\n", HTTP_AMBIGUOUS},
        {POST "Content-Length: 1\t1\t\r\n\r\n", HTTP_AMBIGUOUS},
        {"POST / \r\n\r\n", HTTP_MALFORMED},
        {"GET / RTSP/1.0\r\n\r\n", HTTP_MALFORMED},
        {"GET / HTTP/2.0\r\n\r\n", HTTP_MALFORMED},
        {"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", HTTP_MALFORMED},
        {"QUERY / HTTP/1.1\r\n\r\n", HTTP_UNKNOWN_METHOD},
        {POST "Content-Length: 1 1\r\n\r\n", HTTP_AMBIGUOUS},
        {POST "Content-Length: 18446744073709551615\r\n\r\n", HTTP_TOO_LARGE},
        {POST "Content-Length: 1, 1\r\n\r\n", HTTP_AMBIGUOUS},
        {POST "Content-Length: +1\r\n\r\n", HTTP_AMBIGUOUS},
        {POST "Content-Length:\r\n\r\n", HTTP_AMBIGUOUS},
        {POST "Content-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n", HTTP_AMBIGUOUS},
        {POST "Transfer-Encoding: chunked\r\nContent-Length: 1\r\n\r\n", HTTP_AMBIGUOUS},
        {POST "Transfer-Encoding: gzip, chunked\r\n\r\n", HTTP_AMBIGUOUS},
        {POST "Transfer-Encoding: chunked\r\nTransfer-Encoding: chunked\r\n\r\n", HTTP_AMBIGUOUS},
        {POST "Transfer-Encoding: chunked\r\nTransfer-Encoding: identity\r\n\r\n", HTTP_AMBIGUOUS},
        {POST "Transfer-Encoding: xchunked\r\n\r\n", HTTP_AMBIGUOUS},
        {"POST / HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n", HTTP_AMBIGUOUS},
        {POST "Content-Length : 1\r\n\r\n", HTTP_MALFORMED},
        {POST "Transfer-Encoding:\r\n chunked\r\n\r\n", HTTP_MALFORMED},
        {POST "a: b\rXContent-Length: 1\r\n\r\n", HTTP_MALFORMED},
        {POST "a:\vb\r\n\r\n", HTTP_MALFORMED},
        {POST "\rX\r\n", HTTP_MALFORMED},
        {CHUNKED "1\r\nabc0\r\n\r\n", HTTP_BAD_FRAMING},
        {CHUNKED "1\r\na\n0\r\n\r\n", HTTP_BAD_FRAMING},
        {CHUNKED "1;x\na\r\n", HTTP_BAD_FRAMING},
        {CHUNKED "0x1\r\n", HTTP_BAD_FRAMING},
        {CHUNKED "1 2\r\n", HTTP_BAD_FRAMING},
        {CHUNKED "0\r\n\n", HTTP_BAD_FRAMING},
        {CHUNKED "10000000000000001\r\n", HTTP_BAD_FRAMING},
        {CHUNKED "10\r\n0123456789abcdef\r\n5\r\n", HTTP_TOO_LARGE},
        {POST "Content-Length: 18446744073709551617\r\n\r\n", HTTP_TOO_LARGE},
    };
    struct cursor rest;

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        for (size_t first = 0; first <= strlen(rows[i].text); first++) {
            enum http_request_error problem = read_parts(rows[i].text, first, &rest);

            if (problem != rows[i].problem) {
                fail_msg("%s: %d", rows[i].text, problem);
            }
        }
    }
}

static void the_head_has_its_parts(void **state)
{
    const char *text =
        "GET /a%20b?c=?d#e HTTP/1.1\r\nEmpty:\r\nX: \t1 2\t\r\nx: 3\r\nLast: \r\n\r\n";
    struct cursor rest;

    (void)state;
    for (size_t first = 0; first <= strlen(text); first++) {
        assert_int_equal(read_parts(text, first, &rest), HTTP_FINE);
        assert_string_equal((char *)message.head.data + message.path_offset, "/a%20b");
        assert_string_equal((char *)message.head.data + message.query_offset, "c=?d");
        assert_true(message.has_fragment && message.keeps_alive);
        assert_string_equal(message_header(&message, "empty"), "");
        assert_string_equal(message_header(&message, "x"), "1 2");
        assert_string_equal(message_header(&message, "Last"), "");
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(bodies_end_where_the_client_means),
        cmocka_unit_test(forms_that_a_proxy_might_read_otherwise_are_refused),
        cmocka_unit_test(the_head_has_its_parts),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);

    message_done(&message);
    return failed;
}
