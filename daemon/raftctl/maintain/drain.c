#include "raftctl/maintain/drain.h"

#include <poll.h>

#include "base/minmax.h"
#include "client/answer.h"
#include "client/call.h"
#include "client/output.h"
#include "raftctl/cluster/holders.h"
#include "raftctl/cluster/quorum.h"
#include "raftctl/cluster/verdict.h"
#include "raftctl/commands.h"
#include "raftctl/keys/leases.h"
#include "raftctl/maintain/permit.h"
#include "raftctl/top/top.h"

enum { STUCK = 1, UNDER_WAY = 5 }; /* exit statuses */
enum { LEASE_MS = 10000 }; /* an interrupted removal leaves its member drained for this long */
enum row_state { MOVED, LEFT, LOST, FAILS, HELD, LEAVING, WAITING, STOPPING, STARTING, JOB };

static const struct {
    const char *name, *text;
    int status;
    enum maintenance_locks outlook;
} states[] = {
    [MOVED] = {"moved", "moved to ", 0, MAINTENANCE_CLEAR},
    [LEFT] = {"left", "has left this member", 0, MAINTENANCE_CLEAR},
    [LOST] = {"lost", "is free, although it had a standby: see raftctl history --lock", STUCK,
              MAINTENANCE_LOST},
    [FAILS] = {"lost", "has failed on each standby, and starts again on ", STUCK, MAINTENANCE_LOST},
    [HELD] = {"held", "cannot move: ", STUCK, MAINTENANCE_BLOCKED},
    [LEAVING] = {"waiting", "its contestant has not left the queue yet", STUCK, MAINTENANCE_MOVING},
    [WAITING] = {"waiting",
                 "a contestant still waits here. Stop it if it is no raftctl lock of this version",
                 STUCK, MAINTENANCE_BLOCKED},
    [STOPPING] = {"stopping", "its holder is stopping", UNDER_WAY, MAINTENANCE_MOVING},
    [STARTING] = {"starting", "its next holder is starting on ", UNDER_WAY, MAINTENANCE_MOVING},
    [JOB] = {"job", "its job still runs, and ", UNDER_WAY, MAINTENANCE_MOVING},
};

struct drain drain_begin(struct ctl *ctl, const struct invocation *inv)
{
    return (struct drain){.ctl = ctl, .inv = inv, .seen = json_object(), .rows = json_object()};
}

void drain_done(struct drain *d)
{
    json_decref(d->seen);
    json_decref(d->rows);
    json_decref(d->list);
}

json_t *drain_ask(struct drain *d, struct admin_request req, struct ctl_error *e)
{
    req.timeout_ms = command_timeout(d->ctl, d->inv);
    json_t *answer = command_ask_json(d->ctl, d->inv->command, &req, e);

    admin_request_done(&req);
    return answer;
}

int drain_order(struct drain *d, struct admin_request req, struct ctl_error *e)
{
    json_t *answer = drain_ask(d, req, e);
    const int code = answer ? 0 : e->code;

    json_decref(answer);
    return code;
}

int drain_keep_lease(struct drain *d, struct ctl_error *e)
{
    const struct admin_request renew = {.command = "renew-lease", .lease = d->lease};
    const struct admin_request add = {.command = "add-lease", .ttl_ms = LEASE_MS, .yields = true};
    const mono_ms now = mono_now_ms();

    if (now < d->renew_at) {
        return 0;
    }
    int code = d->lease ? drain_order(d, renew, e) : -RD_ENO_LEASE;
    if (code == -RD_ENO_LEASE) {
        json_t *added = drain_ask(d, add, e);

        code = added ? lease_id_read(answer_or_dash(added, "lease"), &d->lease, e) : e->code;
        json_decref(added);
    }
    d->renew_at = code ? 0 : now + LEASE_MS / 4;
    return code;
}

static int drain_lock(struct drain *d, const json_t *lock, const struct buf *name, bool force,
                      struct ctl_error *e)
{
    const bool marks = d->is_removal && d->is_set && !d->obstacle;

    if (marks && drain_keep_lease(d, e)) {
        return e->code;
    }
    return drain_order(d,
                       (struct admin_request){.command = "drain-lock",
                                              .key = blob_copy(name->data, name->size),
                                              .fence_set = true,
                                              .fence = answer_number(lock, "fence", 0),
                                              .force = force,
                                              .replaces = d->is_removal ? (uint32_t)d->member : 0,
                                              .lease = marks ? d->lease : 0},
                       e);
}

/* Before the member is drained, only the locks that prevent it count. */
static void report(struct drain *d, const char *name, enum row_state state, const char *detail)
{
    json_t *row = json_object_get(d->seen, name);
    json_t *message = json_sprintf("%s%s", states[state].text, detail);

    if (d->is_set && !d->is_removal && states[state].status &&
        !json_equal(message, json_object_get(row, "message"))) {
        ctl_note(d->ctl, "%s: %s ...", name, json_string_value(message));
    }
    if (d->is_set || state == HELD) {
        (void)json_object_set_new(row, "state", json_string(states[state].name));
        (void)json_object_set(row, "message", message);
        (void)json_object_set(d->rows, name, row);
        d->status = states[state].status > d->status ? states[state].status : d->status;
        d->outlook = states[state].outlook > d->outlook ? states[state].outlook : d->outlook;
    }
    json_decref(message);
}

/* A holder that has left by itself meanwhile counts as stopping. The next look finds its
 * successor. */
static enum row_state move(struct drain *d, const json_t *lock, struct buf *name, json_t *row,
                           struct ctl_error *e)
{
    int code = drain_lock(d, lock, name, false, e);

    if (!answer_says(row, "had_standby")) {
        (void)json_object_set(row, "had_standby", json_boolean(code == 0));
    }
    if (code == -RD_ENO_TARGET && d->is_set && (d->is_removal || d->inv->set[OPT_FORCE])) {
        code = drain_lock(d, lock, name, true, e);
    }
    if (d->is_removal && d->is_set && ctl_may_pass(code)) {
        return LEAVING;
    }
    const bool has_left =
        code == -RD_ENOT_FOUND || code == -RD_ESTALE_FENCE || code == -RD_ETRANSFER;
    if (code == -RD_ECONFLICT) {
        return JOB;
    }
    return code == 0 || has_left ? STOPPING : HELD;
}

static enum row_state of_holder(struct drain *d, const json_t *lock, struct buf *name, json_t *row,
                                struct ctl_error *e)
{
    if (d->obstacle) {
        (void)ctl_fail(e, -RD_ECONFLICT, "%s", d->obstacle);
        return HELD;
    }
    const bool is_asked = json_object_get(row, "had_standby") && json_object_get(lock, "stopping");
    const enum row_state state = is_asked ? STOPPING : move(d, lock, name, row, e);
    if (json_object_get(lock, "stuck")) {
        (void)ctl_fail(e, -RD_ECONFLICT, "its holder is stuck: %s", answer_or_dash(lock, "why"));
        return HELD;
    }
    return state;
}

/* A removal does not wait until a contestant leaves. It passes the contestant, and only once,
 * because a member of 0.4.0 lets it enter again. */
static enum row_state of_waiting(struct drain *d, const json_t *lock, struct buf *name, json_t *row,
                                 struct ctl_error *e)
{
    if (!d->is_removal) {
        return mono_now_ms() < d->noticed_at ? LEAVING : WAITING;
    }
    if (answer_says(row, "was_passed") || (d->obstacle && !d->is_set)) {
        return LEFT;
    }
    const int code = drain_lock(d, lock, name, false, e);
    (void)json_object_set(row, "was_passed", json_boolean(code == 0 && d->is_set));
    return code == 0 ? LEFT : code == -RD_ENO_TARGET ? HELD : LEAVING;
}

bool drain_waits_in(const struct drain *d, const json_t *lock)
{
    ANSWER_FOREACH (member, json_object_get(lock, "waiting_members")) {
        if ((uint64_t)json_integer_value(member) == d->member) {
            return true;
        }
    }
    return false;
}

/* Standbys that fail slowly take turns, so the lock is never free. It comes to one of them again. */
static enum row_state of_successor(const json_t *lock, json_t *row, const char *place)
{
    if (!json_object_get(lock, "starting")) {
        (void)json_object_del(row, "fences");
        return MOVED;
    }
    if (!json_object_get(row, "fences")) {
        (void)json_object_set_new(row, "fences", json_object());
    }
    json_t *fence = json_object_get(lock, "fence"), *fences = json_object_get(row, "fences");
    if (!json_object_get(fences, place)) {
        (void)json_object_set(fences, place, fence);
    }
    return json_equal(json_object_get(fences, place), fence) ? STARTING : FAILS;
}

static void examine(struct drain *d, json_t *lock)
{
    const bool holds = answer_number(lock, "member", 0) == d->member,
               waits = drain_waits_in(d, lock);
    struct buf name = BUF_INIT, shown = BUF_INIT, place = BUF_INIT;
    struct ctl_error e = {0};

    if (json_object_get(lock, "name_base64")) {
        (void)json_object_del(lock, "name"); /* it is not exact */
    }
    (void)answer_bytes(lock, "name", &name);
    terminal_escaped(&shown, name.data, name.size);
    buf_put_str(&place, holder_put_member(lock, &place) ? "" : "another client");
    const char *key = buf_str(&shown);
    if ((holds || waits) && !json_object_get(d->seen, key)) {
        (void)json_object_set_new(d->seen, key, json_object());
    }
    json_t *row = json_object_get(d->seen, key);
    const bool was_held = json_object_get(row, "had_standby");
    const enum row_state state = holds   ? of_holder(d, lock, &name, row, &e)
                                 : waits ? of_waiting(d, lock, &name, row, &e)
                                         : LEFT;
    if (state == JOB) {
        report(d, key, state, d->is_removal ? "the removal will stop it" : "is not stopped");
    } else if (state != LEFT) {
        report(d, key, state, state == HELD ? e.message : "");
    } else if (was_held) {
        report(d, key, of_successor(lock, row, buf_str(&place)), buf_str(&place));
    }
    buf_done(&name);
    buf_done(&shown);
    buf_done(&place);
}

/* A lock that `pause --stop` keeps free is not lost. */
static void examine_free(struct drain *d, const json_t *lock)
{
    struct buf name = BUF_INIT;

    if (json_object_get(lock, "paused") && answer_escaped(lock, "name", &name) &&
        json_object_get(d->seen, buf_str(&name))) {
        report(d, buf_str(&name), LEFT, "");
    }
    buf_done(&name);
}

int drain_list(struct drain *d, struct ctl_error *e)
{
    struct buf text = BUF_INIT;
    const int code = locks_list(d->ctl, d->inv, &text, e);

    json_decref(d->list);
    d->list = answer_parse(&text);
    buf_done(&text);
    return code;
}

/* The read before the list makes sure that this member's state is not outdated. It needs a quorum,
 * which the forced removal of a dead member does not. */
int drain_look(struct drain *d, struct ctl_error *e)
{
    const struct admin_request read = {.command = "list", .limit = 1, .keys_only = true};
    int code = d->obstacle ? 0 : drain_order(d, read, e);
    const char *name;
    json_t *row;

    code = code ? code : drain_list(d, e);
    d->status = 0;
    d->outlook = MAINTENANCE_CLEAR;
    (void)json_object_clear(d->rows);
    ANSWER_FOREACH (lock, code ? NULL : json_object_get(d->list, "locks")) {
        examine(d, lock);
    }
    ANSWER_FOREACH (lock, code ? NULL : json_object_get(d->list, "free_locks")) {
        examine_free(d, lock);
    }
    json_object_foreach(d->seen, name, row)
    {
        if (code == 0 && !json_object_get(d->rows, name)) {
            report(d, name, answer_says(row, "had_standby") ? LOST : LEFT, "");
        }
    }
    return code;
}

/* Without --timeout, a program may take as long as it needs to stop or to start. */
static int await_empty(struct drain *d, struct ctl_error *e)
{
    const uint64_t limit_ms = command_timeout(d->ctl, d->inv);
    uint64_t deadline = ctl_deadline(limit_ms);
    int code;

    while ((code = drain_look(d, e)) ? ctl_may_pass(code) : d->status != 0) {
        if (d->status == UNDER_WAY && !d->inv->set[OPT_TIMEOUT]) {
            deadline = ctl_deadline(limit_ms + DRAIN_LOOK_MS);
        } else if (mono_now_ms() >= deadline) {
            break;
        }
        (void)poll(NULL, 0, DRAIN_LOOK_MS);
    }
    return code;
}

static int empty(struct drain *d, struct ctl_error *e)
{
    const bool insists = d->inv->set[OPT_FORCE] || d->is_set;
    int code = drain_look(d, e);

    if (!insists && (code || d->status)) {
        return code;
    }
    code = drain_order(d, (struct admin_request){.command = "drain", .force = insists}, e);
    d->noticed_at = mono_now_ms() + min_u64(DRAIN_NOTICE_MS, command_timeout(d->ctl, d->inv) / 2);
    d->is_set = d->is_set || code == 0;
    return code ? code : await_empty(d, e);
}

/* A voter that cannot write is no part of the quorum, even if the cluster tolerates no failure. */
static bool is_needed(const json_t *status, uint64_t member)
{
    ANSWER_FOREACH (m, json_object_get(status, "members")) {
        if (answer_number(m, "id", 0) == member) {
            return answer_is(m, "role", "voter") && quorum_can_write(m) &&
                   !quorum_after_stop(status, member).writes;
        }
    }
    return false;
}

/* After the moves, which may have taken long. */
static bool warn_if_needed(struct drain *d)
{
    json_t *status =
        drain_ask(d, (struct admin_request){.command = "status"}, &(struct ctl_error){0});
    struct buf line = BUF_INIT;
    const bool needed = is_needed(status, d->member);

    if (needed) {
        (void)verdict_of(status, &line);
        ctl_warn("drain",
                 "the quorum needs this member (%s). If its raftd stops, the services under locks "
                 "stop on all hosts",
                 buf_str(&line));
    }
    buf_done(&line);
    json_decref(status);
    return needed;
}

static void warn_of_permit(struct ctl *ctl)
{
    struct permit_view v = {0};
    struct buf holder = BUF_INIT;

    (void)permit_read(ctl, true, &v, &(struct ctl_error){0});
    if (v.whose == MAINTENANCE_TAKEN) {
        permit_put_holder(&v, &holder);
        ctl_warn("drain", "%s. raftctl maintain would wait until it is back", buf_str(&holder));
    }
    buf_done(&holder);
    permit_view_done(&v);
}

int drain_member(struct ctl *ctl, const struct invocation *inv, struct buf *answer,
                 struct ctl_error *e)
{
    struct drain d = drain_begin(ctl, inv);
    json_t *status = drain_ask(&d, (struct admin_request){.command = "status"}, e);
    const json_t *node = json_object_get(status, "node");

    d.member = answer_number(node, "id", 0);
    d.is_set = answer_says(node, "drained");
    if (status) {
        warn_of_permit(ctl);
    }
    const int code = status ? empty(&d, e) : e->code;
    if (code && d.is_set) {
        (void)ctl_fail(e, code, "this member is drained, but may still hold locks: %s", e->message);
    }
    const bool needed = code == 0 && warn_if_needed(&d);
    ctl_put_new_json(json_pack("{s:b,s:i,s:O,s:b}", "drained", d.is_set, "status", d.status,
                               "locks", d.rows, "needed", needed),
                     answer);
    drain_done(&d);
    json_decref(status);
    return code;
}

int judge_drain(const json_t *answer, struct ctl_error *e)
{
    (void)e;
    return (int)answer_number(answer, "status", 0);
}

void render_drain(const struct result *r, struct buf *out)
{
    const char *name;
    json_t *row;

    json_object_foreach(json_object_get(r->answer, "locks"), name, row)
    {
        buf_printf(out, "%s: %s\n", name, answer_or_dash(row, "message"));
    }
    buf_put_str(out, json_is_false(json_object_get(r->answer, "drained"))
                         ? "nothing was changed. With --force, holders without a standby stop\n"
                     : answer_number(r->answer, "status", 0)
                         ? "this member is drained, but not all of its locks have moved\n"
                         : "this member is drained until raftctl undrain\n");
}
