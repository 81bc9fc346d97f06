/* The port on loopback, with a daemon whose answers the test sets. */
#include <arpa/inet.h>
#include <event2/event.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "ports/dns/dns.h"
#include "ports/dns/internal.h"

enum {
    A = 1,
    NS = 2,
    CNAME = 5,
    SOA = 6,
    MX = 15,
    TXT = 16,
    AAAA = 28,
    SRV = 33,
    AXFR = 252,
    ANY = 255
};

static struct {
    struct event_base *base;
    struct dns *dns;
    int client;
    struct dns_holder holder;
    bool hangs;
    uint32_t asked;
    char lock[256];
    struct dns_packet answer;
} room;

static void ask(void *server, struct dns_query *query)
{
    const char *lock = dns_lock_name(query);

    (void)server;
    room.asked++;
    (void)snprintf(room.lock, sizeof room.lock, "%s", lock ? lock : "(leader)");
    if (!room.hangs) {
        dns_answer(query, &room.holder);
    }
}

static void set_value(const char *value)
{
    room.holder.lock_value = cursor_over(value, strlen(value));
}

static int setup(void **hides_locks)
{
    struct sockaddr_in place = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    struct sockaddr *any = (struct sockaddr *)&place;
    socklen_t size = sizeof place;
    char address[32];
    int finder = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);

    memset(&room, 0, sizeof room);
    assert_int_equal(bind(finder, any, size) || getsockname(finder, any, &size) || close(finder),
                     0);
    (void)snprintf(address, sizeof address, "127.0.0.1:%u", ntohs(place.sin_port));
    const struct dns_config config = {.listen_count = 1,
                                      .listen = {address},
                                      .answers_lock_names = !*hides_locks,
                                      .on_query = ask};
    room.base = event_base_new();
    assert_int_equal(dns_open(room.base, &config, &room.dns), 0);
    room.client = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    assert_int_equal(connect(room.client, any, size), 0);
    room.holder = (struct dns_holder){.status = DNS_FOUND,
                                      .member_name = "n1",
                                      .member_address = "10.9.9.9:7400",
                                      .member_ip = ""};
    set_value("10.0.0.1:8025");
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    dns_close(room.dns);
    event_base_free(room.base);
    return close(room.client);
}

static void send_bytes(const void *bytes, size_t size)
{
    assert_int_equal(send(room.client, bytes, size, 0), size);
}

static void send_query(const char *name, uint8_t type)
{
    const uint8_t header[DNS_HEADER_SIZE] = {0xab, 0xcd, 1, 0, 0, 1}, end[] = {0, type, 0, 1};
    struct buf query = BUF_INIT;

    buf_put(&query, header, sizeof header);
    dns_put_name(&query, name);
    buf_put(&query, end, sizeof end);
    send_bytes(query.data, query.size);
    buf_done(&query);
}

static void turn(void)
{
    assert_int_equal(event_base_loop(room.base, EVLOOP_ONCE), 0);
    dns_turn(room.dns);
}

/* "FLAGS CODE ANSWERS/AUTHORITY/ADDITIONAL" */
static const char *answer(void)
{
    static char text[32];
    const uint8_t *b = room.answer.bytes;
    ssize_t size = recv(room.client, room.answer.bytes, sizeof room.answer.bytes, MSG_TRUNC);

    assert_in_range(size, DNS_HEADER_SIZE, DNS_PACKET_MAX);
    room.answer.size = (size_t)size;
    assert_memory_equal(b, "\xab\xcd", 2);
    (void)snprintf(text, sizeof text, "%02x %u %u/%u/%u", b[2], b[3], b[7], b[9], b[11]);
    return text;
}

static const char *query(const char *name, uint8_t type)
{
    send_query(name, type);
    turn();
    return answer();
}

#define assert_ends(literal)                                                                       \
    assert_memory_equal(room.answer.bytes + room.answer.size - (sizeof(literal) - 1), literal,     \
                        sizeof(literal) - 1)
#define IN_TTL_0 "\0\1\0\0\0\0"
#define FOUND "85 0 1/0/0"
#define NO_RECORD "85 0 0/1/0"
#define NO_NAME "85 3 0/1/0"
#define TRUNCATED "87 0 0/0/0"
#define REFUSAL "81 5 0/0/0"
#define FAILURE "81 2 0/0/0"

static void test_records(void **state)
{
    (void)state;
    assert_string_equal(query("Web.EU.Lock.RAFTD", A), FOUND);
    assert_string_equal(room.lock, "web.eu");
    assert_ends("\3Web\2EU\4Lock\5RAFTD\0\0\1\0\1\xc0\x0c\0\1" IN_TTL_0 "\0\4\12\0\0\1");
    assert_string_equal(query("m.lock.raftd", ANY), FOUND);
    assert_ends("\0\4\12\0\0\1");
    assert_string_equal(query("m.lock.raftd", TXT), FOUND);
    assert_ends(IN_TTL_0 "\0\16\01510.0.0.1:8025");
    assert_string_equal(query("_smtp._TCP.m.lock.raftd", SRV), "85 0 1/0/1");
    assert_string_equal(room.lock, "m");
    assert_ends("\0\0\0\1\x1f\x59\1m\4lock\5raftd\0\xc0\x17\0\1" IN_TTL_0 "\0\4\12\0\0\1");
    assert_string_equal(query("m.lock.raftd", SRV), "85 0 1/0/1");
    assert_string_equal(query("_smtp._tcp.m.lock.raftd", A), FOUND);
    set_value("");
    assert_string_equal(query("leader.raftd", TXT), FOUND);
    assert_string_equal(room.lock, "(leader)");
    assert_ends("\01010.9.9.9");
}

static void test_an_alias_has_no_other_record(void **state)
{
    static const uint8_t types[] = {A, AAAA, CNAME, MX, TXT, SRV, ANY};

    (void)state;
    set_value("db.example:1");
    for (size_t i = 0; i < sizeof types; i++) {
        assert_string_equal(query("m.lock.raftd", types[i]), FOUND);
        assert_ends("\0\5" IN_TTL_0 "\0\14\2db\7example\0");
    }
    assert_string_equal(query("_a._tcp.m.lock.raftd", A), NO_RECORD);
    assert_string_equal(query("_a._tcp.m.lock.raftd", CNAME), NO_RECORD);
    assert_string_equal(query("_a._tcp.m.lock.raftd", ANY), FOUND);
    assert_ends("\0\1\0\1\2db\7example\0");
    assert_string_equal(query("_a._tcp.m.lock.raftd", SRV), FOUND);
    assert_ends("\0\1\0\1\2db\7example\0");
    assert_string_equal(query("_a._udp.m.lock.raftd", TXT), FOUND);
    assert_ends("\14db.example:1");
}

static void test_a_value_that_names_its_lock_stands_for_the_member(void **state)
{
    (void)state;
    set_value("http://M.lock.raftd:81/");
    assert_string_equal(query("m.lock.raftd", A), FOUND);
    assert_ends("\0\4\12\11\11\11");
    assert_string_equal(query("_a._tcp.m.lock.raftd", SRV), "85 0 1/0/1");
    assert_ends("\0\x51\1m\4lock\5raftd\0\xc0\x14\0\1" IN_TTL_0 "\0\4\12\11\11\11");
}

static void test_answers_without_a_record(void **state)
{
    (void)state;
    assert_string_equal(query("m.lock.raftd", AAAA), NO_RECORD);
    assert_ends("\0\6" IN_TTL_0 "\0\34\5raftd\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0");
    assert_string_equal(query("m.lock.raftd", MX), NO_RECORD);
    assert_string_equal(query("m.lock.raftd", CNAME), NO_RECORD);
    room.holder.status = DNS_NO_HOLDER;
    assert_string_equal(query("m.lock.raftd", A), NO_NAME);
    room.holder.status = DNS_ONLY_BELOW;
    assert_string_equal(query("m.lock.raftd", A), NO_RECORD);
    assert_string_equal(query("_a._tcp.m.lock.raftd", SRV), NO_NAME);
    room.holder.status = DNS_UNSURE;
    assert_string_equal(query("m.lock.raftd", A), FAILURE);
    room.asked = 0;
    assert_string_equal(query("raftd", SOA), FOUND);
    assert_string_equal(query("raftd", ANY), FOUND);
    assert_string_equal(query("raftd", NS), FOUND);
    assert_ends("\0\2" IN_TTL_0 "\0\7\5raftd\0");
    assert_string_equal(query("raftd", A), NO_RECORD);
    assert_string_equal(query("lock.raftd", NS), NO_RECORD);
    assert_string_equal(query("_TCP.leader.raftd", A), NO_RECORD);
    assert_string_equal(query("_udp.leader.raftd", A), NO_RECORD);
    assert_string_equal(query("x.leader.raftd", A), NO_NAME);
    assert_string_equal(query("lock.raftd", A), NO_RECORD);
    assert_string_equal(query("mlock.raftd", A), NO_NAME);
    assert_string_equal(query("_a._tcp.raftd", SRV), NO_NAME);
    assert_string_equal(query("m.lock.raftd.example", A), REFUSAL);
    assert_string_equal(query("xraftd", A), REFUSAL);
    assert_string_equal(query("", A), REFUSAL);
    assert_string_equal(query("raftd", AXFR), REFUSAL);
    assert_int_equal(room.asked, 0);
}

static void test_a_value_is_sent_whole_or_not_at_all(void **state)
{
    enum { FITS = DNS_PACKET_MAX - DNS_HEADER_SIZE - 18 - 12 - 2 }; /* question, record, lengths */
    static const uint8_t value[1 << 20];

    (void)state;
    room.holder.lock_value = cursor_over(value, FITS);
    assert_string_equal(query("m.lock.raftd", TXT), FOUND);
    assert_int_equal(room.answer.size, DNS_PACKET_MAX);
    room.holder.lock_value.left++;
    assert_string_equal(query("m.lock.raftd", TXT), TRUNCATED);
    room.holder.lock_value.left = sizeof value;
    assert_string_equal(query("m.lock.raftd", TXT), TRUNCATED);
    assert_string_equal(query("m.lock.raftd", A), FOUND);
}

#define HEADER(flags, questions) "\xab\xcd" flags "\0\0" questions "\0\0\0\0\0\0"
#define LEADER_A "\6leader\5raftd\0\0\1\0\1"
#define ROW(bytes, result) {bytes, sizeof(bytes) - 1, result}

static void test_odd_packets(void **state)
{
    static const struct {
        const char *bytes;
        size_t size;
        const char *result; /* NULL: no answer, which the next row would get */
    } rows[] = {
        ROW("", NULL),
        ROW("\xab\xcd\0\0\0\1\0\0\0\0\0", NULL),
        ROW(HEADER("\x80", "\1") LEADER_A, NULL),
        ROW(HEADER("\x28", "\1") LEADER_A, "a8 4 0/0/0"),
        ROW(HEADER("\0", "\0"), "80 1 0/0/0"),
        ROW(HEADER("\0", "\2") LEADER_A LEADER_A, "80 1 0/0/0"),
        ROW(HEADER("\0", "\1") "\6lead", "80 1 0/0/0"),
        ROW(HEADER("\0", "\1") "\xc0\x0c\0\1\0\1", "80 1 0/0/0"),
        ROW(HEADER("\0", "\1") "\1a\xc0\x05\0\1\0\1", "80 1 0/0/0"),
        ROW(HEADER("\0", "\1") "\xc0\x12\0\1\0\1" LEADER_A, "80 1 0/0/0"),
        ROW(HEADER("\0", "\1") "\6leader\5raftd\0\0\1\0", "80 1 0/0/0"),
        ROW(HEADER("\0", "\1") "\14leader.raftd\0\0\1\0\1", "80 5 0/0/0"),
        ROW(HEADER("\0", "\1") "\3a.b\5raftd\0\0\1\0\1", "84 3 0/1/0"),
        ROW(HEADER("\0", "\1") "\2a\0\5raftd\0\0\1\0\1", "80 1 0/0/0"),
        ROW(HEADER("\0", "\1") "\6leader\7raftd\0x\0\0\1\0\1", "80 1 0/0/0"),
        ROW(HEADER("\0", "\1") "\6leader\5raftd\0\0\1\0\3", "80 5 0/0/0"),
        ROW(HEADER("\0", "\1") LEADER_A "anything", "84 0 1/0/0"),
    };

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        send_bytes(rows[i].bytes, rows[i].size);
        turn();
        if (rows[i].result) {
            assert_string_equal(answer(), rows[i].result);
        }
    }
    assert_int_equal(room.asked, 1);
}

static void test_a_dot_within_a_label(void **state)
{
    static const char bytes[] = HEADER("\1", "\1") "\5db.eu\4lock\5raftd\0\0\1\0\1";

    (void)state;
    send_bytes(bytes, sizeof bytes - 1);
    turn();
    assert_string_equal(answer(), FOUND);
    assert_string_equal(room.lock, "db/eu");
    assert_ends("\5db.eu\4lock\5raftd\0\0\1\0\1\xc0\x0c\0\1" IN_TTL_0 "\0\4\12\0\0\1");
}

static void test_the_longest_name(void **state)
{
    char name[DNS_NAME_MAX + 2];

    (void)state;
    for (int size = DNS_NAME_MAX; size <= DNS_NAME_MAX + 1; size++) {
        (void)snprintf(name, sizeof name, "%063d.%063d.%063d.%0*d.lock.raftd", 0, 0, 0, size - 203,
                       0);
        assert_int_equal(strlen(name), size);
        assert_string_equal(query(name, A), size == DNS_NAME_MAX ? FOUND : "81 1 0/0/0");
    }
}

static void test_a_turn_and_the_waiting_queries_are_bounded(void **state)
{
    (void)state;
    room.hangs = true;
    for (int i = 0; i < 2 * DNS_READS_MAX; i++) {
        send_query("m.lock.raftd", A);
    }
    turn();
    assert_in_range(room.asked, 1, DNS_READS_MAX);
    while (room.asked < 2 * DNS_READS_MAX) {
        turn();
    }
    while (room.asked < DNS_WAITING_MAX) {
        send_query("m.lock.raftd", A);
        turn();
    }
    assert_string_equal(query("m.lock.raftd", A), FAILURE);
    assert_int_equal(dns_stats_get(room.dns).queries, DNS_WAITING_MAX + 1);
    assert_int_equal(dns_stats_get(room.dns).failed, 1);
}

static void test_hidden_locks(void **state)
{
    (void)state;
    assert_string_equal(query("m.lock.raftd", A), REFUSAL);
    assert_string_equal(query("leader.raftd", A), FOUND);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_records, setup, teardown),
        cmocka_unit_test_setup_teardown(test_an_alias_has_no_other_record, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_value_that_names_its_lock_stands_for_the_member,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(test_answers_without_a_record, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_value_is_sent_whole_or_not_at_all, setup, teardown),
        cmocka_unit_test_setup_teardown(test_odd_packets, setup, teardown),
        cmocka_unit_test_setup_teardown(test_the_longest_name, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_dot_within_a_label, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_turn_and_the_waiting_queries_are_bounded, setup,
                                        teardown),
        cmocka_unit_test_prestate_setup_teardown(test_hidden_locks, setup, teardown, &room),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
