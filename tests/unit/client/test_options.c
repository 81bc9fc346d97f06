#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "client/error.h"
#include "raftctl/commands.h"
#include "raftctl/help.h"
#include "raftctl/keys/words.h"

static struct shell_words words;
static struct invocation inv;
static struct ctl_error error;

static int parse(const char *line)
{
    const char *why;

    words_done(&words);
    assert_int_equal(words_split(line, strlen(line), &words, &why), 0);
    return options_parse(command_table, words.count, words.word, &inv, &error);
}

static void good(const char *line)
{
    if (parse(line)) {
        fail_msg("%s: %s", line, error.message);
    }
}

static int done(void **state)
{
    (void)state;
    words_done(&words);
    return 0;
}

static void once_has_weeks_and_its_own_help(void **state)
{
    struct buf help = BUF_INIT;

    (void)state;
    good("once job --every 1w true");
    assert_int_equal(inv.number[OPT_EVERY], 7 * 86400000);
    help_put_for_command(inv.command, &help);
    assert_null(strstr(buf_str(&help), "--address"));
    assert_null(strstr(buf_str(&help), "try once"));
    buf_done(&help);
}

static void once_has_months(void **state)
{
    static const struct {
        const char *line;
        uint64_t ms;
    } lines[] = {{"once j --every month true", 0},        {"once j --every Monthly true", 0},
                 {"once j --every 1month true", 0},       {"once j --every @monthly true", 0},
                 {"once j --every 1mo true", 0},          {"once j --every 1M true", 60000},
                 {"once j --every 31d true", 2678400000}, {"once j --every 30d true", 2592000000}};
    static const char *const wrong[] = {"once j --every 0 true", "once j --every 1 true",
                                        "once j --every 11months true",
                                        "once j --every 1h --ttl month true"};

    (void)state;
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++) {
        good(lines[i].line);
        assert_int_equal(inv.number[OPT_EVERY], lines[i].ms);
    }
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        assert_int_equal(parse(wrong[i]), -RD_EUSAGE);
    }
}

static void takes_global_options_on_both_sides(void **state)
{
    (void)state;
    good("-s /a --json --timeout 2s get k");
    assert_string_equal(inv.command->name, "get");
    assert_string_equal(inv.text[OPT_SOCKET], "/a");
    assert_true(inv.given[OPT_JSON]);
    assert_int_equal(inv.number[OPT_TIMEOUT], 2000);
    good("get --socket=/b k --json -q --timeout=300ms");
    assert_string_equal(inv.text[OPT_SOCKET], "/b");
    assert_string_equal(inv.args[0], "k");
    assert_true(inv.given[OPT_QUIET]);
    good("get -s/c -q k");
    assert_string_equal(inv.text[OPT_SOCKET], "/c");
    good("-qs /d status");
    assert_string_equal(inv.text[OPT_SOCKET], "/d");
    assert_true(inv.given[OPT_QUIET]);
}

static void takes_a_commands_own_options(void **state)
{
    (void)state;
    good("put k v --if-revision 0 --fence 7");
    assert_true(inv.given[OPT_IF_REVISION]);
    assert_int_equal(inv.number[OPT_IF_REVISION], 0);
    assert_int_equal(inv.number[OPT_FENCE], 7);
    good("put k v --if-revision=18446744073709551615");
    assert_true(inv.number[OPT_IF_REVISION] == UINT64_MAX);
    good("list --limit 3");
    assert_int_equal(inv.args_count, 0);
    good("wait --for caught-up");
    assert_int_equal(inv.number[OPT_FOR], 3);
    good("bench --clients 64 --size 4K --duration 2s --op get --connections 4 --keep");
    assert_int_equal(inv.number[OPT_SIZE], 4096);
    assert_int_equal(inv.number[OPT_OP], 1);
    assert_true(inv.given[OPT_KEEP]);
}

static void takes_the_options_of_changes(void **state)
{
    (void)state;
    good("add-server 4 n4:7400 --learner --no-wait");
    assert_true(inv.given[OPT_LEARNER]);
    assert_true(inv.given[OPT_NO_WAIT]);
    good("add-server --no-wait 4 n4:7400");
    assert_string_equal(inv.args[1], "n4:7400");
    assert_false(inv.given[OPT_LEARNER]);
    good("promote 4 --force");
    assert_true(inv.given[OPT_FORCE]);
    good("demote --force 4");
    good("remove-server 4 --force");
    good("replace-server 3 5 n5:7400");
    assert_int_equal(inv.args_count, 3);
    good("step-down");
    good("step-down --no-wait");
    good("transfer 2 --no-wait --timeout 1m -q");
}

static void takes_the_options_of_offline_commands(void **state)
{
    (void)state;
    good("backup f");
    good("restore f --data-dir d --id 7 --address n7:7400");
    assert_int_equal(inv.number[OPT_ID], 7);
    assert_string_equal(inv.text[OPT_ADDRESS], "n7:7400");
    good("recover --members 1,3 --data-dir d");
    assert_string_equal(inv.text[OPT_MEMBERS], "1,3");
    assert_false(inv.given[OPT_FORCE]);
    good("reset --force --data-dir d");
    assert_true(inv.given[OPT_FORCE]);
}

/* By the reader of raftd.conf. */
static void reads_values_as_people_write_them(void **state)
{
    (void)state;
    good("--timeout '0.5 s' status");
    assert_int_equal(inv.number[OPT_TIMEOUT], 500);
    good("--timeout='\"1m30s\"' --json=yes -s '\"/a b\"' status");
    assert_int_equal(inv.number[OPT_TIMEOUT], 90000);
    assert_true(inv.given[OPT_JSON]);
    assert_string_equal(inv.text[OPT_SOCKET], "/a b");
    good("--json=off bench --size 1KiB --op GET --clients ' 4 # few'");
    assert_false(inv.given[OPT_JSON]);
    assert_int_equal(inv.number[OPT_SIZE], 1024);
    assert_int_equal(inv.number[OPT_OP], 1);
    assert_int_equal(inv.number[OPT_CLIENTS], 4);
    good("check --data-dir '/srv/raftd  # fast disk'");
    assert_string_equal(inv.text[OPT_DATA_DIR], "/srv/raftd");
}

/* Lines, of `batch` as well, that 0.1.0 as of November 2026 took, and what it made of one of their
 * options. */
static const struct released {
    const char *line;
    enum option_id option;
    uint64_t number;
    const char *text; /* NULL: it is a number */
} released[] = {
    {"--timeout 1500ms status", OPT_TIMEOUT, 1500, NULL},
    {"status --timeout=2m", OPT_TIMEOUT, 120000, NULL},
    {"bench --size 4K --clients 0016", OPT_SIZE, 4096, NULL},
    {"bench --size 4K --clients 0016", OPT_CLIENTS, 16, NULL},
    {"put k v --if-revision 0 # why", OPT_IF_REVISION, 0, NULL},
    {"follow --hook h --hook-timeout 0s", OPT_HOOK_TIMEOUT, 0, NULL},
    {"wait --for voter", OPT_FOR, 2, NULL},
    {"-s '/tmp/x ;1' status", OPT_SOCKET, 0, "/tmp/x ;1"},
    {"-s/tmp/a#b status", OPT_SOCKET, 0, "/tmp/a#b"},
    {"check --data-dir '/srv/a b'", OPT_DATA_DIR, 0, "/srv/a b"},
    {"check --data-dir \"it's\"", OPT_DATA_DIR, 0, "it's"},
    {"recover --members 1,3 --data-dir d", OPT_MEMBERS, 0, "1,3"},
    {"restore f --data-dir d --address [::1]:7400", OPT_ADDRESS, 0, "[::1]:7400"},
};

static void released_options(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof released / sizeof released[0]; i++) {
        const struct released *r = &released[i];
        good(r->line);
        assert_true(inv.given[r->option]);
        assert_int_equal(inv.number[r->option], r->number);
        if (r->text) {
            assert_string_equal(inv.text[r->option], r->text);
        }
    }
}

/* Of a path, too, whose blanks and marks a shell has passed on. */
static void a_path_that_is_there_is_taken_as_it_is(void **state)
{
    char path[] = "/tmp/raftctl-options # XXXXXX";
    char check[] = "check";
    char option[] = "--data-dir";
    char *argv[] = {check, option, path, NULL};

    (void)state;
    assert_non_null(mkdtemp(path));
    assert_int_equal(options_parse(command_table, 3, argv, &inv, &error), 0);
    assert_ptr_equal(inv.text[OPT_DATA_DIR], path);
    assert_int_equal(rmdir(inv.text[OPT_DATA_DIR]), 0);
}

/* What a shell has passed on may be meant as it is. */
static void keeps_texts_that_only_look_commented(void **state)
{
    static const char *const texts[] = {"/tmp/x #1", "/tmp/x ;1", "it's", "'a' 'b'", "\"/a"};
    char status[] = "status";
    char option[] = "--socket";

    (void)state;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        char text[16];
        char *argv[] = {option, text, status, NULL};
        (void)snprintf(text, sizeof text, "%s", texts[i]);
        assert_int_equal(options_parse(command_table, 3, argv, &inv, &error), 0);
        assert_string_equal(inv.text[OPT_SOCKET], texts[i]);
    }
}

/* A script that continues with `next` would otherwise never end. */
static void a_key_to_begin_with_is_data(void **state)
{
    (void)state;
    good("list --from='a # b'");
    assert_string_equal(inv.text[OPT_FROM], "a # b");
    good("list --from \"'q\"");
    assert_string_equal(inv.text[OPT_FROM], "'q");
}

/* Keys, values and the words of a command are data. */
static void leaves_arguments_alone(void **state)
{
    char put[] = "put";
    char values[][8] = {"\"v\"", "v # w", " v ", "#", ";", "'v", "yes", "1GB"};

    (void)state;
    for (size_t i = 0; i < sizeof values / sizeof values[0]; i++) {
        char before[sizeof values[i]];
        char *argv[] = {put, values[i], values[i], NULL};
        memcpy(before, values[i], sizeof before);
        assert_int_equal(options_parse(command_table, 3, argv, &inv, &error), 0);
        assert_ptr_equal(inv.args[0], values[i]);
        assert_ptr_equal(inv.args[1], values[i]);
        assert_memory_equal(values[i], before, sizeof before);
    }
    good("exec -- sh -c 'echo \"a\" # b'");
    assert_string_equal(inv.program_argv[2], "echo \"a\" # b");
}

static void dashes(void **state)
{
    (void)state;
    good("put k -");
    assert_string_equal(inv.args[1], "-");
    good("put k -5 --if-revision 0");
    assert_string_equal(inv.args[1], "-5");
    good("put k -.5");
    assert_string_equal(inv.args[1], "-.5");
    good("put -- -k --json");
    assert_string_equal(inv.args[0], "-k");
    assert_string_equal(inv.args[1], "--json");
    assert_false(inv.given[OPT_JSON]);
    good("put k ''");
    assert_string_equal(inv.args[1], "");
}

/* The words after the first argument belong to another program. */
static void takes_a_command_line(void **state)
{
    (void)state;
    good("exec --grace 1s --wait-timeout=5s --json -- sh -c 'exit 3' -- --json");
    assert_int_equal(inv.number[OPT_GRACE], 1000);
    assert_int_equal(inv.number[OPT_WAIT_TIMEOUT], 5000);
    assert_true(inv.given[OPT_JSON]);
    assert_int_equal(inv.args_count, 1);
    assert_string_equal(inv.program_argv[0], "sh");
    assert_string_equal(inv.program_argv[1], "-c");
    assert_string_equal(inv.program_argv[2], "exit 3");
    assert_string_equal(inv.program_argv[3], "--");
    assert_string_equal(inv.program_argv[4], "--json");
    good("exec ls -l --json");
    assert_string_equal(inv.program_argv[0], "ls");
    assert_string_equal(inv.program_argv[1], "-l");
    assert_false(inv.given[OPT_JSON]);
    good("exec -- -q");
    assert_string_equal(inv.program_argv[0], "-q");
    assert_int_equal(parse("exec"), -RD_EUSAGE);
    assert_string_equal(error.message, "an argument is missing: -- CMD...");
    assert_int_equal(parse("exec --"), -RD_EUSAGE);
    assert_int_equal(parse("exec -x ls"), -RD_EUSAGE);
    assert_int_equal(parse("get --grace 1s k"), -RD_EUSAGE);
}

static void help_and_version_need_nothing_else(void **state)
{
    (void)state;
    good("--help");
    assert_null(inv.command);
    good("put -h");
    assert_string_equal(inv.command->name, "put");
    good("-V");
    good("wait --help");
}

/* line, and a piece of the message that says what is wrong */
static const char *const mistakes[][2] = {
    {"", "a command is missing"},
    {"--json", "a command is missing"},
    {"frobnicate", "no command 'frobnicate'"},
    {"stauts", "did you mean 'status'"},
    {"isleader", "did you mean 'is-leader'"},
    {"status now", "unexpected argument 'now'"},
    {"members x", "unexpected argument"},
    {"leader x", "unexpected argument"},
    {"is-leader x", "unexpected argument 'x' (for a lock: --lock x)"},
    {"history web", "--lock web"},
    {"step-down web", "--lock web"},
    {"transfer 2 web", "--lock web"},
    {"holder --lock web", "give the name without --lock"},
    {"evict --lock=web", "give the name without --lock"},
    {"watch x", "unexpected argument"},
    {"bootstrap x", "unexpected argument"},
    {"batch x", "unexpected argument"},
    {"bench x", "unexpected argument"},
    {"wait", "--for has-leader|leader|voter|caught-up is missing"},
    {"wait --for", "--for needs a value"},
    {"wait --for tea", "'tea' is not one of: has-leader, leader, voter, caught-up"},
    {"put", "missing: KEY VALUE"},
    {"put k", "missing: KEY VALUE"},
    {"put k v w", "quote a value that has spaces"},
    {"put k v --if-revision", "--if-revision needs a value"},
    {"put k v --if-revision -1", "'-1' is not a number"},
    {"put k v --if-revision x", "'x' is not a number"},
    {"put k v --if-revision 18446744073709551616", "is not a number"},
    {"put k v --fence 0", "below the minimum, 1"},
    {"put k v --stale", "this command does not take the option '--stale'"},
    {"put k -v", "write -- before a value that begins with -"},
    {"put k -5 -6", "unexpected argument '-6'"},
    {"-5 put", "unknown option '-5'"},
    {"status -5", "this command does not take the option '-5'"},
    {"exec -5", "this command does not take the option '-5'"},
    {"get", "missing: KEY"},
    {"get a b", "unexpected argument 'b'"},
    {"get a --stale=maybe", "--stale: 'maybe' is neither yes nor no"},
    {"get a --if-revision 3", "does not take"},
    {"del", "missing: KEY"},
    {"get k --fence 3", "does not take"},
    {"put k v --lock= --fence 3", "the value is empty"},
    {"lock -- ls -l", "missing before --"},
    {"lock m --", "NAME -- CMD"},
    {"elect m", "lock"},
    {"list a b", "unexpected argument"},
    {"list --limit 0", "below the minimum, 1"},
    {"list --limit 1 --limit 1", "--limit is given twice"},
    {"reset --data-dir a --force --data-dir=b", "--data-dir is given twice"},
    {"log-level", "missing: LEVEL"},
    {"add-server", "missing: [ID] HOST[:PORT]"},
    {"add-server 4 a:1 b", "unexpected argument 'b'"},
    {"add-server 4 a:1 --force", "this command does not take the option '--force'"},
    {"add-server 4 a:1 --learner=", "--learner: '' is neither yes nor no"},
    {"promote", "missing: MEMBER"},
    {"promote 4 5", "unexpected argument '5'"},
    {"promote 4 --no-wait", "this command does not take the option '--no-wait'"},
    {"demote", "missing: MEMBER"},
    {"demote 4 --learner", "does not take"},
    {"remove-server", "missing: MEMBER"},
    {"remove-server 4 --no-wait", "does not take"},
    {"replace-server 3", "missing: OLD [NEW] HOST[:PORT]"},
    {"replace-server 3 4 a:1 b", "unexpected argument 'b'"},
    {"replace-server 3 4 a:1 --force", "does not take"},
    {"step-down 2", "unexpected argument '2'"},
    {"step-down --force", "does not take"},
    {"transfer", "missing: MEMBER"},
    {"transfer 2 --force", "does not take"},
    {"addserver 4 a:1", "did you mean 'add-server'"},
    {"add-sever 4 a:1", "did you mean 'add-server'"},
    {"stepdown", "did you mean 'step-down'"},
    {"transfert 2", "did you mean 'transfer'"},
    {"remove-servers 2", "did you mean 'remove-server'"},
    {"remove 2", "did you mean 'remove-server'"},
    {"delete k", "did you mean 'del'"},
    {"keys", "did you mean 'list'"},
    {"SET k v", "did you mean 'put'"},
    {"member list", "did you mean 'members'"},
    {"member add 4 a:1", "did you mean 'add-server'"},
    {"member", "did you mean 'members'"},
    {"snapshot save f", "did you mean 'backup'"},
    {"snapshot restore f", "did you mean 'restore'"},
    {"promte 2", "did you mean 'promote'"},
    {"replace-servr 1 2 a:1", "did you mean 'replace-server'"},
    {"help a b", "unexpected argument"},
    {"backup", "missing: FILE"},
    {"backup a b", "unexpected argument 'b'"},
    {"backup a --force", "this command does not take the option '--force'"},
    {"backup a --keep 0", "below the minimum, 1"},
    {"backup a --data-dir d", "does not take"},
    {"restore", "missing: FILE"},
    {"restore f --data-dir", "--data-dir needs a value"},
    {"restore f --data-dir d --id 0", "below the minimum, 1"},
    {"restore f --data-dir d --id 4294967296", "above the limit, 4294967295"},
    {"restore f --data-dir d --id n1", "'n1' is not a number"},
    {"restore f --data-dir d --address=", "--address: the value is empty"},
    {"restore f --data-dir d --learner", "does not take"},
    {"recover", "--members ID[@HOST:PORT][,...] is missing"},
    {"recover --data-dir d", "--members ID[@HOST:PORT][,...] is missing"},
    {"recover --data-dir d --force", "--members ID[@HOST:PORT][,...] is missing"},
    {"recover d", "unexpected argument 'd'"},
    {"reset --data-dir d --members 1", "does not take"},
    {"reset d", "unexpected argument 'd'"},
    {"check --data-dir d --force", "does not take"},
    {"bakcup f", "did you mean 'backup'"},
    {"bench --clients 0", "below the minimum, 1"},
    {"bench --clients 10001", "above the limit, 10000"},
    {"bench --size 2M", "above the limit, 1048576"},
    {"bench --size x", "not a size"},
    {"bench --duration 5", "not a duration"},
    {"bench --duration 25h", "not a duration"},
    {"bench --op del", "not one of: put, get"},
    {"--timeout 5 status", "'5' is not a duration"},
    {"--timeout 0ms status", "not a duration"},
    {"status --timeout", "--timeout needs a value"},
    {"--socket= status", "--socket: the value is empty"},
    {"status -s", "--socket needs a value"},
    {"--json=2 status", "--json: '2' is neither yes nor no"},
    {"--stale get k", "unknown option '--stale' before the command"},
    {"-x status", "unknown option '-x'"},
    {"status -x", "this command does not take the option '-x'"},
    {"status --frob", "this command does not take the option '--frob'"},
};

static void mistakes_are_reported(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof mistakes / sizeof mistakes[0]; i++) {
        if (parse(mistakes[i][0]) != -RD_EUSAGE || !strstr(error.message, mistakes[i][1])) {
            fail_msg("'%s': %s", mistakes[i][0], error.code ? error.message : "accepted");
        }
    }
}

/* Nothing that changes something is proposed for a word that has only letters in common with it. */
static void only_likely_commands_are_proposed(void **state)
{
    static const char *const words_typed[] = {"remote", "restart", "pub",    "dem",
                                              "dell",   "past",    "reject", "trans"};
    static const char *const unlike[] = {"promote", "restore", "put",   "del",
                                         "put",     "del",     "reset", "exec"};

    (void)state;
    for (size_t i = 0; i < sizeof words_typed / sizeof words_typed[0]; i++) {
        const char *near = command_suggest_similar(command_table, words_typed[i], NULL);
        if (near && strcmp(near, unlike[i]) == 0) {
            fail_msg("'%s' for '%s'", near, words_typed[i]);
        }
    }
}

static void the_first_mistake_is_reported_and_json_still_counts(void **state)
{
    (void)state;
    assert_int_equal(parse("put k --fence x --limit 3 --json"), -RD_EUSAGE);
    assert_non_null(strstr(error.message, "'x' is not a number"));
    assert_true(inv.given[OPT_JSON]);
    assert_int_equal(parse("nothing --json"), -RD_EUSAGE);
    assert_true(inv.given[OPT_JSON]);
}

/* Usage that is shown with the message is not that of a later word, as in `member list`. */
static void words_after_an_unknown_command_are_ignored(void **state)
{
    (void)state;
    assert_int_equal(parse("member list"), -RD_EUSAGE);
    assert_null(inv.command);
    assert_int_equal(parse("--frobnicate exec -- true"), -RD_EUSAGE);
    assert_int_equal(error.exit_status, 125);
}

static void messages_are_safe_to_print(void **state)
{
    (void)state;
    assert_int_equal(parse("a\x1b[31m\xff"), -RD_EUSAGE);
    assert_string_equal(error.message, "there is no command 'a?[31m?'");
    assert_int_equal(parse("gr\xc3\xbc\xc3\x9f"), -RD_EUSAGE);
    assert_string_equal(error.message, "there is no command 'gr\xc3\xbc\xc3\x9f'");
}

/* Each row of the table is complete. */
static void the_table_is_complete(void **state)
{
    (void)state;
    for (const struct command *c = command_table; c->name; c++) {
        struct buf help = BUF_INIT;
        assert_ptr_equal(command_find(command_table, c->name), c);
        assert_non_null(c->help);
        assert_non_null(c->details);
        assert_non_null(strstr(c->examples, c->name));
        assert_non_null(memchr(c->args_usage, 0, sizeof c->args_usage));
        assert_true(command_arg_limits(c).max <= INVOCATION_ARGS_MAX);
        assert_int_equal(
            c->required_options[sizeof c->required_options / sizeof *c->required_options - 1],
            OPT_END);
        assert_true((c->run != NULL) != (c->render_answer != NULL));
        assert_true(strlen(c->name) < sizeof((struct admin_request *)0)->command);
        assert_false(c->is_barred_from_batch && c->run);
        assert_false(c->reports_progress && (c->run || !c->advice_if_unanswered));
        help_put_for_command(c, &help);
        assert_non_null(strstr(buf_str(&help), c->name));
        for (const enum option_id *o = c->options; *o != OPT_END; o++) {
            assert_non_null(strstr(buf_str(&help), ctl_options[*o].name));
        }
        for (const struct help_term *t = c->help_terms; t && t->word; t++) {
            char row[32];
            (void)snprintf(row, sizeof row, "\n  %s  ", t->word);
            assert_non_null(strstr(buf_str(&help), row));
        }
        buf_done(&help);
    }
    for (uint32_t i = 0; i < OPT_COUNT; i++) {
        assert_non_null(ctl_options[i].name);
        assert_non_null(ctl_options[i].help);
        assert_true((ctl_options[i].kind == OPTION_FLAG) == (ctl_options[i].placeholder == NULL));
    }
}

static void help_names_every_command_and_fits_the_screen(void **state)
{
    struct buf help = BUF_INIT;

    (void)state;
    help_put_general(command_table, &help);
    const char *text = buf_str(&help);
    assert_memory_equal(text, "Examples:\n", 10);
    const char *members = strstr(text, "\n\nMembers and the leader:\n  status ");
    assert_non_null(members);
    const char *following = strstr(members, "\n\nFollowing the leader:\n  exec ");
    assert_non_null(following);
    const char *locks = strstr(following, "\n\nLocks:\n  lock ");
    assert_non_null(locks);
    assert_non_null(strstr(locks, "\n\nKeys:\n  put ")); /* the order of the tutorial */
    for (const struct command *c = command_table; c->name; c++) {
        char entry[40];
        (void)snprintf(entry, sizeof entry, "\n  %s ", c->name);
        assert_non_null(strstr(text, entry));
    }
    for (const char *line = text; *line;) {
        size_t size = strcspn(line, "\n");
        assert_in_range(size, 0, 80);
        line += size + 1;
    }
    buf_done(&help);
}

static void takes_a_name_before_a_command_line(void **state)
{
    (void)state;
    good("lock --ttl 5s m --value ' a # b' --wait-timeout 0 -- ls --json");
    assert_string_equal(inv.args[0], "m");
    assert_string_equal(inv.text[OPT_VALUE], " a # b");
    assert_true(inv.given[OPT_WAIT_TIMEOUT] && !inv.given[OPT_JSON]);
    assert_string_equal(inv.program_argv[0], "ls");
    good("lock m --value= ls -l");
    assert_string_equal(inv.program_argv[1], "-l");
    good("del k --lock 'a # b' --fence 3");
    assert_string_equal(inv.text[OPT_LOCK], "a # b");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(takes_global_options_on_both_sides),
        cmocka_unit_test(once_has_weeks_and_its_own_help),
        cmocka_unit_test(once_has_months),
        cmocka_unit_test(takes_a_commands_own_options),
        cmocka_unit_test(takes_the_options_of_changes),
        cmocka_unit_test(takes_the_options_of_offline_commands),
        cmocka_unit_test(reads_values_as_people_write_them),
        cmocka_unit_test(released_options),
        cmocka_unit_test(a_path_that_is_there_is_taken_as_it_is),
        cmocka_unit_test(keeps_texts_that_only_look_commented),
        cmocka_unit_test(a_key_to_begin_with_is_data),
        cmocka_unit_test(leaves_arguments_alone),
        cmocka_unit_test(dashes),
        cmocka_unit_test(takes_a_command_line),
        cmocka_unit_test(help_and_version_need_nothing_else),
        cmocka_unit_test(mistakes_are_reported),
        cmocka_unit_test(only_likely_commands_are_proposed),
        cmocka_unit_test(the_first_mistake_is_reported_and_json_still_counts),
        cmocka_unit_test(words_after_an_unknown_command_are_ignored),
        cmocka_unit_test(messages_are_safe_to_print),
        cmocka_unit_test(the_table_is_complete),
        cmocka_unit_test(help_names_every_command_and_fits_the_screen),
        cmocka_unit_test(takes_a_name_before_a_command_line),
    };
    return cmocka_run_group_tests(tests, NULL, done);
}
