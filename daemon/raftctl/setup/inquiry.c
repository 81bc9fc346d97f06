/* inquiry.c - dials all members at once, with the code that raftd uses. The hello has the store id
 * of an invitation, so each member refuses it, and the code of the refusal is the answer. */
#include "raftctl/setup/inquiry.h"

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/log.h"
#include "base/shell.h"
#include "client/output.h"
#include "core/raft/membership.h"
#include "net/net.h"
#include "raftctl/setup/pem.h"

enum {
    TICK_MS = 50,
    REDIAL_MS = 500,
    /* After the first answer "open", the other members get this long, because the first one may not
     * know the latest change. */
    OTHERS_MS = 500,
    /* If all members have failed, they are dialled again for this long, because they may be
     * restarting or lagging. */
    RETRY_MS = 2000,
    PROGRESS_MS = 1000,
};

struct member_reply {
    int error_code;              /* of the member's refusal; 0: none has come */
    char why[2 * PEER_WHY_SIZE]; /* how the last attempt ended; "": the first one is under way */
};

struct invitation_inquiry {
    const struct invitation *invitation;
    struct peer_hello hello;
    struct member_reply replies[INVITATION_MEMBERS_MAX];
    mono_ms began_at, first_open_reply_at;
};

/* ---- What the links report ---- */

static struct member_reply *reply_of_member(struct invitation_inquiry *q, raft_id id)
{
    uint32_t i = 0;

    while (q->invitation->members[i].id != id) {
        rd_assert(++i < q->invitation->members_count);
    }
    return &q->replies[i];
}

static void supply_own_hello(void *arg, struct peer_hello *out)
{
    *out = ((const struct invitation_inquiry *)arg)->hello;
}

/* Rejects the hello of a peer that has accepted ours, which only a node that is in no cluster
 * does. */
static int reject_peer_hello(void *arg, const struct peer_hello *hello,
                             struct peer_refusal *refusal)
{
    (void)arg;
    (void)hello;
    (void)snprintf(refusal->why, sizeof refusal->why,
                   "it knows no invitations, because it is not a member of a cluster");
    return -RD_EINVALID;
}

static void on_dial_failed(void *arg, raft_id peer, int code, const char *why,
                           struct peer_dial_failure signs)
{
    struct member_reply *reply = reply_of_member(arg, peer);

    (void)signs;
    (void)code;
    (void)snprintf(reply->why, sizeof reply->why, "%s", why);
}

static void on_hello_refused(void *arg, raft_id peer, const struct peer_refusal *refusal)
{
    struct invitation_inquiry *q = arg;

    reply_of_member(q, peer)->error_code = refusal->code;
    if (refusal->code == -RD_ENOT_READY && !q->first_open_reply_at) {
        q->first_open_reply_at = mono_now_ms();
    }
}

static void ignore_closed_link(void *arg, raft_id peer)
{
    (void)arg;
    (void)peer;
}

/* ---- The result ---- */

static uint32_t count_replies_with_code(const struct invitation_inquiry *q, int code)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < q->invitation->members_count; i++) {
        count += q->replies[i].error_code == code;
    }
    return count;
}

static bool is_invitation_withdrawn(const struct invitation_inquiry *q)
{
    return count_replies_with_code(q, -RD_EREMOVED) ||
           count_replies_with_code(q, -RD_ENOT_FOUND) == q->invitation->members_count;
}

static bool has_enough_replies(const struct invitation_inquiry *q, mono_ms now)
{
    bool all_tried = true;

    for (uint32_t i = 0; i < q->invitation->members_count; i++) {
        all_tried = all_tried && q->replies[i].why[0];
    }
    if (is_invitation_withdrawn(q) || count_replies_with_code(q, -RD_EALREADY_MEMBER)) {
        return true;
    }
    return q->first_open_reply_at ? all_tried || now >= q->first_open_reply_at + OTHERS_MS
                                  : all_tried && now >= q->began_at + RETRY_MS;
}

static int fail_unanswered(const struct invitation_inquiry *q, struct ctl_error *e)
{
    struct buf reasons = BUF_INIT;

    for (uint32_t i = 0; i < q->invitation->members_count; i++) {
        buf_printf(&reasons, "%snode %" PRIu32 ": ", i ? "; " : "", q->invitation->members[i].id);
        if (q->replies[i].why[0]) {
            buf_put_str(&reasons, q->replies[i].why);
        } else {
            buf_printf(&reasons, "%s does not answer", q->invitation->members[i].address);
        }
    }
    (void)ctl_fail(e, -RD_EUNREACHABLE,
                   "no member of cluster %s confirms the invitation (%s). Check that raftd runs "
                   "there and that no firewall blocks its port, then repeat raftctl join",
                   q->invitation->cluster, buf_str(&reasons));
    buf_done(&reasons);
    return e->code;
}

static int evaluate_replies(const struct invitation_inquiry *q, struct ctl_error *e)
{
    const struct invitation *in = q->invitation;

    if (is_invitation_withdrawn(q)) {
        return ctl_fail(e, -RD_EREMOVED,
                        "the invitation of %s (node %" PRIu32 ") was withdrawn, or its node was "
                        "removed. Get a new invitation on a member: raftctl invite %s %s",
                        in->name, in->id, shell_quote_word(in->name).text,
                        shell_quote_word(in->address).text);
    }
    if (count_replies_with_code(q, -RD_EALREADY_MEMBER)) {
        return ctl_fail(
            e, -RD_EALREADY_MEMBER,
            "a host has joined with this invitation already, as %s (node %" PRIu32 "). "
            "Another host needs its own invitation from raftctl invite. If %s has lost its "
            "data, get one with: raftctl invite %s %s --replace %s",
            in->name, in->id, in->name, shell_quote_word(in->name).text,
            shell_quote_word(in->address).text, shell_quote_word(in->name).text);
    }
    return q->first_open_reply_at ? 0 : fail_unanswered(q, e);
}

/* ---- Asking ---- */

static void dial_all_members(struct net *net, const struct invitation_inquiry *q)
{
    struct node_link_target targets[INVITATION_MEMBERS_MAX] = {0};

    static_assert(sizeof targets[0].address == UNITS_ADDRESS_SIZE, "an address fits");
    for (uint32_t i = 0; i < q->invitation->members_count; i++) {
        targets[i].id = q->invitation->members[i].id;
        memcpy(targets[i].address, q->invitation->members[i].address, sizeof targets[i].address);
    }
    net_set_targets(net, targets, q->invitation->members_count);
    net_set_hello(net, &q->hello);
}

static void wake_event_loop(evutil_socket_t fd, short what, void *arg)
{
    (void)fd;
    (void)what;
    (void)arg;
}

static void await_replies(const struct ctl *ctl, struct event_base *base, struct net *net,
                          const struct invitation_inquiry *q)
{
    struct event *tick = event_new(base, -1, EV_PERSIST, wake_event_loop, NULL);
    bool has_reported = false;

    rd_assert(tick && event_add(tick, MONO_TIMEVAL(TICK_MS)) == 0);
    for (mono_ms now = q->began_at;
         now < q->began_at + ctl->timeout_ms && !has_enough_replies(q, now); now = mono_now_ms()) {
        if (!has_reported && now >= q->began_at + PROGRESS_MS) {
            ctl_note(ctl, "waiting for an answer from %s%s ...", q->invitation->members[0].address,
                     q->invitation->members_count > 1 ? " or another member" : "");
            has_reported = true;
        }
        (void)event_base_loop(base, net_has_work(net) ? EVLOOP_NONBLOCK : EVLOOP_ONCE);
        net_turn(net);
    }
    event_free(tick);
}

static void dial_and_wait(const struct ctl *ctl, struct invitation_inquiry *q,
                          struct tls_context *tls)
{
    const struct net_config config = {.only_dials = true,
                                      .backoff_max_ms = REDIAL_MS,
                                      .user_timeout_ms = (uint32_t)ctl->timeout_ms,
                                      .queue_bytes_max = 1 << 20,
                                      .tls = tls};
    /* The other callbacks are called only after an accepted hello. */
    const struct net_ops ops = {.arg = q,
                                .get_own_hello = supply_own_hello,
                                .check_hello = reject_peer_hello,
                                .on_dial_failed = on_dial_failed,
                                .on_peer_gone = ignore_closed_link,
                                .on_refused_by_peer = on_hello_refused};
    struct event_base *base = event_base_new();
    struct net *net = NULL;

    rd_assert(base && net_open(base, &config, &ops, &net) == 0);
    dial_all_members(net, q);
    await_replies(ctl, base, net, q);
    net_close(net);
    event_base_free(base);
}

static void fill_hello(const struct invitation *in, struct peer_hello *hello)
{
    *hello = (struct peer_hello){.id = in->id,
                                 .store = membership_invited,
                                 .protocol_min = PEER_PROTOCOL_MIN,
                                 .protocol_max = PEER_PROTOCOL_MAX,
                                 .empty = true,
                                 .version = RAFTD_VERSION};
    memcpy(hello->cluster_name, in->cluster, sizeof hello->cluster_name);
    memcpy(hello->name, in->name, sizeof hello->name);
    memcpy(hello->address, in->address, sizeof hello->address);
}

int inquiry_check_invitation(const struct ctl *ctl, const struct invitation *in,
                             struct ctl_error *e)
{
    const struct node_tls_files node = {&in->cert, &in->key, &in->ca, in->cluster, in->id};
    struct tls_context *tls = pem_make_tls_context(&node, e);
    struct invitation_inquiry q = {.invitation = in, .began_at = mono_now_ms()};
    struct sigaction before;

    if (!tls) {
        return ctl_fail(e, e->code, "the certificate cannot be used: %s", e->message);
    }
    fill_hello(in, &q.hello);
    log_set_level(LOG_ERROR); /* the error has the reasons that net/ would log */
    (void)sigaction(SIGPIPE, &(struct sigaction){.sa_handler = SIG_IGN}, &before);
    dial_and_wait(ctl, &q, tls);
    (void)sigaction(SIGPIPE, &before, NULL);
    tls_context_unref(tls);
    return evaluate_replies(&q, e);
}
