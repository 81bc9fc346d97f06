#include "fixture.h"

#include <sys/stat.h>

#include "base/mem.h"
#include "base/prng.h"
#include "base/typed.h"

enum {
    TEXT = TYPED_TEXT,
    PATH = TYPED_TEXT | TYPED_PATH,
    TEXT_ARGUMENT = TYPED_TEXT | TYPED_ARGUMENT
};

/* What typed_extract_value() returns for `typed`, and a part of the doubt; NULL: no doubt. */
struct row {
    const char *typed, *value, *doubt;
};

static void assert_reads(unsigned how, const struct row *row)
{
    char *text = mem_strdup(row->typed);
    struct buf doubt = BUF_INIT;
    const char *value = typed_extract_value(text, how, &doubt);
    assert_null(typed_check_lookalikes(row->typed, how));
    bool as_expected = row->doubt ? strstr(buf_str(&doubt), row->doubt) != NULL : doubt.size == 0;

    if (strcmp(value, row->value) != 0 || !as_expected) {
        fail_msg("<%s> as %u gives <%s> %s", row->typed, how, value, buf_str(&doubt));
    }
    buf_done(&doubt);
    mem_free(text);
}

/* The same for every kind of value. */
static const struct row common[] = {
    {"", "", NULL},
    {"7", "7", NULL},
    {" \t 7 \t\r", "7", NULL},
    /* comments */
    {"/srv/raftd  # fast disk", "/srv/raftd", NULL},
    {"/srv/raftd\t; fast disk", "/srv/raftd", NULL},
    {"/srv/raftd #", "/srv/raftd", NULL},
    {"/srv/raftd ## fast", "/srv/raftd", NULL},
    {"prod # the \"main\" one, isn't it", "prod", NULL},
    {"# only a comment", "", NULL},
    {"  ; only a comment", "", NULL},
    /* without a blank before it, the mark is part of the value */
    {"http://h/x#part", "http://h/x#part", NULL},
    {"amqp://u:p;w#d@h:1", "amqp://u:p;w#d@h:1", NULL},
    {"a; b", "a; b", NULL},
    {"a# b", "a# b", NULL},
    {"http://h/x#part # main", "http://h/x#part", NULL},
    /* quotes */
    {"\"prod\"", "prod", NULL},
    {"'prod'", "prod", NULL},
    {"  \"prod\"  ", "prod", NULL},
    {"\"\"", "", NULL},
    {"\" a \"", " a ", NULL},
    {"\"a # b\" # c", "a # b", NULL},
    {"\"a #1\" #c", "a #1", NULL},
    {"'a ; b'; c", "a ; b", NULL},
    {"\"it's\"", "it's", NULL},
    {"'it's'", "it's", NULL},
    {"'a \"b\"'", "a \"b\"", NULL},
    {"\"a\\\"", "a\\", NULL}, /* a backslash has no special meaning */
    /* quotes inside a value are part of it */
    {"it's", "it's", NULL},
    {"a \"b\"", "a \"b\"", NULL},
    {"prod\"", "prod\"", NULL},
};

static void every_kind(void **state)
{
    static const unsigned kinds[] = {TYPED_WORD, TYPED_ARGUMENT, TEXT, PATH, TEXT_ARGUMENT};

    (void)state;
    for (size_t i = 0; i < sizeof common / sizeof common[0]; i++) {
        for (size_t k = 0; k < sizeof kinds / sizeof kinds[0]; k++) {
            assert_reads(kinds[k], &common[i]);
        }
    }
}

#define NBSP "\xc2\xa0"
#define CURLY(text) "\xe2\x80\x9c" text "\xe2\x80\x9d"

static void lookalikes_in_place_of_syntax_are_refused(void **state)
{
    static const char *const refused[][2] = {
        {NBSP "7", "no-break space"},
        {"it\xe2\x80\x99s" NBSP, "no-break space"},
        {"/srv" NBSP "# fast", "no-break space"},
        {"\"a\"" NBSP, "no-break space"},
        {CURLY("prod"), "curly quote"},
        {CURLY("prod") " # main", "curly quote"},
        {"\xe2\x80\x98prod\xe2\x80\x99", "curly quote"},
        {"\xe2\x80\x9eprod\xe2\x80\x9c", "curly quote"},
    };
    static const char *const data[] = {"it\xe2\x80\x99s", "a " CURLY("b"), "'" CURLY("a") NBSP "'",
                                       "a # " CURLY("b") NBSP};

    (void)state;
    for (unsigned how = TYPED_WORD; how <= TYPED_TEXT; how++) {
        for (size_t i = 0; i < sizeof refused / sizeof refused[0]; i++) {
            assert_non_null(strstr(typed_check_lookalikes(refused[i][0], how), refused[i][1]));
        }
        for (size_t i = 0; i < sizeof data / sizeof data[0]; i++) {
            assert_null(typed_check_lookalikes(data[i], how));
        }
    }
    assert_non_null(typed_check_lookalikes("500" NBSP "ms", TYPED_WORD));
    assert_null(typed_check_lookalikes("web" NBSP "1", TEXT));
    assert_non_null(typed_check_lookalikes("pw=" CURLY("x # y"), TEXT));
    assert_non_null(typed_check_lookalikes("web #" NBSP "main", TEXT));
}

/* In a text, "#1" may be part of the value. In a number it cannot. */
static void marks_without_a_blank(void **state)
{
    static const char *const texts[] = {"node #1", "#1", "/srv/raftd #fast disk"};

    (void)state;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        const struct row whole = {texts[i], texts[i], "a blank after the # if it begins a comment"};
        assert_reads(TEXT, &whole);
        assert_reads(PATH, &whole);
    }
    assert_reads(TYPED_WORD, &(struct row){"500ms #slow", "500ms", NULL});
    assert_reads(TYPED_WORD, &(struct row){"#slow", "", NULL});
    assert_reads(TEXT, &(struct row){"node ;1", "node", NULL});
    assert_reads(TEXT_ARGUMENT, &(struct row){"node ;1", "node ;1", "a blank after the ;"});
    assert_reads(TEXT, &(struct row){"node #1 # main", "node #1", "is read as \"node #1\""});
}

/* Texts that raftd.conf of version 0.1.0 accepted, the value at that time, and
 * the value now. They differ only in comments and in quotes around the whole value. */
static const struct released {
    const char *typed, *then, *now; /* now NULL: unchanged */
} released[] = {
    {"web #1", "web #1", NULL},
    {"rack 4 #2", "rack 4 #2", NULL},
    {"#1", "#1", NULL},
    {"http://h/ #x", "http://h/ #x", NULL},
    {"http://h/x#part", "http://h/x#part", NULL},
    {"host=db port=5 password='x # y'", "host=db port=5 password='x # y'", NULL},
    {"host=db port=5 password='x\\' # y'", "host=db port=5 password='x\\' # y'", NULL},
    {"{\"pw\":\"a #b\"}", "{\"pw\":\"a #b\"}", NULL},
    {"{\"pw\": \"a # b\"}", "{\"pw\": \"a # b\"}", NULL},
    {"{\"pw\": \"} # b\"}", "{\"pw\": \"} # b\"}", NULL},
    {"node (rack [4] # 2)", "node (rack [4] # 2)", NULL},
    {"\"pg\" : 1", "\"pg\" : 1", NULL},
    {"'a' 'b'", "'a' 'b'", NULL},
    {"\"x\" y", "\"x\" y", NULL},
    {"'tis", "'tis", NULL},
    {"\"prod", "\"prod", NULL},
    {"'prod\"", "'prod\"", NULL},
    {"it's", "it's", NULL},
    {"a ;b", "a", NULL},
    {"a ; b # c", "a", NULL},
    {"a; b", "a; b", NULL},
    {"C:\\dir\\", "C:\\dir\\", NULL},
    {"a=b, c:d", "a=b, c:d", NULL},
    /* plainly wrong before */
    {"/srv/raftd  # fast disk", "/srv/raftd  # fast disk", "/srv/raftd"},
    {"prod # main", "prod # main", "prod"},
    {"it's # main", "it's # main", "it's"},
    {"\"prod\"", "\"prod\"", "prod"},
    {"host=db password='x ; y'", "host=db password='x", "host=db password='x ; y'"},
};

static void released_values(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof released / sizeof released[0]; i++) {
        const struct released *r = &released[i];
        char *text = mem_strdup(r->typed);
        assert_string_equal(typed_extract_value(text, TEXT, NULL), r->now ? r->now : r->then);
        mem_free(text);
    }
}

/* Earlier versions made directories with such names. An empty one has no data to lose. */
static void paths_that_are_in_use(void **state)
{
    static const char *const names[][2] = {
        {"/d # fast", "/d"}, {"/d \"x\" # y", "/d \"x\""}, {NULL, NULL}};
    char path[64] = "/tmp/raftd-typed-XXXXXX";

    (void)state;
    assert_non_null(mkdtemp(path));
    const size_t size = strlen(path);
    for (size_t i = 0; names[i][0]; i++) {
        char typed[80], plain[80], store[80];
        (void)snprintf(plain, sizeof plain, "%.*s%s", (int)size, path, names[i][1]);
        (void)snprintf(path + size, sizeof path - size, "%s", names[i][0]);
        (void)snprintf(typed, sizeof typed, " %s ", path);
        (void)snprintf(store, sizeof store, "%s/log", path);
        assert_reads(PATH, &(struct row){typed, plain, NULL});
        assert_int_equal(mkdir(path, 0700), 0);
        assert_reads(PATH, &(struct row){typed, plain, NULL});
        assert_int_equal(mkdir(store, 0700), 0);
        assert_reads(PATH, &(struct row){typed, path, "stop raftd, rename it to"});
        assert_reads(TEXT, &(struct row){typed, plain, NULL});
        assert_int_equal(rmdir(store), 0);
        assert_int_equal(rmdir(path), 0);
    }
    path[size] = 0;
    assert_int_equal(rmdir(path), 0);
}

static void assert_reads_back(const char *value, const char *written)
{
    struct buf out = BUF_INIT;

    typed_put_quoted_if_needed(value, &out);
    if (written) {
        assert_string_equal(buf_str(&out), written);
    }
    char *text = mem_strdup(buf_str(&out));
    assert_null(typed_check_lookalikes(text, TEXT));
    assert_string_equal(typed_extract_value(text, TEXT, NULL), value);
    mem_free(text);
    buf_done(&out);
}

/* Written values are read back, and plain values get no quotes. */
static void written_values_read_back(void **state)
{
    static const char *const rows[][2] = {
        {"", ""},
        {"prod", "prod"},
        {"http://h/x#part;y", "http://h/x#part;y"},
        {"it's \"x\"", "it's \"x\""},
        {"node #1", "node #1"},
        {"a # b", "\"a # b\""},
        {"a ; b", "\"a ; b\""},
        {" a", "\" a\""},
        {"a ", "\"a \""},
        {"\"a\"", "'\"a\"'"},
        {"'a'", "\"'a'\""},
        {"\"it's\"", "'\"it's\"'"},
        {CURLY("a"), "\"" CURLY("a") "\""},
        {"a" NBSP "b", "\"a" NBSP "b\""},
        {"\xe2\x80\x9c", "\xe2\x80\x9c"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        assert_reads_back(rows[i][0], rows[i][1]);
    }
}

/* Random texts of special characters. */
static void every_value_can_be_written(void **state)
{
    static const char *const characters[] = {
        "a",           "1", " ", "#", ";", "'",  "\"",
        "\\",          "(", ")", "{", "}", NBSP, "\xe2\x80\x9c",
        "\xe2\x80\x9d"};
    struct prng random;

    (void)state;
    prng_seed(&random, 1);
    for (int round = 0; round < 200000; round++) {
        struct buf text = BUF_INIT;
        for (size_t left = prng_range(&random, 0, 16); left; left--) {
            buf_put_str(&text,
                        characters[prng_range(&random, 0, sizeof characters / sizeof *characters)]);
        }
        if (!typed_check_lookalikes(buf_str(&text), TEXT)) {
            assert_reads_back(typed_extract_value((char *)text.data, TEXT, NULL), NULL);
        }
        buf_done(&text);
    }
}

static void the_same_value(void **state)
{
    static const char *const same[][2] = {
        {"prod", "prod"},
        {"prod", "\"prod\""},
        {"'prod'", "\"prod\""},
        {"prod", "prod  # main"},
        {"prod #2", "\"prod #2\""},
        {"\"prod", "\"prod"},
        {"prod", CURLY("prod") NBSP}, /* an environment variable is read literally */
    };
    static const char *const other[][2] = {
        {"prod", "prod2"},      {"prod", "Prod"},   {"prod", ""},
        {"prod #2", "prod #3"}, {"prod", "\"prod"}, {"prod", " prod"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof same / sizeof same[0]; i++) {
        assert_true(typed_values_equal(same[i][0], same[i][1]));
        assert_true(typed_values_equal(same[i][1], same[i][0]));
    }
    for (size_t i = 0; i < sizeof other / sizeof other[0]; i++) {
        assert_false(typed_values_equal(other[i][0], other[i][1]));
        assert_false(typed_values_equal(other[i][1], other[i][0]));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_kind),
        cmocka_unit_test(lookalikes_in_place_of_syntax_are_refused),
        cmocka_unit_test(marks_without_a_blank),
        cmocka_unit_test(released_values),
        cmocka_unit_test(paths_that_are_in_use),
        cmocka_unit_test(written_values_read_back),
        cmocka_unit_test(every_value_can_be_written),
        cmocka_unit_test(the_same_value),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
