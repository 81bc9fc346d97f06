#include "core/node/leadership/application_table.h"

#include <string.h>

#include "base/check.h"
#include "base/minmax.h"
#include "core/node/leadership/takeover.h"

/* Returns the column of an application, and adds it if needed. Returns NULL if the table is
 * full. */
static struct table_column *column_of(struct application_table *t,
                                      const struct application_key *key)
{
    TABLE_EACH (a, t) {
        if (application_key_equal(&a->key, key)) {
            return a;
        }
    }
    if (t->count == TABLE_APPLICATIONS_MAX) {
        return NULL;
    }
    struct table_column *a = &t->columns[t->count++];
    *a = (struct table_column){.key = *key, .rank = application_rank_of(key->kind)};
    for (uint32_t i = 0; i <= t->members_count; i++) {
        a->on[i] = instance_status_empty;
    }
    return a;
}

/* Copies the instance list of the member at index `at` into the table, except for applications that
 * [cluster] applications excludes. */
static void add_instance_list(struct application_table *t, uint32_t at,
                              const struct application_list *expected)
{
    struct table_member *m = &t->members[at];

    m->has_instance_list =
        m->instance_list || (expected->is_set && !expected->count); /* no application counts */
    for (uint32_t i = 0; i < instance_list_count(m->instance_list); i++) {
        const struct application_entry *e = instance_list_entry(m->instance_list, i);
        struct table_column *a =
            application_list_includes(expected, &e->key) ? column_of(t, &e->key) : NULL;

        if (a) {
            a->on[at] = e->status;
            a->is_sidecar |= e->facts.cause.code == CAUSE_SIDECAR_CLOSED;
            instance_status_age(&a->on[at], m->instance_list_age_ms);
            a->rank = e->status.is_trusted ? APPLICATION_TRUSTED : a->rank;
            a->has_run |= e->status.has_run || e->status.lost_ms != APPLICATION_NEVER;
        }
    }
}

/* Returns a bit mask of the members that have a connected instance of the application. */
static uint32_t members_with(const struct application_table *t, const struct table_column *a)
{
    uint32_t members = 0;

    for (uint32_t i = 0; i < t->members_count; i++) {
        members |= (uint32_t)instance_is_connected(&a->on[i]) << i;
    }
    return members;
}

/* ---- What the facts mean ---- */

/* Returns true if at most one voter has this application. A recent instance counts, because an
 * `exec` is gone for a moment after each handover. So does a named sidecar that keeps crashing
 * while it waits. */
static bool is_alone(const struct application_table *t, const struct table_column *a)
{
    uint32_t voters = 0;

    for (uint32_t i = 0; i < t->members_count; i++) {
        const struct instance_status *c = &a->on[i];
        const bool keeps_failing = c->suspect_ms && a->key.kind == KIND_NAMED;

        voters += t->members[i].is_voter &&
                  (instance_is_recent(c) || c->lost_ms < APPLICATION_MEMORY_MS || keeps_failing);
    }
    return voters < 2;
}

/* Marks the higher-numbered instances of a finished job as finished, too. They still wait on the
 * other hosts, and a timer may add more. */
static void spread_finishes(struct application_table *t, const struct table_column *job)
{
    TABLE_EACH (a, t) {
        if (a->key.kind == job->key.kind && a->key.number > job->key.number) {
            a->on[t->leader].finishes = job->on[t->leader].finishes;
        }
    }
}

/* Makes a member suspect for all unnamed applications of a kind if it is suspect for `failed`.
 * Unnamed instances are only counted, so it is not known which of them has failed. */
static void spread_suspicion(struct application_table *t, const struct table_column *failed)
{
    TABLE_EACH (a, t) {
        for (uint32_t i = 0; a->key.kind == failed->key.kind && i < t->members_count; i++) {
            a->on[i].suspect_ms = max_u32(a->on[i].suspect_ms, failed->on[i].suspect_ms);
        }
    }
}

struct application_past { /* recent history of an application on all members */
    uint32_t members;     /* how many members have had it recently */
    uint32_t failed_ms;
    bool has_crashed; /* its last instance crashed */
};

/* Sums up how an application has ended on all members within the last 10 minutes. */
static struct application_past past_of(const struct application_table *t,
                                       const struct table_column *a)
{
    struct application_past past = {.failed_ms = APPLICATION_NEVER};
    const struct instance_status *last = &instance_status_empty;
    uint32_t crashes = 0;

    for (const struct instance_status *c = a->on; c < a->on + t->members_count; c++) {
        past.members += instance_ended_ms(c) < APPLICATION_MEMORY_MS;
        past.failed_ms = min_u32(past.failed_ms, c->crashes ? c->lost_ms : APPLICATION_NEVER);
        crashes = max_u32(crashes, c->crashes);
        last = instance_ended_ms(c) < min_u32(instance_ended_ms(last), APPLICATION_MEMORY_MS)
                   ? c
                   : last;
    }
    /* A stream does not say why it ends, so only repeated short runs on one host show that it
     * crashes. An operator may stop it on all hosts soon after it has connected. */
    past.has_crashed = last->has_crashed || (a->is_sidecar && last->suspect_ms && crashes > 1);
    return past;
}

/* Sets the state of an application that has no instance on the leader. An application that was
 * stopped on all hosts is shown for a while, but does not count as down. Neither does a name that
 * any local user could have started and that has never run. */
static void set_absent_state(const struct application_table *t, struct table_column *a,
                             bool others_run)
{
    const struct application_past past = past_of(t, a);
    const uint32_t waiting = members_with(t, a);
    const bool is_named = a->key.kind == KIND_NAMED;

    if (waiting & t->targets) {
        a->state = APPLICATION_MOVING;
        return;
    }
    const bool is_optional = a->is_stray ? others_run : a->is_lone_name && !a->has_run;

    a->is_down = a->is_expected || (waiting && !is_optional) ||
                 (past.has_crashed && (is_named || !others_run));
    a->state =
        a->is_down || waiting || past.members > !is_named ? APPLICATION_NOWHERE : APPLICATION_NONE;
}

/* Sets the state of one application. `others_run` is true if the leader has an instance of any
 * application. */
static void set_state(const struct application_table *t, struct table_column *a, bool others_run)
{
    const struct instance_status *own = &a->on[t->leader];
    const bool is_young = own->since_ms < APPLICATION_LASTS_MS || own->is_starting;

    if (is_young && !own->finishes &&
        (own->crashes || past_of(t, a).failed_ms < own->since_ms + APPLICATION_LASTS_MS)) {
        a->proving_ms = APPLICATION_LASTS_MS - (own->is_starting ? 0 : own->since_ms);
    }
    if (own->finishes) {
        const bool is_news = members_with(t, a) || own->gone_ms < APPLICATION_MEMORY_MS;

        a->state =
            is_news || (!others_run && a->key.number == 0) ? APPLICATION_DONE : APPLICATION_NONE;
    } else if (own->crashes > 1 && (is_young || instance_crashed_ms(own) < APPLICATION_LASTS_MS)) {
        a->state = APPLICATION_FAILING;
        a->is_down = true;
    } else if (instance_is_connected(own)) {
        a->state = t->is_stopping ? APPLICATION_MOVING : APPLICATION_RUNS;
    } else if (a->key.kind == KIND_TIMED) {
        a->state = APPLICATION_NONE;
    } else {
        set_absent_state(t, a, others_run);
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
        one_runs |= instance_is_connected(&a->on[t->leader]);
        if (a->on[t->leader].finishes) {
            spread_finishes(t, a);
        }
        if (a->key.kind != KIND_NAMED) {
            spread_suspicion(t, a);
        }
    }
    t->state = APPLICATION_NONE;
    TABLE_EACH (a, t) {
        a->is_alone = is_alone(t, a);
        a->is_stray = a->key.kind == KIND_TIMED || (a->key.kind != KIND_NAMED && a->is_alone);
        a->is_lone_name = a->key.kind == KIND_NAMED && a->is_alone && !a->is_expected &&
                          a->rank != APPLICATION_TRUSTED;
        set_state(t, a, one_runs);
        if (weights[a->state] > weights[t->state] && a->is_down == application_is_down(a->state)) {
            t->state = a->state;
        }
    }
}

enum voter_verdict table_obstacle(const struct application_table *t, const struct table_column *a,
                                  uint32_t member, enum raft_ability ability)
{
    if (member == t->members_count) { /* it has joined since the last turn */
        return VOTER_LEARNER;
    }
    const struct table_member *m = &t->members[member];
    const bool is_leader_full = t->leader < t->members_count && t->members[t->leader].is_full;
    struct takeover_facts f = {.is_learner = !m->is_voter,
                               .is_silent = ability == RAFT_SILENT,
                               .cannot_write = !raft_can_write(ability),
                               .is_drained = m->host.is_drained,
                               .is_full = m->is_full && !is_leader_full};

    if (a) {
        const struct instance_status *c = &a->on[member];

        f.lacks_instance = !instance_is_connected(c);
        f.lacks_privileges = !instance_replaces(c, &a->on[t->leader]);
        f.has_failed =
            c->needs_repair || (c->suspect_ms && (c->crashes || c->failed_ms != APPLICATION_NEVER));
    }
    return takeover_obstacle(f);
}

void table_fill(struct application_table *t, const struct application_list *expected)
{
    rd_assert(t->leader <= t->members_count && expected->count <= APPLICATION_NAMES_MAX);
    t->count = 0;
    t->state = APPLICATION_UNKNOWN;
    for (uint32_t i = 0; i < expected->count; i++) {
        struct application_key key = {.kind = KIND_NAMED};

        memcpy(key.name, expected->names[i], sizeof key.name);
        struct table_column *a = column_of(t, &key);
        rd_assert(a);
        a->is_expected = true;
    }
    for (uint32_t i = 0; i < t->members_count; i++) { /* the leader comes first */
        add_instance_list(t, (t->leader + i) % t->members_count, expected);
    }
    if (t->leader < t->members_count) {
        set_all_states(t);
    }
}
