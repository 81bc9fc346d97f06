/* The holder of `exec`. `hold` asks for a claim, `watch` is the stream, and `release` tells raftd that
 * the program has stopped. Claims end with their connection. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/mono.h"
#include "raftctl/client/answer.h"
#include "raftctl/client/call.h"
#include "raftctl/client/client.h"
#include "raftctl/client/status.h"
#include "raftctl/sidecar/holder.h"

enum { RELEASE_MS = 500 }; /* for the answer to `release` */

/* `hold` comes first. Then raftd also treats claims in the stream as held until `release`. */
static int ask(struct holder *h, struct ctl_error *e)
{
    int code = holder_send(h, &(struct admin_request){.command = "hold"}, &h->hold_id, e);

    if (code == 0 && !h->watch_id) {
        code = holder_send(h, &(struct admin_request){.command = "watch"}, &h->watch_id, e);
    }
    return code;
}

static void remember_where(struct holder *h, const json_t *change)
{
    const char *state = answer_or_dash(change, "state");
    struct buf words = BUF_INIT;

    render_where(change, &words);
    h->leader = (uint32_t)answer_number(json_object_get(change, "leader"), "id", 0);
    h->is_taken = h->leader && strcmp(state, "leader") != 0 && strcmp(state, "handing_over") != 0;
    (void)snprintf(h->where, sizeof h->where, "%s", buf_str(&words));
    buf_done(&words);
}

static int take_change(struct holder *h, const struct admin_reply *reply, struct ctl_error *e)
{
    json_t *change = client_json(reply);

    if (change) {
        remember_where(h, change);
        if (h->deadline.fence || json_is_true(json_object_get(change, "is_leader"))) {
            deadline_wake(&h->deadline);
        }
        json_decref(change);
    }
    if (!reply->more) {
        return ctl_fail(e, -RD_EDAEMON, "raftd at %s ended the stream: it is stopping",
                        h->ctl->socket);
    }
    return 0;
}

static void remember_loss(struct holder *h, const json_t *claim)
{
    const char *reason = answer_text(claim, "reason");

    if (!h->has_to_wait) {
        (void)snprintf(h->where, sizeof h->where, "this node leads with fence %" PRIu64 " now",
                       answer_number(claim, "fence", 0));
    } else if (reason) {
        (void)snprintf(h->where, sizeof h->where, "this node: %s", reason);
    }
}

static void take_claim(struct holder *h, const struct admin_reply *reply,
                       enum deadline_verdict *out)
{
    json_t *claim = client_json(reply);

    *out = holder_claim(h, claim, "is_leader");
    if (*out == DEADLINE_LOST) {
        remember_loss(h, claim);
    }
    json_decref(claim);
}

/* raftd is stopping and renews no claim. The connection stays open for the release. */
static enum deadline_verdict refused(struct holder *h, const struct admin_reply *reply)
{
    struct ctl_error why;

    (void)command_refused(h->inv->command, reply, &why);
    (void)snprintf(h->where, sizeof h->where, "%.*s", (int)sizeof h->where - 1, why.message);
    h->deadline.open = false;
    deadline_lose(&h->deadline);
    return DEADLINE_LOST;
}

static int take_reply(struct holder *h, const struct admin_reply *reply, enum deadline_verdict *out,
                      struct ctl_error *e)
{
    if (reply->code && reply->id == h->hold_id && h->deadline.fence) {
        *out = refused(h, reply);
        return 0;
    }
    if (reply->code) {
        return command_refused(h->inv->command, reply, e);
    }
    if (reply->id == h->watch_id) {
        return take_change(h, reply, e);
    }
    if (reply->id == h->hold_id && h->deadline.open) {
        take_claim(h, reply, out);
    }
    return 0;
}

/* First waits for an answer that is still open, at most until the claim expires: after that raftd
 * does not wait for this client either. */
static void release(struct holder *h)
{
    uint64_t expiry = mono_earlier(h->deadline.ends_at, ctl_deadline(CTL_TIMEOUT_DEFAULT_MS));
    enum deadline_verdict verdict = DEADLINE_NONE;
    struct ctl_error ignored;
    int code = h->ctl->client && h->deadline.fence ? 0 : -RD_EDAEMON;

    deadline_lose(&h->deadline);
    while (code == 0 && h->deadline.open) {
        code = holder_take_next(h, expiry, &verdict, &ignored);
    }
    if (code == 0) {
        (void)holder_call(h, &(struct admin_request){.command = "release"},
                          ctl_deadline(RELEASE_MS), &ignored);
    }
}

const struct holder_kind holder_of_leadership = {
    .ask = ask,
    .take = take_reply,
    .release = release,
    .lost_code = -RD_ENOT_LEADER,
    .retry_ms_max = 1000,
    .what = "leadership",
    .holds = "this node leads",
    .lacks = "this node does not lead",
    .silence = "raftd has not answered",
};
