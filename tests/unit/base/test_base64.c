#include "base/base64.h"
#include "fixture.h"

/* `bytes` is NULL if the text is not base64. */
static void assert_decodes(const char *text, const char *bytes)
{
    struct buf out = BUF_INIT;

    buf_put_u8(&out, '>');
    assert_int_equal(base64_decode(text, strlen(text), &out), bytes != NULL);
    assert_string_equal(buf_str(&out) + 1, bytes ? bytes : "");
    buf_done(&out);
}

static void the_examples_of_rfc_4648(void **state)
{
    static const char *const texts[] = {"",         "Zg==",     "Zm8=",    "Zm9v",
                                        "Zm9vYg==", "Zm9vYmE=", "Zm9vYmFy"};

    (void)state;
    for (size_t size = 0; size < sizeof texts / sizeof *texts; size++) {
        char bytes[] = "foobar";
        struct buf out = BUF_INIT;

        base64_encode(bytes, size, &out);
        assert_string_equal(buf_str(&out), texts[size]);
        bytes[size] = 0;
        assert_decodes(texts[size], bytes);
        buf_done(&out);
    }
}

static void other_forms_are_read(void **state)
{
    (void)state;
    assert_decodes("+/8=", "\xfb\xff");
    assert_decodes("-_8", "\xfb\xff");
    assert_decodes("Zg", "f");
    assert_decodes("Zm9v\r\nYg==\n", "foob");
}

static void an_invalid_text_appends_nothing(void **state)
{
    static const char *const texts[] = {
        "Z", "Z===", "=", "Zg=", "Zm8==", "Zm9v=", "Zg==Zg==", "Zm9v Yg", "Zm9\xff"};

    (void)state;
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        assert_decodes(texts[i], NULL);
    }
}

static void each_pair_of_digits_is_read_back(void **state)
{
    struct buf text = BUF_INIT, bytes = BUF_INIT;

    (void)state;
    for (uint32_t i = 0; i < 1 << 12; i++) {
        const uint8_t three[] = {(uint8_t)(i >> 4), (uint8_t)(i << 4 | i >> 8), (uint8_t)i};

        text.size = bytes.size = 0;
        base64_encode(three, sizeof three, &text);
        assert_true(base64_decode(buf_str(&text), text.size, &bytes));
        assert_memory_equal(bytes.data, three, sizeof three);
    }
    buf_done(&text);
    buf_done(&bytes);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_pair_of_digits_is_read_back),
        cmocka_unit_test(the_examples_of_rfc_4648),
        cmocka_unit_test(other_forms_are_read),
        cmocka_unit_test(an_invalid_text_appends_nothing),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
