#include "core/native/lock.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/crc.h"
#include "base/err.h"
#include "core/native/report.h"
#include "core/state/internal_keys.h"
#include "core/state/pauses.h"

const char lock_is_free[] = "the lock has no holder";

struct state_kv lock_holder(const struct state *state, const struct blob *name)
{
    static const struct state_kv none;
    struct state_kv holder;
    struct lock_queue_entry c;

    lock_queue_init(&c, name->data, name->size, 0);
    c.counts_only_candidates = true;
    return lock_queue_holder(&c, state, 0, &holder) ? none : holder;
}

uint64_t lock_holder_hash(const struct state_kv *holder)
{
    return holder->lease ? hash64(holder->mod_revision, holder->key, holder->key_size) | 2U : 1;
}

bool lock_fence_matches(const struct state *state, const struct blob *name, uint64_t fence,
                        char *why, size_t why_size)
{
    const struct state_kv holder = lock_holder(state, name);
    char now[64];

    if (holder.lease && holder.create_revision == fence) {
        return true;
    }
    (void)snprintf(now, sizeof now, "the holder of the lock has fence %" PRIu64,
                   holder.create_revision);
    (void)snprintf(why, why_size, "%s, and the request has fence %" PRIu64 ": nothing was written",
                   holder.lease ? now : lock_is_free, fence);
    return false;
}

/* Returns true if the status record of a paused holder says that its service is down. Such a holder
 * gives a reason only if a unit or the provider's route is missing, or if its check has failed
 * while it was a standby, which does not count. */
static bool reports_service_down(const struct status_record *n)
{
    return (n->flags & (CANDIDATE_PAUSED | CANDIDATE_UNCONFIRMED)) == CANDIDATE_PAUSED &&
           n->why_not_working.left;
}

struct lock_candidate_state lock_read_flags(const struct state *state, struct cursor name,
                                            uint64_t lease)
{
    const struct candidate_flags c = candidate_flags_find(state, lease);
    const struct status_record note = status_record_find(state, name, lease);
    const struct lock_pause pause = pauses_find(state, name);

    return (struct lock_candidate_state){
        .member = c.member,
        .is_evicted = c.is_evicted,
        .is_stuck = note.flags & CANDIDATE_STUCK,
        .is_starting = c.is_starting,
        .is_asked_to_step_down = c.is_asked_to_yield,
        .is_failing = c.is_starting && note.flags & CANDIDATE_FAILING && !c.is_asked_to_yield &&
                      !c.is_evicted,
        .is_down_while_paused = pause.pinned_member && (!lease || reports_service_down(&note)),
        .follows_leader = note.flags & CANDIDATE_FOLLOWS_LEADER,
        .pause_revision = pause.revision,
        .is_stopping = c.is_asked_to_yield || note.flags & CANDIDATE_STOPPING};
}

/* ---- For clients ---- */

static void put_member_fields(struct jw *j, const struct node *node, raft_id id)
{
    const char *name = id ? node_member_name(node, id) : "";

    jw_u64_or_null(j, "member", id != 0, id);
    if (name[0]) {
        jw_str(j, "member_name", name);
    }
    jw_bool_if_true(j, "has_namesake", id && node_name_is_ambiguous(node, id));
}

void lock_put_pause(struct jw *j, const struct node *node, struct cursor name)
{
    const struct state *state = node_state(node);
    const struct lock_pause pause = pauses_find(state, name);

    if (pause.revision) {
        const uint64_t holder = state_lock_queue(state, name.data, name.left).holder.lease;

        jw_bool_if_true(j, "down", lock_read_flags(state, name, holder).is_down_while_paused);
        jw_object(j, "paused");
        put_member_fields(j, node, pause.pinned_member);
        jw_u64(j, "since_ms", pause.paused_at_ms);
        if (pause.last_holder_member) {
            jw_object(j, "last");
            put_member_fields(j, node, pause.last_holder_member);
            jw_object_end(j);
        }
        jw_object_end(j);
    }
}

void lock_put_flags(struct jw *j, const struct node *node, const struct lock_candidate_state *flags)
{
    put_member_fields(j, node, flags->member);
    jw_bool_if_true(j, "evicted", flags->is_evicted);
    jw_bool_if_true(j, "stopping", flags->is_stopping);
    jw_bool_if_true(j, "starting", flags->is_starting);
    jw_bool_if_true(j, "failing", flags->is_failing);
    jw_bool_if_true(j, "stuck", flags->is_stuck);
    jw_bool_if_true(j, "follows_leader", flags->follows_leader);
}

void lock_put_held_since(struct jw *j, const struct lock_history *history,
                         const struct state_kv *holder)
{
    const struct lock_record *record = lock_history_find_by_holder(history, holder);

    if (!record) {
        jw_null(j, "since_ms");
        return;
    }
    jw_u64(j, "since_ms", record->changed_at_ms);
    jw_bool_if_true(j, "since_bound", record->cause == LOCK_CAUSE_UNSEEN);
}

static void put_holder_fields(struct jw *j, const struct node *node, const struct blob *name,
                              const struct state_kv *holder, bool is_for_candidate)
{
    jw_str_or_base64(j, "name", name->data, name->size);
    if (holder->lease) {
        struct lock_candidate_state flags =
            lock_read_flags(node_state(node), cursor_over(name->data, name->size), holder->lease);

        flags.is_stopping = is_for_candidate ? flags.is_asked_to_step_down : flags.is_stopping;
        jw_str_or_base64(j, "value", holder->value, holder->value_size);
        native_report_lease_id(j, "lease", holder->lease);
        jw_u64(j, "fence", holder->create_revision);
        lock_put_flags(j, node, &flags);
        lock_put_held_since(j, node_lock_history(node), holder);
    } else {
        jw_null(j, "value");
        jw_null(j, "lease");
        jw_null(j, "fence");
    }
    lock_put_pause(j, node, cursor_over(name->data, name->size));
}

void lock_put_holder_fields(struct jw *j, const struct node *node, const struct blob *name,
                            const struct state_kv *holder)
{
    put_holder_fields(j, node, name, holder, false);
}

void lock_put_fields_for_candidate(struct jw *j, const struct node *node, const struct blob *name,
                                   const struct state_kv *holder)
{
    put_holder_fields(j, node, name, holder, true);
}

void lock_write_holder_json(struct buf *out, const struct node *node, const struct blob *name,
                            const struct state_kv *holder)
{
    struct jw j = jw_begin(out);

    jw_object(&j, NULL);
    lock_put_holder_fields(&j, node, name, holder);
    jw_object_end(&j);
}

/* ---- The difference between two candidates ---- */

static struct cursor take_word(struct cursor *words)
{
    const uint8_t *blank = memchr(words->data, ' ', words->left);
    const struct cursor word =
        cursor_over(words->data, blank ? (size_t)(blank - words->data) : words->left);

    (void)cursor_bytes(words, word.left + (blank != NULL));
    return word;
}

static bool has_word(struct cursor words, struct cursor word)
{
    while (words.left) {
        const struct cursor other = take_word(&words);

        if (other.left == word.left && memcmp(other.data, word.data, word.left) == 0) {
            return true;
        }
    }
    return false;
}

/* Appends the addresses and units that the candidate `n` has and `other` lacks. It appends nothing
 * if those of `other` are unknown, because a client leaves out a list that is too long. */
static void put_extra_setup_parts(const struct status_record *n, const struct status_record *other,
                                  struct buf *out)
{
    for (struct cursor words = n->setup_description;
         words.left && (other->setup_description.left || !other->setup_hash);) {
        const struct cursor word = take_word(&words);

        if (!has_word(other->setup_description, word)) {
            buf_printf(out, "%s%.*s", out->size ? " " : "", (int)word.left, word.data);
        }
    }
}

void lock_put_setup_difference(struct jw *j, const char *key, const struct status_record *own,
                               const struct status_record *of_holder)
{
    struct buf has = BUF_INIT, lacks = BUF_INIT, text = BUF_INIT;

    put_extra_setup_parts(own, of_holder, &has);
    put_extra_setup_parts(of_holder, own, &lacks);
    if (own->setup_hash == of_holder->setup_hash) {
        buf_put_str(&text, "it has the holder's units in another order");
    } else if (has.size && lacks.size) {
        buf_printf(&text, "it has %s, and the holder has %s", buf_str(&has), buf_str(&lacks));
    } else if (has.size) {
        buf_printf(&text, "it has %s, which the holder lacks", buf_str(&has));
    } else if (lacks.size) {
        buf_printf(&text, "it lacks %s, which the holder has", buf_str(&lacks));
    } else {
        buf_put_str(&text, "it has other addresses or units than the holder, or only one of them "
                           "has --attach");
    }
    jw_str(j, key, buf_str(&text));
    buf_done(&has);
    buf_done(&lacks);
    buf_done(&text);
}

/* ---- Host names ---- */

static char uppercase_or_slash(char c)
{
    return (char)(c >= 'a' && c <= 'z' ? c - 'a' + 'A' : c == '.' ? '/' : c);
}

static bool is_lock_name_prefix(const struct state *state, const char *name, size_t size,
                                struct state_lock_queue *line)
{
    return state_first_lock_queue_from(state, name, size, line) && line->name_size >= size &&
           memcmp(line->holder.key, name, size) == 0;
}

/* Finds the lock that matches a host name, by a depth-first search that follows only the prefixes
 * of existing names. */
int lock_find_by_host_name(const struct state *state, const char *folded,
                           struct state_lock_queue *out)
{
    char name[STATE_NAME_MAX];
    size_t size = strlen(folded), at = 0;

    rd_assert(size > 0 && size <= sizeof name);
    name[0] = folded[0];
    for (int step = 0; step < LOCK_NAME_STEPS_MAX; step++) {
        bool exists = is_lock_name_prefix(state, name, at + 1, out);

        if (exists && at + 1 < size) {
            at++;
            name[at] = folded[at];
            continue;
        }
        if (exists && out->name_size == size) {
            return 0;
        }
        for (; name[at] == uppercase_or_slash(folded[at]); at--) {
            if (at == 0) {
                return -RD_ENOT_FOUND;
            }
        }
        name[at] = uppercase_or_slash(folded[at]);
    }
    return -RD_ETOO_LARGE;
}

static bool matches_folded_char(char c, char folded)
{
    return c == folded || c == uppercase_or_slash(folded);
}

static bool ends_with_host_suffix(const char *name, size_t size, const char *folded)
{
    size_t left = strlen(folded);

    for (; left && size && matches_folded_char(name[size - 1], folded[left - 1]); left--) {
        size--;
    }
    return !left && size && matches_folded_char(name[size - 1], '.');
}

bool lock_name_may_end_with(const struct state *state, const char *folded)
{
    char name[STATE_SHORT_KEY_MAX] = "";
    struct state_lock_queue line;

    if (state_lock_queue_count(state) > LOCK_NAME_SCAN_MAX) {
        return true;
    }
    for (size_t size = 0; state_first_lock_queue_from(state, name, size, &line);
         size = line.name_size + 1U) {
        memcpy(name, line.holder.key, line.name_size);
        name[line.name_size] = 0; /* the lowest name after this one */
        if (ends_with_host_suffix(name, line.name_size, folded)) {
            return true;
        }
    }
    return false;
}
