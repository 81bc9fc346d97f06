#include "fixture.h"

#include <sys/stat.h>

/* Comments after values. */
static void comments_and_blanks(void **state)
{
    struct config c = load_good("; first\n# second\n\n   \n  ; indented comment\n"
                                "[node] ; the node\n"
                                "id =  7   ; required\n"
                                "name=n1\n"
                                "uri = amqp://h;x=1#y ; cut here; and here\n"
                                "[cluster]#c\n"
                                "name =\t  ; optional guard\n"
                                "[log]\t\n"
                                "level\t=\tdebug\t; tabs",
                                NULL);

    (void)state;
    assert_int_equal(c.node_id, 7);
    assert_string_equal(c.node_name, "n1");
    assert_string_equal(c.leader_uri, "amqp://h;x=1#y");
    assert_string_equal(c.cluster_name, "");
    assert_int_equal(c.log_level, LOG_DEBUG);
}

static void line_ends_and_byte_order_mark(void **state)
{
    struct config c = load_good("\xef\xbb\xbf[node]\r\nid = 3\r\nname = x \r\n\r\n", NULL);

    (void)state;
    assert_int_equal(c.node_id, 3);
    assert_string_equal(c.node_name, "x");
    assert_refused(
        "[node]\nid = 1\n\xef\xbb\xbfname = x\n",
        "F:3: found a byte order mark (U+FEFF) that does not begin the file; delete it\n");
    assert_refused("[node]\rid = 1\r", "F:1: found a carriage return (CR) without a line feed; "
                                       "save the text with LF or CRLF line endings\n");
    assert_refused("[node]\nid = 1\n# caf\xe9\n# \xe0\n",
                   "F:3: found bytes that are not UTF-8; save the text as UTF-8\n");
}

#define NBSP "\xc2\xa0"
#define CURLY(text) "\xe2\x80\x9c" text "\xe2\x80\x9d"
#define FOUND_NBSP "found a no-break space (U+00A0); replace it with an ordinary space\n"

static void lookalikes_are_data_but_not_syntax(void **state)
{
    struct config c = load_good("[node] #" NBSP "\nid = 1 # " CURLY("x") "\nname = a" NBSP CURLY(
                                    "b") "\nuri = '" CURLY("u") NBSP "'\n",
                                NULL);

    (void)state;
    assert_string_equal(c.node_name, "a" NBSP CURLY("b"));
    assert_string_equal(c.leader_uri, CURLY("u") NBSP);
    assert_refused("[node]" NBSP "\nid = 1\n", "F:1: " FOUND_NBSP);
    assert_refused("[node]\nid" NBSP "= 1\n", "F:2: " FOUND_NBSP);
    assert_refused("[node]\nid = 1\n" NBSP "# c\n", "F:3: " FOUND_NBSP);
    assert_refused("[node]\nid = 1\nname = a" NBSP "\n", "F:3: node.name: " FOUND_NBSP);
    assert_refused(
        "[node]\nid = 1\nname = " CURLY("a") "\n",
        "F:3: node.name: found a curly quote; replace it with a straight quote (\" or ')\n");
}

static void a_section_may_appear_twice(void **state)
{
    struct config c = load_good("[node]\nid=1\n[log]\nlevel=debug\n[node]\nname=x\n", NULL);

    (void)state;
    assert_int_equal(c.node_id, 1);
    assert_string_equal(c.node_name, "x");
}

static void keys_need_a_section(void **state)
{
    (void)state;
    assert_refused("\nid = 1\nname = x\n",
                   "F:2: no section yet; write [node] or another section before it\n");
}

static void malformed_sections(void **state)
{
    static const char *const bad[] = {"[log", "[log] level = debug", "[log]]"};

    (void)state;
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        char text[200];
        char errors[300];
        /* The next lines must not count as [node], where "name" would be correct. */
        (void)snprintf(text, sizeof text, "[node]\nid = 1\n%s\nname = a\nlevel = b\n[node]\n",
                       bad[i]);
        (void)snprintf(errors, sizeof errors,
                       "F:3: malformed section \"%s\"; write [name], with nothing but a comment "
                       "after it (the lines up to the next section are not checked)\n",
                       bad[i]);
        assert_refused(text, errors);
    }
    assert_refused("[node]\nid = 1\n[log ;]\nlevel = b\n",
                   "F:3: unknown section [log ;]; did you mean [log]?\n");
    assert_refused("[node]\nid = 1\n[]\nx = y\n",
                   "F:3: unknown section []; the sections are [node] [cluster] [raft] [storage] "
                   "[admin] [http] [api] [dns] [tls] [log]\n");
}

static void unknown_sections_are_one_error(void **state)
{
    (void)state;
    assert_refused("[node]\nid = 1\n[strage]\nmap_size = 1\nfoo\n[log]\nlevel = x\n",
                   "F:3: unknown section [strage]; did you mean [storage]?\n"
                   "F:7: log.level: \"x\" is not a level; write error, warning, notice, info or "
                   "debug\n");
    /* inih would cut this name to 49 bytes */
    assert_refused("[node]\nid = 1\n[nodenodenodenodenodenodenodenodenodenodenodenodenodenode]\n",
                   "F:3: unknown section "
                   "[nodenodenodenodenodenodenodenodenodenodenodenodenodenode]; the sections are "
                   "[node] [cluster] [raft] [storage] [admin] [http] [api] [dns] [tls] [log]\n");
}

static void unknown_keys(void **state)
{
    (void)state;
    assert_refused("[node]\nid = 1\nlisen = h:1\n\n\nlevel = info\n",
                   "F:3: unknown key \"lisen\" in [node]; did you mean \"listen\"?\n"
                   "F:6: unknown key \"level\" in [node]; it belongs in [log]\n");
}

static void lines_without_a_pair(void **state)
{
    static const char *const bad[] = {"data_dir", "= x",      ": x",    "listen 0.0.0.0",
                                      "a ; b=c",  "a\t; b=c", "a # b=c"};

    (void)state;
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        char text[100];
        char errors[100];
        (void)snprintf(text, sizeof text, "[node]\nid = 1\n\n%s\n", bad[i]);
        (void)snprintf(errors, sizeof errors, "F:4: expected \"key = value\", found \"%s\"\n",
                       bad[i]);
        for (char *p = errors; *p; p++) {
            *p = *p == '\t' ? '?' : *p;
        }
        assert_refused(text, errors);
    }
}

/* Different ways to write [node] id = 7, name = n1 and [log] level = debug, as users, editors and
 * configuration tools do. */
static const char *const spellings[] = {
    "[node]\nid = 7\nname = n1\n[log]\nlevel = debug\n",
    "[node]\nid=7\nname=n1\n[log]\nlevel=debug",
    "[Node]\nID = 7\nName = n1\n[LOG]\nLevel = DEBUG\n",
    "[ node ]\nid: 7\nname: n1\n[log ]\nlevel : debug\n",
    "  [node]\n  id = 7\n\tname = n1\n [log]\n   level = debug\n",
    "[node]\nid = \"7\"\nname = 'n1'\n[log]\nlevel = \"debug\"\n",
    "[node] # c\nid = 7 # c\nname = n1 # c\n[log] ; c\nlevel = debug ; c\n",
    "[node]\r\nid = 7\r\nname = n1\r\n[log]\r\nlevel = debug\r\n",
    "[node]\r\nid = 7\nname = n1\n[log]\r\nlevel = debug\n",
    "\xef\xbb\xbf[node]\nid = 7\nname = n1\n[log]\nlevel = debug\n",
    "\xef\xbb\xbf  [node]\nid = 7\nname = n1\n[log]\nlevel = debug\n",
    "[node]  \nid = 7  \nname = n1\t\n[log]\nlevel = debug\n\n\n\n",
};

static void files_as_editors_save_them(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof spellings / sizeof spellings[0]; i++) {
        struct config c = load_good(spellings[i], NULL);
        assert_int_equal(c.node_id, 7);
        assert_string_equal(c.node_name, "n1");
        assert_int_equal(c.log_level, LOG_DEBUG);
    }
}

/* '-' and a blank stand for '_'. */
static void keys_of_several_words(void **state)
{
    struct config c = load_good("[node]\nid = 1\nData Dir = /a\n[raft]\nelection-timeout = 1s\n"
                                "[http]\nlisten: 127.0.0.1:1\n",
                                NULL);

    (void)state;
    assert_string_equal(c.data_dir, "/a");
    assert_int_equal(c.election_timeout_ms, 1000);
    assert_string_equal(c.http_listen.items[0], "127.0.0.1:1");
}

/* Values of earlier versions, with characters that look like a comment or a quote. */
static void values_keep_their_meaning(void **state)
{
    static const char *const values[] = {"http://h:1/a#part",
                                         "amqp://h:1/p;w#d",
                                         "it's",
                                         "a \"b\" c",
                                         "a=b",
                                         "a:b",
                                         "a;b",
                                         "C:\\dir",
                                         "a, b",
                                         "a\\"};

    (void)state;
    for (size_t i = 0; i < sizeof values / sizeof values[0]; i++) {
        char text[100];
        (void)snprintf(text, sizeof text, "[node]\nid = 1\nuri = %s ; c\n", values[i]);
        struct config c = load_good(text, NULL);
        assert_string_equal(c.leader_uri, values[i]);
    }
}

/* A '#' that may belong to a text stays in it, and there is a warning. After a number it begins a
 * comment. */
static void ambiguous_values_are_kept_with_a_warning(void **state)
{
    static const char text[] = "[node]\nid = 1 #first\nname = node #1\nuri = \"u\" v\n"
                               "[http]\nlisten = unix:/h #1\n[admin]\nmode = 600 #x\n";
    struct loaded l = load_text(text);

    (void)state;
    assert_string_equal(l.errors, "");
    assert_string_equal(
        l.warnings,
        "F:3: warning: node.name: is read as \"node #1\"; put these quotes around it, or a blank "
        "after the # if it begins a comment\n"
        "F:4: warning: node.uri: is read with its quotes; put one pair of other quotes around all "
        "of it\n"
        "F:6: warning: http.listen: is read as \"unix:/h #1\"; put these quotes around it, or a "
        "blank after the # if it begins a comment\n");
    assert_string_equal(l.config.node_name, "node #1");
    assert_string_equal(l.config.leader_uri, "\"u\" v");
    assert_string_equal(l.config.http_listen.items[0], "unix:/h #1");
    loaded_done(&l);
}

static void a_placeholder_gets_a_warning(void **state)
{
    static const char *const rows[][2] = {
        {"name = {{ host }}", "{{...}}"},     {"uri = amqp://${IP}:5672", "${...}"},
        {"name = $(hostname)", "$(...)"},     {"name = $HOSTNAME", "$NAME"},
        {"uri = amqp://$IP:5672", "$NAME"},   {"data_dir = /srv/<%= @name %>", "<%...%>"},
        {"name = web-$HOSTNAME", "$NAME"},    {"uri = amqp://$ip:5672", "$NAME"},
        {"name = `hostname`", "`...`"},       {"name = %H", "%H"},
        {"uri = amqp://h/pa$SS/{a}%2f", NULL}};

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        char text[128];

        (void)snprintf(text, sizeof text, "[node]\nid = 1\n%s\n", rows[i][0]);
        struct loaded l = load_text(text);
        assert_string_equal(l.errors, "");
        assert_true(rows[i][1] ? strstr(l.warnings, rows[i][1]) != NULL : !l.warnings[0]);
        loaded_done(&l);
    }
}

static void no_message_repeats_a_password(void **state)
{
    static const char *const overrides[] = {
        "node.uri=\"amqp://u:hunter2@h\" x", "node.uri=password=hunter2 #x",
        "node.url=amqp://u:hunter2@h", "node.uri=\"u:hunter2@tcp(h)/db", NULL};
    static const char text[] = "[node]\nid = 1\nuri = 'amqp://u:hunter2@${IP}\n";
    struct loaded l = load_bytes(text, strlen(text), overrides);

    (void)state;
    assert_non_null(strstr(l.errors, "-o node.url: unknown key"));
    assert_non_null(strstr(l.errors, "F:3: node.uri: contains a password"));
    assert_non_null(strstr(l.errors, "-o node.uri: node.uri: contains a password"));
    assert_null(strstr(l.errors, "hunter2"));
    assert_null(strstr(l.warnings, "hunter2"));
    loaded_done(&l);
}

/* If a line cannot be read, the option that seems to be missing may be on that line. */
static void one_mistake_causes_one_error(void **state)
{
    static const char *const texts[][2] = {
        {"[nodes]\nid = 1\n", "F:1: unknown section [nodes]; did you mean [node]?\n"},
        {"[node]\nidd = 1\n", "F:2: unknown key \"idd\" in [node]; did you mean \"id\"?\n"},
        {"[node]\nid 1\n", "F:2: expected \"key = value\", found \"id 1\"\n"},
        {"[node]\nid = x\n", "F:2: node.id: \"x\" is not a number; write decimal digits\n"},
        {"[node]\nid = 1\n[cluster]\nmember = 1@a:1, 2@b:1\n",
         "F:4: cluster.member: \"1@a:1, 2@b:1\" lists several; write a line \"member = ...\" for "
         "each\n"},
        {"[node]\nid = 1\nadvertize = a:1\n[cluster]\nmember = 1@a:1\n",
         "F:3: unknown key \"advertize\" in [node]; did you mean \"advertise\"?\n"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        assert_refused(texts[i][0], texts[i][1]);
    }
}

static void duplicates_name_both_lines(void **state)
{
    (void)state;
    assert_refused("[node]\nid = 1\n\n[log]\nlevel=info\n[node]\nname=\nid = 1\nid = 2\n",
                   "F:8: node.id is set twice, first on line 2; delete one of the two lines\n"
                   "F:9: node.id is set twice, first on line 2; delete one of the two lines\n");
}

/* A file that sets data_dir in a line of exactly `line_size` bytes, with a comment at its end. */
static void put_long_line(struct buf *text, int value_size, int line_size)
{
    text->size = 0;
    buf_printf(text, "[node]\nid = 1\ndata_dir = %0*d ;%*s\n[log]\nlevel = debug\n", value_size, 0,
               line_size - (11 + value_size + 2), "");
}

static void long_lines(void **state)
{
    struct buf text = BUF_INIT;

    (void)state;
    put_long_line(&text, 1023, 2047);
    struct config c = load_good(buf_str(&text), NULL);
    assert_int_equal(strlen(c.data_dir), 1023);
    assert_int_equal(c.log_level, LOG_DEBUG);
    put_long_line(&text, 1024, 2047);
    assert_refused(buf_str(&text),
                   "F:3: node.data_dir: is 1024 bytes long; shorten it to at most 1023\n");
    put_long_line(&text, 1023, 2048);
    assert_refused(buf_str(&text), "F:3: line of 2048 bytes; shorten it to at most 2047\n");
    put_long_line(&text, 5000, 6000);
    buf_put_str(&text, "x\n"); /* the line count is still correct */
    assert_refused(buf_str(&text), "F:3: line of 6000 bytes; shorten it to at most 2047\n"
                                   "F:6: expected \"key = value\", found \"x\"\n");
    buf_done(&text);
}

/* Builds of inih differ in the length of a line, and in what begins a comment. */
static void no_limit_of_inih_applies(void **state)
{
    struct buf text = BUF_INIT;

    (void)state;
    buf_printf(&text, "[%300snode]\nid%300s:%300s7\nuri: \"a ; b=c\" ; d\nname =\f\vx\v\f\r\n", "",
               "", "");
    struct config c = load_good(buf_str(&text), NULL);
    assert_int_equal(c.node_id, 7);
    assert_string_equal(c.leader_uri, "a ; b=c");
    assert_string_equal(c.node_name, "x");

    text.size = 0;
    buf_printf(&text, "[node]\nid = 1\nname%300s = x\n", "x");
    struct loaded l = load_text(buf_str(&text));
    assert_non_null(strstr(l.errors, "F:3: unknown key \"name   "));
    loaded_done(&l);
    buf_done(&text);
}

static void assert_bytes_refused(const void *bytes, size_t size, const char *errors)
{
    struct loaded l = load_bytes(bytes, size, NULL);

    assert_int_equal(l.rc, -RD_ECONFIG);
    assert_string_equal(l.errors, errors);
    loaded_done(&l);
}

static void nul_bytes(void **state)
{
    static const char text[] = "[node]\nid = 1\nname = a\0b\nuri = u\n\0\nx\n";

    (void)state;
    assert_bytes_refused(text, sizeof text - 1,
                         "F:3: found a NUL byte, so this is not plain text; save it as UTF-8\n");
}

static void utf16(void **state)
{
    static const char *const begins[] = {"", "\xff\xfe", "\xfe\xff"};
    static const char text[] = "[node]\nid = 1\n";

    (void)state;
    for (size_t i = 0; i < 4; i++) {
        struct buf bytes = BUF_INIT;
        bool big = i >= 2; /* the high byte first */
        buf_put_str(&bytes, begins[i % 3]);
        for (const char *p = text; *p; p++) {
            buf_put(&bytes, big ? (char[]){0, *p} : (char[]){*p, 0}, 2);
        }
        assert_bytes_refused(bytes.data, bytes.size, "F:1: the text is UTF-16; save it as UTF-8\n");
        buf_done(&bytes);
    }
}

/* Text from a damaged file must not reach the terminal unchanged. */
static void messages_are_printable(void **state)
{
    (void)state;
    assert_refused("[node]\nid = 1\n\x1b[2Jx\n\xc2\x9b = 1\n",
                   "F:3: expected \"key = value\", found \"?[2Jx\"\n"
                   "F:4: unknown key \"??\" in [node]; the keys of [node] are id name data_dir "
                   "listen open advertise uri priority site\n");
}

static void empty_files(void **state)
{
    static const char missing[] = "F:0: node.id is missing; write \"id = N\" in [node] or set "
                                  "RAFTD_NODE_ID, to a number of 1..4294967295 that no "
                                  "other node of the cluster has\n";

    (void)state;
    assert_refused("", missing);
    assert_refused("\n\n", missing);
}

static void huge_files(void **state)
{
    size_t size = 1024 * 1024;
    char *text = mem_alloc(size + 1);
    static const char head[] = "[node]\nid = 1\n";

    (void)state;
    memset(text, '\n', size + 1);
    memcpy(text, head, sizeof head - 1);
    struct loaded l = load_bytes(text, size, NULL);
    assert_string_equal(l.errors, "");
    assert_int_equal(l.rc, 0);
    loaded_done(&l);
    l = load_bytes(text, size + 1, NULL);
    assert_string_equal(l.errors, "F:0: is larger than 1048576 bytes; this is not a raftd.conf\n");
    assert_int_equal(l.rc, -RD_ECONFIG);
    loaded_done(&l);
    mem_free(text);
}

static void assert_path_refused(const char *path, const char *errors)
{
    struct buf said = BUF_INIT;
    struct config c;

    assert_int_equal(config_load(path, NULL, 0, &c, &said, NULL), -RD_ECONFIG);
    assert_string_equal(buf_str(&said), errors);
    buf_done(&said);
}

static void paths_that_are_not_files(void **state)
{
    (void)state;
    assert_path_refused("/", "/:0: is a directory; name the file in it\n");
    assert_path_refused("/nonexistent/raftd.conf",
                        "/nonexistent/raftd.conf:0: cannot be opened: No such file or directory; "
                        "create it, or name another file with -c\n");
    assert_path_refused("/etc/passwd/raftd.conf",
                        "/etc/passwd/raftd.conf:0: cannot be opened: Not a directory; create it, "
                        "or name another file with -c\n");
    assert_path_refused("/dev/zero",
                        "/dev/zero:0: is not a regular file; name one, or /dev/null for no file\n");
}

static void a_file_that_fails(void **state)
{
    (void)state;
    /* a regular file for stat(2), but its first bytes cannot be read */
    assert_path_refused("/proc/self/mem", "/proc/self/mem:0: cannot be read: Input/output error\n");
}

/* A reload must not wait for a FIFO. Only config_source_open() reads one. */
static void a_fifo_is_refused(void **state)
{
    char path[64] = "/tmp/raftd-config-fifo-XXXXXX";
    char errors[200];

    (void)state;
    assert_non_null(mkdtemp(path));
    size_t size = strlen(path);
    memcpy(path + size, "/f", 3);
    assert_int_equal(mkfifo(path, 0600), 0);
    (void)snprintf(errors, sizeof errors,
                   "%s:0: is not a regular file; name one, or /dev/null for no file\n", path);
    assert_path_refused(path, errors);
    assert_int_equal(unlink(path), 0);
    path[size] = 0;
    assert_int_equal(rmdir(path), 0);
}

static void an_unreadable_file(void **state)
{
    char path[64];
    char errors[200];

    (void)state;
    file_make(path, "[node]\nid = 1\n", 14);
    assert_int_equal(chmod(path, 0), 0);
    if (geteuid() == 0) { /* root can read every file, so use another user */
        assert_int_equal(seteuid(65534), 0);
    }
    (void)snprintf(errors, sizeof errors,
                   "%s:0: cannot be opened: Permission denied; make it readable for the user raftd "
                   "runs as\n",
                   path);
    assert_path_refused(path, errors);
    if (getuid() == 0) {
        assert_int_equal(seteuid(0), 0);
    }
    assert_int_equal(unlink(path), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(comments_and_blanks),
        cmocka_unit_test(line_ends_and_byte_order_mark),
        cmocka_unit_test(a_section_may_appear_twice),
        cmocka_unit_test(keys_need_a_section),
        cmocka_unit_test(malformed_sections),
        cmocka_unit_test(unknown_sections_are_one_error),
        cmocka_unit_test(unknown_keys),
        cmocka_unit_test(lines_without_a_pair),
        cmocka_unit_test(files_as_editors_save_them),
        cmocka_unit_test(keys_of_several_words),
        cmocka_unit_test(values_keep_their_meaning),
        cmocka_unit_test(ambiguous_values_are_kept_with_a_warning),
        cmocka_unit_test(a_placeholder_gets_a_warning),
        cmocka_unit_test(no_message_repeats_a_password),
        cmocka_unit_test(one_mistake_causes_one_error),
        cmocka_unit_test(duplicates_name_both_lines),
        cmocka_unit_test(long_lines),
        cmocka_unit_test(no_limit_of_inih_applies),
        cmocka_unit_test(nul_bytes),
        cmocka_unit_test(utf16),
        cmocka_unit_test(lookalikes_are_data_but_not_syntax),
        cmocka_unit_test(messages_are_printable),
        cmocka_unit_test(empty_files),
        cmocka_unit_test(huge_files),
        cmocka_unit_test(paths_that_are_not_files),
        cmocka_unit_test(a_file_that_fails),
        cmocka_unit_test(a_fifo_is_refused),
        cmocka_unit_test(an_unreadable_file),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
