/* Keeps the history of problems up to date, logs when a problem begins and ends, and writes past
 * problems and audit records for `history` and the overview. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/human.h"
#include "base/log.h"
#include "core/raft/membership.h"
#include "raftd/show/show.h"

/* ---- The log ---- */

static void log_problem_start_or_end(void *server, const struct past_problem *past,
                                     const struct problem *present)
{
    const struct log_field code = LOG_STR("code", problem_table[past->code].code_name),
                           subject = LOG_STR("subject", past->subject);
    const struct human_text length = human_duration_text(past->duration_ms);

    (void)server;
    if (!present) {
        log_notice("raftd", "a problem has ended", code, subject,
                   LOG_STR(past->is_start_unobserved || past->is_end_unobserved ? "lasted_at_least"
                                                                                : "lasted",
                           length.text));
        return;
    }
    log_write(present->severity == SEVERITY_CRITICAL ? LOG_ERROR : LOG_WARNING, "raftd",
              "a problem has begun", code, subject, LOG_STR("ago", length.text),
              LOG_STR("what", present->text), LOG_STR("do", present->advice), LOG_END);
}

/* Does nothing while this node is stopping, because it then loses its links and its leader, which
 * is not a problem of the cluster. */
void show_update_problem_history(struct server *s)
{
    if (!s->is_shutting_down) {
        past_problems_update(&s->past_problems,
                             &(struct past_scan){.current_problems = &s->problems.list,
                                                 .self = s->config->node_id,
                                                 .now = s->now,
                                                 .wall_ms = mono_wall_ms(),
                                                 .on_change = log_problem_start_or_end});
    }
}

/* ---- JSON ---- */

static void put_problem(struct jw *j, const struct server *s, const struct past_problem *p,
                        bool is_privileged)
{
    const bool shows_locks = is_privileged || s->config->http_show_locks;
    const struct problem_definition *row = &problem_table[p->code];
    const bool is_hidden =
        !shows_locks && (row->subject_kind == SUBJECT_LOCK || row->subject_kind == SUBJECT_JOB);

    jw_object(j, NULL);
    jw_str(j, "code", row->code_name);
    jw_str(j, "severity", problem_severity_word(p->severity));
    jw_str(j, "kind", problem_kind_word(row->subject_kind));
    jw_str_or_null(j, "subject", is_hidden ? NULL : p->subject);
    jw_u64(j, "since_ms", p->began_at_ms);
    jw_u64_or_null(j, "until_ms", p->has_ended, p->began_at_ms + p->duration_ms);
    jw_u64(j, "length_ms", p->duration_ms);
    jw_bool(j, "start_unseen", p->is_start_unobserved);
    jw_bool(j, "end_unseen", p->is_end_unobserved);
    jw_str_or_null(j, "consequence_of",
                   p->is_from_quorum_loss ? problem_table[PROBLEM_NO_QUORUM].code_name : NULL);
    if (p->cause && !is_hidden) {
        cause_put_json(j, "cause", p->cause,
                       p->cause_member ? node_label(s->node, p->cause_member).text : NULL,
                       is_privileged);
    }
    jw_str(j, "summary", is_hidden ? row->meaning : p->text);
    jw_object_end(j);
}

static int compare_start_times(const void *first, const void *second)
{
    const struct past_problem *a = *(const struct past_problem *const *)first,
                              *b = *(const struct past_problem *const *)second;

    return a->began_at_ms != b->began_at_ms
               ? (a->began_at_ms > b->began_at_ms) - (a->began_at_ms < b->began_at_ms)
               : (a > b) - (a < b);
}

void show_past_problems(const struct server *s, bool is_privileged, uint32_t most, struct buf *out)
{
    const struct past_problem *shown[2 * PAST_PROBLEMS_MAX + PAST_MINOR_MAX];
    uint32_t count = 0, ended[PAST_RANKS] = {0};
    struct jw j = jw_reopen_object(out);

    for (uint32_t i = s->past_problems.count; i > 0; i--) {
        const struct past_problem *p = &s->past_problems.items[i - 1];

        if (!p->has_ended || ended[past_problem_rank(p)]++ < most) {
            shown[count++] = p;
        }
    }
    qsort((void *)shown, count, sizeof(const struct past_problem *), compare_start_times);
    jw_array(&j, "past_problems");
    for (uint32_t i = 0; i < count; i++) {
        put_problem(&j, s, shown[i], is_privileged);
    }
    jw_array_end(&j);
    jw_object_end(&j);
}

void show_service_failures(const struct server *s, bool is_privileged, struct buf *out)
{
    const struct past_problems *failures = &s->service_failures;
    struct jw j = jw_reopen_object(out);

    jw_array(&j, "failures");
    for (uint32_t i = 0; i < failures->count; i++) {
        put_problem(&j, s, &failures->items[i], is_privileged);
    }
    jw_array_end(&j);
    jw_object_end(&j);
}

static void put_audit_record(struct jw *j, const struct server *s, const struct audit_record *o,
                             bool is_privileged)
{
    const bool is_hidden = o->contains_lock_name && !is_privileged && !s->config->http_show_locks;

    jw_object(j, NULL);
    jw_u64(j, "at_ms", o->at_ms);
    jw_str(j, "command", o->command);
    jw_str_or_null(j, "arguments", is_hidden ? NULL : o->arguments);
    jw_u64(j, "member", o->member);
    jw_str_or_null(j, "member_name", o->member_name);
    jw_bool(j, "member_left", !membership_find(raft_membership(node_raft(s->node)), o->member));
    jw_str_or_null(j, "user", is_privileged ? o->user : NULL);
    jw_u64_or_null(j, "uid", is_privileged && o->uid != AUDIT_NO_UID, o->uid);
    jw_str(j, "result", !o->has_ended ? NULL : o->exit_status ? "failed" : "succeeded");
    jw_u64_or_null(j, "status", o->has_ended, o->exit_status);
    jw_str_or_null(j, "error", o->error);
    jw_u64_or_null(j, "took_ms", o->has_ended, o->took_ms);
    jw_object_end(j);
}

void show_describe_role_change(const struct server *s, raft_id voter, raft_id learner,
                               struct audit_record *out)
{
    const bool is_swap = voter && learner;

    (void)snprintf(out->user, sizeof out->user, "replace_voter_after");
    (void)snprintf(out->command, sizeof out->command, "%s",
                   is_swap ? "replace-voter"
                   : voter ? "demote"
                           : "promote");
    (void)snprintf(out->arguments, sizeof out->arguments, "%.75s%s%.75s",
                   voter ? node_label(s->node, voter).text : "", is_swap ? " with " : "",
                   learner ? node_label(s->node, learner).text : "");
}

const struct audit_record *show_find_swap(const struct server *s, raft_id voter, raft_id learner)
{
    const struct audit_log *all = &s->audit_records;
    struct audit_record wanted;

    show_describe_role_change(s, voter, learner, &wanted);
    for (uint32_t i = all->count; i > 0; i--) {
        const struct audit_record *o = &all->items[i - 1];

        if (strcmp(o->command, wanted.command) == 0 &&
            strcmp(o->arguments, wanted.arguments) == 0) {
            return o;
        }
    }
    return nullptr;
}

void show_audit_records(const struct server *s, bool is_privileged, struct buf *out)
{
    struct jw j = jw_reopen_object(out);

    jw_array(&j, "orders");
    for (uint32_t i = 0; i < s->audit_records.count; i++) {
        put_audit_record(&j, s, &s->audit_records.items[i], is_privileged);
    }
    jw_array_end(&j);
    jw_object_end(&j);
}
