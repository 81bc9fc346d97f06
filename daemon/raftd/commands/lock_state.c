/* The commands of applications that follow the holder of a lock. Each answer follows a linearizable
 * read, which they all share. */
#include "base/crc.h"
#include "base/err.h"
#include "core/native/lock.h"
#include "core/native/request.h"
#include "raftd/commands/commands.h"

/* The interval between reads while no lock changes. Without these reads, a node that is cut off
 * would stay silent. */
enum { BEAT_MS = 250 };
/* watchers searched per ms, so that thousands do not slow down each write */
enum { SEARCHED_PER_MS = 100 };

/* Returns a nonzero hash of the lock state that the client would get, to detect changes. */
static uint64_t hash_lock_state(const struct server *s, const struct command_slot *slot,
                                bool is_certain)
{
    const struct state_kv holder = lock_holder(node_state(s->node), slot->lock_request.name);
    const struct cursor name =
        cursor_over(slot->lock_request.name->data, slot->lock_request.name->size);
    const struct lock_candidate_state m = lock_read_flags(node_state(s->node), name, holder.lease);
    const uint64_t flags[] = {m.member,   m.is_evicted,     m.is_stopping,          m.is_starting,
                              m.is_stuck, m.pause_revision, m.is_down_while_paused, m.is_failing};

    return is_certain ? hash64(lock_holder_hash(&holder), flags, sizeof flags) | 2U : 1;
}

/* Sends the lock state in `s->reply_json` as the final reply. */
static void send_final_lock_state(struct server *s, struct command_slot *slot)
{
    commands_reply(s, slot, &s->reply_json);
}

static void stream_lock_state(struct server *s, struct command_slot *slot)
{
    (void)admin_answer_more(slot->admin_call, s->reply_json.data, s->reply_json.size);
}

/* Sends each client the state of its lock if it has changed, after a shared read has ended. A
 * request that arrived during the read needs the next read, unless this one has failed. */
static void send_lock_states(void *server, void *client, const char *unconfirmed)
{
    struct server *s = server;
    struct server_lock_requests *all = &s->lock_states;

    (void)client;
    all->is_reading = false;
    all->next_read_at = s->now + BEAT_MS;
    for (struct command_slot *slot = s->command_slots; slot < s->command_slots + s->slots_count;
         slot++) {
        if (!slot->lock_request.name) {
            continue;
        }
        uint64_t hash = hash_lock_state(s, slot, !unconfirmed);
        if (!unconfirmed && slot->lock_request.required_read_seq > all->reads_begun) {
            all->next_read_at = 0;
        } else if (slot->lock_request.last_answer_hash != hash) {
            slot->lock_request.last_answer_hash = hash;
            commands_reset_buffer(&s->reply_json);
            show_lock_state(s, slot->lock_request.name, unconfirmed, &s->reply_json);
            slot->answer_fn(s, slot);
        }
    }
}

static bool has_changed_lock_state(struct server *s)
{
    raft_index index = state_applied_index(node_state(s->node));

    if (index == s->lock_states.last_scanned_index) {
        return false;
    }
    if (s->now < s->lock_states.next_change_scan_at) {
        s->lock_states.next_read_at =
            mono_earlier(s->lock_states.next_read_at, s->lock_states.next_change_scan_at);
        return false;
    }
    s->lock_states.next_change_scan_at = s->now + s->lock_states.count / SEARCHED_PER_MS;
    s->lock_states.last_scanned_index = index;
    for (const struct command_slot *slot = s->command_slots;
         slot < s->command_slots + s->slots_count; slot++) {
        if (slot->lock_request.name &&
            slot->lock_request.last_answer_hash != hash_lock_state(s, slot, true)) {
            return true;
        }
    }
    return false;
}

mono_ms commands_lock_states_due(const struct server *s)
{
    return s->lock_states.count && !s->lock_states.is_reading ? s->lock_states.next_read_at
                                                              : UINT64_MAX;
}

void commands_lock_states_turn(struct server *s)
{
    mono_ms due = commands_lock_states_due(s);

    if (due != UINT64_MAX && (s->now >= due || has_changed_lock_state(s))) {
        s->lock_states.is_reading = true;
        s->lock_states.reads_begun++;
        shared_read_add_waiter(&s->shared_read, send_lock_states, NULL);
    }
}

static void begin_lock_state_request(void *server, struct admin_call *call, struct admin_request *r)
{
    struct server *s = server;

    if (!s->config->http_show_locks && !admin_call_has_permission(call, ADMIN_CHANGE)) {
        admin_answer(call, -RD_EPERMISSION, 0,
                     "[http] show_locks is off, so a lock is shown only to root, raftd's own user "
                     "and the members of [admin] group",
                     NULL, 0);
        return;
    }
    struct command_slot *slot = commands_slot_find(s, commands_slot_open(s, ANSWER_OF(call), call));
    slot->lock_request = (struct lock_state_request){
        .name = blob_take(&r->key), .required_read_seq = s->lock_states.reads_begun + 1};
    s->lock_states.count++;
    s->lock_states.next_read_at = 0;
}

const struct admin_command commands_lock_state_table[] = {
    {"lock-state", ADMIN_ASK, ADMIN_ONCE, native_check_lock_name, begin_lock_state_request,
     ANSWERED_BY(send_final_lock_state)},
    {"watch-lock-state", ADMIN_ASK, ADMIN_WATCH, native_check_lock_name, begin_lock_state_request,
     ANSWERED_BY(stream_lock_state)},
    {0},
};
