#include "raftctl/sidecar/holder.h"

#include <stdio.h>

#include "base/mono.h"
#include "raftctl/client/answer.h"
#include "raftctl/client/call.h"
#include "raftctl/client/client.h"

enum { CONNECT_MS = 200 }; /* only used if the backlog is full; signals are not handled meanwhile */

/* ---- The connection ---- */

/* raftd may also have too many clients, or not be in a cluster yet. */
bool holder_may_pass(int code)
{
    return ctl_may_pass(code) || code == -RD_ETOO_LARGE || code == -RD_EUNCONFIGURED;
}

int holder_open(struct holder *h, struct ctl_error *e)
{
    if (!h->kind->outlasts_connection) {
        deadline_init(&h->deadline, h->deadline.grace_ms);
    }
    deadline_skip_answer(&h->deadline);
    h->hold_id = h->watch_id = 0;
    h->has_to_wait = false;
    h->where[0] = 0;
    return client_open(h->ctl->socket, ctl_deadline(CONNECT_MS), &h->ctl->client, e);
}

/* ---- Requests and replies ---- */

int holder_send(struct holder *h, struct admin_request *request, uint64_t *id, struct ctl_error *e)
{
    request->timeout_ms = CTL_TIMEOUT_DEFAULT_MS;
    int code = client_send(h->ctl->client, request, ctl_deadline(CONNECT_MS), e);
    *id = request->id;
    return code;
}

int holder_take_next(struct holder *h, uint64_t deadline, enum deadline_verdict *out,
                     struct ctl_error *e)
{
    struct admin_reply reply;
    int code = client_receive(h->ctl->client, deadline, &reply, e);

    if (code == 0) {
        code = h->kind->take(h, &reply, out, e);
        code = code == -RD_ETIMEOUT ? -RD_ENOT_READY : code; /* raftd's, not this deadline */
        admin_reply_done(&reply);
    }
    return code;
}

int holder_call(struct holder *h, struct admin_request *request, uint64_t deadline,
                struct ctl_error *e)
{
    struct admin_reply reply;
    uint64_t id;
    int code = holder_send(h, request, &id, e);

    while (id && code == 0 && (code = client_receive(h->ctl->client, deadline, &reply, e)) == 0) {
        if (reply.id == id) {
            code = reply.code ? command_refused(h->inv->command, &reply, e) : 0;
            id = 0;
        }
        admin_reply_done(&reply);
    }
    return code;
}

enum deadline_verdict holder_claim(struct holder *h, const json_t *claim, const char *field)
{
    const struct deadline_answer a = {
        .is_leader = json_is_true(json_object_get(claim, field)),
        .fence = answer_number(claim, "fence", 0),
        .remaining_ms = answer_number(claim, "lease_remaining_ms", 0),
    };
    const char *cluster_id = answer_text(claim, "cluster_id");

    if (!a.is_leader && a.fence != h->other_fence) {
        h->other_fence = a.fence;
        h->other_since = mono_now_ms();
    }
    h->has_to_wait = !a.is_leader;
    h->term = answer_number(claim, "term", 0);
    h->node = (uint32_t)answer_number(claim, "node", 0);
    (void)snprintf(h->cluster_id, sizeof h->cluster_id, "%s", cluster_id ? cluster_id : "");
    return deadline_answered(&h->deadline, &a, mono_now_ms());
}

int holder_turn(struct holder *h, enum deadline_verdict *out, struct ctl_error *e)
{
    int code = 0;

    *out = DEADLINE_NONE;
    while (code == 0) {
        code = holder_take_next(h, 0, out, e);
    }
    if (code == -RD_ETIMEOUT) {
        code = 0; /* no more replies */
    }
    if (code == 0 && mono_now_ms() >= deadline_due(&h->deadline)) {
        deadline_asked(&h->deadline, mono_now_ms());
        code = h->kind->ask(h, e);
    }
    return code;
}

void holder_release(struct holder *h)
{
    h->kind->release(h);
    client_close(&h->ctl->client);
}
