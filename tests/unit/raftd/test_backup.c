/* When a backup begins or fails. The node, the store and the client are fakes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/err.h"
#include "raftd/commands/commands.h"

static struct {
    struct command_slot slot;
    raft_index applied, checkpointed;
    bool is_read; /* the rows on disk were opened */
    bool disk_hangs;
    enum store_file_status files;
    bool is_from_memory, is_unconfirmed;
    raft_id leader;
    bool is_answered;
    int code; /* of the answer */
} fake;

/* ---- The client ---- */

void admin_answer(struct admin_call *call, int code, uint32_t leader, const char *message,
                  const void *json, size_t json_size)
{
    (void)call;
    (void)leader;
    (void)message;
    (void)json;
    (void)json_size;
    fake.is_answered = true;
    fake.code = code;
}

bool admin_answer_more(struct admin_call *call, const void *json, size_t json_size)
{
    (void)call;
    (void)json;
    (void)json_size;
    return true;
}

size_t admin_call_unsent_bytes(const struct admin_call *call)
{
    (void)call;
    return 0;
}

uint64_t commands_slot_open(struct server *s, commands_answer_fn *answer, struct admin_call *call)
{
    (void)s;
    fake.slot = (struct command_slot){.answer_fn = answer, .admin_call = call};
    return 1;
}

struct command_slot *commands_slot_find(const struct server *s, uint64_t token)
{
    (void)s;
    (void)token;
    return &fake.slot;
}

void commands_slot_close(struct server *s, struct command_slot *slot)
{
    mem_free(slot->backup);
    *slot = (struct command_slot){0};
    s->open_backup_count--;
}

void commands_reply_error(struct server *s, struct command_slot *slot, int code, const char *why)
{
    admin_answer(slot->admin_call, code, 0, why, NULL, 0);
    commands_slot_close(s, slot);
}

void commands_reply(struct server *s, struct command_slot *slot, const struct buf *json)
{
    (void)json;
    commands_reply_error(s, slot, 0, NULL);
}

/* ---- The node ---- */

void node_read(struct node *n, uint64_t token, mono_ms deadline)
{
    (void)n;
    (void)token;
    (void)deadline;
}

raft_index node_checkpoint_index(const struct node *n)
{
    (void)n;
    return fake.checkpointed;
}

bool node_keys_are_loaded(const struct node *n)
{
    (void)n;
    return true;
}

const struct state *node_state(const struct node *n)
{
    (void)n;
    return NULL;
}

uint64_t state_applied_index(const struct state *s)
{
    (void)s;
    return fake.applied;
}

void node_status_get(const struct node *n, mono_ms now, struct node_status *out)
{
    (void)n;
    (void)now;
    *out = (struct node_status){.leader = fake.leader};
}

bool node_is_unwritable(const struct node *n, mono_ms now)
{
    (void)n;
    (void)now;
    return false;
}

const struct raft *node_raft(const struct node *n)
{
    (void)n;
    return NULL;
}

void raft_view_get(const struct raft *r, struct raft_view *out)
{
    (void)r;
    *out = (struct raft_view){0};
}

/* ---- The rows on disk, and the stream ---- */

void *server_snapshot_open(struct server *s, struct state_position *mark)
{
    (void)s;
    (void)mark;
    fake.is_read = true;
    return &fake;
}

void *server_snapshot_of_memory(struct server *s, struct state_position *mark)
{
    (void)s;
    (void)mark;
    fake.is_from_memory = true;
    return &fake;
}

enum store_file_status server_files_status(const struct server *s)
{
    (void)s;
    return fake.files;
}

bool server_snapshots_are_blocked(const struct server *s)
{
    (void)s;
    return fake.disk_hangs;
}

bool server_snapshot_is_ready(void *snapshot)
{
    (void)snapshot;
    return !fake.disk_hangs;
}

int server_snapshot_read(void *server, void *snapshot, size_t bytes_max, struct buf *out)
{
    (void)server;
    (void)snapshot;
    (void)bytes_max;
    (void)out;
    return 0;
}

void node_fill_snapshot_header(const struct state_position *position, struct stream_head *out)
{
    (void)position;
    *out = (struct stream_head){0};
}

void stream_put_backup_origin(struct buf *out, const struct backup_origin *origin)
{
    (void)out;
    (void)origin;
}

void stream_put_head(struct buf *out, const struct stream_head *head)
{
    (void)out;
    (void)head;
}

void stream_put_tail(struct buf *out, uint64_t bytes)
{
    (void)out;
    (void)bytes;
}

void report_put_backup(struct buf *out, raft_index index, uint64_t revision, uint64_t bytes,
                       bool is_unconfirmed)
{
    fake.is_unconfirmed = is_unconfirmed;
    (void)out;
    (void)index;
    (void)revision;
    (void)bytes;
}

/* ---- Tests ---- */

/* A backup that waits for the leader's answer. */
static void ask(struct server *s)
{
    static struct config config = {.node_id = 1};
    struct admin_request request = {.timeout_ms = 1000};

    memset(&fake, 0, sizeof fake);
    *s = (struct server){.config = &config, .command_slots = &fake.slot, .slots_count = 1};
    commands_backup_table[0].run(s, NULL, &request);
}

/* The leader has answered, and this node has applied the entries up to `index`. */
static void read_ends(struct server *s, raft_index index)
{
    static const struct node_answer success;

    fake.applied = index;
    fake.slot.node_answer = &success;
    fake.slot.answer_fn(s, &fake.slot);
    assert_int_equal(s->wanted_checkpoint_index, index);
}

static void done(struct server *s)
{
    if (fake.slot.backup) {
        commands_slot_close(s, &fake.slot);
    }
    buf_done(&s->reply_json);
}

static void it_begins_when_the_state_is_checkpointed(void **state)
{
    struct server s;

    (void)state;
    ask(&s);
    commands_backups_turn(&s);
    read_ends(&s, 10);
    fake.checkpointed = 9;
    commands_backups_turn(&s);
    assert_false(fake.is_read);
    fake.checkpointed = 10;
    commands_backups_turn(&s);
    assert_true(fake.is_read);
    assert_false(fake.is_answered);
    done(&s);
}

static void it_fails_with_the_checkpoint_that_it_waits_for(void **state)
{
    struct server s;

    (void)state;
    ask(&s);
    read_ends(&s, 10);
    s.checkpoint_failures++;
    commands_backups_turn(&s);
    assert_true(fake.is_answered);
    assert_int_equal(fake.code, -RD_ENO_SPACE);
    assert_int_equal(s.open_backup_count, 0);
    done(&s);
}

/* The disk may have space again by the time when the leader answers. */
static void it_does_not_fail_with_an_earlier_checkpoint(void **state)
{
    struct server s;

    (void)state;
    ask(&s);
    s.checkpoint_failures++;
    read_ends(&s, 10);
    commands_backups_turn(&s);
    assert_false(fake.is_answered);
    fake.checkpointed = 10;
    commands_backups_turn(&s);
    assert_true(fake.is_read);
    done(&s);
}

/* The disk hangs before the rows are open, or afterwards. The loop must sleep meanwhile. */
static void it_waits_for_a_disk_that_hangs_until_its_deadline(void **state)
{
    (void)state;
    for (int is_open = 0; is_open <= 1; is_open++) {
        struct server s;

        ask(&s);
        read_ends(&s, 10);
        fake.checkpointed = 10;
        fake.disk_hangs = !is_open;
        commands_backups_turn(&s);
        fake.disk_hangs = true;
        commands_backups_turn(&s);
        assert_int_equal(fake.is_read, is_open);
        assert_false(fake.is_answered);
        assert_true(commands_backups_due(&s) > s.now);
        s.now = commands_backups_due(&s);
        commands_backups_turn(&s);
        assert_int_equal(fake.code, -RD_ETIMEOUT);
        done(&s);
    }
}

static void with_lost_files_and_no_confirmation_it_is_only_the_last_resort(void **state)
{
    static const struct node_answer failure = {.code = -RD_ETIMEOUT};
    struct server s;

    (void)state;
    for (raft_id leader = 0; leader < 2; leader++) {
        ask(&s);
        fake.files = STORE_LOST;
        fake.leader = leader;
        fake.applied = 10;
        fake.slot.node_answer = &failure;
        fake.slot.answer_fn(&s, &fake.slot);
        for (int turn = 0; turn < 3; turn++) {
            commands_backups_turn(&s);
        }
        assert_true(fake.is_answered && !fake.is_read);
        assert_int_equal(fake.code, leader ? -RD_ETIMEOUT : 0);
        assert_int_equal(fake.is_from_memory && fake.is_unconfirmed, !leader);
        done(&s);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_begins_when_the_state_is_checkpointed),
        cmocka_unit_test(with_lost_files_and_no_confirmation_it_is_only_the_last_resort),
        cmocka_unit_test(it_fails_with_the_checkpoint_that_it_waits_for),
        cmocka_unit_test(it_does_not_fail_with_an_earlier_checkpoint),
        cmocka_unit_test(it_waits_for_a_disk_that_hangs_until_its_deadline),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
