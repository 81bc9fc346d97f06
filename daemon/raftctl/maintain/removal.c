/* `remove-server` and `replace-server` first drain the member that leaves. A failure of that
 * prevents the removal only if it would leave two copies of a service. */
#include "raftctl/maintain/removal.h"

#include <inttypes.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/minmax.h"
#include "base/units.h"
#include "client/answer.h"
#include "client/call.h"
#include "client/interruption.h"
#include "client/node_config.h"
#include "client/output.h"
#include "client/wait.h"
#include "raftctl/cluster/changes.h"
#include "raftctl/cluster/verdict.h"
#include "raftctl/maintain/commands.h"
#include "raftctl/maintain/rules/quorum.h"
#include "raftctl/setup/authority.h"

const char removal_details[] =
    "If the member is the leader, it hands over first. The last voter cannot be removed. "
    "The exit status is 6 if too few of the remaining voters would answer, or if a holder "
    "there cannot stop. A member in maintenance counts as down. A removed node "
    "cannot return with its old data: stop it.\n\n"
    "First the member is drained, so its locks move. If a lock cannot move or loses its last "
    "standby, the command warns and goes on. It waits up to 2m for holders to stop, and up to "
    "10s for jobs and next holders. --timeout replaces both times, and then applies again to "
    "the removal.";

enum { STOP_MS = 120000 }; /* without --timeout. systemd gives a unit 90 s to stop */

struct removal {
    struct look *look;
    struct drain *drain; /* these two are those of the look */
    struct cluster_view *cluster;
    json_t *told; /* what was said last about each lock */
    json_t *warnings;
    uint32_t passed; /* the obstacles of which it has warned */
};

static struct removal removal_of(struct look *l)
{
    return (struct removal){.look = l, .drain = &l->drain, .cluster = &l->view.cluster};
}

/* ---- Will the leader agree? ---- */

static bool ask_status(struct removal *r)
{
    return drain_status(r->drain, r->cluster, &r->look->error) == 0;
}

/* Fails only if raftd may answer later. A change must not then pass without its checks. */
static int find_member(struct removal *r, uint32_t id, const char *name, struct ctl_error *e)
{
    if (!ask_status(r) && ctl_may_pass(r->look->error.code)) {
        *e = r->look->error;
        return e->code;
    }
    const struct member_view *m =
        id ? cluster_view_find(r->cluster, id) : cluster_view_named(r->cluster, name);
    r->drain->member = m ? m->id : 0;
    return 0;
}

static struct quorum quorum_after(const struct removal *r, uint64_t index)
{
    return quorum_in(r->cluster, (struct quorum_case){.removed = r->drain->member, .index = index});
}

/* Even with --force, a leader needs a successor. */
static bool looks_acceptable(const struct removal *r)
{
    const struct drain *d = r->drain;

    return quorum_after(r, 0).able && !obstacle_first(quorum_obstacles(r->cluster, d->member),
                                                      d->step, d->inv->set[OPT_FORCE]);
}

/* A voter that has just failed still looks able. So, as in the leader's trial, a majority of the
 * remaining voters has to store an entry: that of the lease. A link that has just gone down is not
 * shown yet either, so the trial also waits for that verdict, but only until its deadline. */
static bool passes_trial(struct removal *r)
{
    struct drain *d = r->drain;
    const mono_ms deadline = ctl_deadline(command_timeout(d->ctl, d->inv));
    int code;

    do {
        code = drain_keep_lease(d, &(struct ctl_error){0});
    } while (ctl_may_pass(code) && wait_again(deadline, DRAIN_LOOK_MS));
    if (code || !ask_status(r)) {
        return false;
    }
    const uint64_t index = quorum_in(r->cluster, (struct quorum_case){0}).last;
    while (looks_acceptable(r)) {
        const bool has_stored = quorum_after(r, index).writes;

        if (d->inv->set[OPT_FORCE] || (has_stored && r->cluster->is_settled)) {
            return true;
        }
        if (!wait_again(deadline, DRAIN_LOOK_MS)) {
            return has_stored;
        }
        if (has_stored) {
            (void)drain_keep_lease(d, &(struct ctl_error){0});
        }
        (void)ask_status(r);
    }
    return false;
}

static void undrain(struct drain *d)
{
    if (d->lease) { /* if this fails, the lease expires */
        (void)drain_order(d, (struct admin_request){.command = "remove-lease", .lease = d->lease},
                          &(struct ctl_error){0});
    }
}

/* A leader hands over before its successor makes the trial. After this one, the leader knows of a
 * voter that has just failed, and refuses by itself. */
static void spare_leader(struct removal *r)
{
    struct drain *d = r->drain;

    if (d->member && d->member == r->cluster->leader && d->inv->command->call != removal_replace &&
        !d->inv->set[OPT_FORCE] && !d->lease && looks_acceptable(r)) {
        (void)passes_trial(r);
        undrain(d);
        d->lease = d->renew_at = 0;
    }
}

/* ---- What the user is told ---- */

/* Takes the text. */
static void warn(struct removal *r, json_t *text)
{
    if (!r->drain->inv->set[OPT_DRY_RUN]) {
        ctl_warn(r->drain->inv->command->name, "%s", json_string_value(text));
    }
    (void)json_array_append_new(r->warnings, text);
}

static bool is_awaited(const struct drain_row *row)
{
    return row->is_shown && drain_meanings[row->state].outlook == MAINTENANCE_MOVING;
}

static bool is_trouble(const struct drain_row *row)
{
    return drain_meanings[row->state].status && !is_awaited(row);
}

static void tell(struct removal *r, const struct drain_row *row)
{
    if (!row->is_shown ||
        answer_is(json_object_get(r->told, row->label), "message", row->message)) {
        return;
    }
    (void)json_object_set_new(r->told, row->label, drain_row_json(row));
    if (is_trouble(row)) {
        warn(r, json_sprintf("%s: %s", row->label, row->message));
    } else if (row->state != DEPARTURE_LEFT) {
        ctl_note(r->drain->ctl, "%s: %s%s", row->label, row->message,
                 is_awaited(row) ? " ..." : "");
    }
}

/* Returns how long the rows may be awaited. 0: none is under way. */
static uint64_t tell_all(struct removal *r)
{
    const struct drain *d = r->drain;
    uint64_t limit_ms = 0;

    DRAIN_FOREACH (row, d) {
        const bool is_slow = row->state == DEPARTURE_STOPPING && !d->inv->set[OPT_TIMEOUT];

        tell(r, row);
        if (is_awaited(row)) {
            limit_ms = max_u64(limit_ms, is_slow ? STOP_MS : command_timeout(d->ctl, d->inv));
        }
    }
    return limit_ms;
}

/* The holder and the standbys that the lock would have left. One that is unavailable would be a
 * standby again if its member recovered. UINT64_MAX: the lock loses none. */
static uint64_t copies_without(const struct listed_lock *lock, uint32_t member)
{
    const struct listed_host *host = listed_unready_on(lock, member);
    const uint64_t leaving = (lock->holder == member) + (uint64_t)listed_standbys_on(lock, member);

    return leaving || (host && host->fault == LISTED_UNAVAILABLE) ? 1 + lock->standbys - leaving
                                                                  : UINT64_MAX;
}

static void warn_of_last_standbys(struct removal *r)
{
    const struct locks_view *list = &r->drain->list;

    for (uint32_t i = 0; i < list->count; i++) {
        if (copies_without(&list->locks[i], r->drain->member) == 1) {
            warn(r, json_sprintf("%s: loses its last standby. Start raftctl lock on another host",
                                 list->locks[i].label));
        }
    }
}

static void warn_of_links(struct removal *r)
{
    const struct quorum next = quorum_after(r, 0);

    if (next.writes && next.tolerates < next.with_all_links) {
        warn(r, json_sprintf(
                    "a link between the other voters is missing, so they will tolerate %" PRIu32
                    " failures, and not %" PRIu32 ". raftctl health names the link",
                    next.tolerates, next.with_all_links));
    }
}

static void warn_of_authority(struct removal *r)
{
    const struct invocation *inv = r->drain->inv;
    struct config *config = mem_zalloc(sizeof *config);
    struct buf ignored = BUF_INIT;
    char key[PATH_MAX];

    node_config_ca_key(inv, key);
    if (access(key, F_OK) == 0 &&
        config_load(node_config_path(inv), NULL, 0, config, &ignored, NULL) == 0 &&
        config->node_id == r->drain->member && config->node_id == r->cluster->self &&
        authority_has_key(config->tls_ca, config->tls_cert, key)) {
        warn(r, json_sprintf("this host has the authority's key, which invite needs. Copy %s to "
                             "another member, and then delete it here",
                             key));
    }
    buf_done(&ignored);
    mem_free(config);
}

static void warn_of_unfinished(struct removal *r)
{
    DRAIN_FOREACH (row, r->drain) {
        if (is_awaited(row)) {
            warn(r, json_sprintf("%s: %s. The removal waits no longer", row->label, row->message));
        }
    }
}

/* ---- Refusals. The leader makes all others ---- */

static bool is_silent(const struct removal *r)
{
    const struct member_view *m = cluster_view_find(r->cluster, r->drain->member);

    return m && m->is_silent;
}

/* Takes the text. */
static int react(struct removal *r, enum obstacle obstacle, struct buf *text, const char *advice,
                 struct ctl_error *e)
{
    const struct drain *d = r->drain;
    int code = 0;

    if (obstacle_reaction(obstacle, d->step, d->inv->set[OPT_FORCE]) == REACTION_REFUSE) {
        code = ctl_fail(e, -RD_EWOULD_LOSE_QUORUM, "%s. %s, or use %s--force", buf_str(text),
                        advice, command_takes(d->inv->command, OPT_FORCE) ? "" : "remove-server ");
        e->is_routine = obstacle == OBSTACLE_STUCK;
    } else if (!obstacle_is_in(r->passed, obstacle)) {
        warn(r, json_sprintf("going on because of --force: %s", buf_str(text)));
        r->passed |= obstacle_if(true, obstacle);
    }
    buf_done(text);
    return code;
}

static bool needs_absent(const struct removal *r)
{
    return obstacle_is_in(quorum_obstacles(r->cluster, r->drain->member), OBSTACLE_NEEDS_ABSENT);
}

/* A leader before 0.6.0 does not know this rule. The maintenance may just have ended. */
static int check_maintenance(struct removal *r, struct ctl_error *e)
{
    struct buf text = BUF_INIT;

    if (needs_absent(r) && !r->drain->inv->set[OPT_FORCE]) {
        if (drain_catch_up(r->drain, e)) {
            return e->code;
        }
        (void)ask_status(r);
    }
    if (!needs_absent(r)) {
        return 0;
    }
    look_put_obstacle(r->look, OBSTACLE_NEEDS_ABSENT, &text);
    return react(r, OBSTACLE_NEEDS_ABSENT, &text, "Wait for the end of that maintenance", e);
}

/* The end of a lease kills a program, but it does not free a mount that is in use. The lease of a
 * silent member ends anyway. */
static int check_stopped(struct removal *r, struct ctl_error *e)
{
    const struct drain *d = r->drain;
    struct buf text = BUF_INIT;

    DRAIN_FOREACH (row, d) {
        const struct listed_lock *lock = locks_view_find(&d->list, row->label);
        const bool is_late = d->is_set && lock->holder == d->member && lock->has_units;

        if ((row->state == DEPARTURE_STUCK || is_late) && !is_silent(r)) {
            buf_printf(&text, "%s: %s. After the removal, a second copy would start beside it",
                       row->label, row->message);
            return react(r, OBSTACLE_STUCK, &text,
                         "Repeat this command when that holder has stopped", e);
        }
    }
    return 0;
}

/* The leader may accept a removal although raftctl has moved nothing. Units could then get stuck
 * when it is too late. `cause` is the code of the refusal. */
static int check_unmoved(struct removal *r, int cause, struct ctl_error *e)
{
    struct drain *d = r->drain;
    struct buf text = BUF_INIT;

    if (is_silent(r) || r->cluster->voters == 1 || drain_list(d, &(struct ctl_error){0})) {
        return 0;
    }
    for (uint32_t i = 0; i < d->list.count; i++) {
        const struct listed_lock *lock = &d->list.locks[i];

        if (lock->holder == d->member && lock->has_units) {
            buf_printf(&text,
                       "the other voters have not shown that they can write without that member (");
            (void)verdict_of(r->cluster->status, &text);
            buf_printf(&text,
                       "). So %s has not moved, and a second copy could start beside its units",
                       lock->label);
            e->code = react(r, OBSTACLE_STUCK, &text, "See raftctl status", e) ? cause : 0;
            return e->code;
        }
    }
    return 0;
}

/* ---- The locks ---- */

static const char *why_unasked(const struct removal *r)
{
    if (is_silent(r)) {
        return "its member does not answer. The lock is free when its lease expires";
    }
    return r->cluster->status && !r->cluster->can_drain_others
               ? "raftd is older than raftctl. The lock is free when its lease expires"
               : NULL;
}

static void await_moves(struct removal *r)
{
    struct drain *d = r->drain;
    const mono_ms began = mono_now_ms();

    d->is_set = true;
    interruption_catch(true);
    while (!interruption_signal()) {
        const int code = drain_look(d, &(struct ctl_error){0});
        const uint64_t limit_ms = code == 0            ? tell_all(r)
                                  : ctl_may_pass(code) ? command_timeout(d->ctl, d->inv)
                                                       : 0;

        if (!wait_again(began + limit_ms, DRAIN_LOOK_MS)) {
            break;
        }
        (void)ask_status(r);
        d->why_unasked = why_unasked(r);
        if (!d->why_unasked) {
            (void)drain_keep_lease(d, &(struct ctl_error){0});
        }
    }
    interruption_catch(false);
    if (interruption_signal()) {
        undrain(d);
        warn(r, json_sprintf("interrupted: node %" PRIu32 " stays a member, and takes locks again",
                             d->member));
        (void)raise(interruption_signal());
    }
}

/* An election must not make it seem as if the member had none. */
static int find_locks(struct removal *r)
{
    struct drain *d = r->drain;
    const mono_ms deadline = ctl_deadline(command_timeout(d->ctl, d->inv));
    struct ctl_error e = {0};
    int code;

    d->why_unasked = why_unasked(r);
    do {
        code = drain_look(d, &e);
    } while (ctl_may_pass(code) && wait_again(deadline, DRAIN_LOOK_MS));
    if (code) {
        warn(r, json_sprintf("cannot move the locks of node %" PRIu32 " first: %s", d->member,
                             e.message));
    }
    return code;
}

static int move_locks(struct removal *r, struct ctl_error *e)
{
    struct drain *d = r->drain;

    if (!looks_acceptable(r)) {
        return check_unmoved(r, -RD_EWOULD_LOSE_QUORUM, e);
    }
    warn_of_links(r);
    const int code = find_locks(r);
    if (code || !d->count) {
        return code ? check_unmoved(r, code, e) : 0;
    }
    if (check_stopped(r, e)) {
        return e->code;
    }
    if (!d->why_unasked && !passes_trial(r)) {
        return check_unmoved(r, -RD_EWOULD_LOSE_QUORUM, e);
    }
    (void)tell_all(r);
    warn_of_last_standbys(r);
    if (d->why_unasked) {
        return 0;
    }
    ctl_note(d->ctl, "taking the locks from node %" PRIu32 " ...", d->member);
    await_moves(r);
    if (check_stopped(r, e)) {
        return e->code;
    }
    warn_of_unfinished(r);
    return 0;
}

/* Another maintenance may begin while the locks move. */
static int clear_member(struct removal *r, struct ctl_error *e)
{
    int code = check_maintenance(r, e);

    code = code || !r->drain->member ? code : move_locks(r, e);
    return code ? code : check_maintenance(r, e);
}

/* Contestants still wait if their member was dead, or if it does not know the mark and has let them
 * enter again. A removed node can only read its own list. */
static void clear_lines(struct removal *r)
{
    struct drain *d = r->drain;

    d->is_set = r->cluster->can_drain_others && r->cluster->self != d->member;
    d->why_unasked = "its member is removed. The lock is free when its lease expires";
    drain_forget(d);
    (void)drain_look(d, &(struct ctl_error){0});
    DRAIN_FOREACH (row, d) {
        if (is_trouble(row) && !json_object_get(r->told, row->label)) {
            tell(r, row);
        }
    }
}

/* ---- The commands ---- */

/* A service that would stop is worth a longer wait than one that would lose its last standby. */
static uint64_t patience_ms(const struct drain *d)
{
    uint64_t fewest = UINT64_MAX;

    for (uint32_t i = 0; i < d->list.count; i++) {
        fewest = min_u64(fewest, copies_without(&d->list.locks[i], d->member));
    }
    return fewest == 0 ? command_timeout(d->ctl, d->inv) : fewest == 1 ? DRAIN_NOTICE_MS : 0;
}

/* The contestants of a new member enter their queues a moment after it has joined. */
static void await_standbys(struct drain *d)
{
    const mono_ms began = mono_now_ms();

    if (patience_ms(d)) {
        ctl_note(d->ctl, "waiting for standbys on the new member ...");
    }
    while (wait_again(began + patience_ms(d), DRAIN_LOOK_MS)) {
        (void)drain_list(d, &(struct ctl_error){0});
    }
}

static bool has_holders(const struct locks_view *list)
{
    return list->count && list->locks[list->count - 1].fence;
}

/* The member is removed only when its successor votes, and that may fail or take long. So this is
 * awaited before the locks move. raftd then finds the first half done. */
static int add_successor(struct removal *r, const struct admin_request *req, struct ctl_error *e)
{
    struct drain *d = r->drain;
    struct admin_request add = {.command = "add-server", .member_id = req->member_id};

    if (drain_list(d, &(struct ctl_error){0}) || !has_holders(&d->list)) {
        return 0;
    }
    memcpy(add.address, req->address, sizeof add.address);
    const int code = drain_order(d, add, e);
    if (code) {
        return code == -RD_ETOO_LARGE ? 0 : code; /* replace-server has better advice for that */
    }
    await_standbys(d);
    return drain_status(d, r->cluster, e) ? e->code : clear_member(r, e);
}

/* Without an id, one wrong digit in the address would cost the cluster a voter. */
static int check_newcomer(const struct removal *r, const struct admin_request *req,
                          struct ctl_error *e)
{
    const struct member_view *found = cluster_view_find(r->cluster, req->member_id);

    if (r->drain->member == req->member_id) {
        return ctl_fail(e, -RD_EINVALID,
                        "the node at %s has the id of the old member, %" PRIu32
                        ": check the address, or give the new node another id in its raftd.conf",
                        req->address, req->member_id);
    }
    if (r->drain->member && found && found->is_voter) {
        return ctl_fail(e, -RD_EALREADY_MEMBER,
                        "the node at %s has the id of a voter, %" PRIu32
                        " (%s): check the address. If an earlier try has added it, finish with "
                        "raftctl remove-server %" PRIu32,
                        req->address, req->member_id, found->name ? found->name : "-",
                        r->drain->member);
    }
    return 0;
}

static int prepare(struct removal *r, struct admin_request *req, bool replaces, struct ctl_error *e)
{
    if (find_member(r, replaces ? req->replaces : req->member_id, req->text, e)) {
        return e->code;
    }
    warn_of_authority(r);
    if (!replaces) {
        return clear_member(r, e);
    }
    if (!req->member_id && (changes_identify(r->drain->ctl, req, e) || check_newcomer(r, req, e))) {
        return e->code;
    }
    return r->drain->member && r->drain->member != req->member_id ? add_successor(r, req, e) : 0;
}

static void name_silent_voters(struct removal *r, struct ctl_error *e)
{
    const struct cluster_view *v = r->cluster;
    struct buf names = BUF_INIT;

    (void)ask_status(r);
    for (const struct member_view *m = v->members; m < v->members + v->count; m++) {
        if (m->is_voter && m->is_silent && m->id != r->drain->member) {
            buf_put_str(&names, names.size ? ", " : "");
            cluster_view_put_member(v, m->id, &names);
        }
    }
    if (names.size) {
        (void)ctl_fail(
            e, e->code,
            "%s. %s %s not answer. It is safer to first start, replace or remove each such voter",
            e->message, buf_str(&names), strchr(buf_str(&names), ',') ? "do" : "does");
    }
    buf_done(&names);
}

/* The caller owns the answer. NULL: see the error. */
static json_t *ask_leader(struct removal *r, struct admin_request *req, struct ctl_error *e)
{
    spare_leader(r);
    json_t *done = command_ask_json(r->drain->ctl, r->drain->inv->command, req, e);

    if (!done && e->code == -RD_EWOULD_LOSE_QUORUM) {
        name_silent_voters(r, e);
    }
    return done;
}

static int take_out(struct ctl *ctl, const struct invocation *inv, bool replaces,
                    struct buf *answer, struct ctl_error *e)
{
    struct look l = {.drain = {.ctl = ctl, .inv = inv, .step = PLANNED_REMOVE}};
    struct removal r = removal_of(&l);
    struct admin_request req = {.timeout_ms = command_timeout(ctl, inv)};
    struct drain *d = r.drain;
    int code = inv->command->fill(inv, &req, e);

    r.told = json_object();
    r.warnings = json_array();
    code = code ? code : prepare(&r, &req, replaces, e);
    json_t *done = code ? NULL : ask_leader(&r, &req, e);
    code = done ? 0 : e->code;
    if (replaces && code == -RD_ENOT_CAUGHT_UP) {
        (void)ctl_fail(e, code, "%s. The old member stays until you repeat this command",
                       e->message);
    }
    advise_of_warnings(ctl, inv, done);
    (void)json_array_extend(r.warnings, json_object_get(done, "warnings"));
    if (done && d->member) {
        clear_lines(&r);
    }
    undrain(d);
    if (json_array_size(r.warnings)) {
        (void)json_object_set(done, "warnings", r.warnings);
    }
    if (json_object_size(r.told)) {
        (void)json_object_set(done, "locks", r.told);
    }
    ctl_put_new_json(done, answer);
    json_decref(r.told);
    json_decref(r.warnings);
    look_done(&l);
    return code;
}

int removal_remove(struct ctl *ctl, const struct invocation *inv, struct buf *answer,
                   struct ctl_error *e)
{
    return take_out(ctl, inv, false, answer, e);
}

int removal_replace(struct ctl *ctl, const struct invocation *inv, struct buf *answer,
                    struct ctl_error *e)
{
    return take_out(ctl, inv, true, answer, e);
}

int removal_demote(struct ctl *ctl, const struct invocation *inv, struct buf *answer,
                   struct ctl_error *e)
{
    struct look l = {.drain = {.ctl = ctl, .inv = inv, .step = PLANNED_DEMOTE}};
    struct removal r = removal_of(&l);
    struct admin_request req = {.timeout_ms = command_timeout(ctl, inv)};
    int code = inv->command->fill(inv, &req, e);

    code = code ? code : find_member(&r, req.member_id, req.text, e);
    code = code ? code : check_maintenance(&r, e);
    json_t *done = code ? NULL : ask_leader(&r, &req, e);
    code = done ? 0 : e->code;
    ctl_put_new_json(done, answer);
    look_done(&l);
    return code;
}

/* ---- --dry-run ---- */

/* The successor of replace-server counts as a sound voter. */
static uint32_t preview_quorum(struct cluster_view v, uint32_t member, bool replaces)
{
    if (replaces && v.count < CLUSTER_VIEW_MEMBERS_MAX) {
        v.members[v.count++] =
            (struct member_view){.id = UINT32_MAX, .is_voter = true, .can_write = true};
    }
    return quorum_obstacles(&v, member);
}

static const struct member_view *member_at(const struct cluster_view *v, const char *address)
{
    for (const struct member_view *m = v->members; m < v->members + v->count; m++) {
        if (m->address && units_same_address(m->address, address)) {
            return m;
        }
    }
    return NULL;
}

/* What the members alone say about the new node, which a dry run does not ask. */
static int preview_newcomer(const struct removal *r, struct admin_request *req, struct ctl_error *e)
{
    const struct member_view *owner = member_at(r->cluster, req->address),
                             *namesake = cluster_view_find(r->cluster, req->member_id);

    if (!req->member_id && owner && !owner->is_silent) {
        req->member_id = owner->id;
        return check_newcomer(r, req, e);
    }
    if (req->member_id == r->drain->member) {
        return ctl_fail(e, -RD_EINVALID,
                        "node %" PRIu32 " cannot replace itself: give the new node another id",
                        req->member_id);
    }
    if (namesake && namesake != owner) {
        return ctl_fail(e, -RD_EALREADY_MEMBER,
                        "node %" PRIu32 " is a member already, at another address: use another id",
                        req->member_id);
    }
    if (owner && owner != namesake) {
        return ctl_fail(e, -RD_EINVALID,
                        "node %" PRIu32
                        " has the address %s: check the address, or remove that member first",
                        owner->id, req->address);
    }
    return 0;
}

int removal_preview(struct look *l, uint32_t *obstacles, json_t *warnings, struct ctl_error *e)
{
    struct removal r = removal_of(l);
    struct drain *d = r.drain;
    struct admin_request req = {.id = 0};
    const bool replaces = d->inv->command->call == removal_replace;

    if (d->inv->command->fill(d->inv, &req, e) || drain_catch_up(d, e) ||
        find_member(&r, replaces ? req.replaces : req.member_id, req.text, e)) {
        return e->code;
    }
    if (!d->member) {
        return ctl_fail(e, -RD_ENOT_FOUND,
                        "'%s' is not the id or the name of one member: see raftctl members",
                        d->inv->args[0]);
    }
    if (replaces && preview_newcomer(&r, &req, e)) {
        return e->code;
    }
    if (!replaces && !quorum_after(&r, 0).able) {
        return ctl_fail(
            e, r.cluster->voters == 1 ? -RD_ELAST_VOTER : -RD_EWOULD_LOSE_QUORUM,
            "no other voter could lead, so not even --force would help: add a voter first");
    }
    d->why_unasked = why_unasked(&r);
    if (d->step == PLANNED_REMOVE && drain_look(d, e)) {
        return e->code;
    }
    r.warnings = warnings;
    if (d->step == PLANNED_REMOVE && !replaces) {
        warn_of_links(&r);
    }
    if (d->step == PLANNED_REMOVE) {
        warn_of_authority(&r);
    }
    warn_of_last_standbys(&r);
    *obstacles = preview_quorum(*r.cluster, d->member, replaces) |
                 (d->obstacles & ~obstacle_if(is_silent(&r), OBSTACLE_STUCK));
    return 0;
}
