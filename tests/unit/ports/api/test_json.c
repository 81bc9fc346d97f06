#include "../../../lib/transcode.h"
#include "fixture.h"

/* `expected`: the messages as they are written again, or a part of the reason. */
static void check(const ProtobufCMessageDescriptor *type, const char *text, int code,
                  const char *expected)
{
    struct buf out = BUF_INIT;
    struct parsed_messages in;

    assert_int_equal(read_json(text, type, &in, &out), code);
    for (uint32_t i = 0; code == 0 && i < in.count; i++) {
        transcode_out(in.items[i], &out);
    }
    for (size_t i = 0; i < out.size; i++) {
        out.data[i] = out.data[i] == '"' ? '\'' : out.data[i];
    }
    if (code == 0 || !strstr(buf_str(&out), expected)) {
        assert_string_equal(buf_str(&out), expected);
    }
    pool_done(&in.pool);
    buf_done(&out);
}

#define READS(type, text, expected) check(TYPE(type), text, 0, expected)
#define KEEPS(type, text) READS(type, text, text)
#define REFUSES(type, text, why) check(TYPE(type), text, -RD_EINVALID, why)

static void fields_have_one_written_form(void **state)
{
    (void)state;
    READS(range_request, "{'sortOrder':2,'limit':5,'keys_only':true,'rangeEnd':'-_8'}",
          "{'range_end':'+/8=','limit':'5','sort_order':'DESCEND','keys_only':true}");
    READS(put_request, "{'key':'','lease':'0','prev_kv':false,'value':null,'other':[1]}", "{}");
    READS(watch_create_request, "{'filters':[0,'NODELETE']}", "{'filters':['NOPUT','NODELETE']}");
    READS(txn_request, "{'compare':[],'success':[{},{}]}", "{'success':[{},{}]}");
    KEEPS(authenticate_request, "{'name':'é\\n{','password':'\\\\'}");
}

static void a_oneof_has_one_member_even_if_it_is_zero(void **state)
{
    (void)state;
    KEEPS(compare, "{'version':'0'}");
    KEEPS(watch_request, "{'progress_request':{}}");
    READS(compare, "{'value':'YQ==','lease':9}", "{'lease':'9'}");
    READS(compare, "{'value':'YQ==','version':9}", "{'value':'YQ=='}");
}

static void numbers_have_64_bits(void **state)
{
    Etcd__ResponseHeader header = ETCD__RESPONSE_HEADER__INIT;
    struct buf out = BUF_INIT;

    (void)state;
    READS(lease_id, "{'ID':9223372036854775807}", "{'ID':'9223372036854775807'}");
    KEEPS(lease_id, "{'ID':'-9223372036854775808'}");
    REFUSES(lease_id, "{'ID':'9223372036854775808'}", "a whole number");
    REFUSES(lease_id, "{'ID':'-9223372036854775809'}", "a whole number");
    header.cluster_id = UINT64_MAX;
    transcode_out(&header.base, &out);
    assert_string_equal(buf_str(&out), "{\"cluster_id\":\"18446744073709551615\"}");
    buf_done(&out);
}

static void a_wrong_type_names_the_field(void **state)
{
    (void)state;
    REFUSES(lease_id, "{'ID':1.0}", "the field 'ID' of LeaseId has to be a whole number");
    REFUSES(lease_id, "{'ID':''}", "a whole number");
    REFUSES(lease_id, "{'ID':'--1'}", "a whole number");
    REFUSES(lease_id, "{'ID':'0x1'}", "a whole number");
    REFUSES(put_request, "{'key':'a b'}", "base64");
    REFUSES(put_request, "{'prev_kv':'true'}", "true or false");
    REFUSES(compare, "{'target':5}", "enum");
    REFUSES(compare, "{'target':4294967296}", "enum");
    REFUSES(txn_request, "{'success':{}}", "an array in which each item is an object");
    REFUSES(txn_request, "{'success':[null]}", "an array in which each item is an object");
    REFUSES(authenticate_request, "{'name':1}", "a string");
}

static void a_body_is_a_sequence_of_objects(void **state)
{
    (void)state;
    READS(lease_id, "", "{}");
    READS(lease_id, " {'ID':1,'é':0}\r\n{'ID':2}\n", "{'ID':'1'}{'ID':'2'}");
    REFUSES(lease_id, "{}{}{}", "continues after object number 2");
    REFUSES(lease_id, "{}{", "not a JSON object");
    REFUSES(lease_id, "[]", "it is an array");
    REFUSES(authenticate_request, "{'name':'a\\u0000b'}", "not a JSON object");
}

static void only_valid_json_is_read(void **state)
{
    static const char *const wrong[] = {"{'a':01}",
                                        "{'a':1.}",
                                        "{'a':-}",
                                        "{'a':1e}",
                                        "{'a':tru}",
                                        "{'a':[1,]}",
                                        "{'a':1,}",
                                        "{'a' 1}",
                                        "{a:1}",
                                        "{'a':[1}}",
                                        "{'a':'\\x'}",
                                        "{'a':'\\u12'}",
                                        "{'a':'\\ud83d'}",
                                        "{'a':'\\ude00\\ude00'}",
                                        "{'a':'\t'}",
                                        "{'a':'\xc0\x80'}",
                                        "{'a':'12345678\xff'}",
                                        "{'a':'\\",
                                        "1"};

    (void)state;
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        REFUSES(empty, wrong[i], "not a JSON object");
    }
    READS(authenticate_request,
          "{ 'x' : [ -0.5E+3 , {'name':1} ] , 'n\\u0061me' : '\\/\\u00E9\\ud83d\\ude00' }",
          "{'name':'/é\xf0\x9f\x98\x80'}");
    READS(lease_id, "{'ID':1,'ID':2,'I':3,'IDs':4}", "{'ID':'2'}");
}

static void pieces_add_up_to_the_whole(void **state)
{
    struct buf text = BUF_INIT, whole = BUF_INIT, joined = BUF_INIT, piece = BUF_INIT;
    struct transcoder t;
    struct parsed_messages in;

    (void)state;
    repeated(&text, "{'success':[{},{'request_put':{'value':'<YWJj>YQ==','lease':7}}]}", 20000);
    assert_int_equal(read_json(buf_str(&text), TYPE(txn_request), &in, &whole), 0);
    transcode_out(in.items[0], &whole);
    assert_int_equal(transcode_json_size(in.items[0]), whole.size);
    transcoder_begin(&t, in.items[0]);
    for (bool is_done = false; !is_done; buf_done(&piece)) {
        is_done = transcoder_write(&t, &piece, 1);
        assert_true(piece.size < 17 << 10);
        buf_put(&joined, piece.data, piece.size);
    }
    assert_string_equal(buf_str(&joined), buf_str(&whole));
    pool_done(&in.pool);
    buf_done(&text);
    buf_done(&whole);
    buf_done(&joined);
}

static void depth_and_values_are_limited(void **state)
{
    const char *nested = "<{'success':[{'request_txn':>{}<}]}>";
    struct buf b = BUF_INIT;

    (void)state;
    const char *deepest = repeated(&b, nested, TRANSCODE_DEPTH_MAX / 2);
    KEEPS(txn_request, deepest);
    check(TYPE(txn_request), repeated(&b, nested, TRANSCODE_DEPTH_MAX / 2 + 1), -RD_ETOO_LARGE, "");
    READS(empty, repeated(&b, "{'a':[0<,0>]}", TRANSCODE_VALUES_MAX - 2), "{}");
    check(TYPE(empty), repeated(&b, "{'a':[0<,0>]}", TRANSCODE_VALUES_MAX - 1), -RD_ETOO_LARGE, "");
    REFUSES(empty, repeated(&b, "{'a':<[><]>}", TRANSCODE_VALUES_MAX - 1), "not a JSON object");
    buf_done(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(fields_have_one_written_form),
        cmocka_unit_test(a_oneof_has_one_member_even_if_it_is_zero),
        cmocka_unit_test(numbers_have_64_bits),
        cmocka_unit_test(a_wrong_type_names_the_field),
        cmocka_unit_test(a_body_is_a_sequence_of_objects),
        cmocka_unit_test(only_valid_json_is_read),
        cmocka_unit_test(pieces_add_up_to_the_whole),
        cmocka_unit_test(depth_and_values_are_limited),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
