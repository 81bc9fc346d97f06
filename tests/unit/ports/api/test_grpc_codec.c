/* What protobuf-c must not get, and large messages that are encoded in pieces. */
#include "base/prng.h"
#include "fixture.h"
#include "ports/api/grpc_codec.h"

static struct pool pool;

static enum etcd_failure decode(const void *data, size_t size,
                                const ProtobufCMessageDescriptor *type)
{
    struct call_error error = {0};
    bool is_read = grpc_decode(data, size, type, &pool, &error);

    pool_done(&pool);
    assert_int_equal(is_read, error.protocol_error_code == ETCD_OK);
    return (enum etcd_failure)error.protocol_error_code;
}

#define DECODE(text, type) decode(text, sizeof(text) - 1, TYPE(type))

static void enums_have_known_values(void **state)
{
    (void)state;
    assert_int_equal(DECODE("\x28\2\x30\4", range_request), ETCD_OK);
    assert_int_equal(DECODE("\x30\5", range_request), ETCD_MALFORMED);
    assert_int_equal(DECODE("\x30\x85\x80\x80\x80\x10", range_request), ETCD_MALFORMED);
    assert_int_equal(DECODE("\x30\xff\xff\xff\xff\xff\xff\xff\xff\xff\1", range_request),
                     ETCD_MALFORMED);
    assert_int_equal(DECODE("\x32\1\1", range_request), ETCD_MALFORMED);
    assert_int_equal(DECODE("\x0a\2\x10\5", txn_request), ETCD_MALFORMED);
    assert_int_equal(DECODE("\x2a\2\0\1\x28\1", watch_create_request), ETCD_OK);
    assert_int_equal(DECODE("\x2a\2\0\2", watch_create_request), ETCD_MALFORMED);
}

static void unknown_fields_are_ignored_and_broken_ones_refused(void **state)
{
    (void)state;
    assert_int_equal(DECODE("\x08\1\x12\1x\x1d....\x21........", empty), ETCD_OK);
    assert_int_equal(DECODE("\x12\2x", empty), ETCD_MALFORMED);
    assert_int_equal(DECODE("\x0b\x0c", empty), ETCD_MALFORMED);
    assert_int_equal(DECODE("\x0a\2a\0", authenticate_request), ETCD_MALFORMED);
    assert_int_equal(DECODE("\x0a\0\x0a\0", resign_request), ETCD_MALFORMED);
}

static void depth_and_values_have_the_limits_of_json(void **state)
{
    struct buf b = BUF_INIT;

    (void)state;
    for (unsigned levels = TRANSCODE_DEPTH_MAX; levels <= TRANSCODE_DEPTH_MAX + 1; levels++) {
        b.size = 0;
        for (unsigned i = 0; i < levels; i++) {
            buf_put_u8(&b, i % 2 ? 0x22 : 0x12);
            buf_put_u8(&b, (uint8_t)(2 * (levels - i - 1)));
        }
        assert_int_equal(decode(b.data, b.size, TYPE(txn_request)),
                         levels > TRANSCODE_DEPTH_MAX ? ETCD_MALFORMED : ETCD_OK);
    }
    (void)repeated(&b, "<\x08\1>", TRANSCODE_VALUES_MAX + 1);
    assert_int_equal(decode(b.data, b.size - 2, TYPE(empty)), ETCD_OK);
    assert_int_equal(decode(b.data, b.size, TYPE(empty)), ETCD_TOO_LARGE);
    buf_done(&b);
}

/* ---- Encoding ---- */

static struct prng rng;
static uint8_t noise[3 * GRPC_PIECE_MAX];

static size_t random_size(void)
{
    static const size_t around[] = {0, 120, GRPC_PIECE_MAX - 20, 2 * (size_t)GRPC_PIECE_MAX};

    return around[prng_range(&rng, 0, 4)] + prng_range(&rng, 0, 24);
}

/* NOLINTNEXTLINE(misc-no-recursion) */
static void *random_message(const ProtobufCMessageDescriptor *type, unsigned depth)
{
    uint8_t *m = etcd_new_protobuf(&pool, type);

    for (const ProtobufCFieldDescriptor *f = type->fields; f < type->fields + type->n_fields; f++) {
        void *member = m + f->offset, *quantifier = m + f->quantifier_offset;

        if (depth == 0 || prng_range(&rng, 0, 4) == 0) {
            continue;
        }
        if (f->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) {
            *(uint32_t *)quantifier = f->id;
        }
        if (f->type == PROTOBUF_C_TYPE_MESSAGE && f->label == PROTOBUF_C_LABEL_REPEATED) {
            void **items = *(void ***)member = pool_pointer_array(&pool, 3);

            for (size_t *count = quantifier; *count < 1 + prng_range(&rng, 0, 3); ++*count) {
                items[*count] = random_message(f->descriptor, depth - 1);
            }
        } else if (f->type == PROTOBUF_C_TYPE_MESSAGE) {
            *(void **)member = random_message(f->descriptor, depth - 1);
        } else if (f->type == PROTOBUF_C_TYPE_BYTES) {
            *(ProtobufCBinaryData *)member =
                (ProtobufCBinaryData){random_size(), noise + prng_range(&rng, 0, 100)};
        } else if (f->type == PROTOBUF_C_TYPE_INT64) {
            *(uint64_t *)member = prng_range(&rng, 0, 1000);
        }
    }
    return m;
}

static struct buf packed(const ProtobufCMessage *message)
{
    struct buf b = BUF_INIT;

    buf_reserve(&b, protobuf_c_message_get_packed_size(message) + 1);
    b.size = protobuf_c_message_pack(message, b.data);
    return b;
}

static void pieces_make_the_same_message(void **state)
{
    const ProtobufCMessageDescriptor *types[] = {TYPE(txn_response), TYPE(watch_response)};
    struct small_block_cache heap = {0};

    (void)state;
    prng_seed(&rng, 27);
    for (size_t i = 0; i < sizeof noise; i++) {
        noise[i] = (uint8_t)prng_range(&rng, 0, 256);
    }
    for (int round = 0; round < 400; round++) {
        const ProtobufCMessage *message = random_message(types[round % 2], 7);
        struct buf whole = packed(message), read = BUF_INIT;
        struct grpc_outgoing *p = grpc_outgoing_new(&heap, message, (uint32_t)whole.size, &pool);

        assert_true(p->memory_bytes < 3 * (size_t)GRPC_PIECE_MAX);
        while (p->unsent_bytes > 0) {
            buf_reserve(&read, sizeof noise);
            read.size += grpc_outgoing_read(p, read.data + read.size, random_size());
        }
        grpc_outgoing_free(&heap, p);
        pool_done(&pool);
        assert_int_equal(read.size, GRPC_PREFIX + whole.size);
        ProtobufCMessage *again =
            protobuf_c_message_unpack(types[round % 2], NULL, whole.size, read.data + GRPC_PREFIX);
        buf_done(&read);
        read = packed(again);
        assert_int_equal(read.size, whole.size);
        assert_memory_equal(read.data, whole.data, whole.size);
        protobuf_c_message_free_unpacked(again, NULL);
        buf_done(&read);
        buf_done(&whole);
    }
    heap_done(&heap);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(enums_have_known_values),
        cmocka_unit_test(unknown_fields_are_ignored_and_broken_ones_refused),
        cmocka_unit_test(depth_and_values_have_the_limits_of_json),
        cmocka_unit_test(pieces_make_the_same_message),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
