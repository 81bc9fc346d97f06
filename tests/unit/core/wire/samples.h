/* samples.h - random valid messages, comparisons, and checks that many tests of the codecs need. */
#ifndef RAFTD_TESTS_WIRE_SAMPLES_H
#define RAFTD_TESTS_WIRE_SAMPLES_H

#include <protobuf-c/protobuf-c.h>

#include "base/err.h"
#include "base/prng.h"
#include "core/wire/admin.h"
#include "core/wire/peer.h"

/* Seeded with RAFTD_TEST_SEED, or with 1. Prints the seed. */
struct prng sample_prng(void);

uint64_t sample_number(struct prng *p);                   /* of any magnitude below 2^63 */
void sample_text(struct prng *p, char *out, size_t size); /* UTF-8, at most size - 1 bytes */
struct blob *sample_blob(struct prng *p, size_t low, size_t high); /* low <= size < high */
int sample_code(struct prng *p);
struct uuid sample_uuid(struct prng *p);

/* A random message of this type. Free it with peer_msg_done(). */
void sample_peer(struct prng *p, enum peer_msg_type type, struct peer_msg *out);
/* The same. The type goes through all of them as `round` counts up. */
void sample_any(struct prng *p, int round, struct peer_msg *out);
enum { SAMPLE_TYPES = PEER_LEASES };
struct peer_leases *sample_leases(struct prng *p);
struct peer_host sample_host(struct prng *p);
struct blob *sample_row(struct prng *p, uint32_t cells_max); /* may be NULL */
void sample_raft(struct prng *p, enum raft_msg_type type, uint32_t entries_count,
                 struct raft_msg *out);
void sample_request(struct prng *p, struct admin_request *out);
void sample_reply(struct prng *p, struct admin_reply *out);

void assert_blob_equal(const struct blob *a, const struct blob *b);
void assert_leases_equal(const struct peer_leases *a, const struct peer_leases *b);
struct peer_missing_links sample_links(struct prng *p);
struct peer_problems sample_problems(struct prng *p);
void assert_problems_equal(const struct peer_problems *a, const struct peer_problems *b);
void assert_row_equal(const struct blob *a, const struct blob *b);
void assert_peer_equal(const struct peer_msg *a, const struct peer_msg *b);
void assert_request_equal(const struct admin_request *a, const struct admin_request *b);
void assert_reply_equal(const struct admin_reply *a, const struct admin_reply *b);

/* The frame in `b` from `at` on. There has to be exactly one. */
struct frame sample_frame(const struct buf *b, size_t at);

/* Makes a frame of this envelope and payload in `out`, which is emptied first. */
struct frame sample_wrap(struct buf *out, const void *envelope, size_t envelope_size,
                         const void *payload, size_t payload_size);

/* Removes the checksum of the frame in `b`. */
struct frame sample_unsummed(struct buf *b);

/* Appends the bytes of hexadecimal digits. Blanks are ignored. */
void sample_hex(const char *hex, struct buf *out);
/* Fails if `b` has other bytes than these, and prints them in hexadecimal. */
void assert_bytes(const struct buf *b, const char *hex);

/* The message, encoded in `b` (emptied first), decodes to the same message. */
void assert_round_trip(const struct peer_msg *msg, struct buf *b);
/* The message is encoded to these bytes and a checksum, and decodes with and without the
 * checksum. */
void assert_golden(const struct peer_msg *msg, const char *hex);

/* Decodes an envelope in hexadecimal, without a payload. Returns the code of peer_decode(). */
int sample_decode_hex(const char *envelope, struct peer_msg *out);
/* Decodes this envelope with a payload of that size, and returns the code of peer_decode(). */
int sample_decode_body(const ProtobufCMessage *envelope, size_t payload_size);

/* Does an assertion fail when the message is encoded? Runs it in a child process. */
bool sample_encode_fails(const struct peer_msg *msg);

/* One row of a test of fields. fill() and decode() are the test's: fill() sets a valid body, the
 * statements change it, and decode() has to return the expected code. */
#define SAMPLE_CASE(expected, what, ...)                                                           \
    do {                                                                                           \
        fill();                                                                                    \
        __VA_ARGS__;                                                                               \
        assert_code(what, decode(), expected);                                                     \
    } while (0)
#define ACCEPTS(what, ...) SAMPLE_CASE(0, what, __VA_ARGS__)
#define REFUSES(what, ...) SAMPLE_CASE(-RD_EPROTOCOL, what, __VA_ARGS__)
void assert_code(const char *what, int code, int expected);

#endif
