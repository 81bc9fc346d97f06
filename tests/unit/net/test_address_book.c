#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "net/address_book.h"

static const struct host_port web = {"web", 7400};

static struct address_list list_of(const char *first, const char *second)
{
    struct address_list list = {0};

    assert_int_equal(address_list_resolve(&list, first, web.port, AI_NUMERICHOST), 0);
    assert_int_equal(address_list_resolve(&list, second, web.port, AI_NUMERICHOST), 0);
    return list;
}

static void only_a_change_is_an_edit(void **state)
{
    const struct address_list both = list_of("10.0.0.1", "::1"),
                              turned = list_of("::1", "10.0.0.1");
    const struct address_list other = list_of("10.0.0.2", "::1");
    struct address_book book = {0};

    (void)state;
    address_book_put(&book, &(struct host_port){"10.0.0.1", 7400}, &both);
    assert_int_equal(book.edit_count, 0);
    address_book_put(&book, &web, &both);
    address_book_put(&book, &(struct host_port){"WEB", 7400}, &turned);
    assert_int_equal(book.edit_count, 1);
    address_book_put(&book, &web, &other);
    assert_int_equal(book.edit_count, 2);
    assert_int_equal(book.count, 1);
    assert_int_equal(address_book_get(&book, &(struct host_port){"web", 7401}).count, 0);
    address_book_done(&book);
}

static void the_row_that_was_confirmed_first_goes(void **state)
{
    const struct address_list list = list_of("10.0.0.1", "::1");
    struct address_book book = {0};

    (void)state;
    for (int port = 1; port <= ADDRESS_BOOK_ROWS_MAX; port++) {
        address_book_put(&book, &(struct host_port){"web", (uint16_t)port}, &list);
    }
    address_book_put(&book, &(struct host_port){"web", 1}, &list);
    address_book_put(&book, &web, &list);
    assert_int_equal(book.count, ADDRESS_BOOK_ROWS_MAX);
    assert_int_equal(address_book_get(&book, &(struct host_port){"web", 1}).count, 2);
    assert_int_equal(address_book_get(&book, &(struct host_port){"web", 2}).count, 0);
    address_book_done(&book);
}

static void only_a_whole_file_is_read(void **state)
{
    const struct address_list list = list_of("10.0.0.1", "fe80::1%lo");
    struct address_book book = {0};
    struct buf file = BUF_INIT;

    (void)state;
    address_book_put(&book, &web, &list);
    address_book_encode(&book, &file);
    address_book_done(&book);
    for (size_t i = 0; i < file.size; i++) {
        assert_false(address_book_decode(&book, file.data, i));
        file.data[i] ^= 1;
        assert_false(address_book_decode(&book, file.data, file.size));
        file.data[i] ^= 1;
    }
    buf_put_str(&file, "the rest of a longer version");
    assert_true(address_book_decode(&book, file.data, file.size));
    const struct address_list read = address_book_get(&book, &web);
    assert_int_equal(read.count, 2);
    assert_true(address_list_has(&read, &list.items[0]) && address_list_has(&read, &list.items[1]));
    assert_int_equal(book.edit_count, 0);
    address_book_done(&book);
    buf_done(&file);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_change_is_an_edit),
        cmocka_unit_test(the_row_that_was_confirmed_first_goes),
        cmocka_unit_test(only_a_whole_file_is_read),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
