/* Keeps audit records of the operators' commands, logs them, and sends them to the other members.
 *
 * A record covers a whole command of raftctl, which may be many requests. So raftctl reports its
 * beginning and its end. If another client changes the members, the leader or the drain, that one
 * request is recorded. The records are not entries of the log, so they need no quorum. */
#include <stdio.h>

#include "base/crc.h"
#include "base/entropy.h"
#include "base/err.h"
#include "base/human.h"
#include "base/log.h"
#include "base/minmax.h"
#include "base/utf8.h"
#include "core/raft/membership.h"
#include "raftd/commands/commands.h"

enum { LATE_MS = 2000 }; /* the log line of an older record includes its age */

static void log_record(void *server, const struct audit_record *o)
{
    const uint64_t now_ms = mono_wall_ms(), then_ms = o->at_ms + o->took_ms;
    const bool has_failed = o->exit_status != 0;

    (void)server;
    log_notice("admin",
               !o->has_ended ? "a command has begun"
               : has_failed  ? "a command has failed"
                             : "a command has succeeded",
               LOG_STR("command", o->command), LOG_STR("arguments", o->arguments),
               LOG_STR("user", o->user),
               o->uid == AUDIT_NO_UID ? LOG_STR("uid", NULL) : LOG_U64("uid", o->uid),
               LOG_U64("member", o->member), LOG_STR("name", o->member_name),
               LOG_STR("took", o->has_ended ? human_duration_text(o->took_ms).text : NULL),
               has_failed ? LOG_U64("status", o->exit_status) : LOG_STR("status", NULL),
               LOG_STR("code", o->error),
               LOG_STR("ago", now_ms > then_ms + LATE_MS
                                  ? human_duration_text(now_ms - then_ms).text
                                  : NULL));
}

/* ---- The other members ---- */

void commands_audit_send(struct server *s, raft_id to)
{
    const struct raft_membership *m = raft_membership(node_raft(s->node));
    struct buf bytes = BUF_INIT;

    if (s->audit_records.count == 0) {
        return;
    }
    audit_log_encode(&s->audit_records, mono_wall_ms(), &bytes);
    struct peer_progress p = {.seq = PEER_NO_QUESTION,
                              .audit_records = blob_copy(bytes.data, bytes.size)};
    for (uint32_t i = 0; i < m->members_count; i++) {
        if (!to || m->members[i].id == to) {
            net_send(s->net, m->members[i].id,
                     &(struct peer_msg){.type = PEER_PROGRESS, .progress = &p});
        }
    }
    blob_unref(p.audit_records);
    buf_done(&bytes);
}

/* Merges the audit records that a member has sent. The leader forwards new ones, because the sender
 * may lack a link to another member. */
void commands_audit_receive(struct server *s, raft_id from, const struct blob *records)
{
    struct cursor in = cursor_over(records->data, records->size);
    const uint64_t edits = s->audit_records.edit_count;

    if (membership_find(raft_membership(node_raft(s->node)), from)) {
        audit_log_merge(&s->audit_records, &in, mono_wall_ms(), log_record, s);
    }
    if (s->audit_records.edit_count != edits && s->logged_status.leader == s->config->node_id) {
        commands_audit_send(s, 0);
    }
}

/* ---- Commands on this member ---- */

static void add_record(struct server *s, const struct audit_record *record)
{
    const struct audit_record *news = audit_log_record(&s->audit_records, *record);

    if (news) {
        log_record(s, news);
        commands_audit_send(s, 0);
    }
}

static void copy_printable_text(char *to, size_t size, const void *from, size_t from_size)
{
    const size_t taken = min_u64(from_size, size - 1);

    memcpy(to, from, taken);
    utf8_make_printable(to, taken);
    to[taken] = '\0';
}

/* Returns a new audit record for `command`. `who` is NULL for a client of the [api] port. `member`
 * is the member that the command names, or 0. */
static struct audit_record make_record(const struct server *s, const struct credentials *who,
                                       const char *command, raft_id member)
{
    struct audit_record o = {.at_ms = mono_wall_ms(),
                             .member = s->config->node_id,
                             .uid = who ? who->uid : AUDIT_NO_UID,
                             .pid = who ? (uint32_t)who->pid : 0};

    entropy_fill(&o.id, sizeof o.id);
    (void)snprintf(o.member_name, sizeof o.member_name, "%s", node_member_name(s->node, o.member));
    (void)snprintf(o.arguments, sizeof o.arguments, "%s",
                   member ? node_label(s->node, member).text : "");
    copy_printable_text(o.command, sizeof o.command, command, strlen(command));
    return o;
}

static void set_record_result(struct audit_record *o, uint64_t took_ms, int status, int code)
{
    o->has_ended = true;
    o->took_ms = took_ms;
    o->exit_status = (uint8_t)status;
    (void)snprintf(o->error, sizeof o->error, "%s", code ? err_name(code) : "");
}

void commands_audit_begin(struct server *s, struct command_slot *slot,
                          const struct admin_request *r, raft_id member)
{
    const struct audit_record o =
        make_record(s, admin_call_credentials(slot->admin_call), r->command, member);

    if (audit_log_has_open_command(&s->audit_records, o.member, o.pid)) {
        return; /* the request is a step of a recorded command */
    }
    slot->audit_id = o.id;
    slot->audit_started_at = s->now;
    add_record(s, &o);
}

void commands_audit_end(struct server *s, const struct command_slot *slot, int code)
{
    struct audit_record o = {.id = slot->audit_id};

    if (slot->audit_id && audit_log_find(&s->audit_records, o.id)) {
        set_record_result(&o, s->now - slot->audit_started_at,
                          code ? err_raftctl_exit_status(code) : 0, code);
        add_record(s, &o);
    }
}

/* Creates an audit record if `a` ends etcd's MoveLeader, which is the only call that changes the
 * leader or the members. */
void commands_audit_move_leader(struct server *s, const struct node_answer *a)
{
    const struct call *call = calls_find(&s->calls, a->token);

    if (call->node_request == ASK_TRANSFER && !a->is_progress) {
        struct audit_record o = make_record(s, NULL, "move-leader", call->transfer_target);

        (void)snprintf(o.user, sizeof o.user, "%.50s at [api]",
                       call->user ? call->user->name : "a client");
        set_record_result(&o, s->now - call->started_at,
                          a->code ? err_raftctl_exit_status(a->code) : 0, a->code);
        o.at_ms -= o.took_ms;
        add_record(s, &o);
    }
}

/* Creates an audit record for an automatic change of roles. Two leaders may report the same swap,
 * so the record's id depends only on the log entry. */
void commands_audit_voter_swap(struct server *s, const struct node_voter_swap *swap)
{
    const struct uuid cluster = calls_cluster(&s->calls);
    struct audit_record o = make_record(s, NULL, "", 0);

    o.id = hash64(swap->index, &cluster, sizeof cluster);
    show_describe_role_change(s, swap->voter, swap->learner, &o);
    set_record_result(&o, 0, 0, 0);
    add_record(s, &o);
}

/* ---- `begin-order` and `end-order` ---- */

static const char *check_audit_request(const struct admin_request *r)
{
    return r->job_run.id && r->text_argument[0] && r->job_run.exit_status <= UINT8_MAX &&
                   r->lock_end_reason <= INT32_MAX
               ? NULL
               : "an audit record needs its command in text, and a run with an id and a status "
                 "below 256";
}

/* Handles `begin-order` and `end-order`. The end repeats the whole record, because raftd may have
 * been down at the beginning. Nothing is recorded for an unprivileged user, who can change nothing
 * and must not displace other records. The log has the refusal of the command itself. */
static void run_audit_request(void *server, struct admin_call *call, struct admin_request *r)
{
    struct audit_record o = make_record(server, admin_call_credentials(call), r->text_argument, 0);
    const uint64_t elapsed_ms = min_u64(r->job_run.elapsed_ms, o.at_ms);

    o.id = r->job_run.id;
    o.at_ms -= elapsed_ms;
    o.contains_lock_name = r->fence_lock_name != NULL;
    copy_printable_text(o.user, sizeof o.user, r->address, strlen(r->address));
    if (r->key) {
        copy_printable_text(o.arguments, sizeof o.arguments, r->key->data, r->key->size);
    }
    if (strcmp(r->command, "end-order") == 0) {
        set_record_result(&o, elapsed_ms, (int)r->job_run.exit_status, -(int)r->lock_end_reason);
    }
    if (admin_call_has_permission(call, ADMIN_CHANGE)) {
        add_record(server, &o);
    }
    admin_answer(call, 0, 0, NULL, "{}", 2);
}

const struct admin_command commands_audit_table[] = {
    {"begin-order", ADMIN_ASK, ADMIN_ONCE, check_audit_request, run_audit_request, NULL},
    {"end-order", ADMIN_ASK, ADMIN_ONCE, check_audit_request, run_audit_request, NULL},
    {0},
};
