/* `remove-server` and `replace-server` first drain the member that leaves. No failure of that
 * prevents the removal: only the leader refuses one. */
#include "raftctl/commands.h"

#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <string.h>

#include "base/minmax.h"
#include "client/answer.h"
#include "client/call.h"
#include "client/interruption.h"
#include "client/output.h"
#include "raftctl/cluster/changes.h"
#include "raftctl/cluster/quorum.h"
#include "raftctl/maintain/drain.h"

enum { STOP_MS = 120000 }; /* without --timeout. systemd gives a unit 90 s to stop */

struct removal {
    struct drain drain;
    json_t *status; /* the last answer; NULL: none */
    json_t *told;   /* what was said last about each lock */
    json_t *warnings;
    bool is_early; /* this raftd cannot drain another member */
};

/* ---- Will the leader agree? ---- */

static bool ask_status(struct removal *r)
{
    json_decref(r->status);
    r->status =
        drain_ask(&r->drain, (struct admin_request){.command = "status"}, &(struct ctl_error){0});
    return r->status;
}

/* By its id, or else by its name. NULL: there is none, or more than one. */
static const json_t *find_member(const struct removal *r, uint64_t id, const char *name)
{
    const json_t *found = NULL;
    uint32_t count = 0;

    ANSWER_FOREACH (m, json_object_get(r->status, "members")) {
        if (id ? answer_number(m, "id", 0) == id : answer_is(m, "name", name)) {
            found = m;
            count++;
        }
    }
    return count == 1 ? found : NULL;
}

struct tally {
    uint64_t voters, able, sound, stored;
    uint64_t last; /* the highest index that one of them has */
};

static struct tally tally_of(const struct removal *r, uint64_t without, uint64_t index)
{
    struct tally t = {0};

    ANSWER_FOREACH (m, json_object_get(r->status, "members")) {
        const uint64_t match = answer_number(m, "match_index", 0);

        if (answer_is(m, "role", "voter") && answer_number(m, "id", 0) != without) {
            t.voters++;
            t.able += quorum_can_write(m);
            t.sound += quorum_can_write(m) && !answer_is(m, "ability", "low");
            t.stored += match >= index;
            t.last = max_u64(t.last, match);
        }
    }
    return t;
}

static uint64_t lacking(const struct tally *t, uint64_t count)
{
    const uint64_t need = t->voters / 2 + 1;

    return need - min_u64(count, need);
}

/* As check_quorum() in core/raft/change.c. Even with --force, a leader needs a successor. */
static bool looks_acceptable(const struct removal *r)
{
    const struct tally now = tally_of(r, 0, 0), next = tally_of(r, r->drain.member, 0);

    if (r->drain.inv->set[OPT_FORCE]) {
        return next.able > 0;
    }
    return quorum_after_removal(r->status, r->drain.member).writes &&
           lacking(&next, next.sound) <= lacking(&now, now.sound);
}

/* A voter that has just failed still looks able. So, as in the leader's trial, a majority of the
 * remaining voters has to store an entry: that of the lease. */
static bool passes_trial(struct removal *r)
{
    struct drain *d = &r->drain;
    const mono_ms deadline = ctl_deadline(command_timeout(d->ctl, d->inv));
    int code;

    while (ctl_may_pass(code = drain_keep_lease(d, &(struct ctl_error){0})) &&
           mono_now_ms() < deadline) {
        (void)poll(NULL, 0, DRAIN_LOOK_MS);
    }
    if (code || !ask_status(r)) {
        return false;
    }
    const uint64_t index = tally_of(r, 0, 0).last;
    while (looks_acceptable(r) && mono_now_ms() < deadline) {
        const struct tally next = tally_of(r, d->member, index);

        if (d->inv->set[OPT_FORCE] || !lacking(&next, next.stored)) {
            return true;
        }
        (void)poll(NULL, 0, DRAIN_LOOK_MS);
        (void)ask_status(r);
    }
    return false;
}

/* ---- What the user is told ---- */

/* Takes the text. */
static void warn(struct removal *r, json_t *text)
{
    ctl_warn(r->drain.inv->command->name, "%s", json_string_value(text));
    (void)json_array_append_new(r->warnings, text);
}

static const struct telling {
    const char *state;
    bool is_trouble, is_awaited, is_quiet;
} tellings[] = {
    {"held", .is_trouble = true},     {"lost", .is_trouble = true},
    {"stopping", .is_awaited = true}, {"starting", .is_awaited = true},
    {"job", .is_awaited = true},      {"waiting", .is_awaited = true},
    {"left", .is_quiet = true},       {.state = NULL},
};

static const struct telling *telling_of(const json_t *row)
{
    const struct telling *t = tellings;

    while (t->state && !answer_is(row, "state", t->state)) {
        t++;
    }
    return t;
}

static void tell(struct removal *r, const char *name, const json_t *row)
{
    const struct telling *t = telling_of(row);
    const char *message = answer_or_dash(row, "message");

    if (answer_is(json_object_get(r->told, name), "message", message)) {
        return;
    }
    (void)json_object_set_new(
        r->told, name,
        json_pack("{s:s,s:s}", "state", answer_or_dash(row, "state"), "message", message));
    if (t->is_trouble) {
        warn(r, json_sprintf("%s: %s", name, message));
    } else if (!t->is_quiet) {
        ctl_note(r->drain.ctl, "%s: %s%s", name, message, t->is_awaited ? " ..." : "");
    }
}

/* Returns how long the rows may be awaited. 0: none is under way. */
static uint64_t tell_all(struct removal *r)
{
    const struct drain *d = &r->drain;
    uint64_t limit_ms = 0;
    const char *name;
    json_t *row;

    json_object_foreach(d->rows, name, row)
    {
        const bool is_slow = answer_is(row, "state", "stopping") && !d->inv->set[OPT_TIMEOUT];

        tell(r, name, row);
        if (telling_of(row)->is_awaited) {
            limit_ms = max_u64(limit_ms, is_slow ? STOP_MS : command_timeout(d->ctl, d->inv));
        }
    }
    return limit_ms;
}

/* The holder and the standbys that are on this member. */
static uint64_t copies_on(const json_t *lock, uint64_t member)
{
    uint64_t count = answer_number(lock, "member", 0) == member, unfit = 0;

    ANSWER_FOREACH (waiting, json_object_get(lock, "waiting_members")) {
        count += (uint64_t)json_integer_value(waiting) == member;
    }
    ANSWER_FOREACH (host, json_object_get(lock, "unready")) {
        unfit += answer_number(host, "member", 0) == member && answer_number(host, "place", 0) &&
                 !answer_is(host, "state", "doubtful");
    }
    return count - min_u64(unfit, count);
}

static void warn_of_last_standbys(struct removal *r)
{
    ANSWER_FOREACH (lock, json_object_get(r->drain.list, "locks")) {
        const uint64_t leaving = copies_on(lock, r->drain.member);
        struct buf name = BUF_INIT;

        if (leaving && leaving == answer_number(lock, "standbys", 0) &&
            answer_escaped(lock, "name", &name)) {
            warn(r, json_sprintf("%s: loses its last standby. Start raftctl lock on another host",
                                 buf_str(&name)));
        }
        buf_done(&name);
    }
}

static void warn_of_links(struct removal *r)
{
    const struct quorum next = quorum_after_removal(r->status, r->drain.member);

    if (next.writes && next.tolerates < next.with_all_links) {
        warn(r, json_sprintf(
                    "a link between the other voters is missing, so they will tolerate %" PRIu32
                    " failures, and not %" PRIu32 ". raftctl health names the link",
                    next.tolerates, next.with_all_links));
    }
}

static void warn_of_unfinished(struct removal *r)
{
    const char *name;
    json_t *row;

    json_object_foreach(r->told, name, row)
    {
        if (telling_of(row)->is_awaited) {
            warn(r, json_sprintf("%s: %s. The removal waits no longer", name,
                                 answer_or_dash(row, "message")));
        }
    }
}

/* ---- The locks ---- */

static const char *obstacle_of(const struct removal *r)
{
    if (json_is_false(json_object_get(find_member(r, r->drain.member, ""), "answers"))) {
        return "its member does not answer. The lock is free when its lease expires";
    }
    return r->is_early ? "raftd is older than raftctl. The lock is free when its lease expires"
                       : NULL;
}

static void undrain(struct drain *d)
{
    if (d->lease) { /* if this fails, the lease expires */
        (void)drain_order(d, (struct admin_request){.command = "remove-lease", .lease = d->lease},
                          &(struct ctl_error){0});
    }
}

static void await_moves(struct removal *r)
{
    struct drain *d = &r->drain;
    const mono_ms began = mono_now_ms();

    d->is_set = true;
    interruption_catch(true);
    while (!interruption_signal()) {
        const int code = drain_look(d, &(struct ctl_error){0});
        const uint64_t limit_ms =
            ctl_may_pass(code) ? command_timeout(d->ctl, d->inv) : tell_all(r);

        if (mono_now_ms() >= began + limit_ms) {
            break;
        }
        (void)poll(NULL, 0, DRAIN_LOOK_MS);
        (void)ask_status(r);
        d->obstacle = obstacle_of(r);
        if (!d->obstacle) {
            (void)drain_keep_lease(d, &(struct ctl_error){0});
        }
    }
    interruption_catch(false);
    if (interruption_signal()) {
        undrain(d);
        warn(r, json_sprintf("interrupted: node %" PRIu64 " stays a member, and takes locks again",
                             d->member));
        (void)raise(interruption_signal());
    }
    warn_of_unfinished(r);
}

/* An election must not make it seem as if the member had none. */
static bool finds_locks(struct removal *r)
{
    struct drain *d = &r->drain;
    const mono_ms deadline = ctl_deadline(command_timeout(d->ctl, d->inv));
    struct ctl_error e = {0};
    int code;

    d->obstacle = obstacle_of(r);
    while (ctl_may_pass(code = drain_look(d, &e)) && mono_now_ms() < deadline) {
        (void)poll(NULL, 0, DRAIN_LOOK_MS);
    }
    if (code) {
        warn(r, json_sprintf("cannot move the locks of node %" PRIu64 " first: %s", d->member,
                             e.message));
    }
    return code == 0 && json_object_size(d->seen);
}

static void move_locks(struct removal *r)
{
    struct drain *d = &r->drain;

    if (!d->member || !looks_acceptable(r)) {
        return;
    }
    warn_of_links(r);
    if (!finds_locks(r) || (!d->obstacle && !passes_trial(r))) {
        return;
    }
    (void)tell_all(r);
    warn_of_last_standbys(r);
    if (!d->obstacle) {
        ctl_note(d->ctl, "taking the locks from node %" PRIu64 " ...", d->member);
        await_moves(r);
    }
}

/* Contestants still wait if their member was dead, or if it does not know the mark and has let them
 * enter again. A removed node can only read its own list. */
static void clear_lines(struct removal *r)
{
    struct drain *d = &r->drain;
    const char *name;
    json_t *row;

    d->is_set =
        !r->is_early && answer_number(json_object_get(r->status, "node"), "id", 0) != d->member;
    d->obstacle = "its member is removed. The lock is free when its lease expires";
    (void)json_object_clear(d->seen);
    (void)drain_look(d, &(struct ctl_error){0});
    json_object_foreach(d->rows, name, row)
    {
        if (telling_of(row)->is_trouble && !json_object_get(r->told, name)) {
            tell(r, name, row);
        }
    }
}

/* ---- The commands ---- */

/* The member is removed only when its successor votes, and that may fail or take long. So this is
 * awaited before the locks move. raftd then finds the first half done. */
static int add_successor(struct removal *r, const struct admin_request *req, struct ctl_error *e)
{
    struct drain *d = &r->drain;
    struct admin_request add = {.command = "add-server", .member_id = req->member_id};

    if (drain_list(d, &(struct ctl_error){0}) ||
        !json_array_size(json_object_get(d->list, "locks"))) {
        return 0;
    }
    memcpy(add.address, req->address, sizeof add.address);
    const int code = drain_order(d, add, e);
    if (code == 0 && ask_status(r)) {
        move_locks(r);
    }
    return code == -RD_ETOO_LARGE ? 0 : code; /* replace-server has better advice for that */
}

static int prepare(struct removal *r, const struct admin_request *req, bool replaces,
                   struct ctl_error *e)
{
    const uint64_t id = replaces ? req->replaces : req->member_id;

    (void)ask_status(r);
    r->drain.member = answer_number(find_member(r, id, req->text), "id", 0);
    r->is_early = strverscmp(answer_or_dash(r->status, "version"), "0.5.0") < 0;
    if (!replaces) {
        move_locks(r);
        return 0;
    }
    return r->drain.member && r->drain.member != req->member_id ? add_successor(r, req, e) : 0;
}

static int take_out(struct ctl *ctl, const struct invocation *inv, bool replaces,
                    struct buf *answer, struct ctl_error *e)
{
    struct removal r = {
        .drain = drain_begin(ctl, inv), .told = json_object(), .warnings = json_array()};
    struct admin_request req = {.timeout_ms = command_timeout(ctl, inv)};
    struct drain *d = &r.drain;
    int code = inv->command->fill(inv, &req, e);

    d->is_removal = true;
    code = code || !replaces ? code : changes_identify(ctl, &req, e);
    code = code ? code : prepare(&r, &req, replaces, e);
    json_t *done = code ? NULL : command_ask_json(ctl, inv->command, &req, e);
    code = done ? 0 : e->code;
    if (replaces && code == -RD_ENOT_CAUGHT_UP) {
        (void)ctl_fail(e, code, "%s. The old member stays until you repeat this command",
                       e->message);
    }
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
    json_decref(r.status);
    drain_done(d);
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
