#include <poll.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/err.h"
#include "base/mem.h"
#include "base/mono.h"
#include "expected_json.h"
#include "process.h"

static struct blob *blob_of(const char *text)
{
    return blob_copy(text, strlen(text));
}

static void expect_has(const char *text, const char *part)
{
    if (!text || !strstr(text, part)) {
        fail_msg("no %s in: %s", part, text ? text : "nothing");
    }
}

/* A cluster of this one node, led by it. */
static void start_leader(struct process *p)
{
    process_start(p);
    expect_has(process_command(p, "bootstrap"), "{\"cluster_id\":\"");
}

static const char *put(struct process *p, const char *key, const char *value)
{
    return process_ask(
        p, &(struct admin_request){.command = "put", .key = blob_of(key), .value = blob_of(value)});
}

static const char *get(struct process *p, const char *key)
{
    return process_ask(p, &(struct admin_request){.command = "get", .key = blob_of(key)});
}

/* ---- Command line ---- */

static int run(struct process *p, const char *a, const char *b, const char *c, const char *d)
{
    const char *const arguments[] = {a, b, c, d, NULL};

    (void)unlink(p->log);
    return process_run(p, arguments);
}

static void test_help_and_version(void **state)
{
    struct process *p = *state;

    assert_int_equal(run(p, "--help", NULL, NULL, NULL), 0);
    assert_memory_equal(process_log(p), "Examples:\n  raftd ", 18);
    expect_has(process_log(p), "--check-config");
    assert_int_equal(run(p, "--version", NULL, NULL, NULL), 0);
    assert_string_equal(process_log(p), "raftd 0.11.0\n");
}

static void test_bad_command_lines(void **state)
{
    struct process *p = *state;

    assert_int_equal(run(p, "--wrong", NULL, NULL, NULL), RD_EXIT_USAGE);
    expect_has(process_log(p), "--help");
    assert_int_equal(run(p, "start", NULL, NULL, NULL), RD_EXIT_USAGE);
    expect_has(process_log(p), "unexpected argument 'start'");
    assert_int_equal(run(p, "-c", NULL, NULL, NULL), RD_EXIT_USAGE);
}

static void test_configuration_is_checked(void **state)
{
    struct process *p = *state;

    assert_int_equal(run(p, "-c", p->config, "--check-config", NULL), 0);
    expect_has(process_log(p), "valid");
    assert_int_equal(run(p, "-c", p->config, "-o", "node.id=0"), RD_EXIT_CONFIG);
    expect_has(process_log(p), "-o node.id=0");
    assert_int_equal(run(p, "-c", "/nonexistent/raftd.conf", NULL, NULL), RD_EXIT_CONFIG);
    process_configure(p, "wrong = 1\n");
    assert_int_equal(run(p, "-c", p->config, "--check-config", NULL), RD_EXIT_CONFIG);
    expect_has(process_log(p), "raftd.conf:11: ");
}

static void test_dumped_configuration_reads_back(void **state)
{
    struct process *p = *state;

    assert_int_equal(run(p, "-c", p->config, "--dump-config", NULL), 0);
    expect_has(process_log(p), "election_timeout = 500ms");
    assert_int_equal(rename(p->log, p->config), 0);
    assert_int_equal(run(p, "-c", p->config, "--check-config", NULL), 0);
}

/* ---- One node ---- */

static void test_unconfigured(void **state)
{
    struct process *p = *state;

    process_start(p);
    const char *status = process_command(p, "status");
    expect_has(status, "\"state\":\"unconfigured\",\"is_leader\":false,\"role\":null");
    expect_has(status, "\"cluster\":{\"id\":null");
    expect_has(status, "\"members\":[]");
    expect_has(process_command(p, "leader"), "error no_leader: ");
    expect_has(process_command(p, "is-leader"),
               "{\"is_leader\":false,\"fence\":null,\"lease_remaining_ms\":0}");
    struct admin_request quick = {
        .command = "put", .timeout_ms = 50, .key = blob_of("k"), .value = blob_of("v")};
    expect_has(process_ask(p, &quick), "error ");
    assert_int_equal(process_stop(p, SIGTERM), 0);
}

static void test_bootstrap_then_data(void **state)
{
    struct process *p = *state;

    char cluster[128];

    process_start(p);
    (void)snprintf(cluster, sizeof cluster, "%s", process_command(p, "bootstrap"));
    expect_has(cluster, "{\"cluster_id\":\"");
    assert_string_equal(process_command(p, "bootstrap"), cluster); /* changes are idempotent */
    expect_has(put(p, "a", "1"), "{\"revision\":2,\"index\":");
    expect_has(put(p, "ab", "2"), "{\"revision\":3,\"index\":");
    expect_has(get(p, "a"), "{\"key\":\"a\",\"value\":\"1\",\"create_revision\":2,"
                            "\"mod_revision\":2,\"version\":1}");
    expect_has(get(p, "none"), "error not_found: ");
    expect_has(process_command(p, "list"), "{\"revision\":3,\"kvs\":[{\"key\":\"a\"");
    struct admin_request some = {
        .command = "list", .key = blob_of("a"), .limit = 1, .allow_stale_read = true};
    expect_has(process_ask(p, &some), "\"more\":true,");
    struct admin_request stale = {.command = "get", .key = blob_of("ab"), .allow_stale_read = true};
    expect_has(process_ask(p, &stale), "\"value\":\"2\"");
    struct admin_request del = {.command = "del", .key = blob_of("a")};
    expect_has(process_ask(p, &del), "{\"deleted\":1,\"revision\":4,");
    struct admin_request again = {.command = "del", .key = blob_of("a")};
    expect_has(process_ask(p, &again), "{\"deleted\":0,");
}

static void test_conditions(void **state)
{
    struct process *p = *state;

    start_leader(p);
    (void)put(p, "k", "1");
    struct admin_request absent = {
        .command = "put", .key = blob_of("k"), .value = blob_of("2"), .has_if_revision = true};
    expect_has(process_ask(p, &absent), "error conflict: ");
    struct admin_request matching = {.command = "put",
                                     .key = blob_of("k"),
                                     .value = blob_of("2"),
                                     .has_if_revision = true,
                                     .if_revision = 2};
    expect_has(process_ask(p, &matching), "{\"revision\":3,");
    struct admin_request fenced = {.command = "put",
                                   .key = blob_of("k"),
                                   .value = blob_of("3"),
                                   .has_fence = true,
                                   .fence = 1000};
    expect_has(process_ask(p, &fenced), "error stale_fence: ");
    expect_has(get(p, "k"), "\"value\":\"2\"");
}

static void test_leader_reports(void **state)
{
    struct process *p = *state;

    start_leader(p);
    (void)put(p, "k", "v");
    const char *status = process_command(p, "status");
    expect_has(status,
               "\"state\":\"leader\",\"is_leader\":true,\"role\":\"voter\",\"reason\":null");
    expect_has(status, "\"quorum\":{\"voters\":1,\"need\":1,\"reachable\":1,"
                       "\"failure_tolerance\":0,\"able\":1}");
    expect_has(status, "\"lag\":0,\"contact_ms\":0,\"connected\":true");
    expect_has(status, "\"disk\":{\"state\":\"ok\"");
    assert_null(strstr(status, "\"rss_bytes\":0"));
    assert_null(strstr(status, "\"fds\":0"));
    expect_has(process_command(p, "leader"), "{\"leader\":{\"id\":1,\"address\":\"127.0.0.1:");
    expect_has(process_command(p, "is-leader"), "{\"is_leader\":true,\"fence\":");
    expect_has(process_command(p, "members"), "{\"index\":1,\"pending\":false,\"members\":[{");
}

static void test_watch_tells_changes(void **state)
{
    struct process *p = *state;
    struct process other = *p;
    struct admin_request watch = {.command = "watch"};

    process_start(p);
    process_send(p, &watch);
    expect_has(process_reply(p), "{\"state\":\"unconfigured\",\"is_leader\":false");
    other.pid = p->pid;
    other.fd = -1;
    other.in = (struct buf)BUF_INIT;
    process_connect(&other);
    expect_has(process_command(&other, "bootstrap"), "cluster_id");
    for (int lines = 0;; lines++) {
        const char *line = process_reply(p);
        assert_true(lines < 10);
        if (strstr(line, "\"state\":\"leader\",\"is_leader\":true")) {
            expect_has(line, "\"leader\":{\"id\":1,");
            break;
        }
    }
    process_disconnect(&other);
    buf_done(&other.in);
    assert_int_equal(process_stop(p, SIGTERM), 0);
    expect_has(process_reply(p), "error not_ready: "); /* the watch ends with a word */
    assert_string_equal(process_reply(p), "closed");
}

/* A request without any parameter shows for each command that it is there, and which check it
 * has. */
static void test_each_command_checks_its_request(void **state)
{
    static const struct {
        const char *command, *says;
    } rows[] = {
        {"no-such",
         "error invalid: unknown command 'no-such': this raftd knows status, members, leader, "
         "is-leader, hold, release, note-wait, watch, lock-state, watch-lock-state, "
         "bootstrap, add-server, invite, promote, demote, "
         "remove-server, replace-server, set-address, step-down, transfer, put, put-leased, "
         "put-locked, del-locked, get, del, list, leases, add-lease, renew-lease, remove-lease, "
         "holder, evict, move-lock, drain-lock, drain-member, "
         "pause-lock, resume-lock, enter-lock, hold-lock, "
         "note-lock, last-run, "
         "begin-run, "
         "end-run, "
         "forget-run, forget-lock, watch-key, watch-holder, backup, "
         "check-config, reload, log-level, overview, locks, history, history-all, "
         "application-pids, lock-history, drain, undrain, prepare-shutdown"},
        {"add-server", "error invalid: member_id: "},
        {"promote", "error invalid: member_id: "},
        {"demote", "error invalid: member_id: "},
        {"remove-server", "error invalid: member_id: "},
        {"replace-server", "error invalid: replaces: "},
        {"set-address", "error invalid: member_id: "},
        {"transfer", "error invalid: member_id: "},
        {"put", "error invalid: a key is required"},
        {"get", "error invalid: a key is required"},
        {"del", "error invalid: a key is required"},
        {"put-leased", "error invalid: lease: "},
        {"add-lease", "error invalid: ttl_ms: "},
        {"renew-lease", "error invalid: lease: "},
        {"remove-lease", "error invalid: lease: "},
        {"watch-key", "error invalid: a key is required"},
        {"leases", "{\"leases\":[],\"more_after\":null}"},
        {"log-level", "error invalid: the level is one of error, "},
        {"hold", "{\"is_leader\":true"},
        {"release", "{}"},
        {"list", "{\"revision\":"},
        {"backup", "\x01"}, /* the first piece */
    };
    struct process *p = *state;

    start_leader(p);
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        const char *said = process_command(p, rows[i].command);
        if (strncmp(said, rows[i].says, strlen(rows[i].says)) != 0) {
            fail_msg("%s: %s", rows[i].command, said);
        }
    }
}

static void connect_as_another_user(struct process *p)
{
    assert_int_equal(seteuid(65534), 0);
    process_connect(p);
    assert_int_equal(seteuid(0), 0);
}

static bool is_for_every_user(const char *command)
{
    static const char *const names[] = {
        "status",       "members",    "overview",         "history",     "leader",
        "is-leader",    "hold",       "release",          "watch",       "locks",
        "lock-history", "lock-state", "watch-lock-state", "history-all", "note-wait",
        "begin-order",  "end-order" /* these two do nothing for such a user */};

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (strcmp(names[i], command) == 0) {
            return true;
        }
    }
    return false;
}

static void test_other_users_may_only_ask_for_the_leader(void **state)
{
    static const char refusal[] = "error permission_denied: ";
    static const char before[] = "this raftd knows ";
    struct process *p = *state;
    char names[1024];
    char *rest = NULL;
    size_t count = 0;

    if (geteuid() != 0) {
        skip(); /* only root can become another user */
    }
    process_start(p);
    assert_int_equal(chmod(p->directory, 0711), 0);
    const char *known = strstr(process_command(p, "no-such"), before);
    assert_non_null(known);
    (void)snprintf(names, sizeof names, "%s", known + strlen(before));
    for (char *name = strtok_r(names, ", ", &rest); name; name = strtok_r(NULL, ", ", &rest)) {
        connect_as_another_user(p);
        const char *said = process_command(p, name);
        if ((strncmp(said, refusal, strlen(refusal)) != 0) != is_for_every_user(name)) {
            fail_msg("%s: %s", name, said);
        }
        count++;
    }
    assert_int_equal(count, 65);
}

static void test_a_member_is_named(void **state)
{
    struct process *p = *state;
    struct admin_request unknown = {.command = "demote", .text_argument = "n9"};
    struct admin_request itself = {
        .command = "replace-server", .text_argument = "one", .member_id = 1, .address = "a:1"};

    start_leader(p);
    expect_has(process_ask(p, &unknown),
               "error not_found: no member has the name 'n9': raftctl members shows the "
               "names and ids");
    expect_has(process_ask(p, &itself), "error invalid: replaces: a node cannot replace itself");
}

/* Each request is answered although the client sends them all before it reads. */
static void test_pipelined_writes(void **state)
{
    enum { COUNT = 200 };
    struct process *p = *state;

    start_leader(p);
    for (int i = 0; i < COUNT; i++) {
        struct admin_request r = {
            .command = "put", .key = blob_of("k"), .value = blob_of("v"), .id = 0};
        process_send(p, &r);
        admin_request_done(&r);
    }
    uint64_t last = p->id;
    for (p->id = last - COUNT + 1; p->id <= last; p->id++) {
        expect_has(process_reply(p), "{\"revision\":"); /* which also checks the id */
    }
    p->id = last;
    expect_has(get(p, "k"), "\"version\":200}");
}

/* ---- Restart, signals ---- */

static void test_data_survives_any_end(void **state)
{
    struct process *p = *state;

    start_leader(p);
    (void)put(p, "k", "kept");
    assert_int_equal(process_stop(p, SIGKILL), 128 + SIGKILL);
    process_start(p); /* over the socket file that is left */
    expect_has(get(p, "k"), "\"value\":\"kept\"");
    assert_int_equal(process_stop(p, SIGINT), 0);
    assert_int_equal(access(p->socket, F_OK), -1);
    process_start(p);
    expect_has(get(p, "k"), "\"value\":\"kept\"");
    assert_int_equal(process_stop(p, SIGTERM), 0);
    expect_has(process_log(p), "stopped exit=0");
}

static void test_data_directory_is_taken_once(void **state)
{
    struct process *p = *state;
    const char *const arguments[] = {"-c", p->config, "-o", "admin.socket=/tmp/raftd-unused", NULL};

    start_leader(p);
    struct process second = *p;
    assert_int_equal(process_run(&second, arguments), RD_EXIT_CONFIG);
    expect_has(put(p, "k", "v"), "{\"revision\":2,"); /* the first is unharmed */
}

static void test_foreign_directory_is_refused(void **state)
{
    struct process *p = *state;
    const char *const arguments[] = {"-c", p->config, "-o", "node.id=2", NULL};

    start_leader(p);
    assert_int_equal(process_stop(p, SIGTERM), 0);
    assert_int_equal(process_run(p, arguments), RD_EXIT_CONFIG);
}

static void test_reload(void **state)
{
    struct process *p = *state;

    start_leader(p);
    process_configure(p, "[log]\nlevel = debug\n[raft]\nheartbeat_interval = 50ms\n");
    assert_int_equal(kill(p->pid, SIGHUP), 0);
    process_wait_log(p, "reloaded changed=log.level");
    process_wait_log(p, "need a restart keys=raft.heartbeat_interval");
    process_configure(p, "[raft]\nheartbeat_interval = 50\n");
    assert_int_equal(kill(p->pid, SIGHUP), 0);
    process_wait_log(p, "reload refused");
    expect_has(process_command(p, "reload"), "error invalid: ");
    process_configure(p, "");
    assert_string_equal(process_command(p, "reload"),
                        "{\"changed\":[\"log.level\"],\"needs_restart\":[]}");
    assert_string_equal(process_command(p, "reload"), "{\"changed\":[],\"needs_restart\":[]}");
    expect_has(process_log(p), "reloaded changed=nothing");
}

/* What `raftctl log-level` has set is in force: the file's comes back, and that is a change. */
static void test_reload_after_log_level(void **state)
{
    struct admin_request level = {.command = "log-level", .text_argument = "debug"};
    struct process *p = *state;

    start_leader(p);
    assert_string_equal(process_ask(p, &level), "{}");
    assert_string_equal(process_command(p, "reload"),
                        "{\"changed\":[\"log.level\"],\"needs_restart\":[]}");
    process_configure(p, "[raft]\nshutdown_transfer_timeout = 7s\nelection_timeout = 700ms\n"
                         "[storage]\nstall_timeout = 3s\nmap_size = 2G\n");
    assert_json_matches_file(process_command(p, "reload"), "raftd/expected/reload.json");
    /* What was taken over is told once, what waits for a restart each time. */
    assert_string_equal(process_command(p, "reload"),
                        "{\"changed\":[],"
                        "\"needs_restart\":[\"raft.election_timeout\",\"storage.map_size\"]}");
}

static void test_reload_changes_the_uri(void **state)
{
    struct process *p = *state;
    FILE *out;

    start_leader(p);
    process_configure(p, "");
    out = fopen(p->config, "a");
    (void)fputs("[log]\nlevel = notice\n", out);
    (void)fclose(out);
    expect_has(process_command(p, "leader"), "\"uri\":null");
    /* [node] is the first section of the file: write it anew with a uri. */
    char text[2048];
    FILE *in = fopen(p->config, "r");
    size_t size = fread(text, 1, sizeof text - 1, in);
    (void)fclose(in);
    text[size] = 0;
    out = fopen(p->config, "w");
    (void)fprintf(out, "[node]\nuri = amqp://here\n%s", text + strlen("[node]\n"));
    (void)fclose(out);
    assert_string_equal(process_command(p, "reload"),
                        "{\"changed\":[\"node.uri\",\"log.level\"],\"needs_restart\":[]}");
    expect_has(process_command(p, "leader"), "\"uri\":\"amqp://here\"");
}

static void test_log_level(void **state)
{
    struct process *p = *state;
    struct admin_request level = {.command = "log-level", .text_argument = "debug"};

    process_start(p);
    assert_string_equal(process_ask(p, &level), "{}");
    expect_has(process_log(p), "log level set level=debug");
}

/* Two nodes that found a cluster together. */
static void start_pair(struct process *p, struct process *other)
{
    char members[128];

    /* Under qemu, raftd cannot ask the kernel for the user of a connection. */
    (void)snprintf(members, sizeof members,
                   "[node]\nopen = yes\n[cluster]\nname = pair\n"
                   "member = 1@127.0.0.1:%u\nmember = 2@127.0.0.1:%u\n",
                   (unsigned)p->port, (unsigned)other->port);
    other->node_id = 2;
    process_configure(p, members);
    process_configure(other, members);
    process_start(p);
    process_start(other);
    process_wait_leader(p);
    expect_has(put(p, "first", "1"), "{\"revision\":2,");
}

static void test_an_open_write_is_answered_at_the_end(void **state)
{
    struct process *p = *state;
    void *second = NULL;
    struct admin_request r = {
        .command = "put", .key = blob_of("k"), .value = blob_of("v"), .timeout_ms = 60000};

    assert_int_equal(process_setup(&second), 0);
    struct process *other = second;
    while (other->port == p->port) {
        other->port = process_free_port();
    }
    start_pair(p, other);
    assert_int_equal(process_stop(other, SIGKILL), 128 + SIGKILL);
    process_send(p, &r); /* without a majority it stays open */
    admin_request_done(&r);
    uint64_t id = p->id;
    expect_has(process_command(p, "status"), "\"revision\":2,"); /* so the write is in */
    assert_int_equal(process_stop(p, SIGTERM), 0);
    p->id = id;
    expect_has(process_reply(p), "error unknown_outcome: ");
    assert_string_equal(process_reply(p), "closed");
    assert_int_equal(process_teardown(&second), 0);
}

/* ---- A disk that hangs ---- */

/* Writes succeed until the journal is full. */
static void write_until_the_disk_hangs(struct process *p)
{
    static char value[512 << 10];
    struct admin_request r = {
        .command = "put", .key = blob_of("k"), .value = blob_copy(value, sizeof value)};

    process_send(p, &r);
    for (mono_ms end = mono_now_ms() + 60000; !strstr(process_log(p), "the log disk hangs");) {
        assert_true(mono_now_ms() < end);
        if (poll(&(struct pollfd){p->fd, POLLIN, 0}, 1, 20) == 1) {
            (void)process_reply(p);
            process_send(p, &r);
        }
    }
    admin_request_done(&r);
}

/* A leader with a write that cannot be made durable, and that knows. */
static void start_with_hanging_disk(struct process *p)
{
    process_configure(p, "[storage]\nmap_size = 64M\nstall_timeout = 200ms\n");
    start_leader(p);
    expect_has(put(p, "before", "v"), "{\"revision\":2,");
    if (!process_hang_thread(p, "raftd-log")) {
        skip();
    }
    write_until_the_disk_hangs(p);
}

static void test_a_hanging_disk_cannot_keep_it_from_stopping(void **state)
{
    struct process *p = *state;

    start_with_hanging_disk(p);
    assert_int_equal(process_stop(p, SIGTERM), RD_EXIT_IO);
    expect_has(process_log(p), "raftd ends without it");
    process_start(p);
    process_wait_leader(p);
    expect_has(get(p, "before"), "\"value\":\"v\"");
}

static void test_a_second_signal_ends_it_at_once(void **state)
{
    struct process *p = *state;

    start_with_hanging_disk(p);
    mono_ms begun = mono_now_ms();
    assert_int_equal(kill(p->pid, SIGTERM), 0);
    process_wait_log(p, "stopping");
    assert_int_equal(kill(p->pid, SIGTERM), 0); /* one more for the same wish */
    while (mono_now_ms() < begun + 700) {
        (void)poll(NULL, 0, 20);
    }
    assert_int_equal(process_stop(p, SIGINT), 128 + SIGINT);
    assert_true(mono_now_ms() < begun + 4000);
    expect_has(process_log(p), "second signal: exiting at once");
}

/* ---- What cannot be meant ---- */

static void test_half_of_tls_is_refused(void **state)
{
    struct process *p = *state;

    assert_int_equal(run(p, "-c", p->config, "-o", "tls.cert=/c"), RD_EXIT_CONFIG);
    expect_has(process_log(p), "set all of cert, key and ca, or none of them");
}

/* Without a leader it is not known what is committed. The members are shown all the same. */
static void test_members_without_a_leader(void **state)
{
    struct process *p = *state;
    void *second = NULL;

    assert_int_equal(process_setup(&second), 0);
    struct process *other = second;
    while (other->port == p->port) {
        other->port = process_free_port();
    }
    start_pair(p, other);
    const char *members = process_command(other, "members"); /* as the leader knows it, on both */
    expect_has(members, "{\"index\":1,\"pending\":false,\"members\":[{\"id\":1,");
    assert_null(strstr(members, "\"match_index\":null"));
    assert_int_equal(process_stop(other, SIGKILL), 128 + SIGKILL);
    assert_int_equal(process_stop(p, SIGKILL), 128 + SIGKILL);
    process_start(p);
    members = process_command(p, "members");
    expect_has(members, "{\"index\":1,\"pending\":false,\"members\":[{\"id\":1,");
    expect_has(members, "{\"id\":2,");
    assert_null(strstr(members, "\"match_index\":1"));
    expect_has(process_command(p, "status"), "\"membership\":{\"index\":1,\"pending\":false}");
    assert_int_equal(process_teardown(&second), 0);
}

#define PROCESS_TEST(t) cmocka_unit_test_setup_teardown(t, process_setup, process_teardown)

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        PROCESS_TEST(test_help_and_version),
        PROCESS_TEST(test_bad_command_lines),
        PROCESS_TEST(test_configuration_is_checked),
        PROCESS_TEST(test_dumped_configuration_reads_back),
        PROCESS_TEST(test_unconfigured),
        PROCESS_TEST(test_bootstrap_then_data),
        PROCESS_TEST(test_conditions),
        PROCESS_TEST(test_leader_reports),
        PROCESS_TEST(test_watch_tells_changes),
        PROCESS_TEST(test_each_command_checks_its_request),
        PROCESS_TEST(test_other_users_may_only_ask_for_the_leader),
        PROCESS_TEST(test_a_member_is_named),
        PROCESS_TEST(test_pipelined_writes),
        PROCESS_TEST(test_data_survives_any_end),
        PROCESS_TEST(test_data_directory_is_taken_once),
        PROCESS_TEST(test_foreign_directory_is_refused),
        PROCESS_TEST(test_reload),
        PROCESS_TEST(test_reload_after_log_level),
        PROCESS_TEST(test_reload_changes_the_uri),
        PROCESS_TEST(test_log_level),
        PROCESS_TEST(test_an_open_write_is_answered_at_the_end),
        PROCESS_TEST(test_members_without_a_leader),
        PROCESS_TEST(test_a_hanging_disk_cannot_keep_it_from_stopping),
        PROCESS_TEST(test_a_second_signal_ends_it_at_once),
        PROCESS_TEST(test_half_of_tls_is_refused),
    };
    if (argc != 2) {
        (void)fprintf(stderr, "usage: %s RAFTD\n", argv[0]);
        return 2;
    }
    process_binary = argv[1];
    return cmocka_run_group_tests(tests, NULL, NULL);
}
