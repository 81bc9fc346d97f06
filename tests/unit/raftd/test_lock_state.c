/* When commands/lock_state.c reads, and which requests a read answers. Its neighbours are fakes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/native/lock.h"
#include "core/native/request.h"
#include "raftd/commands/commands.h"

static struct config config = {.http_show_locks = true};
static struct command_slot slots[2];
static struct server server;
static shared_read_cb *reading; /* NULL: no read is open */
static raft_index applied;
static uint64_t holder;
static uint32_t answers[2]; /* for each slot */

/* ---- Fakes ---- */

void shared_read_add_waiter(struct shared_read *c, shared_read_cb *cb, void *client)
{
    (void)c;
    (void)client;
    assert_null(reading);
    reading = cb;
}

uint64_t commands_slot_open(struct server *s, commands_answer_fn *answer, struct admin_call *call)
{
    slots[s->slots_count] = (struct command_slot){.answer_fn = answer, .admin_call = call};
    return s->slots_count++;
}

struct command_slot *commands_slot_find(const struct server *s, uint64_t token)
{
    return &s->command_slots[token];
}

bool admin_answer_more(struct admin_call *call, const void *json, size_t json_size)
{
    (void)json;
    (void)json_size;
    ++*(uint32_t *)(void *)call;
    return true;
}

#pragma GCC diagnostic ignored "-Wunused-parameter"
/* NOLINTBEGIN(misc-unused-parameters) */
const struct state *node_state(const struct node *n)
{
    return NULL;
}
uint64_t state_applied_index(const struct state *s)
{
    return applied;
}
struct state_kv lock_holder(const struct state *state, const struct blob *name)
{
    return (struct state_kv){.lease = holder};
}
uint64_t lock_holder_hash(const struct state_kv *kv)
{
    return kv->lease;
}
struct lock_candidate_state lock_read_flags(const struct state *state, struct cursor name,
                                            uint64_t lease)
{
    return (struct lock_candidate_state){.member = 1};
}
void show_lock_state(const struct server *s, const struct blob *name, const char *why_unconfirmed,
                     struct buf *out)
{
}
void commands_reset_buffer(struct buf *text)
{
}
void commands_reply(struct server *s, struct command_slot *slot, const struct buf *json)
{
}
const char *native_check_lock_name(const struct admin_request *r)
{
    return NULL;
}
const void *admin_call_handler_data(const struct admin_call *call)
{
    return commands_lock_state_table[1].handler_data;
}
bool admin_call_has_permission(const struct admin_call *call, enum admin_permission permission)
{
    return false;
}
void admin_answer(struct admin_call *call, int code, uint32_t leader, const char *message,
                  const void *json, size_t json_size)
{
}
/* NOLINTEND(misc-unused-parameters) */

/* ---- Tests ---- */

static void watch(void)
{
    struct admin_request r = {.key = blob_copy("m", 1)};

    commands_lock_state_table[1].run(&server, (void *)&answers[server.slots_count], &r);
}

static bool turn_reads(void)
{
    commands_lock_states_turn(&server);
    return reading != NULL;
}

static void end_read(const char *doubt, uint32_t first, uint32_t second)
{
    shared_read_cb *cb = reading;

    reading = NULL;
    cb(&server, NULL, doubt);
    assert_int_equal(answers[0], first);
    assert_int_equal(answers[1], second);
}

static void test_reads_and_answers(void **state)
{
    (void)state;
    server = (struct server){.config = &config, .command_slots = slots, .now = 1000};
    assert_false(turn_reads());
    watch();
    assert_true(turn_reads());
    watch();
    end_read(NULL, 1, 0); /* the second one came after this read had begun */
    assert_true(turn_reads());
    end_read(NULL, 1, 1);
    applied++; /* other keys change */
    assert_false(turn_reads());
    applied++;
    holder++;
    assert_true(turn_reads());
    end_read(NULL, 2, 2);
    for (int i = 0; i < 2; i++) { /* a doubt is reported once */
        server.now = commands_lock_states_due(&server);
        assert_true(turn_reads());
        end_read("cut off", 3, 3);
        assert_false(turn_reads());
    }
    blob_unref(slots[0].lock_request.name);
    blob_unref(slots[1].lock_request.name);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_reads_and_answers)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
