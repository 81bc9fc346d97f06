#include "raftd/show/lock_changes.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/password.h"
#include "core/native/lock.h"
#include "core/node/locks/lock_analysis.h"
#include "core/state/pauses.h"

void lock_changes_put_member_id(struct jw *j, const char *key, raft_id member)
{
    jw_u64_or_null(j, key, member != 0, member);
}

void lock_changes_put_member_name(struct jw *j, raft_id id, const char *name)
{
    char key[16];

    if (name[0]) {
        (void)snprintf(key, sizeof key, "%" PRIu32, id);
        jw_str(j, key, name);
    }
}

void lock_changes_put_former_names(struct jw *j, const struct node_former_list *former)
{
    if (former->count == 0) {
        return;
    }
    jw_object(j, "former_names");
    for (uint32_t i = 0; i < former->count; i++) {
        lock_changes_put_member_name(j, former->rows[i].id, former->rows[i].name);
    }
    jw_object_end(j);
}

void lock_changes_put_member_names(struct jw *j, const struct node *node)
{
    const struct raft_membership *m = raft_membership(node_raft(node));
    struct node_former_list former;

    jw_object(j, "member_names");
    for (uint32_t i = 0; i < m->members_count; i++) {
        lock_changes_put_member_name(j, m->members[i].id, node_member_name(node, m->members[i].id));
    }
    jw_object_end(j);
    node_former_members(node, &former);
    lock_changes_put_former_names(j, &former);
}

/* Returns the lock's list of changes, which is empty if `r` is NULL. A record without a list still
 * knows its last change, which is then stored in `memory` and returned as a list of one. */
static struct lock_log get_lock_change_log(const struct lock_record *r, struct lock_change *memory)
{
    if (!r || r->log) {
        return r ? *r->log : (struct lock_log){0};
    }
    *memory = lock_history_last_change(r, NULL);
    return (struct lock_log){.changes = memory, .count = 1, .is_truncated = true};
}

static void put_flapping_fields(struct jw *j, const struct lock_record *r, uint64_t now_ms)
{
    const struct lock_flaps flaps =
        r && r->log ? lock_analysis_flaps(r, now_ms) : (struct lock_flaps){0};

    if (flaps.is_flapping) {
        jw_bool(j, "flapping", true);
        jw_u64(j, "recent_holders", flaps.recent_holder_count);
        jw_u64(j, "recent_failures", flaps.recent_failure_count);
    }
}

static void begin_change_object(struct jw *j, const struct lock_log *log,
                                const struct lock_change *c, const struct leader_history *leaders)
{
    const uint64_t lost_ms = lock_analysis_undetected_ms(log, c, leaders);

    jw_object(j, NULL);
    jw_u64(j, "at_ms", c->at_ms);
    jw_bool(j, "held", c->fence != 0);
    lock_changes_put_member_id(j, "member", c->member);
    jw_str(j, "cause", lock_analysis_cause_word(c));
    if (lost_ms) {
        jw_u64_or_null(j, "lost_ms", lost_ms != LOCK_HISTORY_NO_GAP, lost_ms);
    }
}

void lock_changes_put_recent(struct jw *j, const struct lock_record *r, uint32_t most,
                             const struct leader_history *leaders, uint64_t now_ms)
{
    struct lock_change memory;
    const struct lock_log log = get_lock_change_log(r, &memory);
    uint32_t first = log.count > most ? log.count - most : 0;

    put_flapping_fields(j, r, now_ms);
    if (most == 0) {
        return;
    }
    jw_array(j, "changes");
    for (uint32_t i = first; i < log.count; i++) {
        begin_change_object(j, &log, &log.changes[i], leaders);
        jw_object_end(j);
    }
    jw_array_end(j);
    jw_bool_if_true(j, "changes_cut", log.is_truncated || first > 0);
}

static void put_change(struct jw *j, const struct node *node, const struct lock_log *log,
                       const struct lock_change *c, const struct leader_history *leaders,
                       bool is_privileged)
{
    const uint64_t gap_max_ms = lock_analysis_max_downtime(log, c, leaders);
    bool has_gap = gap_max_ms != LOCK_HISTORY_NO_GAP;
    /* A history that 0.9.0 has stored may contain a password. */
    const size_t value_size = password_offset(c->value, c->value_size);
    struct buf reason = BUF_INIT;

    begin_change_object(j, log, c, leaders);
    if (c->fence) {
        jw_strn(j, "value", c->value, value_size);
    } else {
        jw_null(j, "value");
    }
    jw_bool_if_true(j, "value_cut", c->is_value_cut || value_size < c->value_size);
    jw_u64_or_null(j, "fence", c->fence != 0, c->fence);
    lock_changes_put_member_id(j, "previous", c->previous_member);
    jw_bool_if_true(j, "killed", c->was_killed);
    lock_analysis_put_reason(c, node_label(node, c->previous_member).text, &reason);
    if (lock_analysis_expired_without_quorum(log, c, leaders)) {
        buf_put_str(&reason, "; this node had no quorum at that time");
    }
    jw_str(j, "reason", buf_str(&reason));
    if (c->failure) {
        cause_put_json(j, "failure", &c->failure->cause, node_label(node, c->previous_member).text,
                       is_privileged);
    }
    jw_u64_or_null(j, "gap_ms", has_gap, c->free_before_ms);
    if (has_gap && gap_max_ms > c->free_before_ms) {
        jw_u64(j, "gap_max_ms", gap_max_ms);
    }
    jw_object_end(j);
    buf_done(&reason);
}

void lock_changes_put_history(struct buf *out, const struct node *node,
                              const struct leader_history *leaders, struct cursor name,
                              uint64_t now_ms, bool is_privileged)
{
    const struct lock_history *h = node_lock_history(node);
    const struct lock_record *r = lock_history_find(h, name.data, name.left);
    const struct state_lock_queue line = state_lock_queue(node_state(node), name.data, name.left);
    struct lock_change memory;
    const struct lock_log log = get_lock_change_log(r, &memory);
    struct jw j = jw_begin_object(out);

    if (r && !r->log && lock_history_find_by_holder(h, &line.holder)) {
        memory = lock_history_last_change(r, &line.holder);
    }
    jw_str_or_base64(&j, "name", name.data, name.left);
    jw_u64(&j, "now_ms", now_ms);
    jw_u64(&j, "since_ms", log.count ? log.changes[0].at_ms : now_ms);
    jw_bool(&j, "abandoned",
            r && r->log && lock_analysis_is_abandoned(r, now_ms) &&
                !pauses_find(node_state(node), name).revision);
    lock_put_pause(&j, node, name);
    put_flapping_fields(&j, r, now_ms);
    lock_changes_put_member_names(&j, node);
    jw_array(&j, "changes");
    for (uint32_t i = 0; i < log.count; i++) {
        put_change(&j, node, &log, &log.changes[i], leaders, is_privileged);
    }
    jw_array_end(&j);
    jw_bool_if_true(&j, "changes_cut", log.is_truncated);
    jw_object_end(&j);
}
