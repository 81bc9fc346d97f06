/* Watch streams on the engine. The client checks each message as Go would depend on it. */
#include <malloc.h>
#include <stdio.h>

#include "../../../lib/scale.h"
#include "../../ports/api/fixture.h"
#include "../call/desk.h"
#include "base/minmax.h"
#include "base/prng.h"
#include "core/etcd/etcd.h"
#include "core/node/internal.h"

enum { IDS = 64, KIB = 1024, MINUTE_MS = 60000 };

static struct client c;
static struct {
    uint64_t next[IDS]; /* by id: the revision that it would resume at; 0: it is not open */
    bool is_dense;      /* each revision has an event for each watch */
    int64_t fragmented; /* the id + 1 */
    uint32_t created, cancelled, refused, events, batches, fragments, answers, notices;
    uint64_t progress, compacted;
    size_t largest;
    uint32_t room; /* above 0: the client is full after this many messages */
    char reason[100];
} got;

static uint64_t revision(void)
{
    return state_revision(state_at(desk.rig, desk.id));
}

static void take_progress(uint64_t *next, uint64_t progress)
{
    if (*next) {
        assert_true(progress + 1 >= *next);
        assert_true(!got.is_dense || progress + 1 == *next);
        *next = progress + 1;
    }
}

static void take_events(const Etcd__WatchResponse *m, uint64_t *next)
{
    uint64_t last = 0;

    for (size_t i = 0; i < m->n_events; i++) {
        uint64_t at = (uint64_t)m->events[i]->kv->mod_revision;

        assert_true(at == last || (at >= *next && (!got.is_dense || at == *next)));
        last = at;
        *next = at + 1;
    }
    assert_int_equal(m->header->revision, last);
    *next -= m->fragment != 0;
    got.fragmented = m->fragment ? m->watch_id + 1 : 0;
    got.fragments += m->fragment != 0;
    got.events += (uint32_t)m->n_events;
    got.batches++;
}

static void note(struct client *client, const void *message, bool is_answer)
{
    const Etcd__WatchResponse *m = message;
    size_t size = protobuf_c_message_get_packed_size(message);
    uint64_t other = 0,
             *next = m->watch_id >= 0 && m->watch_id < IDS ? &got.next[m->watch_id] : &other;

    assert_false(is_answer);
    assert_true(!got.fragmented || (got.fragmented == m->watch_id + 1 && m->n_events));
    got.largest = max_u64(size, got.largest);
    client->is_full = got.room && --got.room == 0;
    if (m->created && m->canceled) {
        assert_int_equal(m->watch_id, -1);
        (void)snprintf(got.reason, sizeof got.reason, "%s", m->cancel_reason);
        got.refused++;
    } else if (m->created) {
        const Etcd__WatchRequest *request = call_request(client->call);
        int64_t start = request->create_request->start_revision;

        *next = (uint64_t)(start ? start : m->header->revision + 1);
        got.created++;
    } else if (m->canceled) {
        *next = 0;
        got.compacted = (uint64_t)m->compact_revision;
        got.cancelled++;
    } else if (m->n_events) {
        take_events(m, next);
    } else if (m->watch_id >= 0) {
        take_progress(next, (uint64_t)m->header->revision);
        got.notices++;
    } else {
        got.progress = (uint64_t)m->header->revision;
        for (uint32_t id = 0; id < IDS; id++) {
            take_progress(&got.next[id], got.progress);
        }
        got.answers++;
    }
}

static void open_stream(bool is_duplex)
{
    struct call *call =
        call_new(desk.port, &etcd_find_http_method("watch")->handler, desk_sink(note), &c);

    memset(&got, 0, sizeof got);
    call->is_duplex = is_duplex;
    desk_start(&c, call);
}

static void open_desk(void **state)
{
    desk_open(state, 1, 1);
    open_stream(true);
}

/* The caller may change the result until the next turn. */
static void *feed(Etcd__WatchRequest__RequestUnionCase kind, const ProtobufCMessageDescriptor *type)
{
    struct pool pool = {0};
    Etcd__WatchRequest *request = etcd_new_protobuf(&pool, TYPE(watch_request));

    request->request_union_case = kind;
    request->create_request = etcd_new_protobuf(&pool, type); /* all kinds share this place */
    call_add_request(c.call, request, pool);
    return request->create_request;
}

/* Of all keys that begin with k. */
static Etcd__WatchCreateRequest *create(int64_t id, uint64_t start)
{
    static uint8_t bounds[] = "kl";
    Etcd__WatchCreateRequest *wish =
        feed(ETCD__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST, TYPE(watch_create_request));

    wish->key = (ProtobufCBinaryData){1, bounds};
    wish->range_end = (ProtobufCBinaryData){1, bounds + 1};
    wish->watch_id = id;
    wish->start_revision = (int64_t)start;
    return wish;
}

static void cancel(int64_t id)
{
    Etcd__WatchCancelRequest *request =
        feed(ETCD__WATCH_REQUEST__REQUEST_UNION_CANCEL_REQUEST, TYPE(watch_cancel_request));

    request->watch_id = id;
}

static void ask_progress(void)
{
    (void)feed(ETCD__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST, TYPE(empty));
}

static void settle(void)
{
    desk_run(3);
    desk_until(calls_next_due_time(&desk.calls) > desk.rig->now);
}

/* In the next turn. */
static void put(const char *key, uint32_t size)
{
    static const uint8_t zeros[STATE_VALUE_MAX];
    const struct state_op op = {.type = STATE_OP_PUT,
                                .key = (const uint8_t *)key,
                                .key_size = (uint16_t)strlen(key),
                                .value = zeros,
                                .value_size = size};

    (void)submit(desk.rig, 1, state_txn_encode_single(NULL, &op));
}

static void put_keys(uint32_t count, uint32_t size)
{
    uint64_t last = revision() + count;
    char key[16];

    for (uint32_t i = 0; i < count; i++) {
        (void)snprintf(key, sizeof key, "k%u", i);
        put(key, size);
        desk_run(i % 100 == 99 || size > KIB);
    }
    desk_until(revision() == last);
}

static void keep_history(uint64_t bytes)
{
    state_set_history_limit(desk.rig->nodes[desk.id]->state, bytes);
}

/* ---- Life ---- */

static void a_stream_outlasts_its_watches_until_its_requests_end(void **state)
{
    open_desk(state);
    (void)create(7, 0);
    cancel(7);
    settle();
    (void)create(8, 0);
    call_half_close(c.call);
    settle();
    put_keys(1, 1);
    settle();
    assert_true(c.call && got.created == 2 && got.events == 1 && got.next[8] == revision() + 1);
    calls_detach_client(c.call);

    open_stream(true);
    (void)create(0, 0);
    cancel(0);
    call_half_close(c.call);
    (void)desk_answer(&c);
    assert_int_equal(got.cancelled, 1);
}

static void refuses(const char *reason)
{
    uint32_t before = got.refused;

    settle();
    assert_int_equal(got.refused, before + 1);
    assert_string_equal(got.reason, reason);
}

static void only_the_refused_watch_ends(void **state)
{
    static const struct user user = {.name = "k", .key_prefix = "k"};
    static uint8_t key[STATE_KEY_MAX + 1] = "k";

    open_desk(state);
    c.call->user = &user;
    (void)create(1, 0);
    create(0, 0)->key.len = 0;
    refuses("etcdserver: permission denied");
    Etcd__WatchCreateRequest *too_long = create(0, 0);
    too_long->key = (ProtobufCBinaryData){sizeof key, key};
    too_long->range_end.len = 0;
    refuses("raftd: the key is too long: the limit is 4096 bytes");
    (void)create(1, 0);
    refuses("mvcc: duplicate watch ID provided on the WatchStream");
    for (int i = 0; i < DESK_WATCHES_MAX; i++) {
        (void)create(0, 0);
    }
    refuses("etcdserver: too many requests");
    put_keys(1, 1);
    settle();
    assert_int_equal(got.events, DESK_WATCHES_MAX);
    calls_detach_client(c.call);

    open_stream(false);
    c.call->user = &user;
    create(0, 0)->key.len = 0;
    assert_int_equal(desk_failure(&c), -RD_EPERMISSION);
}

#ifdef MEM_CACHE_BLOCKS /* AddressSanitizer is slow, and hides its memory from mallinfo2() */
enum { MILLION = 2 * DESK_WATCHES_MAX };
#else
enum { MILLION = 1000000 };
#endif

static size_t memory(void)
{
    const struct mallinfo2 info = mallinfo2();

    return info.uordblks + info.hblkhd;
}

static void open_and_cancel(int64_t first, int64_t count)
{
    for (int64_t id = first; id < first + count; id++) {
        (void)create(id, 0);
    }
    for (int64_t id = first; id < first + count; id++) {
        cancel(id);
    }
    settle();
}

/* The watch that stays was the last one of 10,000. */
static void a_million_watches_leave_nothing_behind(void **state)
{
    enum { AT_ONCE = 200, SLACK = 4 * KIB };
    const uint32_t count = DESK_WATCHES_MAX + scaled(MILLION - DESK_WATCHES_MAX);

    open_desk(state);
    open_and_cancel(IDS, AT_ONCE); /* fills the caches */
    calls_detach_client(c.call);
    open_stream(true);
    size_t before = memory();
    for (int64_t id = 1; id <= DESK_WATCHES_MAX; id++) {
        (void)create(id, 0);
    }
    for (int64_t id = 1; id < DESK_WATCHES_MAX; id++) {
        cancel(id);
    }
    settle();
    for (int64_t id = DESK_WATCHES_MAX + 1; got.created < count; id += AT_ONCE) {
        open_and_cancel(id, AT_ONCE);
    }
    assert_true(got.cancelled == got.created - 1 && got.refused == 0);
    assert_in_range(memory(), 0, before + SLACK);
}

static void a_stop_cuts_a_busy_stream(void **state)
{
    open_desk(state);
    for (int i = 0; i < 4 * SHARE_STEPS; i++) {
        ask_progress();
    }
    calls_begin_shutdown(desk.port);
    desk_run(1);
    assert_true(c.is_cut && c.code == -RD_ENOT_READY);
}

/* ---- Events ---- */

static void requests_and_events_take_turns(void **state)
{
    open_desk(state);
    for (int i = 0; i < 4 * SHARE_STEPS; i++) {
        (void)create(0, 0);
    }
    settle();
    c.is_full = true;
    put_keys(1, 1);
    for (int i = 0; i < 4 * SHARE_STEPS; i++) {
        (void)create(0, 0);
    }
    c.is_full = false;
    desk_run(1);
    assert_int_equal(got.events, SHARE_STEPS / 2);
    assert_int_equal(got.created, 4 * SHARE_STEPS + SHARE_STEPS / 2);
}

static void a_watch_that_is_behind_gets_revisions_together(void **state)
{
    open_desk(state);
    keep_history(16 << 20);
    uint64_t start = revision() + 1;
    put_keys(25, 100 * KIB);
    (void)create(1, start);
    settle();
    assert_true(got.events == 25 && got.batches <= 5 && got.fragments == 0);
    assert_in_range(got.largest, 1000 * KIB, 1024 * KIB);
    calls_detach_client(c.call);

    open_stream(false);
    (void)create(1, start);
    settle();
    assert_true(got.events == 25 && got.batches == 25);
}

static void a_large_revision_is_whole_or_in_fragments_that_stay_together(void **state)
{
    const struct state_op delete = {.type = STATE_OP_DELETE,
                                    .key = (const uint8_t *)"k",
                                    .key_size = 1,
                                    .end = (const uint8_t *)"l",
                                    .end_size = 1};

    open_desk(state);
    put_keys(9, STATE_VALUE_MAX);
    for (int64_t id = 1; id <= 3; id++) {
        Etcd__WatchCreateRequest *wish = create(id, 0);

        wish->prev_kv = true;
        wish->fragment = id < 3;
    }
    settle();
    got.room = 1;
    (void)submit(desk.rig, 1, state_txn_encode_single(NULL, &delete));
    desk_until(got.fragments == 1);
    (void)create(4, 0);
    ask_progress();
    c.is_full = false;
    settle();
    assert_true(got.events == 27 && got.fragments == 16 && got.batches == 19 && got.answers == 1);
    assert_true(got.largest > (size_t)9 * STATE_VALUE_MAX && got.cancelled == 0);
}

/* ---- Progress ---- */

static void progress_waits_for_a_watch_that_is_behind(void **state)
{
    open_desk(state);
    uint64_t start = revision() + 1;
    put_keys(3, 1);
    for (int is_duplex = 1; is_duplex >= 0; is_duplex--) {
        got.is_dense = true;
        (void)create(1, start);
        ask_progress();
        settle();
        assert_true(got.events == 3 && got.answers == 1 && got.progress == revision());
        calls_detach_client(c.call);
        open_stream(false);
    }
}

static void progress_has_the_revision_of_the_node(void **state)
{
    open_desk(state);
    ask_progress();
    (void)create(1, 0);
    desk_put("a", 0);
    ask_progress();
    settle();
    assert_true(got.answers == 2 && got.progress == revision() && got.events == 0);
}

/* The client reads one message for each write, so some watch is always behind. */
static void progress_comes_under_steady_writes(void **state)
{
    open_desk(state);
    got.is_dense = true;
    for (int64_t id = 1; id <= 10; id++) {
        (void)create(id, 0);
    }
    settle();
    for (int i = 0; i < 100; i++) {
        if (i == 50) {
            ask_progress();
        }
        got.room = 1;
        c.is_full = false;
        put("k", 1);
        desk_run(1);
    }
    assert_int_equal(got.answers, 1);
    c.is_full = false;
    settle();
    assert_int_equal(got.events, 1000);
}

/* As after a client has moved to a member that is behind. */
static void progress_waits_for_a_watch_of_the_future(void **state)
{
    open_desk(state);
    (void)create(1, 0);
    (void)create(2, revision() + 4);
    ask_progress();
    (void)create(3, 0);
    put_keys(2, 1);
    desk_run(500);
    assert_true(got.answers == 0 && got.created == 3 && got.next[1] == revision() + 1);
    desk_put("a", 0);
    desk_until(got.answers == 1);
    assert_int_equal(got.progress, revision());

    (void)create(4, revision() + 100);
    ask_progress();
    cancel(4);
    settle();
    assert_int_equal(got.answers, 2);
}

static void run_for_minutes(uint32_t minutes)
{
    desk.rig->now += (mono_ms)minutes * MINUTE_MS;
    settle();
}

static void notices_come_only_if_asked_for_and_requests_do_not_delay_them(void **state)
{
    open_desk(state);
    create(1, 0)->progress_notify = true;
    create(2, revision() + 100)->progress_notify = true;
    (void)create(3, 0);
    desk_put("a", 0);
    run_for_minutes(9);
    (void)create(4, 0);
    settle();
    assert_int_equal(got.notices, 0);
    run_for_minutes(1);
    assert_true(got.notices == 1 && got.next[1] == revision() + 1 && got.answers == 0);
}

static void act_at_random(struct prng *dice, uint32_t *asked)
{
    int64_t id = (int64_t)prng_range(dice, 1, 8);
    uint64_t what = prng_range(dice, 0, 100);
    uint64_t start = revision() + 4 - prng_range(dice, 0, revision() < 50 ? 1 : 40);

    if (what < 40) {
        put("k", 1);
    } else if (what < 50) {
        create(id, what % 2 ? start : 0)->progress_notify = true;
    } else if (what < 55) {
        cancel(id);
    } else if (what < 60) {
        ask_progress();
        ++*asked;
    } else if (what == 60 && id == 1) {
        desk.rig->now += (mono_ms)10 * MINUTE_MS;
    } else {
        got.room = (uint32_t)id;
        c.is_full = what > 90;
        desk_run(1);
    }
}

static void no_event_is_lost_or_repeated(void **state)
{
    struct prng dice;

    open_desk(state);
    keep_history(16 << 20);
    for (int is_duplex = 0; is_duplex <= 1; is_duplex++) {
        uint32_t asked = 0;

        calls_detach_client(c.call);
        open_stream(is_duplex);
        got.is_dense = true;
        prng_seed(&dice, 1);
        for (int i = 0; i < 20000; i++) {
            act_at_random(&dice, &asked);
        }
        got.room = 0;
        c.is_full = false;
        settle();
        put_keys(5, 1);
        ask_progress();
        settle();
        assert_true(got.progress == revision() && got.answers > asked / 2 && !got.compacted);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        desk_test(a_stream_outlasts_its_watches_until_its_requests_end),
        desk_test(only_the_refused_watch_ends),
        desk_test(a_stop_cuts_a_busy_stream),
        desk_test(requests_and_events_take_turns),
        desk_test(a_watch_that_is_behind_gets_revisions_together),
        desk_test(a_large_revision_is_whole_or_in_fragments_that_stay_together),
        desk_test(progress_waits_for_a_watch_that_is_behind),
        desk_test(progress_has_the_revision_of_the_node),
        desk_test(progress_comes_under_steady_writes),
        desk_test(progress_waits_for_a_watch_of_the_future),
        desk_test(notices_come_only_if_asked_for_and_requests_do_not_delay_them),
        desk_test(no_event_is_lost_or_repeated),
        desk_test(a_million_watches_leave_nothing_behind),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
