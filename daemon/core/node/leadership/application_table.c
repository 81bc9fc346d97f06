#include "core/node/leadership/application_table.h"

#include <string.h>

#include "base/check.h"
#include "base/minmax.h"
#include "core/node/leadership/takeover.h"

/* Returns the column of an application, and adds it if needed. Returns NULL if the table is
 * full. */
static struct table_column *find_or_add_column(struct application_table *t,
                                               const struct application_key *key)
{
    TABLE_EACH (a, t) {
        if (application_key_equal(&a->key, key)) {
            return a;
        }
    }
    if (t->columns_count == TABLE_APPLICATIONS_MAX) {
        return NULL;
    }
    struct table_column *a = &t->columns[t->columns_count++];
    *a = (struct table_column){.key = *key, .privilege_rank = application_rank_of(key->kind)};
    for (uint32_t i = 0; i <= t->members_count; i++) {
        a->by_member[i] = instance_status_empty;
    }
    return a;
}

/* Copies the instance list of the member at index `at` into the table, except for applications that
 * [cluster] applications excludes. */
static void add_instance_list(struct application_table *t, uint32_t at,
                              const struct application_list *expected)
{
    struct table_member *m = &t->members[at];

    m->has_instance_list = m->instance_list || (expected->is_configured &&
                                                !expected->count); /* no application counts */
    for (uint32_t i = 0; i < instance_list_count(m->instance_list); i++) {
        const struct application_entry *e = instance_list_entry(m->instance_list, i);
        struct table_column *a =
            application_list_includes(expected, &e->key) ? find_or_add_column(t, &e->key) : NULL;

        if (a) {
            a->by_member[at] = e->status;
            a->is_sidecar |= e->facts.cause.code == CAUSE_SIDECAR_CLOSED;
            instance_status_add_age(&a->by_member[at], m->instance_list_age_ms);
            a->privilege_rank = e->status.is_privileged ? APPLICATION_TRUSTED : a->privilege_rank;
            a->has_run |= e->status.has_run_on_leader || e->status.lost_ms_ago != APPLICATION_NEVER;
        }
    }
}

/* Returns a bit mask of the members that have a connected instance of the application. */
static uint32_t members_with_instance(const struct application_table *t,
                                      const struct table_column *a)
{
    uint32_t members = 0;

    for (uint32_t i = 0; i < t->members_count; i++) {
        members |= (uint32_t)instance_is_connected(&a->by_member[i]) << i;
    }
    return members;
}

/* ---- What the facts mean ---- */

/* Returns true if at most one voter has this application. A recent instance counts, because an
 * `exec` is gone for a moment after each handover. So does a named sidecar that keeps crashing
 * while it waits. */
static bool is_on_one_voter_at_most(const struct application_table *t, const struct table_column *a)
{
    uint32_t voters = 0;

    for (uint32_t i = 0; i < t->members_count; i++) {
        const struct instance_status *c = &a->by_member[i];
        const bool keeps_failing = c->suspect_left_ms && a->key.kind == KIND_NAMED;

        voters +=
            t->members[i].is_voter &&
            (instance_ran_recently(c) || c->lost_ms_ago < APPLICATION_MEMORY_MS || keeps_failing);
    }
    return voters < 2;
}

/* Marks the higher-numbered instances of a finished job as finished, too. They still wait on the
 * other hosts, and a timer may add more. */
static void mark_later_jobs_finished(struct application_table *t, const struct table_column *job)
{
    TABLE_EACH (a, t) {
        if (a->key.kind == job->key.kind && a->key.unnamed_index > job->key.unnamed_index) {
            a->by_member[t->leader_index].finished_runs =
                job->by_member[t->leader_index].finished_runs;
        }
    }
}

/* Makes a member suspect for all unnamed applications of a kind if it is suspect for `failed`.
 * Unnamed instances are only counted, so it is not known which of them has failed. */
static void mark_same_kind_suspect(struct application_table *t, const struct table_column *failed)
{
    TABLE_EACH (a, t) {
        for (uint32_t i = 0; a->key.kind == failed->key.kind && i < t->members_count; i++) {
            a->by_member[i].suspect_left_ms =
                max_u32(a->by_member[i].suspect_left_ms, failed->by_member[i].suspect_left_ms);
        }
    }
}

struct application_past {       /* recent history of an application on all members */
    uint32_t recent_host_count; /* how many members have had it recently */
    uint32_t last_crash_age_ms;
    bool has_crashed; /* its last instance crashed */
};

/* Sums up how an application has ended on all members within the last 10 minutes. */
static struct application_past collect_recent_endings(const struct application_table *t,
                                                      const struct table_column *a)
{
    struct application_past past = {.last_crash_age_ms = APPLICATION_NEVER};
    const struct instance_status *last = &instance_status_empty;
    uint32_t crashes = 0;

    for (const struct instance_status *c = a->by_member; c < a->by_member + t->members_count; c++) {
        past.recent_host_count += instance_ended_ms_ago(c) < APPLICATION_MEMORY_MS;
        past.last_crash_age_ms =
            min_u32(past.last_crash_age_ms, c->crashes ? c->lost_ms_ago : APPLICATION_NEVER);
        crashes = max_u32(crashes, c->crashes);
        last =
            instance_ended_ms_ago(c) < min_u32(instance_ended_ms_ago(last), APPLICATION_MEMORY_MS)
                ? c
                : last;
    }
    /* A stream does not say why it ends, so only repeated short runs on one host show that it
     * crashes. An operator may stop it on all hosts soon after it has connected. */
    past.has_crashed = last->has_crashed || (a->is_sidecar && last->suspect_left_ms && crashes > 1);
    return past;
}

/* Sets the state of an application that has no instance on the leader. An application that was
 * stopped on all hosts is shown for a while, but does not count as down. Neither does a name that
 * any local user could have started and that has never run. */
static void set_state_without_instance(const struct application_table *t, struct table_column *a,
                                       bool others_run)
{
    const struct application_past past = collect_recent_endings(t, a);
    const uint32_t waiting = members_with_instance(t, a);
    const bool is_named = a->key.kind == KIND_NAMED;

    if (waiting & t->handover_target_mask) {
        a->state = APPLICATION_MOVING;
        return;
    }
    const bool is_optional =
        a->is_ad_hoc_program ? others_run : a->is_lone_unlisted_name && !a->has_run;

    a->is_down = a->is_listed_in_config || (waiting && !is_optional) ||
                 (past.has_crashed && (is_named || !others_run));
    a->state = a->is_down || waiting || past.recent_host_count > !is_named ? APPLICATION_NOWHERE
                                                                           : APPLICATION_NONE;
}

/* Sets the state of one application. `others_run` is true if the leader has an instance of any
 * application. */
static void set_application_state(const struct application_table *t, struct table_column *a,
                                  bool others_run)
{
    const struct instance_status *own = &a->by_member[t->leader_index];
    const bool is_young = own->connected_ms_ago < APPLICATION_LASTS_MS || own->is_starting;

    if (is_young && !own->finished_runs &&
        (own->crashes || collect_recent_endings(t, a).last_crash_age_ms <
                             own->connected_ms_ago + APPLICATION_LASTS_MS)) {
        a->probation_left_ms =
            APPLICATION_LASTS_MS - (own->is_starting ? 0 : own->connected_ms_ago);
    }
    if (own->finished_runs) {
        const bool is_news =
            members_with_instance(t, a) || own->last_worked_ms_ago < APPLICATION_MEMORY_MS;

        a->state = is_news || (!others_run && a->key.unnamed_index == 0) ? APPLICATION_DONE
                                                                         : APPLICATION_NONE;
    } else if (own->crashes > 1 &&
               (is_young || instance_crashed_ms_ago(own) < APPLICATION_LASTS_MS)) {
        a->state = APPLICATION_FAILING;
        a->is_down = true;
    } else if (instance_is_connected(own)) {
        a->state = t->are_programs_stopping ? APPLICATION_MOVING : APPLICATION_RUNS;
    } else if (a->key.kind == KIND_TIMED) {
        a->state = APPLICATION_NONE;
    } else {
        set_state_without_instance(t, a, others_run);
    }
}

/* Sets the state of each application, and the overall state of the table, which is the worst of
 * them. */
static void set_all_states(struct application_table *t)
{
    static const uint8_t weights[APPLICATION_STATES] = {
        [APPLICATION_DONE] = 1,    [APPLICATION_RUNS] = 2,    [APPLICATION_MOVING] = 3,
        [APPLICATION_NOWHERE] = 4, [APPLICATION_FAILING] = 5,
    };
    bool one_runs = false;

    TABLE_EACH (a, t) {
        one_runs |= instance_is_connected(&a->by_member[t->leader_index]);
        if (a->by_member[t->leader_index].finished_runs) {
            mark_later_jobs_finished(t, a);
        }
        if (a->key.kind != KIND_NAMED) {
            mark_same_kind_suspect(t, a);
        }
    }
    t->overall_state = APPLICATION_NONE;
    TABLE_EACH (a, t) {
        a->is_on_one_voter = is_on_one_voter_at_most(t, a);
        a->is_ad_hoc_program =
            a->key.kind == KIND_TIMED || (a->key.kind != KIND_NAMED && a->is_on_one_voter);
        a->is_lone_unlisted_name = a->key.kind == KIND_NAMED && a->is_on_one_voter &&
                                   !a->is_listed_in_config &&
                                   a->privilege_rank != APPLICATION_TRUSTED;
        set_application_state(t, a, one_runs);
        if (weights[a->state] > weights[t->overall_state] &&
            a->is_down == application_is_down(a->state)) {
            t->overall_state = a->state;
        }
    }
}

enum voter_verdict table_takeover_obstacle(const struct application_table *t,
                                           const struct table_column *a, uint32_t member,
                                           enum raft_write_ability ability)
{
    if (member == t->members_count) { /* it has joined since the last turn */
        return VOTER_LEARNER;
    }
    const struct table_member *m = &t->members[member];
    const bool is_leader_full =
        t->leader_index < t->members_count && t->members[t->leader_index].is_disk_full;
    struct takeover_facts f = {.is_learner = !m->is_voter,
                               .is_silent = ability == RAFT_SILENT,
                               .cannot_write = !raft_can_write(ability),
                               .is_drained = m->host_report.is_drained,
                               .is_disk_full = m->is_disk_full && !is_leader_full};

    if (a) {
        const struct instance_status *c = &a->by_member[member];

        f.lacks_instance = !instance_is_connected(c);
        f.lacks_privileges = !instance_can_replace(c, &a->by_member[t->leader_index]);
        f.has_failed = c->needs_repair || (c->suspect_left_ms &&
                                           (c->crashes || c->failed_ms_ago != APPLICATION_NEVER));
    }
    return takeover_obstacle(f);
}

void table_build_columns(struct application_table *t, const struct application_list *expected)
{
    rd_assert(t->leader_index <= t->members_count && expected->count <= APPLICATION_NAMES_MAX);
    t->columns_count = 0;
    t->overall_state = APPLICATION_UNKNOWN;
    for (uint32_t i = 0; i < expected->count; i++) {
        struct application_key key = {.kind = KIND_NAMED};

        memcpy(key.name, expected->names[i], sizeof key.name);
        struct table_column *a = find_or_add_column(t, &key);
        rd_assert(a);
        a->is_listed_in_config = true;
    }
    for (uint32_t i = 0; i < t->members_count; i++) { /* the leader comes first */
        add_instance_list(t, (t->leader_index + i) % t->members_count, expected);
    }
    if (t->leader_index < t->members_count) {
        set_all_states(t);
    }
}
