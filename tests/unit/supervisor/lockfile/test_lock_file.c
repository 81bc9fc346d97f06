#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "raftctl/commands.h"
#include "raftctl/keys/words.h"
#include "supervisor/lockfile/lock_file.h"

static char dir[] = "/tmp/raftd-lock-file-XXXXXX";
static struct shell_words words;
static struct invocation inv;
static struct ctl_error error;

static int enter(void **state)
{
    (void)state;
    (void)umask(022);
    return !mkdtemp(dir) || chdir(dir) || mkdir("d", 0755);
}

static int leave(void **state)
{
    static const char *const names[] = {"f", "my check", "link", "far", "d/f", "d/up", "d"};

    (void)state;
    words_done(&words);
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        (void)remove(names[i]);
    }
    return chdir("/") || rmdir(dir);
}

static void write_file(const char *path, const char *text)
{
    FILE *f = fopen(path, "we");

    assert_non_null(f);
    assert_true(fputs(text, f) >= 0);
    assert_int_equal(fclose(f), 0);
}

static int parse(const char *line)
{
    const char *why;

    words_done(&words);
    assert_int_equal(words_split(line, strlen(line), &words, &why), 0);
    return options_parse(command_table, words.count, words.word, &inv, &error);
}

static void good_with(const char *line, const char *text)
{
    write_file("f", text);
    if (parse(line) || lock_file_read("f", &inv, &error)) {
        fail_msg("%s: %s", text, error.message);
    }
}

static void good(const char *text)
{
    good_with("lock db -c f", text);
}

/* `piece` NULL: the file is accepted. */
static void expect_path(const char *path, const char *piece)
{
    assert_int_equal(parse("lock db -c f"), 0);
    const int code = lock_file_read(path, &inv, &error);
    char line[sizeof error.message + 1];

    (void)snprintf(line, sizeof line, "%s\n", error.message);
    if (piece ? code >= 0 || error.exit_status != 125 || !strstr(line, piece) : code != 0) {
        fail_msg("%s: expected '%s', got %d, '%s'", path, piece ? piece : "", code,
                 code ? error.message : "");
    }
}

static void bad(const char *text, const char *piece)
{
    write_file("f", text);
    expect_path("f", piece);
}

static void the_command_line_repeats_addresses_and_units(void **state)
{
    (void)state;
    assert_int_equal(parse("lock db --address 10.0.0.1 --unit a --address fd00::1%eth1 --unit b"),
                     0);
    assert_int_equal(inv.addresses.count, 2);
    assert_string_equal(inv.addresses.text[1], "fd00::1%eth1");
    assert_string_equal(inv.text[OPT_VIP], "10.0.0.1");
    assert_int_equal(inv.units.count, 2);
    assert_int_equal(parse("lock db --clean-up --ready '\"a\" # b' --notify ' n ; m'"), 0);
    assert_string_equal(inv.text[OPT_READY], "\"a\" # b");
    assert_string_equal(inv.text[OPT_NOTIFY], " n ; m");
    assert_int_not_equal(parse("lock --unit a --address 10.0.0.1 -c f"), 0);
    assert_int_not_equal(parse("lock db --dry-run"), 0);
    assert_int_not_equal(parse("lock db --ready a --ready b true"), 0);
    assert_int_equal(parse("reset -c f"), 0);
    assert_true(inv.given[OPT_CONFIG] && !inv.given[OPT_LOCK_FILE]);
}

static void reads_a_file_as_people_save_it(void **state)
{
    (void)state;
    good("\xef\xbb\xbf# db\r\n[ Lock ]\r\n  Address = 10.0.0.1/24, \"fd00::1%eth1\" #two\r\n"
         "UNIT: 'a.mount b.service'\r\nunit=c\r\n\tcheck_interval = \"3s\" ; often\r\n"
         "force = Yes\r\nvalue = node #1\r\nsocket = /run/a b # here");
    assert_int_equal(inv.addresses.count, 2);
    assert_string_equal(inv.text[OPT_VIP], "10.0.0.1/24");
    assert_string_equal(inv.addresses.text[1], "fd00::1%eth1");
    assert_int_equal(inv.units.count, 3);
    assert_string_equal(inv.units.text[1], "b.service");
    assert_int_equal(inv.units.file_line[2], 5);
    assert_int_equal(inv.file_line[OPT_UNIT], 4);
    assert_int_equal(inv.number[OPT_CHECK_INTERVAL], 3000);
    assert_true(inv.given[OPT_FORCE]);
    assert_string_equal(inv.text[OPT_VALUE], "node #1");
    assert_string_equal(inv.text[OPT_SOCKET], "/run/a b");
    good("force = no\n");
    assert_false(inv.given[OPT_FORCE]);
    good("");
    assert_false(inv.given[OPT_VIP]);
}

static void scripts_reach_the_shell(void **state)
{
    static const char *const cases[][2] = {
        {"curl -fsS http://x/#a; test \"$A\" = 'b'", NULL},
        {"a ; b # c", NULL},
        {"\"a\" ; b", NULL},
        {"\"a\" && \"b\"", NULL},
        {"\"/a b/\"c \"d\"", NULL},
        {"\"./my check\"", NULL},
        {"\"$HOME/my check\"", NULL},
        {"\"killall -0 haproxy\"", "killall -0 haproxy"},
        {"'a; b' # c", "a; b"},
        {"\"a b\" # c; d", "a b"},
    };
    char text[200];

    (void)state;
    write_file("my check", "");
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        (void)snprintf(text, sizeof text, "ready = %s \r\n", cases[i][0]);
        good(text);
        assert_string_equal(inv.text[OPT_READY], cases[i][1] ? cases[i][1] : cases[i][0]);
    }
    bad("check = # later\n", "f:1: check: the value is empty");
}

static void the_command_line_wins(void **state)
{
    (void)state;
    good_with("-s /s lock db --ttl 5s --unit x --force=no",
              "ttl = 9s\nunit = a b\nforce = yes\nsocket = /t\naddress = 10.0.0.1\n");
    assert_int_equal(inv.number[OPT_TTL], 5000);
    assert_int_equal(inv.units.count, 1);
    assert_string_equal(inv.units.text[0], "x");
    assert_false(inv.given[OPT_FORCE]);
    assert_string_equal(inv.text[OPT_SOCKET], "/s");

    (void)ctl_fail(&error, -RD_EINVALID, "wrong");
    error.exit_status = 7;
    assert_int_equal(lock_file_add_error_location(&inv, inv.file_line[OPT_TTL], &error),
                     -RD_EINVALID);
    assert_string_equal(error.message, "wrong");
    assert_int_equal(lock_file_add_error_location(&inv, inv.addresses.file_line[0], &error),
                     -RD_EINVALID);
    assert_string_equal(error.message, "f:5: wrong");
    assert_int_equal(error.exit_status, 7);
}

static void errors_name_the_line(void **state)
{
    (void)state;
    bad("\nttl = soon\nx = 1\n", "f:2: ttl: 'soon' is not a duration");
    bad("interval = 2\n", "f:1: unknown key \"interval\"; did you mean \"check-interval\"?");
    bad("timeout = 2\n", "f:1: unknown key \"timeout\"; did you mean \"check-timeout\"?");
    bad("Notify-Master = /n\n", "write one line notify = SCRIPT");
    bad("  priority 100\n", "found \"priority 100\"; hosts have no priorities");
    bad("vrrp_instance VI_1 {\n", "this file has no blocks");
    bad("check = a \\\n  --b=c\n", "The \\ at the end of line 1 does not continue that line");
    bad("check = a\ncheck = b\n", "or join them with &&");
    bad("adress = 10.0.0.1\n", "f:1: unknown key \"adress\"; did you mean \"address\"?");
    bad("config = g\n", "f:1: unknown key \"config\"; the keys of [lock] are socket value ttl");
    bad("dry-run = yes\n", "f:1: unknown key");
    bad("clean-up = yes\n", "f:1: unknown key");
    bad("help = yes\n", "f:1: unknown key");
    bad("force = no\nforce = yes\n", "f:2: force is set twice, first on line 1");
    bad("force = perhaps\n", "f:1: force: 'perhaps' is neither yes nor no");
    bad("unit = ,\n", "f:1: unit: the value is empty");
    bad("unit = a b c d e f g h i j k l m n o p\nunit = q\n", "f:2: unit: 'q' is one too many");
    bad("[node]\n", "f:1: unknown section [node]; write [lock]");
    bad("unit a\n", "f:1: expected \"key = value\"");
    bad("\xff\xfeu", "f:1: the text is UTF-16");
    bad("check = \xe2\x80\x9ctest -e x\xe2\x80\x9d\n", "f:1: check: found a curly quote");
    bad("check = true\xc2\xa0# why\n", "f:1: check: found a no-break space");
    bad("unit = x\xc2\xa0y\n", "f:1: unit: found a no-break space");
    bad("unit = x, \xe2\x80\x9cy\xe2\x80\x9d\n", "f:1: unit: found a curly quote");
    expect_path("none", "none does not exist. Create it, with lines such as:\n  address = ");
    expect_path("d", "d is not a regular file");
    expect_path("/dev/null", "is not a regular file");
}

static void keys_are_those_of_the_command(void **state)
{
    const struct command command = {.name = "other", .options = {OPT_LEASE, OPT_FENCE}};

    (void)state;
    inv = (struct invocation){.command = &command};
    write_file("f", "lease = 1f\nfence = 7\n");
    assert_int_equal(lock_file_read("f", &inv, &error), 0);
    assert_string_equal(inv.text[OPT_LEASE], "1f");
    assert_int_equal(inv.number[OPT_FENCE], 7);
    write_file("f", "unit = a\n");
    assert_int_not_equal(lock_file_read("f", &inv, &error), 0);
}

static void refuses_what_others_can_change(void **state)
{
    char far[100];

    (void)state;
    write_file("f", "");
    write_file("d/f", "");
    (void)snprintf(far, sizeof far, "%s/link/", dir);
    assert_false(symlink("d", "link") || symlink(far, "far") || symlink("../f", "d/up"));
    expect_path("far//up", NULL);
    assert_int_equal(chmod("f", 0664), 0);
    expect_path("f", "Run: chmod go-w /tmp/");
    expect_path("far/up", "/f\n");
    assert_false(chmod("f", 0644) || chmod("d", 0757));
    expect_path("far/f", "/d\n");
    expect_path("d/up", "/d\n");
    assert_int_equal(chmod("d", 01777), 0);
    expect_path("far/f", NULL);
    if (geteuid() == 0 && lchown("link", 1, 1) == 0) {
        expect_path("far/f", "/link\n");
        assert_int_equal(chown("d/f", 1, 1), 0);
        expect_path("d/f", "Run: chown -h root /tmp/");
    }
}

static void each_key_says_what_a_reload_does(void **state)
{
    (void)state;
    for (const enum option_id *o = command_find(command_table, "lock")->options; *o != OPT_END;
         o++) {
        const bool is_no_key = *o == OPT_LOCK_FILE || *o == OPT_DRY_RUN || *o == OPT_CLEAN_UP ||
                               *o == OPT_RELOAD || *o == OPT_FREE_UNITS;

        assert_int_equal(ctl_options[*o].reload_mode == KEY_NONE, is_no_key);
    }
}

static void only_another_meaning_is_a_change(void **state)
{
    static const struct {
        const char *a, *b;
        enum option_id id;
        bool differs;
    } cases[] = {{"grace = 2s", "grace = 2000ms", OPT_GRACE, false},
                 {"grace = 0s", "", OPT_GRACE, true},
                 {"force = no", "", OPT_FORCE, false},
                 {"force = yes", "", OPT_FORCE, true},
                 {"value =", "", OPT_VALUE, true},
                 {"unit = a, b", "unit = a\nunit = b", OPT_UNIT, false},
                 {"unit = a, b", "unit = b, a", OPT_UNIT, true},
                 {"unit = a", "unit = a, b", OPT_UNIT, true}};

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        good_with("lock m -c f", cases[i].a);
        const struct invocation first = inv;
        good_with("lock m -c f", cases[i].b);
        assert_int_equal(options_differ(&first, &inv, cases[i].id), cases[i].differs);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_command_line_repeats_addresses_and_units),
        cmocka_unit_test(reads_a_file_as_people_save_it),
        cmocka_unit_test(scripts_reach_the_shell),
        cmocka_unit_test(the_command_line_wins),
        cmocka_unit_test(errors_name_the_line),
        cmocka_unit_test(keys_are_those_of_the_command),
        cmocka_unit_test(each_key_says_what_a_reload_does),
        cmocka_unit_test(only_another_meaning_is_a_change),
        cmocka_unit_test(refuses_what_others_can_change),
    };

    return cmocka_run_group_tests(tests, enter, leave);
}
