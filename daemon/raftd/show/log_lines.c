/* Reports what a turn has changed: in the log, in systemd's status line and in the counters of
 * /metrics. */
#include <stdio.h>
#include <string.h>

#include "base/err.h"
#include "base/log.h"
#include "core/raft/membership.h"
#include "raftd/show/show.h"

/* Saves a copy of the Raft state in s->seen_view. If an assertion fails in a later turn, its
 * message uses this copy, because reading the node could fail again. */
static void save_raft_view(struct server *s)
{
    raft_view_get(node_raft(s->node), &s->seen_view);
}

void show_status_line(struct server *s)
{
    const struct node_public *p = &s->seen;
    struct buf text = BUF_INIT;

    buf_printf(&text, "%s: %s, term %llu", node_label(s->node, s->config->node_id).text,
               node_state_text(p->state), (unsigned long long)p->term);
    if (p->leader && p->leader != s->config->node_id) {
        buf_printf(&text, ", %s leads", node_label(s->node, p->leader).text);
    }
    buf_printf(&text, "%s%s%s", s->calls.is_drained ? ", drained" : "", p->reason[0] ? ": " : "",
               p->reason);
    systemd_status(s->systemd, buf_str(&text));
    buf_done(&text);
}

/* Returns a log field with the name of a member. The log omits the field if the name is unknown. */
static struct log_field name_field(const struct server *s, const char *key, raft_id id)
{
    return LOG_STR(key, node_member_name(s->node, id));
}

void show_log_lines_begin(struct server *s)
{
    save_raft_view(s);
    node_public_get(s->node, s->now, &s->seen);
    show_status_line(s);
}

static void log_state_change(struct server *s, const struct node_out *out)
{
    struct node_public p;

    node_public_get(s->node, s->now, &p);
    if (p.state == s->seen.state && p.term == s->seen.term && p.leader == s->seen.leader &&
        p.is_leader == s->seen.is_leader) {
        return;
    }
    if (p.state != s->seen.state || p.leader != s->seen.leader) {
        log_notice("raft", p.state != s->seen.state ? "role changed" : "leader changed",
                   LOG_STR("state", node_state_text(p.state)),
                   LOG_STR("was", node_state_text(s->seen.state)), LOG_U64("term", p.term),
                   LOG_U64("leader", p.leader), name_field(s, "leader_name", p.leader),
                   LOG_U64("last_index", s->seen_view.last),
                   LOG_U64("commit_index", s->seen_view.commit), LOG_STR("why", out->reason),
                   LOG_STR("now", p.reason));
    }
    s->counts.leaderships += p.state == NODE_LEADER && s->seen.state != NODE_LEADER &&
                             s->seen.state != NODE_HANDING_OVER;
    if (p.leader && (p.leader != s->known_leader || p.term != s->known_term)) {
        s->counts.leader_changes++;
        s->known_leader = p.leader;
        s->known_term = p.term;
    }
    s->seen = p;
    show_status_line(s);
}

static void log_successor(const struct server *s, const struct node_out *out)
{
    struct buf warning = BUF_INIT;

    log_notice("raft", "handed over", LOG_U64("to", out->handover.to),
               name_field(s, "to_name", out->handover.to), LOG_U64("term", out->handover.term));
    show_warn_of_successor(s, out->handover.to, out->handover.host, &warning);
    if (warning.size) {
        log_warning("raft", "the new leader does not suit the application",
                    LOG_STR("why", buf_str(&warning)));
    }
    buf_done(&warning);
}

static void log_handover(struct server *s, const struct node_out *out)
{
    if (out->handover.code) {
        s->counts.handovers_failed++;
        log_warning("raft", "the handover failed", LOG_STR("why", out->handover.why),
                    LOG_ERR(out->handover.code));
    } else {
        s->counts.handovers++;
        if (out->handover.to) {
            log_successor(s, out);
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
            "this leader lost the majority, so its program was stopped: handing over",
        [HANDOVER_REASON_DRAINED] = "this leader is drained: handing over to a voter that is not",
        [HANDOVER_REASON_DAMAGED] = "the files of this leader are damaged: handing over",
        [HANDOVER_REASON_PRIORITY] = "a voter has a higher priority: handing over to it"};

    if (out->began.reason == HANDOVER_REASON_LINKS) {
        log_warning("raft", "no link to a member: handing over to a voter that reaches it",
                    LOG_U64("member", out->began.member), name_field(s, "name", out->began.member),
                    LOG_U64("to", out->began.to), name_field(s, "to_name", out->began.to));
    } else if (texts[out->began.reason]) {
        log_notice("raft", texts[out->began.reason], LOG_STR("application", out->began.application),
                   LOG_U64("to", out->began.to), name_field(s, "to_name", out->began.to));
    }
}

static void log_snapshot(const struct server *s, const struct node_out *out)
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

    log_write(ends[out->snapshot.how].level, "raftd", ends[out->snapshot.how].text,
              LOG_U64("to", out->snapshot.to), name_field(s, "to_name", out->snapshot.to),
              LOG_U64("index", out->snapshot.index), LOG_U64("bytes", out->snapshot.bytes),
              LOG_U64("took_ms", out->snapshot.took_ms),
              LOG_STR("do", ends[out->snapshot.how].advice), LOG_END);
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

static void log_membership(struct server *s)
{
    const struct raft_membership *m = raft_membership_committed(node_raft(s->node));
    struct buf text = BUF_INIT, names = BUF_INIT;

    if (m->index == s->seen_membership) {
        return;
    }
    for (uint32_t i = 0; i < m->members_count; i++) {
        buf_printf(&text, "%s%u=%s", i ? " " : "", m->members[i].id,
                   membership_is_invitation(&m->members[i].store)
                       ? "invited"
                       : report_role_text(m->members[i].role));
        if (node_member_name(s->node, m->members[i].id)[0]) {
            buf_printf(
                &names, "%s%s", names.size ? ", " : "",
                human_node_text(m->members[i].id, node_member_name(s->node, m->members[i].id))
                    .text);
        }
    }
    log_notice("raft", "membership committed", LOG_U64("index", m->index),
               LOG_STR("members", buf_str(&text)), LOG_STR("names", buf_str(&names)));
    buf_done(&text);
    buf_done(&names);
    s->seen_membership = m->index;
    warn_of_address_mismatch(s, m);
    server_address_review(s);
}

void show_log_lines_turn(struct server *s, const struct node_out *out)
{
    save_raft_view(s);
    (void)show_is_starting(s); /* notices the end of the start, before any later fault */
    log_membership(s);
    log_handover_reason(s, out);
    if (out->handover.over) {
        log_handover(s, out);
    }
    if (out->snapshot.how) {
        s->counts.snapshots_sent += out->snapshot.how == NODE_SNAPSHOT_INSTALLED;
        log_snapshot(s, out);
    }
    if (out->changed) {
        log_state_change(s, out);
    }
}
