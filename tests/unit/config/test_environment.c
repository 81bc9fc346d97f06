/* Settings from the variables RAFTD_SECTION_KEY, and where each value came from. */
#include "fixture.h"

#define VARIABLES(...) set_variables((const char *const[]){__VA_ARGS__, NULL})

/* Replaces the environment by these pairs of a name and a value. */
static void set_variables(const char *const *words)
{
    assert_int_equal(clearenv(), 0); /* NOLINT(concurrency-mt-unsafe): one thread */
    for (; *words; words += 2) {
        assert_int_equal(setenv(words[0], words[1], 1), 0); /* NOLINT(concurrency-mt-unsafe) */
    }
}

static void assert_warns(const char *text, const char *warnings)
{
    struct loaded l = load_text(text);

    assert_string_equal(l.errors, "");
    assert_string_equal(l.warnings, warnings);
    loaded_done(&l);
}

static void values_are_literal(void **state)
{
    (void)state;
    VARIABLES("RAFTD_NODE_ID", "7", "RAFTD_NODE_URI", " a, b ; c # d", "RAFTD_CLUSTER_NAME", "x ;y",
              "RAFTD_NODE_NAME", "'n'");
    struct config c = load_good("", NULL);
    assert_int_equal(c.node_id, 7);
    assert_string_equal(c.leader_uri, " a, b ; c # d");
    assert_string_equal(c.cluster_name, "x ;y");
    assert_string_equal(c.node_name, "'n'");
    assert_warns("",
                 "RAFTD_NODE_NAME: warning: node.name: the quotes of 'n' are part of the value; "
                 "remove them\n");

    char *dump = dump_text(&c);
    VARIABLES("HOME", "/");
    struct config again = load_good(dump, NULL);
    assert_string_equal(again.leader_uri, c.leader_uri);
    assert_string_equal(again.cluster_name, c.cluster_name);
    assert_string_equal(again.node_name, c.node_name);
    free(dump);

    VARIABLES("RAFTD_NODE_ID", "7", "RAFTD_NODE_URI", "'amqp://h/?token=hunter2'");
    assert_warns("", "RAFTD_NODE_URI: warning: node.uri: the quotes of the variable are part of "
                     "the value; remove them\n");
}

static void a_variable_lists_several_values(void **state)
{
    (void)state;
    VARIABLES("RAFTD_CLUSTER_MEMBER", "2@b:1, 1@a:1\n3@[::1]:1 4@d:1,", "RAFTD_HTTP_LISTEN", "a:2");
    struct config c = load_good("[node]\nid=1\nlisten=a:1\n", NULL);
    assert_int_equal(c.members_count, 4);
    assert_string_equal(c.members[2].address, "[::1]:1");
    assert_int_equal(c.http_listen.count, 1);
    assert_string_equal(c.http_listen.items[0], "a:2");
    VARIABLES("RAFTD_HTTP_LISTEN", "none");
    assert_int_equal(load_good("[node]\nid=1\n", NULL).http_listen.count, 0);
}

static void empty_variables_are_not_set(void **state)
{
    (void)state;
    VARIABLES("RAFTD_HTTP_LISTEN", "", "RAFTD_NODE_DATA_DIR", "", "RAFTD_ADMIN_GROUP", "",
              "RAFTD_NODE_IDD", "");
    struct config c = load_good("[node]\nid=1\n", NULL);
    assert_int_equal(c.http_listen.count, 1);
    assert_string_equal(c.data_dir, "/var/lib/raftd");
    assert_string_equal(c.admin_group, "raftd");
    assert_warns("[node]\nid=1\n", "");
}

static void the_file_and_overrides_win(void **state)
{
    static const char *const args[] = {"log.level=error", "dns.listen=a:3", NULL};

    (void)state;
    VARIABLES("RAFTD_NODE_ID", "no number", "RAFTD_LOG_LEVEL", "debug", "RAFTD_HTTP_LISTEN", "b:1",
              "RAFTD_DNS_LISTEN", "b:2", "RAFTD_API_LISTEN", "b:3", "RAFTD_NODE_URI", "u");
    struct config c = load_good("[node]\nid=1\nuri=\n[http]\nlisten=a:1\n[api]\nlisten=\n", args);
    assert_int_equal(c.node_id, 1);
    assert_int_equal(c.log_level, LOG_ERROR);
    assert_string_equal(c.leader_uri, "");
    assert_int_equal(c.http_listen.count, 1);
    assert_string_equal(c.http_listen.items[0], "a:1");
    assert_int_equal(c.dns_listen.count, 1);
    assert_string_equal(c.dns_listen.items[0], "a:3");
    assert_int_equal(c.api_listen.count, 0);
}

static void a_variable_that_the_file_contradicts_gets_a_warning(void **state)
{
    static const char text[] = "[node]\nid=1\n[admin]\nsocket=/a\n[http]\nlisten=a:1\nlisten=a:2\n"
                               "[raft]\nelection_timeout=2s\n";
    static const struct {
        const char *name, *value;
        bool warns;
    } rows[] = {
        {"RAFTD_ADMIN_SOCKET", "/secret", true},
        {"RAFTD_ADMIN_SOCKET", "/a", false},
        {"RAFTD_NODE_ID", "9", true},
        {"RAFTD_NODE_ID", "secret", true},
        {"RAFTD_HTTP_LISTEN", "a:2, a:1", false},
        {"RAFTD_HTTP_LISTEN", "a:1", true},
        {"RAFTD_HTTP_LISTEN", "a:1 a:2 a:3", true},
        {"RAFTD_HTTP_LISTEN", "none", true},
        {"RAFTD_RAFT_ELECTION_TIMEOUT", "2000ms", false},
        {"RAFTD_RAFT_ELECTION_TIMEOUT", "3s", true},
    };

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        VARIABLES(rows[i].name, rows[i].value);
        struct loaded l = load_text(text);
        assert_string_equal(l.errors, "");
        assert_int_equal(*l.warnings != 0, rows[i].warns);
        assert_int_equal(strstr(l.warnings, rows[i].name) != NULL, rows[i].warns);
        assert_null(strstr(l.warnings, "secret"));
        loaded_done(&l);
    }
    VARIABLES("RAFTD_NODE_ID", "9", "RAFTD_CLUSTER_ID", "066cd6673cb30c2c8460b34c6eb4397d");
    assert_warns(text, "");
    assert_int_equal(load_good(text, NULL).node_id, 1);
}

static void errors_name_the_variable(void **state)
{
    (void)state;
    VARIABLES("RAFTD_NODE_ID", "1 # one");
    assert_refused("",
                   "RAFTD_NODE_ID: node.id: \"1 # one\" is not a number; write decimal digits\n");
    VARIABLES("RAFTD_NODE_ID", "1", "RAFTD_CLUSTER_MEMBER", "1@a:1,1@b:1");
    assert_refused("", "RAFTD_CLUSTER_MEMBER: node.listen is 0.0.0.0:7400, which the other members "
                       "cannot dial; set RAFTD_NODE_ADVERTISE=HOST:PORT, the address of this node "
                       "in the member list\n"
                       "RAFTD_CLUSTER_MEMBER: cluster.member lists id 1 twice (first: in this "
                       "variable); give each node its own id, or delete one\n");
    VARIABLES("RAFTD_NODE_ID", "1", "RAFTD_API_LISTEN", "0.0.0.0:2379");
    assert_refused("", "RAFTD_API_LISTEN: api.listen: through 0.0.0.0:2379, other hosts could read "
                       "and change all keys; listen on 127.0.0.1, or set RAFTD_API_USERS, "
                       "RAFTD_API_CLIENT_CA or RAFTD_API_OPEN=yes\n");
}

static void later_errors_have_the_same_places(void **state)
{
    static const char *const args[] = {"tls.ca=/a", NULL};
    struct buf said = BUF_INIT;

    (void)state;
    VARIABLES("RAFTD_TLS_KEY", "/k");
    struct config c = load_good("[node]\nid=1\n[cluster]\nname=x\n[tls]\ncert=/c\n", args);
    config_put_error_prefix(&c, "F", "tls", "cert", &said);
    config_put_error_prefix(&c, "F", "tls", "key", &said);
    config_put_error_prefix(&c, "F", "tls", "ca", &said);
    assert_string_equal(buf_str(&said),
                        "F:6: tls.cert: RAFTD_TLS_KEY: tls.key: -o tls.ca=/a: tls.ca: ");
    buf_done(&said);
}

static void misspelt_names_get_the_nearest(void **state)
{
    static const char *const rows[][2] = {
        {"RAFTD_NODE_DATADIR", "RAFTD_NODE_DATA_DIR"},
        {"RAFTD_CLUSTER_MEMBERS", "RAFTD_CLUSTER_MEMBER"},
        {"RAFTD_RAFT_ELECTION", "RAFTD_RAFT_ELECTION_TIMEOUT"},
        {"RAFTD_DATA_DIR", "RAFTD_NODE_DATA_DIR"},
        {"RAFTD_NOD_ID", "RAFTD_NODE_ID"},
        {"RAFTD_log_level", "RAFTD_LOG_LEVEL"},
        {"RAFTD_DNS_PORT", "RAFTD_DNS_LISTEN"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        char warning[200];
        (void)snprintf(warning, sizeof warning,
                       "%s: warning: unknown variable, ignored; did you mean %s?\n", rows[i][0],
                       rows[i][1]);
        VARIABLES(rows[i][0], "53");
        assert_warns("[node]\nid=1\n", warning);
    }
}

static void variables_of_other_programs_change_nothing(void **state)
{
    static const char *const rows[][2] = {
        {"RAFTD_CLUSTER_ID", "066cd6673cb30c2c8460b34c6eb4397d"},
        {"RAFTD_MEMBER", "2"},
        {"RAFTD_MEMBER_NAME", "b"},
        {"RAFTD_LEADER_ID", "2"},
        {"RAFTD_LOCK", "web"},
        {"RAFTD_URL", "http://a"},
        {"RAFTD_API", "127.0.0.1:2379"},
        {"RAFTD_HTTP", "127.0.0.1:7480"},
        {"RAFTD_TEST_TLS", "1"},
        {"RAFTD_SERVICE_HOST", "10.0.0.1"},
        {"RAFTD_PORT", "tcp://10.0.0.1:7400"},
        {"RAFTD_API_SERVICE_HOST", "10.0.0.1"},
        {"RAFTD_API_SERVICE_PORT", "2379"},
        {"RAFTD_API_SERVICE_PORT_HTTPS", "2379"},
        {"RAFTD_API_PORT", "tcp://10.0.0.1:2379"},
        {"RAFTD_API_PORT_2379_TCP_ADDR", "10.0.0.1"},
        {"RAFTD_DNS_PORT_53_UDP", "udp://10.0.0.1:53"},
        {"RAFTD_API_ENV_RAFTD_NODE_ID", "2"},
        {"RAFTD_NAME", "/web/raftd"},
        {"RAFTD_API_NAME", "/web/raftd-api"},
        {"RAFTD_NODE_NAME", "/web/raftd-node"},
        {"RAFTD_CLUSTER_NAME", "/web/raftd_cluster"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        VARIABLES(rows[i][0], rows[i][1]);
        struct config c = load_good("[node]\nid=1\n", NULL);
        assert_int_equal(c.node_id, 1);
        assert_int_not_equal(c.node_name[0], '/');
        assert_string_equal(c.cluster_name, "");
        assert_warns("[node]\nid=1\n", "");
    }
}

static void a_dump_has_the_source_of_each_value(void **state)
{
    static const char *const args[] = {"log.level=error", "http.listen=a:3",
                                       "dns.listen=", "dns.listen=a:5", NULL};
    static const char *const lines[] = {
        "# Source: F:2 (RAFTD_NODE_ID is ignored)\nid = 1\n",
        "# Source: computed\nname = ",
        "# Source: RAFTD_NODE_LISTEN\nlisten = a:9\n",
        "# Source: computed\nadvertise = a:9\n",
        "# Source: default\ndata_dir = ",
        "# Source: F:4-5 and -o\nlisten = a:1\nlisten = a:2\nlisten = a:3\n",
        "# Source: -o\nlisten = a:5\n",
        "# Source: -o\nlevel = error\n",
    };

    (void)state;
    VARIABLES("RAFTD_NODE_ID", "2", "RAFTD_NODE_LISTEN", "a:9");
    struct config c = load_good(
        "[node]\nid=1\n[http]\nlisten=a:1\nlisten=a:2\n[dns]\nlisten=a:4\n[log]\nlevel=info\n",
        args);
    char *dump = dump_text(&c);
    for (size_t i = 0; i < sizeof lines / sizeof *lines; i++) {
        assert_non_null(strstr(dump, lines[i]));
    }
    free(dump);
}

/* The default file was missing at the start. A file that existed then has to stay. */
static void only_a_missing_default_file_is_no_error(void **state)
{
    struct config_source source = {.path = "/nonexistent/raftd.conf",
                                   .is_default_file_missing = true};
    struct buf errors = BUF_INIT;
    struct config c;

    (void)state;
    VARIABLES("HOME", "/");
    assert_int_equal(config_source_load(&source, &c, &errors, NULL), -RD_ECONFIG);
    assert_non_null(strstr(buf_str(&errors), ":0: does not exist, and RAFTD_NODE_ID is not set; "));
    VARIABLES("RAFTD_NODE_ID", "2");
    assert_int_equal(config_source_load(&source, &c, &errors, NULL), 0);
    assert_int_equal(config_load("/dev/null", NULL, 0, &c, &errors, NULL), 0);
    assert_int_equal(config_source_open(&source, source.path, &errors), 0);
    assert_int_equal(config_source_load(&source, &c, &errors, NULL), -RD_ECONFIG);
    config_source_done(&source);
    buf_done(&errors);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(values_are_literal),
        cmocka_unit_test(a_variable_lists_several_values),
        cmocka_unit_test(empty_variables_are_not_set),
        cmocka_unit_test(the_file_and_overrides_win),
        cmocka_unit_test(a_variable_that_the_file_contradicts_gets_a_warning),
        cmocka_unit_test(errors_name_the_variable),
        cmocka_unit_test(later_errors_have_the_same_places),
        cmocka_unit_test(misspelt_names_get_the_nearest),
        cmocka_unit_test(variables_of_other_programs_change_nothing),
        cmocka_unit_test(a_dump_has_the_source_of_each_value),
        cmocka_unit_test(only_a_missing_default_file_is_no_error),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
