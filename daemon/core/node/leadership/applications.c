#include "base/minmax.h"
#include "core/node/internal.h"

void node_set_drained(struct node *n, bool is_drained)
{
    struct applications *a = &n->applications;

    a->has_news |= !a->is_told || a->is_drained != is_drained;
    a->is_told = true;
    a->is_drained = is_drained;
}

void node_set_grace(struct node *n, uint32_t grace_ms)
{
    n->applications.grace_ms = grace_ms;
}

struct peer_host applications_of_host(const struct node *n)
{
    const struct applications *a = &n->applications;
    struct peer_host host = {.is_told = a->is_told,
                             .is_counted = a->is_told,
                             .is_drained = a->is_drained,
                             .has_exec = a->execs > 0,
                             .failures = a->failures};

    for (uint32_t rank = 0; rank < APPLICATION_RANKS; rank++) {
        host.applications[rank] = a->counts[rank];
    }
    return a->is_told ? peer_host_aged(host, n->now - a->failed_at) : (struct peer_host){0};
}

bool applications_take_news(struct node *n)
{
    const bool has_news = n->applications.has_news;

    n->applications.has_news = false;
    return has_news;
}

/* ---- Coming and going ---- */

void node_application_begin(struct node *n, struct application *app)
{
    struct applications *a = &n->applications;

    app->is_present = true;
    app->since = n->now;
    a->counts[app->rank]++;
    a->execs += app->is_exec;
    a->has_news = true;
    if (app->rank != APPLICATION_TIMED) {
        a->tenure.missing -= a->tenure.missing > 0;
        a->has_crashed = false;
    }
}

/* Counts one failure in each term, so that the count grows with the moves that did not help. */
static void note_failure(struct node *n, raft_term term)
{
    struct applications *a = &n->applications;
    const uint32_t before = applications_of_host(n).failures;

    a->failures = before + (before == 0 || a->failed_in != term);
    a->failed_in = term;
    a->failed_at = n->now;
}

/* Notes a failure for the views. An exec also fails if its leader loses the majority, which is no
 * fault of the program. */
static void note_crash(struct node *n, bool is_certain)
{
    struct applications *a = &n->applications;

    if (raft_quorum_age(n->raft, n->now) < n->config.raft.election_timeout_ms / 2) {
        a->crashed_at[1] = a->crashed_at[0];
        a->crashed_at[0] = n->now;
        a->has_crashed |= is_certain;
    }
}

static void note_finish(struct applications_tenure *t, enum application_rank rank)
{
    t->finished = t->has_finished && t->finished < rank ? t->finished : rank;
    t->has_finished = true;
}

/* A loss ends what kept the leadership here: a finished job, or the order of an operator. */
static void note_loss(struct node *n, bool has_failed)
{
    struct applications *a = &n->applications;

    if (!a->tenure.lost_at || n->now >= a->tenure.lost_at + APPLICATION_LASTS_MS) {
        a->tenure.lost_at = n->now;
    }
    a->tenure.missing++;
    a->tenure.motive = has_failed ? MOTIVE_FAILED : MOTIVE_STOPPED;
    a->tenure.has_finished = false;
    a->named_in = 0;
}

/* The stream of a sidecar does not say why it ends. A short life counts as a failure, so that
 * sidecars that crash on all hosts do not keep the cluster electing. On a standby it counts only
 * once. Else that host would always have the latest failure, and never get its turn. */
void node_application_end(struct node *n, struct application *app, enum application_end how)
{
    struct applications *a = &n->applications;
    const struct raft_view view = view_of(n);
    const bool ran = view.state == RAFT_LEADER && view.phase != TRANSFER_SENT;
    const bool has_failed = ran && how == APPLICATION_FAILED;

    if (!app->is_present) {
        return;
    }
    app->is_present = false;
    a->counts[app->rank]--;
    a->execs -= app->is_exec;
    a->has_news = true;
    if (ran && how == APPLICATION_FINISHED) {
        note_finish(&a->tenure, app->rank);
    }
    if (app->rank == APPLICATION_TIMED || how == APPLICATION_FINISHED) {
        return;
    }
    const bool was_short = !app->is_exec && n->now < app->since + APPLICATION_LASTS_MS;
    if (has_failed || (was_short && (ran || !applications_of_host(n).failures))) {
        note_failure(n, view.term);
    }
    if (has_failed || (ran && was_short)) {
        note_crash(n, has_failed);
    }
    if (ran && view.phase != TRANSFER_STOP) {
        note_loss(n, has_failed);
    }
}

/* Only an exec with a grace has promised to keep asking. */
void node_application_check(struct node *n, struct application *app)
{
    const mono_ms since = n->applications.claims_since;

    if (app->grace_ms && since &&
        n->now > mono_later(since, app->asked_at) + n->config.raft.election_timeout_ms) {
        node_application_end(n, app, APPLICATION_FAILED);
    }
}

void applications_note_named(struct node *n, raft_term term)
{
    n->applications.named_in = max_u64(n->applications.named_in, term);
}

/* ---- The turn ---- */

/* The tenure outlasts an election that this node wins again, so that a finished job stays
 * finished. */
void applications_turn(struct node *n)
{
    struct applications *a = &n->applications;
    const struct raft_view view = view_of(n);
    const bool has_claim = a->execs && raft_claim_remaining(n->raft, n->now) > 0;

    a->claims_since = !has_claim ? 0 : a->claims_since ? a->claims_since : n->now;
    if (view.state == RAFT_LEADER) {
        a->tenure.had_timed |= a->counts[APPLICATION_TIMED] > 0;
        a->tenure.had_one |=
            a->tenure.missing || peer_host_weight(applications_of_host(n), APPLICATION_RANKS);
    } else if (view.leader) {
        a->tenure = (struct applications_tenure){0};
    }
}

mono_ms applications_deadline(const struct node *n)
{
    return n->applications.has_news ? n->now : UINT64_MAX;
}
