#include "core/health/health.h"

#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "base/human.h"

const char *health_status_name(enum health_status status)
{
    static const char *const names[HEALTH_STATUS_COUNT] = {
        [HEALTH_HEALTHY] = "healthy",     [HEALTH_FRAGILE] = "fragile",
        [HEALTH_DEGRADED] = "degraded",   [HEALTH_NO_LEADER] = "no_leader",
        [HEALTH_NO_QUORUM] = "no_quorum", [HEALTH_NOT_MEMBER] = "not_member",
    };

    return names[status];
}

static const char *text_or_empty(const char *text)
{
    return text ? text : "";
}

static struct health_member self_as_member(const struct health_facts *f)
{
    return (struct health_member){
        .id = f->self, .name = f->name, .has_duplicate_name = f->has_duplicate_name};
}

static struct human_label member_label(const struct health_member *m)
{
    return human_member_name(m->id, m->name, m->has_duplicate_name);
}

/* ---- Outside of a cluster ---- */

static const struct non_member_state {
    const char *state, *why;
    bool
        reason_begins_with_state; /* the node's reason begins with the state, as in "forming: ..." */
    const char *advice;           /* NULL for that of the problem table */
} outside[] = {
    {"unconfigured", "this node is in no cluster yet", false, NULL},
    {"forming", "a new cluster waits for its members", true,
     "Start raftd on all founding members, with the same member lines in raftd.conf, and let the "
     "firewall pass their port. If the cluster has formed before, see man raftd-recovery."},
    {"joining", "this node waits for the membership", true,
     "Run raftctl status on a member, and check that the cluster has a leader. Let the firewall "
     "pass the members' port in both directions."},
    {"removed", "this node is no longer a member", true, NULL},
};

/* Returns the description of a node state that is outside any cluster, or NULL if a node in `state`
 * is a member. */
static const struct non_member_state *find_non_member_state(const char *state)
{
    for (size_t i = 0; i < sizeof outside / sizeof outside[0]; i++) {
        if (strcmp(state, outside[i].state) == 0) {
            return &outside[i];
        }
    }
    return NULL;
}

/* ---- The headline ---- */

static bool has_voter_counts(const struct health_facts *f)
{
    return f->voters != HEALTH_UNKNOWN && f->quorum_size != HEALTH_UNKNOWN &&
           f->reachable_voters != HEALTH_UNKNOWN;
}

static void put_tolerated_failures(uint64_t count, struct buf *out)
{
    if (count == 0) {
        buf_put_str(out, "tolerates no failure");
    } else {
        buf_printf(out, "tolerates %" PRIu64 " failure%s", count, count == 1 ? "" : "s");
    }
}

static void put_voter_counts(const struct health_facts *f, uint64_t tolerates, struct buf *out)
{
    if (!has_voter_counts(f)) {
        buf_put_str(out, "a leader is known, but has not reported on the members yet");
        return;
    }
    if (f->reachable_voters < f->voters) {
        buf_printf(out, "%" PRIu64 " of %" PRIu64 " voters reachable, ", f->reachable_voters,
                   f->voters);
    } else {
        buf_printf(out, "%" PRIu64 " voter%s, ", f->voters, f->voters == 1 ? "" : "s");
    }
    put_tolerated_failures(tolerates, out);
}

static bool has_quorum(const struct health_facts *f)
{
    return !has_voter_counts(f) || f->reachable_voters >= f->quorum_size + f->unwritable_voters;
}

/* Returns the problem that keeps this node from using the cluster, or PROBLEM_CODE_COUNT if there
 * is none. A learner that sees no quorum counts as cut off, because the voters may still have
 * one. */
static enum problem_code headline_problem_code(const struct health_facts *f)
{
    const bool is_learner = strcmp(text_or_empty(f->state), "learner") == 0;

    return find_non_member_state(text_or_empty(f->state))    ? PROBLEM_NOT_MEMBER
           : f->is_cut_off || (is_learner && !has_quorum(f)) ? PROBLEM_MEMBER_CUT_OFF
           : !has_quorum(f)                                  ? PROBLEM_NO_QUORUM
           : f->is_behind                                    ? PROBLEM_MEMBER_BEHIND
           : f->leader_known || f->is_leadership_moving      ? PROBLEM_CODE_COUNT
                                                             : PROBLEM_NO_LEADER;
}

/* Appends the counts of voters, such as ": 1 of 3 voters reachable, 2 needed". */
static void put_reachable_voters(const struct health_facts *f, struct buf *out)
{
    if (!has_voter_counts(f) || f->is_cut_off) {
        return;
    }
    buf_printf(out, ": %" PRIu64 " of %" PRIu64 " voters reachable", f->reachable_voters,
               f->voters);
    if (!has_quorum(f) && f->unwritable_voters) {
        buf_printf(out, ", %" PRIu64 " can write", f->reachable_voters - f->unwritable_voters);
    }
    if (!has_quorum(f)) {
        buf_printf(out, ", %" PRIu64 " needed", f->quorum_size);
    }
}

static void put_non_member_state(const struct health_facts *f, struct buf *out)
{
    const struct non_member_state *row = find_non_member_state(text_or_empty(f->state));
    const bool has_reason = text_or_empty(f->reason)[0];

    rd_assert(row);
    if (!has_reason || !row->reason_begins_with_state) {
        buf_printf(out, "%s: ", row->state);
    }
    buf_put_str(out, has_reason ? f->reason : row->why);
}

/* Appends "; " and `text`, unless the text is NULL or empty. Returns the number of bytes
 * appended. */
static size_t put_optional_clause(const char *text, struct buf *out)
{
    const size_t begin = out->size;

    if (text_or_empty(text)[0]) {
        buf_printf(out, "; %s", text);
    }
    return out->size - begin;
}

#define RESCUE_ADVICE "Restart no raftd yet: first follow the advice for the lost or damaged files."
#define ELECTION_ADVICE "Wait a few seconds for the election."
#define SILENT_WITHOUT_QUORUM_ADVICE "Start raftd on NAME, or repair the network."
#define REFUSAL_ADVICE                                                                             \
    "raftd runs on NAME, but the connection is refused. Remove the cause that the refusal names."

/* Returns true if this problem, or an earlier one that it replaces, has lasted beyond its delay,
 * and records that under `key`. The delays of these problems differ, and a cluster that regains its
 * quorum is no better until it has a leader. */
static bool latch_critical_problem(struct start_times *start_times, uint64_t key,
                                   const struct problem_draft *draft)
{
    uint64_t age_ms;

    if (draft->age_ms < problem_table[draft->code].delay_ms &&
        !start_times_find(start_times, key, &age_ms)) {
        return false;
    }
    (void)start_times_record(start_times, key, 0, true);
    return true;
}

/* Adds the problem that keeps this node from using the cluster. All such problems share one start
 * time, so that a change from one to another does not restart the delay. */
static void add_headline_problem(const struct health_facts *f, enum problem_code code,
                                 struct problem_list *list)
{
    static const char *const texts[PROBLEM_CODE_COUNT] = {
        [PROBLEM_NO_QUORUM] = "the cluster has no quorum",
        [PROBLEM_NO_LEADER] = "the cluster has no leader",
        [PROBLEM_NOT_MEMBER] = " is in no cluster: ",
        [PROBLEM_MEMBER_CUT_OFF] = " is cut off",
        [PROBLEM_MEMBER_BEHIND] = " is behind"};
    const uint64_t key = problem_start_time_key(
        code == PROBLEM_NOT_MEMBER ? code : PROBLEM_NO_LEADER, problem_subject_of_name(NULL), 0);
    const bool is_electing = code == PROBLEM_NO_LEADER && f->awaits_election;
    struct problem_draft draft = {.code = is_electing ? PROBLEM_NO_QUORUM : code,
                                  .is_age_final = true,
                                  .advice = is_electing ? ELECTION_ADVICE : NULL};
    struct buf text = BUF_INIT;

    if (list->start_times) {
        draft.age_ms = start_times_record(list->start_times, key, 0, true);
        draft.counted_duration_ms =
            latch_critical_problem(list->start_times, ~key, &draft) ? UINT64_MAX : draft.age_ms;
    }
    if (problem_table[code].subject_kind == SUBJECT_MEMBER) {
        draft.subject = problem_subject_of_name(f->name);
        draft.member = (uint32_t)f->self;
        draft.has_duplicate_name = f->has_duplicate_name;
        buf_put_str(&text, human_member_name(f->self, f->name, f->has_duplicate_name).text);
    }
    buf_put_str(&text,
                is_electing ? "the quorum is back, but there is no leader yet" : texts[code]);
    if (code == PROBLEM_NOT_MEMBER) {
        const struct non_member_state *row = find_non_member_state(text_or_empty(f->state));

        rd_assert(row);
        put_non_member_state(f, &text);
        draft.advice = row->advice;
    } else if (code == PROBLEM_NO_QUORUM) {
        put_reachable_voters(f, &text);
        draft.advice = f->has_bad_files ? RESCUE_ADVICE : f->quorum_advice;
    } else {
        (void)put_optional_clause(f->reason, &text);
    }
    if (!draft.member && text_or_empty(f->service_names)[0]) {
        buf_printf(&text, ". That stops %s", f->service_names);
    }
    problem_add(list, &draft, "%s", buf_str(&text));
    buf_done(&text);
}

/* ---- The members ---- */

#define MEMBER_EACH(m, f)                                                                          \
    for (const struct health_member *(m) = (f)->members;                                           \
         (m) && (m) < (f)->members + (f)->members_count; (m)++)

static struct problem_draft member_problem_draft(enum problem_code code,
                                                 const struct health_member *m)
{
    return (struct problem_draft){.code = code,
                                  .subject = problem_subject_of_name(m->name),
                                  .member = (uint32_t)m->id,
                                  .has_duplicate_name = m->has_duplicate_name};
}

/* Adds a problem about a member. Its text is the member's name, followed by `first` and
 * `second`. */
static void add_member_problem(struct problem_list *list, enum problem_code code,
                               const struct health_member *m, const char *first, const char *second)
{
    const struct problem_draft draft = member_problem_draft(code, m);

    problem_add(list, &draft, "%s%s%s", member_label(m).text, first, second);
}

static void add_silent_member_problem(const struct health_facts *f, const struct health_member *m,
                                      struct problem_list *list)
{
    const bool is_timed = m->silent_ms != HEALTH_UNKNOWN;
    const bool was_stalled =
        strcmp(text_or_empty(m->disk_state), "stalled") == 0; /* it cannot store a term */
    struct problem_draft draft = member_problem_draft(PROBLEM_MEMBER_SILENT, m);

    if (m->has_bad_files) { /* the files are the cause, and a start would not help */
        return;
    }
    draft.age_ms = is_timed ? m->silent_ms : 0;
    if (m->refusal) {
        draft.advice = REFUSAL_ADVICE;
        problem_add(list, &draft, "%s cannot take part: %s", member_label(m).text, m->refusal);
        return;
    }
    /* Any other advice changes the members, which needs a quorum. */
    draft.advice = !has_quorum(f)         ? SILENT_WITHOUT_QUORUM_ADVICE
                   : m->silence_advice[0] ? m->silence_advice
                                          : NULL;
    problem_add(list, &draft, "%s %s%s%s", member_label(m).text,
                is_timed ? "has not answered for " : "does not answer",
                is_timed ? human_duration_text(m->silent_ms).text : "",
                was_stalled ? ", and last reported a stalled disk" : "");
}

/* Returns the problem code for a disk state such as "low", or PROBLEM_CODE_COUNT if the disk works
 * or its state is unknown. */
static enum problem_code disk_problem_code(const char *disk)
{
    return text_or_empty(disk)[0] == 0 || strcmp(disk, "ok") == 0 ? PROBLEM_CODE_COUNT
           : strcmp(disk, "low") == 0                             ? PROBLEM_DISK_LOW
           : strcmp(disk, "slow") == 0                            ? PROBLEM_DISK_SLOW
                                                                  : PROBLEM_DISK_STALLED;
}

/* Returns the part of the node's status reason that describes its faulty disk, or NULL if there is
 * none. */
static const char *reason_of_disk(const struct health_facts *f)
{
    return disk_problem_code(f->disk_state) != PROBLEM_CODE_COUNT ? f->disk_reason : NULL;
}

/* Adds the problem of this node's own disk, such as "web1: disk low (1.5 MiB free, 900.0 KiB in
 * reserve)". */
static void add_own_disk_problem(const struct health_facts *f, struct problem_list *list)
{
    const struct health_member self = self_as_member(f);
    struct buf text = BUF_INIT;

    buf_put_str(&text, f->disk_state);
    if (disk_problem_code(f->disk_state) == PROBLEM_DISK_LOW && f->free_bytes != HEALTH_UNKNOWN &&
        f->reserve_bytes != HEALTH_UNKNOWN) {
        buf_put_str(&text, " (");
        human_size(&text, f->free_bytes);
        buf_put_str(&text, " free, ");
        human_size(&text, f->reserve_bytes);
        buf_put_str(&text, " in reserve)");
    }
    if (reason_of_disk(f)) {
        buf_printf(&text, ": %s", reason_of_disk(f));
    }
    add_member_problem(list, disk_problem_code(f->disk_state), &self, ": disk ", buf_str(&text));
    buf_done(&text);
}

/* Adds one problem for all links that the member at index `from` lacks. If two members lack the
 * link in both directions, only the first of them gets the problem. */
static void add_missing_link_problem(const struct health_facts *f, uint32_t from,
                                     struct problem_list *list)
{
    const struct health_member *m = &f->members[from];
    struct problem_draft draft = member_problem_draft(PROBLEM_LINK_MISSING, m);
    struct buf text = BUF_INIT;

    for (uint32_t to = 0; to < f->members_count; to++) {
        const bool is_mutual = f->members[to].missing_links >> from & 1;

        if (m->missing_links >> to & 1 && !(is_mutual && to < from)) {
            draft.link_peer = text.size ? 0 : (uint32_t)f->members[to].id;
            buf_printf(&text, "%s%s %s %s%s", text.size ? "; " : "", member_label(m).text,
                       is_mutual ? "and" : "cannot reach", member_label(&f->members[to]).text,
                       is_mutual ? " cannot reach each other" : "");
        }
    }
    if (text.size) {
        problem_add(list, &draft, "%s", buf_str(&text));
    }
    buf_done(&text);
}

static bool all_share_tls_fault(const struct health_facts *f, const char *tls_fault)
{
    MEMBER_EACH (m, f) {
        if (strcmp(text_or_empty(m->tls_fault), tls_fault) != 0) {
            return false;
        }
    }
    return f->members_count > 1;
}

/* Adds a TLS problem for each member that cannot make new connections, or a single problem if all
 * members have the same fault. */
static void add_tls_problems(const struct health_facts *f, struct problem_list *list)
{
    const struct problem_draft all = {
        .code = PROBLEM_TLS_REFUSED,
        .advice = "Correct the clocks, or renew the certificates or the CA that have expired."};

    MEMBER_EACH (m, f) {
        if (m->tls_fault && all_share_tls_fault(f, m->tls_fault)) {
            problem_add(list, &all, "no member can make a new connection: on each, %s",
                        m->tls_fault);
            return;
        }
        if (m->tls_fault) {
            add_member_problem(list, PROBLEM_TLS_REFUSED, m,
                               " cannot make a new connection: ", m->tls_fault);
        }
    }
}

static void add_all_member_problems(const struct health_facts *f, struct problem_list *list)
{
    MEMBER_EACH (m, f) {
        if (!m->is_responsive) {
            add_silent_member_problem(f, m, list);
        }
    }
    if (disk_problem_code(f->disk_state) != PROBLEM_CODE_COUNT && !f->has_bad_files) {
        add_own_disk_problem(f, list);
    }
    MEMBER_EACH (m, f) {
        if (m->id != f->self && m->is_responsive && !m->has_bad_files &&
            disk_problem_code(m->disk_state) != PROBLEM_CODE_COUNT) {
            add_member_problem(list, disk_problem_code(m->disk_state), m, ": disk ", m->disk_state);
        }
        if (m->lag_text) {
            add_member_problem(list, PROBLEM_MEMBER_LAGS, m, " ", m->lag_text);
        }
        add_missing_link_problem(f, (uint32_t)(m - f->members), list);
    }
    add_tls_problems(f, list);
}

static void add_problem_if_text(struct problem_list *list, enum problem_code code, const char *text)
{
    if (text_or_empty(text)[0]) {
        problem_add(list, &(struct problem_draft){.code = code}, "%s", text);
    }
}

void health_find_problems(const struct health_facts *f, struct problem_list *list)
{
    const enum problem_code headline = headline_problem_code(f);
    const struct health_member self = self_as_member(f);
    const struct problem_draft no_claim = member_problem_draft(PROBLEM_NO_CLAIM, &self);

    if (headline != PROBLEM_CODE_COUNT) {
        add_headline_problem(f, headline, list);
    }
    if (headline == PROBLEM_NOT_MEMBER) {
        return;
    }
    if (headline == PROBLEM_CODE_COUNT && !has_voter_counts(f)) {
        add_member_problem(list, PROBLEM_NO_REPORT, &self, " has no report from the leader", "");
    }
    add_all_member_problems(f, list);
    if (headline == PROBLEM_CODE_COUNT && !f->is_leadership_moving && text_or_empty(f->reason)[0] &&
        !reason_of_disk(f)) {
        problem_add(list, &no_claim, "%s", f->reason);
    }
    add_problem_if_text(list, PROBLEM_TWO_CLUSTERS, f->two_clusters_text);
    add_problem_if_text(list, PROBLEM_QUOTA_FULL, f->quota_full_text);
}

/* ---- The overall status ---- */

static bool is_outage(const struct problem *p)
{
    return p->code == PROBLEM_APPLICATION_DOWN || p->code == PROBLEM_LOCK_DOWN;
}

/* Appends one problem to the summary line. Only the first outage gets its whole text, so that the
 * names of all services fit into the line. */
static void put_problem(const struct problem *p, bool follows_outage, struct buf *out)
{
    if (follows_outage && is_outage(p) && p->subject[0]) {
        buf_printf(out, "; the %s %s is down",
                   problem_kind_word(problem_table[p->code].subject_kind), p->subject);
    } else {
        buf_printf(out, "; %s", p->text);
    }
}

/* Appends to the summary line each problem that affects the overall status, the worst of the other
 * problems, and the number of the rest. */
static void put_problems(const struct problem_list *list, struct buf *out)
{
    uint32_t more = list->omitted_count;
    bool has_other = false, has_outage = false;

    PROBLEM_EACH (p, list) {
        const unsigned flags = problem_table[p->code].flags;
        const bool is_other = !p->degrades_cluster && !(flags & PROBLEM_IN_LINE);

        if (is_other && has_other) {
            more++;
        } else if (!(flags & PROBLEM_IS_HEAD)) {
            put_problem(p, has_outage, out);
        }
        has_other |= is_other;
        has_outage |= is_outage(p);
    }
    if (more) {
        buf_printf(out, "; %" PRIu32 " more problem%s", more, more == 1 ? "" : "s");
    }
}

/* Returns true if the cluster is degraded by any problem other than an application that is down. */
static bool is_degraded_beyond_apps(const struct problem_list *list)
{
    PROBLEM_EACH (p, list) {
        if (p->degrades_cluster && p->code != PROBLEM_APPLICATION_DOWN) {
            return true;
        }
    }
    return false;
}

static struct health evaluate_with_leader(const struct health_facts *f,
                                          const struct problem_list *list, struct buf *line)
{
    struct health h = {.status = HEALTH_HEALTHY};

    if (has_voter_counts(f) && f->reachable_voters > f->quorum_size + f->unwritable_voters +
                                                         f->low_disk_voters +
                                                         f->tolerance_lost_to_links) {
        h.tolerated_failures = f->reachable_voters - f->quorum_size - f->unwritable_voters -
                               f->low_disk_voters - f->tolerance_lost_to_links;
    }
    if (!is_degraded_beyond_apps(list) && h.tolerated_failures &&
        f->reachable_voters == f->voters) {
        h.probation_left_ms = f->probation_left_ms;
    }
    if (list->degrades_cluster || f->reachable_voters < f->voters) {
        h.status = HEALTH_DEGRADED;
    } else if (h.tolerated_failures == 0) {
        h.status = HEALTH_FRAGILE;
    }
    if (h.status != HEALTH_FRAGILE) { /* fragile is no fault, so the line has only the numbers */
        buf_printf(line, "%s: ", health_status_name(h.status));
    }
    put_voter_counts(f, h.tolerated_failures, line);
    h.headline_size = line->size;
    put_problems(list, line);
    MEMBER_EACH (m, f) {
        if (m->is_in_maintenance) {
            buf_printf(line, "; %s is in maintenance",
                       human_member_name(m->id, m->name, m->has_duplicate_name).text);
        }
    }
    h.handover_remark_size =
        put_optional_clause(f->is_leadership_moving && !reason_of_disk(f) ? f->reason : NULL, line);
    return h;
}

struct health health_evaluate(const struct health_facts *f, const struct problem_list *list,
                              struct buf *line)
{
    static const char *const words[PROBLEM_CODE_COUNT] = {[PROBLEM_NO_QUORUM] = "NO QUORUM",
                                                          [PROBLEM_NO_LEADER] = "NO LEADER",
                                                          [PROBLEM_MEMBER_CUT_OFF] = "CUT OFF",
                                                          [PROBLEM_MEMBER_BEHIND] = "BEHIND"};
    const enum problem_code headline = headline_problem_code(f);
    struct health h = {.status =
                           has_quorum(f) || f->is_cut_off ? HEALTH_NO_LEADER : HEALTH_NO_QUORUM};

    if (headline == PROBLEM_CODE_COUNT) {
        return evaluate_with_leader(f, list, line);
    }
    if (headline == PROBLEM_NOT_MEMBER) {
        put_non_member_state(f, line);
        h = (struct health){.status = HEALTH_NOT_MEMBER, .headline_size = line->size};
        put_problems(list, line);
        return h;
    }
    buf_put_str(line, words[headline]);
    h.headline_size = line->size;
    put_reachable_voters(f, line);
    if (headline != PROBLEM_NO_QUORUM) { /* that problem has the numbers itself */
        h.headline_size = line->size;
    }
    if (f->is_cut_off) {
        buf_printf(line, ": %s", text_or_empty(f->reason));
    } else {
        put_problems(list, line);
        (void)put_optional_clause(reason_of_disk(f) ? NULL : f->reason, line);
    }
    return h;
}
