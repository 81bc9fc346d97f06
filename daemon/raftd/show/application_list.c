#include "raftd/show/application_list.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/human.h"
#include "raftd/show/row_writers.h"
#include "raftd/show/verdicts.h"

#define MEMBER_EACH(m, s)                                                                          \
    for (const struct report_member *(m) = (s)->members.rows;                                      \
         (m) < (s)->members.rows + (s)->members.count; (m)++)

static const struct instance_status *
instance_status_of(const struct report_status *s, const struct application_row *r, raft_id member)
{
    return table_status_on(s->application.table, r->column, member);
}

struct application_instance application_instance_on(const struct report_status *s,
                                                    const struct application_row *r, raft_id member)
{
    const struct instance_status *c = instance_status_of(s, r, member);
    const uint32_t failed_ms = instance_crashed_ms(c);
    const bool leads = member == s->public.leader;
    struct application_instance instance = {.runs = instance_is_connected(c) && leads,
                                            .waits = instance_is_connected(c) && !leads};

    MEMBER_EACH (m, s) { /* the last report of a silent member may no longer be true */
        instance.waits &= m->id != member || m->answers != REPORT_NO;
    }
    if (member == s->application.majority_loss.member &&
        s->application.majority_loss.age_ms < c->lost_ms &&
        (instance_is_connected(c) || c->gone_ms < APPLICATION_MEMORY_MS)) {
        instance.loss = LOSS_MAJORITY;
        instance.loss_ms = s->application.majority_loss.age_ms;
    } else if (c->cause == HANDOVER_REASON_MAJORITY && c->gone_ms < APPLICATION_MEMORY_MS) {
        instance.loss = LOSS_MAJORITY;
        instance.loss_ms = c->gone_ms;
    } else if (failed_ms < (c->suspect_ms ? APPLICATION_LONG_AGO : APPLICATION_MEMORY_MS)) {
        instance.loss = LOSS_FAILED;
        instance.loss_ms = failed_ms;
    } else if (c->lost_ms < APPLICATION_MEMORY_MS) {
        instance.loss = c->crashes ? LOSS_FAILED : LOSS_STOPPED;
        instance.loss_ms = c->lost_ms;
    }
    return instance;
}

/* ---- Sentences ---- */

static const char *const state_phrases[APPLICATION_STATES] = {
    [APPLICATION_UNKNOWN] = "is not known to run", [APPLICATION_RUNS] = "runs",
    [APPLICATION_DONE] = "has finished",           [APPLICATION_MOVING] = "moves away",
    [APPLICATION_FAILING] = "keeps failing",       [APPLICATION_NOWHERE] = "runs nowhere"};

/* Returns true if the application is displayed as "starting". Only the display distinguishes this
 * from APPLICATION_RUNS. */
static bool is_shown_as_starting(const struct application_row *r)
{
    return r->state == APPLICATION_RUNS && r->is_starting;
}

/* Returns the phrase for the application's state, such as "is starting". APPLICATION_FAILING lasts
 * for a while after the last failure, so the phrase then says what has happened since. */
static const char *state_phrase(const struct report_status *s, const struct application_row *r)
{
    const struct instance_status *own = instance_status_of(s, r, s->public.leader);

    if (r->state == APPLICATION_FAILING && own->lost_ms >= SERVICE_RESTART_MS) {
        return !instance_is_connected(own) ? "has not been restarted"
               : r->is_starting            ? "is starting"
                                           : "has run for less than 10s";
    }
    return is_shown_as_starting(r) ? "is starting" : state_phrases[r->state];
}

/* Returns a phrase that says what prevents this member from leading, or NULL if nothing does. */
static const char *obstacle_of(const struct report_status *s, const struct report_member *m)
{
    const struct application_table *t = s->application.table;
    const enum raft_ability ability = m->answers == REPORT_NO ? RAFT_SILENT : m->ability;

    return takeover_obstacle_text(table_obstacle(t, NULL, table_index_of(t, m->id), ability));
}

static void put_loss(const char *before, struct application_instance instance, struct buf *out)
{
    buf_printf(out, "%s %s %s ago", before, instance.loss == LOSS_FAILED ? "failed" : "stopped",
               human_duration_text(instance.loss_ms).text);
}

static bool has_no_instance(const struct report_status *s, const struct application_row *r)
{
    MEMBER_EACH (m, s) {
        const struct application_instance instance = application_instance_on(s, r, m->id);

        if (instance.runs || instance.waits) {
            return false;
        }
    }
    return r->state == APPLICATION_NOWHERE;
}

/* Returns the instance on `member` as the sentences describe it. If no host has an instance, a
 * failure from before the present outage is left out, because it would be taken for the cause. */
static struct application_instance
described_instance(const struct report_status *s, const struct application_row *r, raft_id member)
{
    struct application_instance instance = application_instance_on(s, r, member);

    if (instance.loss == LOSS_FAILED && r->record && service_is_in_outage(&r->record->status) &&
        has_no_instance(s, r) &&
        instance.loss_ms > SERVICE_SETTLE_MS + service_age_ms(&r->record->status, SERVICE_WENT_DOWN,
                                                              s->application.view.now)) {
        instance.loss = LOSS_NONE;
    }
    return instance;
}

static void put_state(const struct report_status *s, const struct application_row *r,
                      struct buf *out)
{
    const struct application_instance own = described_instance(s, r, s->public.leader);

    buf_put_str(out, state_phrase(s, r));
    if (r->state == APPLICATION_UNKNOWN) {
        return;
    }
    if (has_no_instance(s, r)) {
        buf_put_str(out, ": no instance is connected");
        if (own.loss) {
            put_loss(". It", own, out);
            buf_printf(out, " on the leader, %s", s->leader.label.text);
        }
        return;
    }
    if (r->finishes > 1) {
        buf_printf(out, " %u times", r->finishes);
    }
    if (r->state != APPLICATION_NOWHERE) {
        buf_put_str(out, r->state == APPLICATION_MOVING ? " from " : " on ");
    } else if (own.loss) {
        put_loss(": it", own, out);
        buf_put_str(out, " on the leader, ");
    } else {
        buf_put_str(out, ": it is missing on the leader, ");
    }
    buf_put_str(out, s->leader.label.text);
    if (r->state != APPLICATION_NOWHERE && own.loss == LOSS_FAILED) {
        put_loss(", where it", own, out);
    }
}

/* Appends which other applications have to stop on the leader before this one can start again. All
 * applications move together, so one that has ended stays down until the others have stopped, which
 * may take their whole grace period. */
static void put_awaited_stops(const struct report_status *s, const struct application_row *r,
                              struct buf *out)
{
    uint32_t count = 0;

    if (r->state != APPLICATION_MOVING || application_instance_on(s, r, s->public.leader).runs) {
        return;
    }
    APPLICATION_ROW_EACH (other, s) {
        if (other->state == APPLICATION_MOVING &&
            application_instance_on(s, other, s->public.leader).runs) {
            buf_printf(out, "%s%s", count++ ? " and " : ". It cannot start again until ",
                       application_label(&other->column->key).text);
        }
    }
    if (count) {
        buf_printf(out, " %s stopped on %s, because they move together",
                   count == 1 ? "has" : "have", s->leader.label.text);
    }
}

/* Appends the members on which the application waits. Returns true if one of them could become
 * leader. */
static bool put_standbys(const struct report_status *s, const struct application_row *r,
                         struct buf *out)
{
    const size_t begin = out->size;
    bool could_lead = false;

    MEMBER_EACH (m, s) {
        const struct application_instance instance = application_instance_on(s, r, m->id);

        if (instance.waits) {
            buf_put_str(out, out->size > begin ? ", and on " : ". It waits on ");
            buf_put_str(out, m->label.text);
            if (obstacle_of(s, m)) {
                buf_printf(out, ", which %s", obstacle_of(s, m));
            } else if (instance.loss == LOSS_FAILED) {
                put_loss(", where it", instance, out);
            }
            could_lead |= !obstacle_of(s, m) && r->column->rank != APPLICATION_TIMED;
        }
    }
    return could_lead;
}

static void put_other_losses(const struct report_status *s, const struct application_row *r,
                             struct buf *out)
{
    MEMBER_EACH (m, s) {
        const struct application_instance instance = described_instance(s, r, m->id);
        const bool is_mentioned =
            m->id == s->public.leader || (instance.waits && !obstacle_of(s, m));

        if (instance.loss == LOSS_MAJORITY) {
            buf_put_str(out, ". ");
            buf_put_str(out, m->label.text);
            buf_printf(out, " lost the majority %s ago",
                       human_duration_text(instance.loss_ms).text);
        } else if (instance.loss == LOSS_FAILED && !is_mentioned) {
            put_loss(". It", instance, out);
            buf_put_str(out, " on ");
            buf_put_str(out, m->label.text);
        }
    }
}

static bool waits_on_voter(const struct report_status *s, const struct application_row *r,
                           const struct report_member *m)
{
    return m->role == RAFT_VOTER && application_instance_on(s, r, m->id).waits;
}

/* Returns true if the same program seems to run as another application, so that starting it on the
 * leader would create a second instance. This happens while a program is given a name host by host,
 * because it then counts as two applications. */
static bool may_run_as_another(const struct report_status *s, const struct application_row *r)
{
    APPLICATION_ROW_EACH (other, s) {
        bool waits = false, has_both = false;

        MEMBER_EACH (m, s) {
            waits |= waits_on_voter(s, r, m);
            has_both |= waits_on_voter(s, r, m) && waits_on_voter(s, other, m);
        }
        if (waits && !has_both && other->state == APPLICATION_RUNS &&
            other->column->rank != APPLICATION_TIMED &&
            (other->column->key.kind == KIND_NAMED) != (r->column->key.kind == KIND_NAMED)) {
            return true;
        }
    }
    return false;
}

/* Returns the voter with a waiting instance that is closest to getting the leadership, or NULL if
 * no instance waits on a voter. */
static const struct report_member *best_standby(const struct report_status *s,
                                                const struct application_row *r)
{
    const struct report_member *best = NULL;

    MEMBER_EACH (m, s) {
        if (waits_on_voter(s, r, m) && (!best || m->verdict.verdict > best->verdict.verdict)) {
            best = m;
        }
    }
    return best;
}

/* Appends why the leadership does not move to a waiting instance. Returns false and appends nothing
 * if the leader gives no reason. */
static bool put_why_leader_stays(const struct report_status *s, const struct application_row *r,
                                 struct buf *out)
{
    const struct report_member *best = best_standby(s, r);
    const size_t begin = out->size;

    buf_put_str(out, ". The leadership stays, because ");
    if (!best || !verdict_put_reason(&s->members, best, out)) {
        out->size = begin;
    }
    return out->size > begin;
}

static bool has_been_seen(const struct report_status *s, const struct application_row *r)
{
    MEMBER_EACH (m, s) {
        const struct instance_status *c = instance_status_of(s, r, m->id);

        if (instance_is_connected(c) || instance_ended_ms(c) != APPLICATION_NEVER) {
            return true;
        }
    }
    return false;
}

/* Appends advice for an application that is down and runs nowhere. `could_move` means that it waits
 * on a member that could become leader. */
static void put_remedy(const struct report_status *s, const struct application_row *r,
                       bool could_move, struct buf *out)
{
    if (may_run_as_another(s, r)) {
        buf_printf(out,
                   ". If the same program runs on the leader %s a name, give it the same name "
                   "on each host. Otherwise start it on the leader%s",
                   r->column->key.kind == KIND_NAMED ? "without" : "with",
                   r->needs_lock ? ", or run it with raftctl lock" : "");
    } else if (r->needs_lock) {
        buf_put_str(out, ". No voter has all applications: start it on the leader, or run it "
                         "with raftctl lock");
    } else if (r->column->is_expected && !has_been_seen(s, r)) {
        buf_put_str(out, ". If its name is wrong, correct [cluster] applications in raftd.conf");
    } else if (!has_no_instance(s, r) && !put_why_leader_stays(s, r, out)) {
        buf_put_str(out, could_move ? ". Start it on the leader, or use raftctl transfer"
                                    : ". Start it on the leader");
    }
}

static void put_summary(const struct report_status *s, const struct application_row *r,
                        struct buf *out)
{
    put_state(s, r, out);
    put_awaited_stops(s, r, out);
    const bool could_move = put_standbys(s, r, out);
    put_other_losses(s, r, out);
    if (r->state == APPLICATION_NOWHERE && r->is_down) {
        put_remedy(s, r, could_move, out);
    } else if (r->is_down) {
        (void)put_why_leader_stays(s, r, out);
    } else if (r->finishes > 1 && r->column->rank != APPLICATION_TIMED) {
        buf_put_str(out, ". If that is no job, use raftctl exec --name");
    } else if (r->state == APPLICATION_DONE && could_move) {
        buf_put_str(out, ". If that is no job, use raftctl transfer");
    }
}

/* Appends the one-line summary of the applications. If some are down, it covers only those. All but
 * the first normally get only their state, so that all names fit. */
static void put_overall_summary(const struct report_status *s, struct buf *out)
{
    const struct report_application *all = &s->application;
    const bool is_down = application_is_down(all->state);

    APPLICATION_ROW_EACH (r, s) {
        const bool is_first = out->size == 0;

        if (!r->state || r->is_down != is_down) {
            continue;
        }
        if (all->rows_count > 1 || r->column->key.kind == KIND_NAMED) {
            buf_printf(out, "%s%s ", is_first ? "" : "; ", application_label(&r->column->key).text);
        }
        if (is_first || r->needs_lock) {
            put_summary(s, r, out);
        } else {
            buf_put_str(out, state_phrase(s, r));
        }
    }
    if (out->size == 0 && all->state > APPLICATION_NONE) { /* only the leader knows them */
        buf_put_str(out, state_phrases[all->state]);
    }
}

static void put_cause(const struct report_status *s, const struct service_failure *f,
                      struct buf *out)
{
    const char *name = nullptr;

    MEMBER_EACH (m, s) {
        name = m->id == f->member ? m->label.text : name;
    }
    cause_put_text(&f->cause, name, out);
}

/* Appends a sentence that names an application whose stop delays this one's move, if there is any.
 * All applications move together, so one that has ended waits until the others have stopped. */
static void put_move_blocker(const struct report_status *s, const struct application_row *r,
                             struct buf *out)
{
    APPLICATION_ROW_EACH (other, s) {
        if (r->state == APPLICATION_MOVING && other != r &&
            !application_instance_on(s, r, s->public.leader).runs &&
            application_instance_on(s, other, s->public.leader).runs) {
            buf_printf(out, ". The move waits until %s has stopped",
                       application_label(&other->column->key).text);
            return;
        }
    }
}

/* Appends the description of an application's outage. The cause comes first, because a pager shows
 * only the beginning of the text. Without a known cause, "is down" is added only if the row's own
 * summary does not say so. */
static void put_outage(const struct report_status *s, const struct application_row *r,
                       const struct service_record *record, struct buf *out)
{
    const struct service_failure *failure = service_present_failure(record);
    struct application_row down = *r;

    if (record->status.lost_quorum) {
        buf_put_str(out, "is down: it stopped when the cluster had no leader. It ");
    } else if (failure) {
        buf_put_str(out, "is down: ");
        put_cause(s, failure, out);
        buf_put_str(out, ". It ");
    } else if (!r->is_down) {
        buf_put_str(out, r->is_starting ? "is down, because no instance has passed its check. It "
                         : r->state == APPLICATION_RUNS
                             ? "is down until an instance has run for 10s. It "
                             : "is down. It ");
    }
    down.is_down = true;
    down.record = record;
    put_summary(s, &down, out);
    put_move_blocker(s, r, out);
}

void application_list_put_outage(const struct report_status *s, const struct table_column *column,
                                 const struct service_record *record, struct buf *out)
{
    APPLICATION_ROW_EACH (r, s) {
        if (r->column != column) {
            continue;
        }
        if (s->application.rows_count > 1 || column->key.kind == KIND_NAMED) {
            buf_printf(out, "%s ", application_label(&column->key).text);
        }
        put_outage(s, r, record, out);
        return;
    }
    if (column) {
        buf_printf(out, "%s is down, and no member has an instance of it",
                   application_label(&column->key).text);
    } else {
        buf_put_str(out, s->application.summary);
    }
}

void application_list_add_records(struct report_status *s, const struct service_table *records,
                                  uint64_t down)
{
    struct report_application *all = &s->application;

    for (struct application_row *r = all->rows; r < all->rows + all->rows_count; r++) {
        const struct application_label label = application_label(&r->column->key);

        r->record = services_find(records, SERVICE_APPLICATION, problem_subject(label.text));
        r->is_down |= down >> (r->column - all->table->columns) & 1;
    }
    all->is_down = down ? 1 : all->is_down;
}

/* ---- The rows ---- */

/* Returns true if the application is down and waits only on voters that lack another application.
 * The advice is then to run it with `raftctl lock`. */
static bool needs_lock(const struct report_status *s, const struct application_row *r)
{
    const struct report_member *best = best_standby(s, r);

    return r->is_down && r->state == APPLICATION_NOWHERE && best &&
           best->verdict.verdict == VOTER_LACKS;
}

/* Returns how much longer the application has to run until it counts as healthy, in ms. While it
 * moves after a crash, the next instance still needs the whole time. */
static uint32_t proving_ms(const struct report_status *s, const struct application_row *r)
{
    const struct instance_status *own = instance_status_of(s, r, s->public.leader);

    return r->state == APPLICATION_MOVING && own->crashes ? APPLICATION_LASTS_MS
                                                          : r->column->proving_ms;
}

/* Builds the row that displays an application. It uses the state that the leader has reported, so
 * that all members show the same. */
static struct application_row row_of(const struct report_status *s, const struct table_column *a)
{
    const struct report_application *all = &s->application;
    struct application_row r = {.column = a, .state = APPLICATION_NONE};

    if (all->state) {
        r.state = a->state;
        r.is_down = application_is_down(all->state) && a->is_down;
        r.finishes = instance_status_of(s, &r, s->public.leader)->finishes;
        r.is_starting = instance_status_of(s, &r, s->public.leader)->is_starting;
        r.proving_ms = proving_ms(s, &r);
    } else {
        MEMBER_EACH (m, s) {
            if (a->key.kind == KIND_NAMED || instance_is_recent(instance_status_of(s, &r, m->id))) {
                r.state = APPLICATION_UNKNOWN;
            }
        }
    }
    return r;
}

static int compare_rows(const void *first, const void *second)
{
    const struct application_key *a = &((const struct application_row *)first)->column->key,
                                 *b = &((const struct application_row *)second)->column->key;
    const int order = !a->name[0] - !b->name[0];

    return order ? order : strverscmp(application_label(a).text, application_label(b).text);
}

void application_list_fill(struct report_status *s)
{
    struct report_application *all = &s->application;
    struct buf line = BUF_INIT;
    bool stays_down = false;

    TABLE_EACH (a, all->table) {
        all->rows[all->rows_count] = row_of(s, a);
        all->rows_count += all->rows[all->rows_count].state != APPLICATION_NONE;
    }
    qsort(all->rows, all->rows_count, sizeof *all->rows, compare_rows);
    for (struct application_row *r = all->rows; r < all->rows + all->rows_count; r++) {
        r->needs_lock = needs_lock(s, r);
        all->proving_ms = max_u32(all->proving_ms, r->proving_ms);
        stays_down |= r->is_down && !r->proving_ms;
    }
    all->proving_ms = stays_down ? 0 : all->proving_ms;
    put_overall_summary(s, &line);
    (void)snprintf(all->summary, sizeof all->summary, "%s", buf_str(&line));
    buf_done(&line);
}

/* ---- JSON ---- */

static void put_waiting_members(struct jw *j, const struct report_status *s,
                                const struct application_row *r)
{
    jw_array(j, "waits_on");
    MEMBER_EACH (m, s) {
        if (application_instance_on(s, r, m->id).waits) {
            jw_u64(j, NULL, m->id);
        }
    }
    jw_array_end(j);
}

static void put_losses(struct jw *j, const struct report_status *s, const struct application_row *r)
{
    static const char *const causes[] = {
        [LOSS_STOPPED] = "stopped", [LOSS_FAILED] = "failed", [LOSS_MAJORITY] = "lost_majority"};

    jw_array(j, "losses");
    MEMBER_EACH (m, s) {
        const struct application_instance instance = application_instance_on(s, r, m->id);

        if (instance.loss) {
            jw_object(j, NULL);
            APPLICATION_LOSS_FIELDS;
            jw_object_end(j);
        }
    }
    jw_array_end(j);
}

void application_list_put(struct jw *j, const struct report_status *s)
{
    struct service_view view = s->application.view;
    struct buf summary = BUF_INIT;

    view.is_privileged = s->is_privileged;
    jw_array(j, "applications");
    APPLICATION_ROW_EACH (r, s) {
        const struct instance_status *own = instance_status_of(s, r, s->public.leader);

        summary.size = 0;
        put_summary(s, r, &summary);
        jw_object(j, NULL);
        APPLICATION_FIELDS;
        jw_object_end(j);
    }
    jw_array_end(j);
    buf_done(&summary);
}
