/* Reports what a turn has changed: in the log, in systemd's status line and in the counters of
 * /metrics. */
#include <stdio.h>
#include <string.h>

#include "base/err.h"
#include "base/log.h"
#include "core/raft/membership.h"
#include "raftd/show/show.h"

/* Saves a copy of the Raft state in s->last_raft_view. If an assertion fails in a later turn, its
 * message uses this copy, because reading the node could fail again. */
static void save_raft_view(struct server *s)
{
    raft_view_get(node_raft(s->node), &s->last_raft_view);
}

void show_send_systemd_status(struct server *s)
{
    const struct node_status *p = &s->logged_status;
    struct buf text = BUF_INIT;

    buf_printf(&text, "%s: %s, term %llu", node_label(s->node, s->config->node_id).text,
               node_state_text(p->state), (unsigned long long)p->term);
    if (p->leader && p->leader != s->config->node_id) {
        buf_printf(&text, ", %s leads", node_label(s->node, p->leader).text);
    }
    buf_printf(&text, "%s%s%s", s->calls.is_drained ? ", drained" : "", p->reason[0] ? ": " : "",
               p->reason);
    systemd_send_status(s->systemd, buf_str(&text));
    buf_done(&text);
}

/* Returns a log field with the name of a member. The log omits the field if the name is unknown. */
static struct log_field member_name_log_field(const struct server *s, const char *key, raft_id id)
{
    return LOG_STR(key, node_member_name(s->node, id));
}

void show_init_change_logging(struct server *s)
{
    save_raft_view(s);
    node_status_get(s->node, s->now, &s->logged_status);
    show_send_systemd_status(s);
}

static void log_state_change(struct server *s, const struct node_out *out)
{
    struct node_status p;

    node_status_get(s->node, s->now, &p);
    if (p.state == s->logged_status.state && p.term == s->logged_status.term &&
        p.leader == s->logged_status.leader && p.is_leader == s->logged_status.is_leader) {
        return;
    }
    if (p.state != s->logged_status.state || p.leader != s->logged_status.leader) {
        log_notice("raft", p.state != s->logged_status.state ? "role changed" : "leader changed",
                   LOG_STR("state", node_state_text(p.state)),
                   LOG_STR("was", node_state_text(s->logged_status.state)), LOG_U64("term", p.term),
                   LOG_U64("leader", p.leader), member_name_log_field(s, "leader_name", p.leader),
                   LOG_U64("last_index", s->last_raft_view.last_index),
                   LOG_U64("commit_index", s->last_raft_view.commit),
                   LOG_STR("why", out->role_change_reason), LOG_STR("now", p.reason));
    }
    s->counts.times_became_leader += p.state == NODE_LEADER &&
                                     s->logged_status.state != NODE_LEADER &&
                                     s->logged_status.state != NODE_HANDING_OVER;
    if (p.leader && (p.leader != s->known_leader || p.term != s->known_term)) {
        s->counts.leader_changes++;
        s->known_leader = p.leader;
        s->known_term = p.term;
    }
    s->logged_status = p;
    show_send_systemd_status(s);
}

static void log_completed_handover(const struct server *s, const struct node_out *out)
{
    struct buf warning = BUF_INIT;

    log_notice("raft", "handed over", LOG_U64("to", out->handover.to),
               member_name_log_field(s, "to_name", out->handover.to),
               LOG_U64("term", out->handover.term));
    show_warn_unfit_successor(s, out->handover.to, out->handover.host, &warning);
    if (warning.size) {
        log_warning("raft", "the new leader does not suit the application",
                    LOG_STR("why", buf_str(&warning)));
    }
    buf_done(&warning);
}

static void log_handover_result(struct server *s, const struct node_out *out)
{
    if (out->handover.code) {
        s->counts.handovers_failed++;
        log_warning("raft", "the handover failed", LOG_STR("why", out->handover.why),
                    LOG_ERR(out->handover.code));
    } else {
        s->counts.handovers++;
        if (out->handover.to) {
            log_completed_handover(s, out);
        } else { /* the successor is not known */
            log_notice("raft", "handed over, and removed", LOG_U64("term", out->handover.term));
        }
    }
}

/* Logs why this leader has started a handover on its own, if it did so in this turn. A handover for
 * low disk space is logged elsewhere. */
static void log_handover_reason(const struct server *s, const struct node_out *out)
{
    static const char *const texts[HANDOVER_REASONS] = {
        [HANDOVER_REASON_ABSENT] =
            "this leader lacks an application: handing over to a voter that has it",
        [HANDOVER_REASON_STOPPED] =
            "the application was stopped here: handing over to a voter that has it",
        [HANDOVER_REASON_FAILED] =
            "the application has failed here: handing over to a voter that has it",
        [HANDOVER_REASON_MAJORITY] =
            "the leadership was not confirmed in time, so the program was stopped: handing over",
        [HANDOVER_REASON_DRAINED] = "this leader is drained: handing over to a voter that is not",
        [HANDOVER_REASON_DAMAGED] = "the files of this leader are damaged: handing over",
        [HANDOVER_REASON_PRIORITY] = "a voter has a higher priority: handing over to it"};

    if (out->auto_handover.reason == HANDOVER_REASON_LINKS) {
        log_warning("raft", "no link to a member: handing over to a voter that reaches it",
                    LOG_U64("member", out->auto_handover.member),
                    member_name_log_field(s, "name", out->auto_handover.member),
                    LOG_U64("to", out->auto_handover.to),
                    member_name_log_field(s, "to_name", out->auto_handover.to));
    } else if (texts[out->auto_handover.reason]) {
        log_notice("raft", texts[out->auto_handover.reason],
                   LOG_STR("application", out->auto_handover.application),
                   LOG_U64("to", out->auto_handover.to),
                   member_name_log_field(s, "to_name", out->auto_handover.to));
    }
}

static void log_snapshot_send_result(const struct server *s, const struct node_out *out)
{
    static const struct {
        enum log_level level;
        const char *text, *advice;
    } ends[] = {
        [NODE_SNAPSHOT_INSTALLED] = {LOG_NOTICE, "the receiver has installed the snapshot",
                                     "nothing: the receiver continues with the log"},
        [NODE_SNAPSHOT_REFUSED] =
            {LOG_WARNING, "the receiver cannot use the snapshot",
             "see the log of the receiver: its disk may have no space. This node now checks its "
             "own files, and raftctl status says if they are damaged"},
        [NODE_SNAPSHOT_GIVEN_UP] =
            {LOG_NOTICE, "a snapshot ended before the receiver had all of it",
             "nothing: if the receiver answers and still needs a snapshot, a new one is sent"},
    };

    log_write(ends[out->ended_snapshot.outcome].level, "raftd",
              ends[out->ended_snapshot.outcome].text, LOG_U64("to", out->ended_snapshot.to),
              member_name_log_field(s, "to_name", out->ended_snapshot.to),
              LOG_U64("index", out->ended_snapshot.index),
              LOG_U64("bytes", out->ended_snapshot.bytes),
              LOG_U64("took_ms", out->ended_snapshot.took_ms),
              LOG_STR("do", ends[out->ended_snapshot.outcome].advice), LOG_END);
}

/* Logs a warning if this node's address in the membership differs from the one that it advertises,
 * because the other members use the address in the membership. */
static void warn_of_address_mismatch(const struct server *s, const struct raft_membership *m)
{
    for (uint32_t i = 0; i < m->members_count; i++) {
        const struct raft_member *self = &m->members[i];
        if (self->id == s->config->node_id && s->config->advertise[0] &&
            strcmp(self->address, s->config->advertise) != 0) {
            log_warning("raftd", "the members dial another address than this node advertises",
                        LOG_STR("members_dial", self->address),
                        LOG_STR("advertise", s->config->advertise),
                        LOG_STR("do", "nothing if this node has both addresses or has just moved; "
                                      "else correct advertise (or listen) in [node]"));
        }
    }
}

static void log_membership_change(struct server *s)
{
    const struct raft_membership *m = raft_membership_committed(node_raft(s->node));
    struct buf text = BUF_INIT, names = BUF_INIT;

    if (m->index == s->logged_membership_index) {
        return;
    }
    for (uint32_t i = 0; i < m->members_count; i++) {
        buf_printf(&text, "%s%u=%s", i ? " " : "", m->members[i].id,
                   membership_is_invitation(&m->members[i].store_id)
                       ? "invited"
                       : report_role_text(m->members[i].role));
        if (node_member_name(s->node, m->members[i].id)[0]) {
            buf_printf(
                &names, "%s%s", names.size ? ", " : "",
                human_name_with_id(m->members[i].id, node_member_name(s->node, m->members[i].id))
                    .text);
        }
    }
    log_notice("raft", "membership committed", LOG_U64("index", m->index),
               LOG_STR("members", buf_str(&text)), LOG_STR("names", buf_str(&names)));
    buf_done(&text);
    buf_done(&names);
    s->logged_membership_index = m->index;
    warn_of_address_mismatch(s, m);
    server_check_reachability(s);
}

void show_log_turn_changes(struct server *s, const struct node_out *out)
{
    save_raft_view(s);
    (void)show_node_just_started(s); /* notices the end of the start, before any later fault */
    log_membership_change(s);
    log_handover_reason(s, out);
    if (out->handover.has_ended) {
        log_handover_result(s, out);
    }
    if (out->ended_snapshot.outcome) {
        s->counts.snapshots_sent += out->ended_snapshot.outcome == NODE_SNAPSHOT_INSTALLED;
        log_snapshot_send_result(s, out);
    }
    if (out->status_changed) {
        log_state_change(s, out);
    }
}
