/* The bytes of a request. The first byte is the size of the pieces in which they arrive. Asserted:
 *   - pieces give the same result as all bytes at once
 *   - a body has the length that its one header says, or comes in chunks
 *   - no name or value has a control character. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/minmax.h"
#include "ports/http/message.h"
#include "target.h"

enum { BODY_MAX = 1000 };

static enum http_request_error read_in_pieces(struct http_message *m, struct cursor all,
                                              size_t piece)
{
    struct buf kept = BUF_INIT;
    enum http_request_error problem = HTTP_FINE;

    message_begin(m);
    while (!problem && all.left > 0 && m->parse_state != PART_DONE) {
        size_t size = min_u64(piece, all.left);

        buf_put(&kept, cursor_bytes(&all, size), size);
        struct cursor in = cursor_over(kept.data, kept.size);
        problem = message_read(m, &in, BODY_MAX);
        buf_drop_front(&kept, kept.size - in.left);
    }
    buf_done(&kept);
    return problem;
}

static bool is_same(const struct buf *a, const struct buf *b)
{
    return a->size == b->size && (a->size == 0 || memcmp(a->data, b->data, a->size) == 0);
}

static void check_request(const struct http_message *m)
{
    const char *length = message_header(m, "Content-Length");

    rd_assert(m->path_offset <= m->query_offset && m->query_offset < m->headers_offset &&
              m->body.size <= BODY_MAX);
    if (message_header(m, "Transfer-Encoding")) {
        rd_assert(!length && !m->is_http_1_0);
    } else {
        rd_assert(m->body.size == (length ? strtoull(length, NULL, 10) : 0));
    }
    for (size_t i = m->headers_offset; i < m->head.size; i++) {
        rd_assert(m->head.data[i] >= ' ' || m->head.data[i] == '\t' || m->head.data[i] == 0);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct http_message whole = {0}, parts = {0};
    struct cursor in = cursor_over(data, size);
    size_t piece = 1U + cursor_u8(&in);
    enum http_request_error problem = read_in_pieces(&whole, in, SIZE_MAX);

    rd_assert(read_in_pieces(&parts, in, piece) == problem);
    if (!problem) {
        rd_assert(whole.parse_state == parts.parse_state && whole.bytes_read == parts.bytes_read);
        rd_assert(is_same(&whole.head, &parts.head) && is_same(&whole.body, &parts.body));
    }
    if (!problem && whole.parse_state == PART_DONE) {
        check_request(&whole);
    }
    message_done(&whole);
    message_done(&parts);
    return 0;
}
