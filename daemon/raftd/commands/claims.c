/* The commands of applications that follow the leader, and the claims to lead that they get. */
#include <stdio.h>
#include <string.h>

#include "base/err.h"
#include "raftd/commands/commands.h"

/* This client gets the claim. */
static void tell_claim(struct server *s, const struct admin_call *call, const struct node_public *p)
{
    mono_ms until = s->now + p->lease_remaining_ms;

    if (!p->is_leader) {
        return;
    }
    if (admin_call_is_holders(call) &&
        holders_hold(&s->holders, admin_call_client(call), s->now, until)) {
        node_claim_held(s->node);
    } else {
        show_told(s, p);
    }
}

/* ---- Which node leads ---- */

static void answer_leader(struct server *s, struct slot *slot)
{
    const struct node_public *p = &s->view;
    const struct report_leader leader = show_leader(s, p);

    if (p->leader == 0) {
        commands_reply_error(s, slot, -RD_ENO_LEADER,
                             p->reason[0] ? p->reason : "no leader is known");
        return;
    }
    report_leader(&s->json, p, &leader);
    commands_reply(s, slot, &s->json);
}

static void answer_is_leader(struct server *s, struct slot *slot)
{
    struct node_public now = s->view;

    /* A script may trust the exit status alone for one short command. */
    if (now.state == NODE_HANDING_OVER) {
        now.is_leader = false;
        now.lease_remaining_ms = 0;
    }
    tell_claim(s, slot->call, &now);
    report_is_leader(&s->json, &now);
    commands_reply(s, slot, &s->json);
}

/* ---- Holders ---- */

static void answer_hold(struct server *s, struct slot *slot)
{
    struct node_public now;
    const struct uuid cluster = calls_cluster(&s->calls);

    node_public_for_holder(s->node, s->now, &now);
    if (s->draining) { /* a new claim would have to be released before the process can stop */
        now.is_leader = false;
        now.lease_remaining_ms = 0;
        (void)snprintf(now.reason, sizeof now.reason, "this raftd is stopping");
    }
    tell_claim(s, slot->call, &now);
    report_hold(&s->json, &now, s->config->node_id, &cluster);
    commands_reply(s, slot, &s->json);
}

static void run_hold(void *server, struct admin_call *call, struct admin_request *r)
{
    admin_call_hold(call);
    commands_query(server, call, r);
}

static void run_release(void *server, struct admin_call *call, struct admin_request *r)
{
    struct server *s = server;

    (void)r;
    if (holders_release(&s->holders, admin_call_client(call), s->now)) {
        node_claims_released(s->node);
    }
    admin_answer(call, 0, 0, NULL, "{}", 2);
}

bool commands_holds(void *server, uint64_t client)
{
    const struct server *s = server;

    return holders_is_holding(&s->holders, client, s->now);
}

/* ---- Watches ---- */

static void put_watch(struct server *s, const struct node_public *p)
{
    const struct report_leader leader = show_leader(s, p);

    commands_text_reset(&s->json);
    report_watch(&s->json, p, &leader);
}

/* Has anything changed for watchers, apart from values that always change? */
static bool watch_differs(struct server *s)
{
    struct node_public steady = s->view;

    show_steady(&steady);
    if (steady.state != NODE_FORMING && steady.state != NODE_JOINING) {
        steady.reason[0] = 0; /* it has a growing number of milliseconds */
    }
    put_watch(s, &steady);
    if (s->json.size == s->watch_seen.size &&
        memcmp(s->json.data, s->watch_seen.data, s->json.size) == 0) {
        return false;
    }
    s->watch_seen.size = 0;
    buf_put(&s->watch_seen, s->json.data, s->json.size);
    return true;
}

static void send_view(struct server *s, const struct slot *slot)
{
    tell_claim(s, slot->call, &s->view);
    (void)admin_answer_more(slot->call, s->json.data, s->json.size);
}

/* The first line; commands_watchers_run() sends the next ones. */
static void answer_watch(struct server *s, struct slot *slot)
{
    (void)watch_differs(s);
    put_watch(s, &s->view);
    send_view(s, slot);
    slot->is_watching = true;
    s->watches++;
}

void commands_watchers_run(struct server *s)
{
    if (s->watches == 0) {
        return;
    }
    node_public_get(s->node, s->now, &s->view);
    if (!watch_differs(s)) {
        return;
    }
    put_watch(s, &s->view);
    for (uint32_t i = 0; i < s->slots_count; i++) {
        if (s->slots[i].is_watching) {
            send_view(s, &s->slots[i]);
        }
    }
}

const struct admin_command commands_claim_table[] = {
    {"leader", ADMIN_ASK, ADMIN_ONCE, NULL, commands_query, ANSWERED_BY(answer_leader)},
    {"is-leader", ADMIN_ASK, ADMIN_ONCE, NULL, commands_query, ANSWERED_BY(answer_is_leader)},
    {"hold", ADMIN_ASK, ADMIN_HOLDER, NULL, run_hold, ANSWERED_BY(answer_hold)},
    {"release", ADMIN_ASK, ADMIN_HOLDER, NULL, run_release, NULL},
    {"watch", ADMIN_ASK, ADMIN_WATCH, NULL, commands_query, ANSWERED_BY(answer_watch)},
    {0},
};
