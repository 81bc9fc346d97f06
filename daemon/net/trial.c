/* Trials: would the links to a member come back?
 *
 * A connection outlives much that prevents the next one: an expired certificate, a new rule of a
 * firewall, a name that has left DNS. So the asking node dials once more beside its link, with
 * PEER_TRIAL_ASK in the hello. The member then dials back, with PEER_TRIAL_ANSWER. Each of these
 * connections ends after the two hellos, and replaces no other. */
#include <stdio.h>

#include "net/internal.h"

static void trial_close(struct link **trial)
{
    if (*trial) {
        link_close(*trial);
        *trial = NULL;
    }
}

void trials_close(struct link *l)
{
    trial_close(&l->asking);
    trial_close(&l->answering);
}

static void trial_open(const struct link *l, struct link **trial, const struct errand *errand)
{
    struct node_target target = {0};

    trial_close(trial);
    (void)snprintf(target.address, sizeof target.address, "%s", l->address);
    *trial = link_new(l->net, &target);
    (*trial)->opened = (*trial)->since;
    (*trial)->errand = *errand;
    (*trial)->errand.tls = errand->tls ? tls_context_ref(errand->tls) : NULL;
    (*trial)->dial.winner = l->dial.winner;
    link_dial(*trial);
}

void trial_put_hello(struct link *trial)
{
    const struct net *n = trial->net;
    struct peer_hello hello;
    const struct peer_msg msg = {.type = PEER_HELLO, .hello = &hello};

    n->ops.greeting(n->ops.arg, &hello);
    hello.trial = trial->errand.kind;
    (void)queue_put(&trial->conn->out, &msg, n->config.queue_bytes_max);
}

void trial_heard(struct net *n, const struct peer_hello *hello)
{
    struct link *l = link_find(n, hello->id);

    if (l && hello->trial == PEER_TRIAL_ASK) {
        trial_open(l, &l->answering,
                   &(struct errand){PEER_TRIAL_ANSWER, l->id, n->conns.tls, n->conns.plain_too});
    } else if (l && l->asking) {
        l->asking->is_answered = true;
    }
}

void net_try(struct net *n, struct tls_context *tls, bool plain_too)
{
    struct link *l;

    TAILQ_FOREACH (l, &n->links, entry) {
        trial_close(&l->asking);
        /* An earlier release would take the trial for a new link. */
        if (l->state == LINK_UP && l->hello->tls.mode != PEER_TLS_UNKNOWN) {
            trial_open(l, &l->asking, &(struct errand){PEER_TRIAL_ASK, l->id, tls, plain_too});
        }
    }
}

enum net_trial net_tried(const struct net *n, raft_id id, const char **why)
{
    const struct link *l = link_find(n, id);
    const struct link *trial = l && l->state == LINK_UP ? l->asking : NULL;

    if (!trial || trial->is_answered) {
        return NET_TRIAL_PASSED;
    }
    if (trial->refused || trial->unreachable) {
        *why = trial->failed;
        return NET_TRIAL_UNREACHED;
    }
    return mono_now_ms() < trial->opened + NET_TRIAL_MS ? NET_TRIAL_OPEN : NET_TRIAL_UNANSWERED;
}
