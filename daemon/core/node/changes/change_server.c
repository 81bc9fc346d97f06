/* Changes of the membership and of the leader, on the leader that was asked for them.
 *
 * In each turn the leader compares what a task wants with the membership. If that is committed, the
 * task is done. Otherwise the leader takes the next step, or refuses. A task need not survive this
 * leader, because the asking node asks the next one, which has the same membership. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/units.h"
#include "core/node/changes/newcomer.h"
#include "core/node/internal.h"

enum {
    TASKS_MAX = 128, /* the most changes that this leader works on */
    /* how long a new server that refuses connections is redialed */
    DIAL_RETRY_MS = 1000,
    ALIVE_TIMEOUTS = 3, /* election timeouts for which a request keeps a task alive */
    PENDING_MS = 3000,  /* for this long, a change waits for another one to be committed */
};

void change_server_free(struct node *n)
{
    mem_free(n->tasks.items);
}

static void task_close(struct node *n, struct change_task *t)
{
    *t = n->tasks.items[--n->tasks.count];
}

/* ---- Steps ---- */

static void task_retry(struct change_task *t, mono_ms at)
{
    t->retry_at = mono_earlier(t->retry_at, at);
}

static void task_retry_soon(const struct node *n, struct change_task *t)
{
    task_retry(t, n->now + n->config.raft.heartbeat_ms / 4 + 1);
}

/* Returns true if the refusal `code` may be premature, so that the task should retry. A member that
 * was just added or has just come back is unheard or behind for a moment. */
static bool may_be_premature(const struct node *n, const struct change_task *t, int code)
{
    bool is_unable =
        code == -RD_ENOT_CAUGHT_UP || code == -RD_EWOULD_LOSE_QUORUM || code == -RD_EUNREACHABLE;

    return code == -RD_ENOT_READY ||
           (is_unable && n->now < t->asked_at + n->config.raft.election_timeout_ms);
}

/* Returns true if the refusal `code` is probably transient, as when another change is pending. */
static bool is_transient_error(const struct node *n, const struct change_task *t, int code)
{
    return may_be_premature(n, t, code) || code == -RD_ETRANSFER ||
           (code == -RD_ECHANGE_PENDING && n->now < t->asked_at + PENDING_MS);
}

/* Returns true if the membership is uncommitted. No refusal may rest on it, so the task waits. */
static bool is_change_pending(const struct node *n)
{
    return core_view(n).change_pending;
}

/* Returns true, and fills in `why`, if this learner has long lacked a link to a voter. */
static bool lacks_link(struct node *n, raft_id id, char why[PEER_WHY_SIZE])
{
    struct raft_reason reason;

    if (raft_check_links_of_learner(n->raft, id, &reason) != -RD_EWOULD_LOSE_QUORUM) {
        return false;
    }
    names_reason_text(n, &reason, why, PEER_WHY_SIZE);
    const size_t used = strlen(why);
    (void)snprintf(why + used, PEER_WHY_SIZE - used, ": check the connection to %s",
                   known_listed_address(n, (raft_id)reason.text_arguments[1]));
    return true;
}

/* Returns true, and fills in `why`, if a missing link explains the core's refusal of a promotion.
 * The core knows no addresses, and takes a learner that cannot connect for a slow one. */
static bool explain_by_link(struct node *n, raft_id id, int code, char why[PEER_WHY_SIZE])
{
    return code == -RD_EWOULD_LOSE_QUORUM
               ? lacks_link(n, id, why)
               : (code == -RD_ENOT_CAUGHT_UP || code == -RD_EUNREACHABLE) &&
                     contact_is_one_way(n, id, why);
}

static bool handle_core_refusal(struct node *n, struct change_task *t, const struct raft_change *c)
{
    const bool promotes = c->kind == RAFT_CHANGE_PROMOTE || c->learner_to_promote;
    char why[PEER_WHY_SIZE];
    int code = n->fx.request_error;

    if (is_transient_error(n, t, code)) {
        task_retry_soon(n, t);
        return core_view(n).transfer_phase != TRANSFER_STOP || task_report_handover(n, t);
    }
    if (code == -RD_ETOO_LARGE && t->change.replaces) {
        replacement_explain_limit(n, &t->change, why);
    } else if (!promotes || !explain_by_link(n, t->change.id, code, why)) {
        names_reason_text(n, &n->fx.refusal, why, sizeof why);
    }
    return task_refuse(n, t, code, "%s", why);
}

static int begin_handover(struct node *n, const struct change_task *t, raft_id target,
                          char why[PEER_WHY_SIZE])
{
    const struct raft_transfer_request request = {
        .target = target,
        .requester_id = t->origin,
        .timeout_ms = handover_ms_until_deadline(n, t->asked_at + t->change.timeout_ms),
        .holder_stop_grace_ms = t->change.grace_ms,
        .target_may_hand_over = t->change.no_pin};

    return handover_begin(n, &request, why);
}

/* Hands over so that the successor can remove or demote this leader. Returns false if refused. */
static bool hand_over_first(struct node *n, struct change_task *t)
{
    char why[PEER_WHY_SIZE];
    int code = begin_handover(n, t, 0, why);

    if (may_be_premature(n, t, code)) {
        task_retry_soon(n, t);
        return true;
    }
    if (code) {
        return task_refuse(n, t, code, "%s leads and cannot hand over: %s",
                           node_short_label(n, t->change.id).text, why);
    }
    t->needs_handover = true;
    return task_report_handover(n, t);
}

/* Appends a no-op that renews no lease, so that it has no effect in any release. */
raft_index change_server_append_trial(struct node *n)
{
    static const uint8_t kind = STOPWATCH_RENEWED;
    struct blob *data = blob_copy(&kind, 1);

    core_step(n, &(struct raft_event){.type = RAFT_EV_PROPOSE,
                                      .propose = {.data = data, .is_noop = true}});
    blob_unref(data);
    rd_assert(n->fx.propose_code == 0); /* the core was ready to take a change */
    return n->fx.propose_index;
}

static bool propose_change(struct node *n, struct change_task *t, const struct raft_change *c)
{
    if (t->needs_handover) {
        return true;
    }
    if (handover_delays_removal(n, c, t->asked_at + t->change.timeout_ms / 2)) {
        task_retry_soon(n, t);
        return true;
    }
    core_step(n, &(struct raft_event){.type = RAFT_EV_CHANGE, .change = c});
    if (n->fx.request_error == -RD_EHAND_OVER) {
        return hand_over_first(n, t);
    }
    if (n->fx.needs_trial_entry && t->trial_entry_index == RAFT_TRIAL_WANTED) {
        t->trial_entry_index = change_server_append_trial(n);
        task_retry_soon(n, t);
        return true;
    }
    if (n->fx.request_error) {
        return handle_core_refusal(n, t, c);
    }
    t->state = NODE_TASK_BEGUN;
    return task_send_progress(n, t, PEER_CHANGE_COMMITTING, 0, 0);
}

static bool propose_simple_change(struct node *n, struct change_task *t, enum raft_change_kind kind)
{
    const struct raft_change c = {.kind = kind,
                                  .id = t->change.id,
                                  .force = t->change.force,
                                  .trial_entry_index = t->trial_entry_index};

    return propose_change(n, t, &c);
}

/* Finishes a task whose result is in force once that is committed. Returns false when finished. */
static bool done_when_committed(struct node *n, struct change_task *t, raft_index index,
                                enum raft_role role)
{
    if (core_view(n).change_pending) {
        return task_send_progress(n, t, PEER_CHANGE_COMMITTING, 0, 0);
    }
    return task_succeed(n, t, index, role);
}

/* ---- Adding a server that is not a member yet ---- */

static bool add_connected_server(struct node *n, struct change_task *t,
                                 const struct peer_hello *hello)
{
    struct raft_change c = {.kind = RAFT_CHANGE_ADD,
                            .id = t->change.id,
                            .auto_promote = !t->change.learner,
                            .store_id = hello->store};

    /* The new member dials this leader, and then the others. Allow for lookups as slow as ours. */
    t->links_due_at = n->now + 3 * (n->now - t->dial_since);
    memcpy(c.address, t->change.address, sizeof c.address);
    return newcomer_check_hello(n, t, hello) && propose_change(n, t, &c);
}

static bool refuse_taken_address(struct node *n, struct change_task *t,
                                 const struct raft_member *other)
{
    char why[PEER_WHY_SIZE];

    address_explain_conflict(n, other, t->change.id, why);
    return task_refuse(n, t, -RD_EINVALID, "%s", why);
}

static bool dial_new_server(struct node *n, struct change_task *t)
{
    const struct node_peer *peer = known_find_peer(n, t->change.id);
    const struct raft_view view = core_view(n);

    if (view.change_pending && is_transient_error(n, t, -RD_ECHANGE_PENDING)) {
        task_retry_soon(n, t);
        return true;
    }
    if (view.change_pending) {
        return task_refuse(n, t, -RD_ECHANGE_PENDING,
                           "the change at index %" PRIu64
                           " is not committed yet, the commit index is %" PRIu64 ": try again",
                           raft_membership(n->raft)->index, view.commit);
    }
    const struct raft_member *other = address_owner(n, &t->change);
    if (other) {
        return refuse_taken_address(n, t, other);
    }
    if (t->state == NODE_TASK_NEW) {
        t->state = NODE_TASK_DIALLING;
        t->dial_since = n->now;
    }
    /* The link to a removed member may still be up, while another node uses its address. */
    bool dead = peer && membership_find_tombstone(raft_membership(n->raft), peer->hello.id,
                                                  &peer->hello.store);
    if (peer && !dead && peer->is_link_up && strcmp(peer->link_address, t->change.address) == 0) {
        return add_connected_server(n, t, &peer->hello);
    }
    return newcomer_await_link(n, t);
}

/* Maps a peer's refusal code to the code for the client, keeping only codes that can be true. */
static int client_code_for_refusal(int code)
{
    bool fits = code == -RD_EUNREACHABLE || code == -RD_EWRONG_CLUSTER || code == -RD_ENOT_EMPTY ||
                code == -RD_EREMOVED;

    return fits ? code : -RD_EINVALID;
}

void change_server_unreachable(struct node *n, raft_id peer, int code, const char *why,
                               struct peer_dial_failure signs)
{
    code = client_code_for_refusal(code);
    for (uint32_t i = n->tasks.count; i > 0; i--) {
        struct change_task *t = &n->tasks.items[i - 1];
        /* the server may be starting */
        bool may_start = code == -RD_EUNREACHABLE && n->now < t->dial_since + DIAL_RETRY_MS;
        if (t->state != NODE_TASK_DIALLING || t->change.id != peer || may_start) {
            continue;
        }
        if (code == -RD_EUNREACHABLE && signs.is_resolving) {
            t->has_slow_lookup = true;
        } else if (code == -RD_EREMOVED) {
            (void)newcomer_refuse_old_data(n, t, why);
        } else {
            t->lacks_tls = signs.lacks_tls;
            (void)task_refuse(n, t, code, "node %" PRIu32 " cannot be added: %s", peer, why);
        }
    }
}

bool change_server_joiner_at(const struct node *n, uint32_t number, raft_id *id,
                             const char **address)
{
    for (uint32_t i = 0; i < n->tasks.count; i++) {
        const struct change_task *t = &n->tasks.items[i];
        if (t->state == NODE_TASK_DIALLING && number-- == 0) {
            *id = t->change.id;
            *address = t->change.address;
            return true;
        }
    }
    return false;
}

/* ---- Adding a server that is a member already ---- */

/* Reports the progress of a learner that is to become a voter. Returns false if the task ends. */
static bool report_catch_up(struct node *n, struct change_task *t, raft_id id)
{
    char text[PEER_WHY_SIZE];
    struct raft_peer_view peer = {0};
    const struct raft_view view = core_view(n);

    if (view.change_pending) {
        return task_send_progress(n, t, PEER_CHANGE_COMMITTING, 0, 0);
    }
    if (n->now >= t->links_due_at && lacks_link(n, id, text)) {
        return task_refuse(n, t, -RD_ENOT_CAUGHT_UP, "%s was added; %s",
                           node_short_label(n, id).text, text);
    }
    (void)raft_get_peer_view(n->raft, id, &peer);
    task_retry(t, n->now + TASK_PROGRESS_MS);
    return task_send_progress(n, t, PEER_CHANGE_CATCHING_UP, peer.match, view.last_index);
}

/* Returns NULL if the member has the wanted role, or else a text with its role and what to do. */
static const char *role_mismatch_text(const struct peer_change *want,
                                      const struct raft_member *member)
{
    if (want->learner) {
        return member->role != RAFT_LEARNER ? "is a member already, as a voter: demote it"
               : member->auto_promote
                   ? "becomes a voter once it has caught up: demote it to keep it a learner"
                   : NULL;
    }
    return member->role == RAFT_LEARNER && !member->auto_promote
               ? "is a member already, as a learner: promote it"
               : NULL;
}

static bool pass_vote_to_learner(struct node *n, struct change_task *t)
{
    struct raft_change c;

    if (!replacement_plan_vote_move(n, &t->change, &c)) {
        task_retry_soon(n, t);
        return true;
    }
    c.trial_entry_index = t->trial_entry_index;
    return propose_change(n, t, &c);
}

static bool add_existing_member(struct node *n, struct change_task *t,
                                const struct raft_member *member)
{
    const char *other = role_mismatch_text(&t->change, member);
    const bool is_elsewhere = !units_same_address(member->address, t->change.address);

    if ((other || is_elsewhere || refusals_why(n, member->id)) && is_change_pending(n)) {
        return true;
    }
    if (is_elsewhere) {
        return task_refuse(n, t, -RD_EALREADY_MEMBER,
                           "node %" PRIu32
                           " is a member already, at %s: use another id, or set-address "
                           "if it has moved",
                           member->id, member->address);
    }
    /* If the task has begun, another operator has demoted the new member since. */
    if (other && t->change.replaces && t->state != NODE_TASK_BEGUN) {
        return pass_vote_to_learner(n, t);
    }
    if (other) {
        return task_refuse(n, t, -RD_EALREADY_MEMBER, "%s %s", node_short_label(n, member->id).text,
                           other);
    }
    if (refusals_why(n, member->id)) { /* its data directory may have been emptied */
        return task_refuse(n, t, -RD_EALREADY_MEMBER, "%s is a member already, but refused: %s%s",
                           node_short_label(n, member->id).text, refusals_why(n, member->id),
                           refusals_advice(n, member->id));
    }
    bool catches_up = member->role == RAFT_LEARNER && !t->change.learner && !t->change.no_wait;
    /* the member is down, or about to refuse us */
    if (!catches_up && !t->change.no_wait && t->state == NODE_TASK_NEW &&
        n->now < t->asked_at + DIAL_RETRY_MS && contact_silent_ms(n, member->id, n->now)) {
        task_retry_soon(n, t);
        return task_send_progress(n, t, PEER_CHANGE_DIALLING, 0, 0);
    }
    t->state = NODE_TASK_BEGUN;
    if (catches_up) {
        return report_catch_up(n, t, member->id);
    }
    return done_when_committed(n, t, raft_membership(n->raft)->index, member->role);
}

/* Proposes an invitation, without dialing, because the node does not run yet. */
static bool add_invitation(struct node *n, struct change_task *t)
{
    const struct raft_member *other = address_owner(n, &t->change);
    struct raft_change c = {.kind = RAFT_CHANGE_ADD,
                            .id = t->change.id,
                            .auto_promote = !t->change.learner,
                            .store_id = membership_invited};

    /* a pending change may free the address, and the core says when to ask again */
    if (other && core_may_change_members(n)) {
        return refuse_taken_address(n, t, other);
    }
    memcpy(c.address, t->change.address, sizeof c.address);
    bool goes_on = propose_change(n, t, &c);
    names_record_invitation(n,
                            &t->change); /* before the entry leaves: a successor needs the name */
    return goes_on;
}

static bool advance_add(struct node *n, struct change_task *t)
{
    const struct raft_membership *m = raft_membership(n->raft);
    const struct raft_member *member = membership_find(m, t->change.id);
    char why[PEER_WHY_SIZE];

    /* another operator removed it: do not add it again */
    if (!member && t->state == NODE_TASK_BEGUN) {
        return is_change_pending(n) ||
               task_refuse(n, t, -RD_ECONFLICT, "node %" PRIu32 " was added, and removed meanwhile",
                           t->change.id);
    }
    if (t->change.replaces) {
        if (replacement_check_old_member(n, &t->change, why)) {
            return is_change_pending(n) || task_refuse(n, t, -RD_ENOT_FOUND, "%s", why);
        }
        t->change.learner = replacement_stays_learner(n, &t->change);
    }
    int code = names_check_invitation_name(n, &t->change, why);
    if (code == -RD_ENOT_READY) {
        task_retry_soon(n, t);
        return true;
    }
    if (code) {
        return task_refuse(n, t, code, "%s", why);
    }
    if (member) {
        names_record_invitation(n, &t->change);
        return add_existing_member(n, t, member);
    }
    return t->change.kind == PEER_CHANGE_INVITE ? add_invitation(n, t) : dial_new_server(n, t);
}

/* ---- The other kinds ---- */

static bool advance_promote(struct node *n, struct change_task *t)
{
    const struct raft_membership *m = raft_membership(n->raft);

    if (membership_is_voter(m, t->change.id)) {
        return done_when_committed(n, t, m->index, RAFT_VOTER);
    }
    return propose_simple_change(n, t, RAFT_CHANGE_PROMOTE);
}

static bool advance_demote(struct node *n, struct change_task *t)
{
    const struct raft_membership *m = raft_membership(n->raft);
    const struct raft_member *member = membership_find(m, t->change.id);

    if (member && member->role == RAFT_LEARNER && !member->auto_promote) {
        return done_when_committed(n, t, m->index, RAFT_LEARNER);
    }
    return propose_simple_change(n, t, RAFT_CHANGE_DEMOTE);
}

static bool advance_remove(struct node *n, struct change_task *t)
{
    const struct raft_membership *m = raft_membership(n->raft);
    const struct raft_tombstone *gone = membership_find_tombstone(m, t->change.id, NULL);

    if (!membership_find(m, t->change.id) && gone) {
        return done_when_committed(n, t, gone->removal_index, (enum raft_role)0);
    }
    return propose_simple_change(n, t, RAFT_CHANGE_REMOVE);
}

static bool advance_set_address(struct node *n, struct change_task *t)
{
    const struct raft_membership *m = raft_membership(n->raft);
    const struct raft_member *member = membership_find(m, t->change.id);
    struct raft_change c = {.kind = RAFT_CHANGE_ADDRESS, .id = t->change.id};

    if (member && strcmp(member->address, t->change.address) == 0) {
        return done_when_committed(n, t, m->index, member->role);
    }
    const struct raft_member *other = address_owner(n, &t->change);
    /* if the address does not work for its owner, the two members swap addresses */
    if (other && address_works(n, other)) {
        return is_change_pending(n) ||
               task_refuse(n, t, -RD_EINVALID, "%s is reached at %s",
                           node_short_label(n, other->id).text, other->address);
    }
    memcpy(c.address, t->change.address, sizeof c.address);
    return propose_change(n, t, &c);
}

/* Builds the final answer to a handover from this node to `to`, which leads in `term`. */
static struct peer_change_reply handover_done_reply(const struct node *n, raft_id to,
                                                    raft_term term)
{
    return (struct peer_change_reply){
        .step = PEER_CHANGE_DONE, .from = n->config.raft.id, .to = to, .term = term};
}

static bool advance_transfer(struct node *n, struct change_task *t)
{
    struct peer_change_reply reply;
    char why[PEER_WHY_SIZE];
    const struct raft_view view = core_view(n);

    if (t->state == NODE_TASK_BEGUN) {
        return true; /* change_server_handed_over() ends it */
    }
    if (t->change.id == n->config.raft.id &&
        !transfer_waits_for_apps(view.transfer_phase)) { /* the target leads already, and stays */
        if (!t->change.no_pin) {
            applications_record_chosen(n, view.term);
        }
        reply = handover_done_reply(n, n->config.raft.id, view.term);
        return task_finish(n, t, &reply);
    }
    if (t->change.term != view.term) { /* the request arrived late */
        return task_refuse(n, t, -RD_ETRANSFER_FAILED, "%s leads again, in term %" PRIu64,
                           node_short_label(n, n->config.raft.id).text, view.term);
    }
    int code = begin_handover(n, t, t->change.id, why);
    if (may_be_premature(n, t, code)) {
        task_retry_soon(n, t);
        return true;
    }
    if (code) {
        return task_refuse(n, t, code, "%s", why);
    }
    t->state = NODE_TASK_BEGUN;
    reply = handover_done_reply(n, n->handover.current.target, 0);
    return t->change.no_wait ? task_finish(n, t, &reply) : task_report_handover(n, t);
}

typedef bool task_turn(struct node *n, struct change_task *t); /* false if the task is over */

static task_turn *const task_table[] = {
    [PEER_CHANGE_ADD] = advance_add,           [PEER_CHANGE_PROMOTE] = advance_promote,
    [PEER_CHANGE_DEMOTE] = advance_demote,     [PEER_CHANGE_REMOVE] = advance_remove,
    [PEER_CHANGE_TRANSFER] = advance_transfer, [PEER_CHANGE_ADDRESS] = advance_set_address,
    [PEER_CHANGE_INVITE] = advance_add,
};

/* ---- The end of a handover ---- */

static bool finish_transfer_task(struct node *n, struct change_task *t,
                                 const struct handover_end *end)
{
    struct peer_change_reply reply = handover_done_reply(n, end->new_leader, end->term);

    if (end->code) {
        return task_refuse(n, t, end->code, "%s", end->why);
    }
    if (t->change.id != 0 && t->change.id != end->new_leader) {
        return task_refuse(n, t, -RD_ETRANSFER_FAILED, "%s leads now, in term %" PRIu64,
                           node_short_label(n, end->new_leader).text, end->term);
    }
    reply.gap_ms = end->write_pause_ms;
    return task_finish(n, t, &reply);
}

void change_server_handed_over(struct node *n, const struct handover_end *end)
{
    for (uint32_t i = n->tasks.count; i > 0; i--) {
        struct change_task *t = &n->tasks.items[i - 1];
        if (t->change.kind == PEER_CHANGE_TRANSFER && t->state == NODE_TASK_BEGUN) {
            (void)finish_transfer_task(n, t, end);
        } else if (t->needs_handover && end->code && end->is_still_leader) {
            (void)task_refuse(n, t, end->code, "%s leads and did not hand over: %s",
                              node_short_label(n, t->change.id).text, end->why);
        } else if (t->needs_handover) { /* the new leader is asked for the change itself */
            (void)task_refuse(n, t, -RD_ENOT_LEADER, "%s does not lead any more",
                              node_short_label(n, n->config.raft.id).text);
        }
    }
}

/* ---- Requests and timeouts ---- */

static struct change_task *task_find(const struct node *n, raft_id origin,
                                     const struct peer_change *change)
{
    for (uint32_t i = 0; i < n->tasks.count; i++) {
        struct change_task *t = &n->tasks.items[i];
        if (t->origin == origin && t->change.seq == change->seq &&
            t->change.incarnation == change->incarnation && t->change.term == change->term) {
            return t;
        }
    }
    return NULL;
}

static struct change_task *task_add(struct node *n)
{
    n->tasks.items =
        mem_grow(n->tasks.items, n->tasks.count, &n->tasks.capacity, sizeof *n->tasks.items);
    return &n->tasks.items[n->tasks.count++];
}

static bool is_waiting_for_handover(const struct change_task *t)
{
    return t->needs_handover ||
           (t->change.kind == PEER_CHANGE_TRANSFER && t->state == NODE_TASK_BEGUN);
}

/* Returns true if another leader could make the task's result wrong. A step-down does not depend on
 * the membership, and most tasks only wait or are refused while a change is pending. Of two voters,
 * the other cannot be elected alone, so a dead one can still be removed by force. */
static bool needs_read_lease(const struct node *n, const struct change_task *t,
                             const struct raft_view *view)
{
    if (t->change.kind == PEER_CHANGE_TRANSFER) {
        return t->change.id != 0;
    }
    if (view->change_pending) {
        return t->change.address[0] != 0; /* an addition, an invitation or a new address */
    }
    return membership_voter_count(raft_membership(n->raft)) > 2;
}

/* Returns true if this node has a lease, or a majority has answered a message sent after the task
 * was requested. Until then the task waits: another leader may have changed the membership. */
static bool is_still_leader(const struct node *n, const struct change_task *t,
                            const struct raft_view *view)
{
    uint32_t lease = needs_read_lease(n, t, view) ? raft_read_lease_remaining(n->raft, n->now)
                                                  : raft_lease_remaining(n->raft, n->now);

    return lease > 0 || raft_quorum_contact_age(n->raft, n->now) <= n->now - t->asked_at;
}

/* Closes a task that is no longer requested. If it has not begun, it is kept idle for a while,
 * because a new task would need a new proof for is_still_leader(), which may be just as late. */
static void idle_or_close_task(struct node *n, struct change_task *t)
{
    t->retry_at = t->alive_until + TASK_KEEP_TIMEOUTS * task_resend_interval(n, t->origin);
    if (t->state != NODE_TASK_NEW || n->now >= t->retry_at) {
        task_close(n, t);
    }
}

static void advance_task(struct node *n, struct change_task *t, const struct raft_view *view)
{
    if (is_waiting_for_handover(t)) {
        /* the end of the handover ends the task, even if no client waits any more */
        t->retry_at = UINT64_MAX;
        if (view->transfer_phase == TRANSFER_STOP || n->handover.current.has_killed_program) {
            (void)task_report_handover(n, t);
        }
        return;
    }
    t->retry_at = t->alive_until;
    if (n->now >= t->alive_until) {
        idle_or_close_task(n, t);
    } else if (t->state == NODE_TASK_OVER) {
        return;
    } else if (view->state != RAFT_LEADER || view->term != t->leader_term) {
        (void)task_refuse(n, t, -RD_ENOT_LEADER, "%s does not lead",
                          node_short_label(n, n->config.raft.id).text);
    } else if (view->leader_has_committed && is_still_leader(n, t, view)) {
        /* Until this leader has committed an entry, changes of earlier leaders may or may not be
         * committed, so no answer would be certain. */
        (void)task_table[t->change.kind](n, t);
    }
}

/* Drops a finished task if the table is full. Returns true if there is space for another. */
static bool make_space_for_task(struct node *n)
{
    for (uint32_t i = 0; i < n->tasks.count && n->tasks.count == TASKS_MAX; i++) {
        if (n->tasks.items[i].state == NODE_TASK_OVER) {
            task_close(n, &n->tasks.items[i]);
        }
    }
    return n->tasks.count < TASKS_MAX;
}

static void on_repeated_request(struct node *n, struct change_task *t, mono_ms alive_until)
{
    if (t->state == NODE_TASK_OVER) {
        task_reply(n, t, &t->reply);
        return;
    }
    t->alive_until = alive_until;
    t->replied_at = 0; /* the last answer may be lost: send it again */
    t->reply.step = (enum peer_change_step)0;
}

/* Checks a new change request. Returns 0 if it can become a task, or the code of the refusal. */
static int check_request(struct node *n, raft_id from, const struct peer_change *change,
                         const struct raft_view *view, struct peer_change_reply *reply)
{
    bool elsewhere = change->kind != PEER_CHANGE_TRANSFER && change->term != view->term;

    if (!change_has_required_fields(change)) {
        (void)snprintf(reply->why, sizeof reply->why, "%s does not know this change",
                       node_short_label(n, n->config.raft.id).text);
        return -RD_EINVALID;
    }
    if (view->state != RAFT_LEADER || elsewhere) {
        return -RD_ENOT_LEADER;
    }
    /* The refusal is not final: an earlier request may have led to a change whose task is closed,
     * or the removal may be undone. A removed node ends its changes when it learns of that. */
    if (!membership_find(raft_membership(n->raft), from)) {
        return -RD_ENOT_READY;
    }
    return make_space_for_task(n) ? 0 : -RD_ENOT_READY;
}

void change_server_on_request(struct node *n, raft_id from, const struct peer_change *change)
{
    struct change_task *t = task_find(n, from, change);
    mono_ms alive_until = n->now + ALIVE_TIMEOUTS * task_resend_interval(n, from);
    struct peer_change_reply reply = {.step = PEER_CHANGE_REFUSED};

    if (t) {
        on_repeated_request(n, t, alive_until);
        return;
    }
    const struct raft_view view = core_view(n);
    struct change_task task = {.origin = from,
                               .change = *change,
                               .asked_at = n->now,
                               .alive_until = alive_until,
                               .trial_entry_index = RAFT_TRIAL_WANTED,
                               .leader_term = view.term};
    reply.code = check_request(n, from, change, &view, &reply);
    if (reply.code) {
        task_reply(n, &task, &reply);
    } else {
        *task_add(n) = task;
        /* A read that no client waits for, so that the proof need not wait for a heartbeat. */
        core_step(n, &(struct raft_event){.type = RAFT_EV_READ});
    }
}

void change_server_turn(struct node *n)
{
    const struct raft_view view = core_view(n);

    if (view.state == RAFT_LEADER) { /* also without a task, for automatic promotions */
        raft_set_in_maintenance(n->raft, node_maintenance_member(n, &(struct permit){0}));
    }
    /* from the end, because closing a task moves the last one */
    for (uint32_t i = n->tasks.count; i > 0; i--) {
        if (i <= n->tasks.count) {
            advance_task(n, &n->tasks.items[i - 1], &view);
        }
    }
}

mono_ms change_server_deadline(const struct node *n)
{
    mono_ms deadline = UINT64_MAX;

    for (uint32_t i = 0; i < n->tasks.count; i++) {
        deadline = mono_earlier(n->tasks.items[i].retry_at, deadline);
    }
    return deadline;
}
