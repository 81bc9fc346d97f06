/* The holder of `lock`. It gets a lease, enters the line, and then asks `hold-lock`, which renews the
 * lease. The lease is known before the key exists, so each step can be repeated on a new connection.
 * `watch-holder` is the stream. */
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mono.h"
#include "base/units.h"
#include "raftctl/client/answer.h"
#include "raftctl/client/call.h"
#include "raftctl/client/client.h"
#include "raftctl/client/leases.h"
#include "raftctl/client/output.h"
#include "raftctl/process/family.h"
#include "raftctl/process/spawn.h"
#include "raftctl/sidecar/holder.h"

enum {
    RETRY_MS = 100,
    RELEASE_MS = 3000,     /* outlasts an election or a restart of raftd */
    LEAVE_MS = 1000,       /* instead, if the lock is not held */
    ORPHAN_MS_MAX = 60000, /* of the guardian's attempts, however long the TTL is */
    REPLACED_MS = 100,     /* from SIGTERM to SIGKILL if the next holder may be starting */
};

/* ---- The locks around this process. RAFTD_HELD has "CLUSTER:FENCE," for each ---- */

static const char *locks_around(void)
{
    const char *held = getenv("RAFTD_HELD"); /* NOLINT(concurrency-mt-unsafe): one thread */

    return held ? held : "";
}

bool lock_pass_down(const struct holder *h)
{
    struct buf held = BUF_INIT;

    buf_printf(&held, "%s%s:%" PRIu64 ",", locks_around(), h->cluster_id, h->deadline.fence);
    int code = setenv("RAFTD_HELD", buf_str(&held), 1); /* NOLINT(concurrency-mt-unsafe): same */
    buf_done(&held);
    return code == 0;
}

static int refuse_own_holder(const struct holder *h, const json_t *claim, struct ctl_error *e)
{
    char holder[sizeof h->cluster_id + 24];

    (void)snprintf(holder, sizeof holder, "%s:%" PRIu64 ",", h->cluster_id,
                   answer_number(claim, "fence", 0));
    if (!h->has_to_wait || h->deadline.fence || !strstr(locks_around(), holder)) {
        return 0;
    }
    return ctl_fail(e, -RD_EINVALID,
                    "this command runs under the lock %.*s already, and would wait for itself. "
                    "Remove the inner raftctl lock, or give it another name",
                    (int)h->lock.name->size, (const char *)h->lock.name->data);
}

/* ---- Answers. Each returns the verdict ---- */

static enum deadline_verdict take_lease(struct holder *h, const json_t *answer)
{
    const char *id = answer_text(answer, "lease");

    (void)units_parse_hex_id(id ? id : "", &h->lock.lease);
    h->lock.ttl_ms = answer_number(answer, "ttl_ms", h->lock.ttl_ms);
    lease_note_ttl(h->ctl, h->inv, answer);
    deadline_skip_answer(&h->deadline);
    return DEADLINE_NONE;
}

static enum deadline_verdict take_entry(struct holder *h, const json_t *answer)
{
    h->lock.entered = answer_number(answer, "revision", UINT64_MAX);
    deadline_skip_answer(&h->deadline);
    return DEADLINE_NONE;
}

/* A contestant begins again at the end of the line. It tries its lease first, because a transfer that
 * passes it removes only its key. */
static enum deadline_verdict take_loss(struct holder *h, const char *why)
{
    (void)snprintf(h->where, sizeof h->where, "%.*s", (int)sizeof h->where - 1, why);
    deadline_skip_answer(&h->deadline);
    if (h->deadline.fence) {
        deadline_lose(&h->deadline);
        return DEADLINE_LOST;
    }
    h->lock.lease = h->lock.entered ? h->lock.lease : 0;
    h->lock.entered = 0;
    h->has_to_wait = false;
    return DEADLINE_NONE;
}

static void take_marks(struct holder *h, const json_t *claim)
{
    struct holder_lock *lock = &h->lock;
    bool was_awaited = lock->is_awaited;

    lock->is_asked = !h->has_to_wait && json_is_true(json_object_get(claim, "stopping"));
    lock->is_awaited = !h->has_to_wait && json_is_true(json_object_get(claim, "starting"));
    if (lock->runs && lock->is_awaited && !was_awaited) {
        deadline_wake(&h->deadline);
    }
}

void lock_set_running(struct holder *h)
{
    h->lock.runs = true;
    if (h->lock.is_awaited) {
        deadline_wake(&h->deadline);
    }
}

static enum deadline_verdict take_claim(struct holder *h, const json_t *claim)
{
    const char *value = answer_text(claim, "value"), *cluster = answer_text(claim, "cluster_id");

    if (h->deadline.fence && cluster && strcmp(cluster, h->cluster_id) != 0) {
        return take_loss(h, "raftd is in another cluster now"); /* a backup has the lease, too */
    }
    enum deadline_verdict verdict = holder_claim(h, claim, "holds");
    h->is_taken = h->has_to_wait;
    take_marks(h, claim);
    deadline_keep_alive(&h->deadline, answer_number(claim, "lease_remaining_ms", 0), mono_now_ms());
    (void)snprintf(h->where, sizeof h->where, "%.100s holds %.*s with fence %" PRIu64,
                   value && value[0] ? value : "another client", (int)h->lock.name->size,
                   (const char *)h->lock.name->data, answer_number(claim, "fence", 0));
    return verdict;
}

/* ---- The steps ---- */

enum step { GRANT, ENTER, HOLD };

static enum step step_of(const struct holder_lock *lock)
{
    if (lock->entered) {
        return HOLD;
    }
    return lock->lease ? ENTER : GRANT;
}

/* raftctl may be moved while it waits. Once the program runs, exec.c checks the group. */
static struct blob *cgroup_of(struct holder *h)
{
    char *path = h->lock.cgroup;

    if (!h->deadline.fence && !family_cgroup(path, sizeof h->lock.cgroup)) {
        path[0] = 0;
    }
    return path[0] ? blob_copy(path, strlen(path)) : NULL;
}

static int ask(struct holder *h, struct ctl_error *e)
{
    const struct holder_lock *lock = &h->lock;
    bool unfit = !h->deadline.fence && h->inv->rest[0] && spawn_look(h->inv->rest[0]) != 0;
    struct admin_request stream = {
        .command = "watch-holder", .key = lock->name, .lease = lock->lease};
    struct admin_request questions[] = {
        [GRANT] = {.command = "add-lease", .ttl_ms = lock->ttl_ms, .yields = true},
        [ENTER] = {.command = "enter-lock",
                   .key = lock->name,
                   .value = lock->value,
                   .lease = lock->lease,
                   .yields = true,
                   .unfit = unfit},
        [HOLD] = {.command = "hold-lock",
                  .key = lock->name,
                  .lease = lock->lease,
                  .yields = true,
                  .runs = lock->runs,
                  .unfit = unfit},
    };
    struct admin_request *question = &questions[step_of(lock)];

    if (h->watch_id && !lock->lease) { /* the stream is about a lease that is gone */
        client_close(&h->ctl->client);
        return holder_open(h, e);
    }
    question->cgroup = cgroup_of(h);
    question->linger_ms = lock->linger_ms;
    int code = holder_send(h, question, &h->hold_id, e);
    blob_unref(question->cgroup);
    if (code == 0 && lock->entered && !h->watch_id) {
        code = holder_send(h, &stream, &h->watch_id, e);
    }
    return code;
}

/* Then the lease still has the time of its last renewal. */
static bool is_eviction(const struct admin_reply *reply)
{
    json_t *facts = client_json(reply);
    bool is_evicted = json_is_true(json_object_get(facts, "evicted"));

    json_decref(facts);
    return is_evicted;
}

static int take_answer(struct holder *h, const struct admin_reply *reply,
                       enum deadline_verdict *out, struct ctl_error *e)
{
    static enum deadline_verdict (*const takers[])(struct holder *, const json_t *) = {
        [GRANT] = take_lease, [ENTER] = take_entry, [HOLD] = take_claim};
    int code = 0;

    if (reply->code == 0) {
        json_t *answer = client_json(reply);

        *out = takers[step_of(&h->lock)](h, answer);
        code = refuse_own_holder(h, answer, e);
        json_decref(answer);
    } else if (command_refused(h->inv->command, reply, e) == -RD_ENO_LEASE) {
        *out = take_loss(h, e->message);
    } else {
        return reply->code;
    }
    if (*out == DEADLINE_LOST && !is_eviction(reply)) {
        h->lock.is_replaced = true;
        h->deadline.ends_at = mono_earlier(
            h->deadline.ends_at, ctl_deadline(REPLACED_MS + deadline_margin_ms(&h->deadline)));
    }
    return code;
}

/* raftd ends the stream if it has no quorum. The next question opens a new one, and must not wait for
 * the next renewal: until then no change of the holder would be noticed. */
static int take(struct holder *h, const struct admin_reply *reply, enum deadline_verdict *out,
                struct ctl_error *e)
{
    if (reply->id == h->hold_id || client_is_refusal(reply)) {
        return take_answer(h, reply, out, e);
    }
    if (reply->more) {
        deadline_wake(&h->deadline);
    } else {
        h->watch_id = 0;
        deadline_ask_by(&h->deadline, ctl_deadline(RETRY_MS));
    }
    return 0;
}

/* ---- The end ---- */

static int remove_lease(struct holder *h, struct admin_request *request, uint64_t deadline,
                        struct ctl_error *e)
{
    for (;;) {
        int code = h->ctl->client ? 0 : holder_open(h, e);

        code = code ? code : holder_call(h, request, deadline, e);
        client_close(&h->ctl->client);
        if (!holder_may_pass(code) || ctl_deadline(RETRY_MS) >= deadline) {
            return code == -RD_ENO_LEASE ? 0 : code;
        }
        (void)poll(NULL, 0, RETRY_MS);
    }
}

static void release(struct holder *h)
{
    bool holds = h->deadline.fence && !h->deadline.lost;
    uint64_t deadline = ctl_deadline(holds ? RELEASE_MS : LEAVE_MS);
    struct admin_request request = {
        .command = "remove-lease", .lease = h->lock.lease, .yields = true, .reason = h->lock.end};
    struct ctl_error e;
    int code = h->lock.lease ? remove_lease(h, &request, deadline, &e) : 0;

    if (code && h->lock.entered && !h->deadline.lost) {
        ctl_warn("lock", "the next holder may have to wait until lease %" PRIx64 " expires: %s",
                 h->lock.lease, e.message);
    }
}

void lock_leave(struct holder *h)
{
    holder_release(h);
    h->lock.lease = h->lock.entered = 0;
    h->has_to_wait = h->is_taken = false;
}

/* This may be long after the lease has ended. So the request names the key, which a later lease with
 * the same id does not have. */
static void orphaned(void *holder)
{
    struct holder *h = holder;
    struct admin_request request = {.command = "remove-lease",
                                    .lease = h->lock.lease,
                                    .key = h->lock.name,
                                    .fence_set = true,
                                    .fence = h->lock.entered,
                                    .yields = true,
                                    .reason = LOCK_END_DIED,
                                    .text =
                                        "raftctl has died, and no process of its program is left"};
    struct ctl_error ignored;

    h->ctl->client = NULL; /* its descriptor is closed */
    (void)remove_lease(h, &request, ctl_deadline(mono_earlier(h->lock.ttl_ms, ORPHAN_MS_MAX)),
                       &ignored);
}

const struct holder_kind holder_of_lock = {
    .ask = ask,
    .take = take,
    .release = release,
    .orphaned = orphaned,
    .outlasts_connection = true,
    .lost_code = -RD_ENO_LEASE,
    .retry_ms_max = RETRY_MS,
    .what = "the lock",
    .holds = "the lock is acquired",
    .lacks = "the lock is not acquired",
    .silence = "no answer has come; raftctl status shows whether there is a leader",
};
