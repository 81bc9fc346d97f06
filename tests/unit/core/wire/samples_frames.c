/* Builds and checks encoded frames, for the tests of the codec. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "../../../lib/chance.h"
#include "base/err.h"
#include "base/minmax.h"
#include "core/wire/field.h"
#include "samples.h"

struct frame sample_frame(const struct buf *b, size_t at)
{
    struct frame f = {0};

    assert_int_equal(frame_parse(b->data + at, b->size - at, FRAME_PEER_MAX, &f, NULL), 1);
    assert_int_equal(f.total_size, b->size - at);
    return f;
}

struct frame sample_wrap(struct buf *out, const void *envelope, size_t envelope_size,
                         const void *payload, size_t payload_size)
{
    out->size = 0;
    size_t at = frame_begin(out);
    buf_put(out, envelope, envelope_size);
    frame_header_end(out, at);
    buf_put(out, payload, payload_size);
    frame_end(out, at);
    return sample_frame(out, 0);
}

struct frame sample_unsummed(struct buf *b)
{
    enum { SUM_FIELD = 5 };
    struct frame f = sample_frame(b, 0);
    struct buf out = BUF_INIT;

    assert_true(f.header_size > SUM_FIELD);
    assert_int_equal(f.header[f.header_size - SUM_FIELD], 15 << 3 | 5);
    (void)sample_wrap(&out, f.header, f.header_size - SUM_FIELD, f.payload, f.payload_size);
    b->size = 0;
    buf_put(b, out.data, out.size);
    buf_done(&out);
    return sample_frame(b, 0);
}

void sample_hex(const char *hex, struct buf *out)
{
    for (size_t i = 0; hex[i];) {
        if (hex[i] == ' ') {
            i++;
            continue;
        }
        char pair[3] = {hex[i], hex[i + 1], 0};
        buf_put_u8(out, (uint8_t)strtoul(pair, NULL, 16));
        i += 2;
    }
}

void assert_bytes(const struct buf *b, const char *hex)
{
    struct buf expected = BUF_INIT;

    sample_hex(hex, &expected);
    bool equal =
        expected.size == b->size && (b->size == 0 || memcmp(expected.data, b->data, b->size) == 0);
    buf_done(&expected);
    if (!equal) {
        for (size_t i = 0; i < b->size; i++) {
            print_error("%02x", b->data[i]);
        }
        fail_msg(" was encoded instead of %s", hex);
    }
}

void assert_round_trip(const struct peer_msg *msg, struct buf *b)
{
    struct peer_msg out;

    b->size = 0;
    peer_encode(msg, b);
    struct frame f = sample_frame(b, 0);
    assert_int_equal(peer_decode(&f, &out), 0);
    assert_peer_equal(msg, &out);
    peer_msg_done(&out);
}

void assert_golden(const struct peer_msg *msg, const char *hex)
{
    struct buf b = BUF_INIT;

    peer_encode(msg, &b);
    for (int summed = 1; summed >= 0; summed--) {
        struct peer_msg out;
        struct frame f = summed ? sample_frame(&b, 0) : sample_unsummed(&b);
        assert_int_equal(peer_decode(&f, &out), 0);
        assert_int_equal(out.has_checksum, summed);
        assert_peer_equal(msg, &out);
        peer_msg_done(&out);
    }
    assert_bytes(&b, hex);
    buf_done(&b);
}

int sample_decode_hex(const char *envelope, struct peer_msg *out)
{
    struct buf bytes = BUF_INIT, b = BUF_INIT;

    sample_hex(envelope, &bytes);
    struct frame f = sample_wrap(&b, bytes.data, bytes.size, NULL, 0);
    int code = peer_decode(&f, out);
    buf_done(&bytes);
    buf_done(&b);
    return code;
}

void assert_code(const char *what, int code, int expected)
{
    if (code != expected) {
        fail_msg("%s: %d instead of %d", what, code, expected);
    }
}

int sample_decode_body(const ProtobufCMessage *envelope, size_t payload_size)
{
    struct buf b = BUF_INIT;
    struct peer_msg out;
    struct blob *payload = blob_new(payload_size);

    memset(payload->data, 'p', payload_size);
    size_t at = field_pack_frame_header(envelope, payload_size, &b);
    buf_put(&b, payload->data, payload_size);
    frame_end(&b, at);
    blob_unref(payload);
    struct frame f = sample_frame(&b, 0);
    int err = peer_decode(&f, &out);
    if (err == 0) {
        peer_msg_done(&out);
    }
    buf_done(&b);
    return err;
}

bool sample_encode_fails(const struct peer_msg *msg)
{
    int status = 0;
    pid_t pid = fork();

    assert_true(pid >= 0);
    if (pid == 0) {
        struct buf b = BUF_INIT;
        (void)close(STDERR_FILENO); /* hides the line of the assertion */
        peer_encode(msg, &b);
        _exit(0);
    }
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_true(WIFEXITED(status));
    return WEXITSTATUS(status) == RD_EXIT_BUG;
}
