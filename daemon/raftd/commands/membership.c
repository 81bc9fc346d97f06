/* The commands that change the membership or the leader. */
#include <stdio.h>
#include <string.h>

#include "base/err.h"
#include "raftd/commands/commands.h"
#include "raftd/commands/requests.h"

/* ---- Bootstrap ---- */

static uint64_t open_change(struct server *s, commands_answer_fn *answer, struct admin_call *call)
{
    uint64_t token = commands_slot_open(s, answer, call);

    commands_slot_find(s, token)->is_change = true;
    return token;
}

static void answer_bootstrap(struct server *s, struct slot *slot, const struct node_answer *answer)
{
    struct raft_view view;

    (void)answer;
    raft_view_get(node_raft(s->node), &view);
    report_bootstrap(&s->json, &view.cluster);
    commands_reply(s, slot, &s->json);
}

static void run_bootstrap(void *server, struct admin_call *call, struct admin_request *r)
{
    struct server *s = server;

    node_bootstrap(s->node, open_change(s, answer_bootstrap, call), s->now + r->timeout_ms);
}

/* ---- Changes ---- */

static void answer_change(struct server *s, struct slot *slot, const struct node_answer *answer)
{
    if (answer->more) {
        report_progress(&s->json, &slot->change, answer->change);
        (void)admin_answer_more(slot->call, s->json.data, s->json.size);
        return;
    }
    report_change(&s->json, &slot->change, answer->change);
    commands_reply(s, slot, &s->json);
}

static void ask(struct server *s, struct admin_call *call, const struct admin_request *r,
                const struct peer_change *change)
{
    uint64_t token = open_change(s, answer_change, call);
    struct report_asked *asked = &commands_slot_find(s, token)->change;

    *asked =
        (struct report_asked){.kind = change->kind, .id = change->id, .replaces = change->replaces};
    memcpy(asked->address, change->address, sizeof asked->address);
    node_change(s->node, token, change, s->now + r->timeout_ms);
}

/* `id` is a part of the change. If it is 0, the request has the name of that member. */
static void ask_named(struct server *s, struct admin_call *call, const struct admin_request *r,
                      struct peer_change *change, raft_id *id)
{
    char why[NODE_MESSAGE_SIZE];

    *id = *id ? *id : node_member_named(s->node, r->text);
    if (!*id) {
        node_name_refusal(s->node, r->text, why);
        admin_answer(call, -RD_ENOT_FOUND, 0, why, NULL, 0);
    } else if (change->id == change->replaces) {
        admin_answer(call, -RD_EINVALID, 0, request_replaces_itself, NULL, 0);
    } else {
        ask(s, call, r, change);
    }
}

static void change_member(struct server *s, struct admin_call *call, const struct admin_request *r,
                          enum peer_change_kind kind, unsigned uses)
{
    struct peer_change change;

    request_change(r, kind, REQUEST_MEMBER | uses, &change);
    ask_named(s, call, r, &change, &change.id);
}

static void run_add(void *server, struct admin_call *call, struct admin_request *r)
{
    struct peer_change change;

    request_change(r, PEER_CHANGE_ADD,
                   REQUEST_MEMBER | REQUEST_ADDRESS | REQUEST_LEARNER | REQUEST_NO_WAIT, &change);
    ask(server, call, r, &change);
}

static void run_invite(void *server, struct admin_call *call, struct admin_request *r)
{
    struct peer_change change;

    request_change(r, PEER_CHANGE_INVITE, REQUEST_MEMBER | REQUEST_ADDRESS | REQUEST_LEARNER,
                   &change);
    memcpy(change.name, r->text, strnlen(r->text, sizeof change.name - 1));
    ask(server, call, r, &change);
}

static void run_promote(void *server, struct admin_call *call, struct admin_request *r)
{
    change_member(server, call, r, PEER_CHANGE_PROMOTE, REQUEST_FORCE);
}

static void run_demote(void *server, struct admin_call *call, struct admin_request *r)
{
    change_member(server, call, r, PEER_CHANGE_DEMOTE, REQUEST_FORCE);
}

static void run_remove(void *server, struct admin_call *call, struct admin_request *r)
{
    change_member(server, call, r, PEER_CHANGE_REMOVE, REQUEST_FORCE);
}

static void run_replace(void *server, struct admin_call *call, struct admin_request *r)
{
    struct peer_change change;

    request_change(r, PEER_CHANGE_ADD, REQUEST_MEMBER | REQUEST_REPLACES | REQUEST_ADDRESS,
                   &change);
    ask_named(server, call, r, &change, &change.replaces);
}

static void run_address(void *server, struct admin_call *call, struct admin_request *r)
{
    change_member(server, call, r, PEER_CHANGE_ADDRESS, REQUEST_ADDRESS);
}

/* The leader chooses the best voter. */
static void run_step_down(void *server, struct admin_call *call, struct admin_request *r)
{
    struct peer_change change;

    request_change(r, PEER_CHANGE_TRANSFER, REQUEST_NO_WAIT, &change);
    ask(server, call, r, &change);
}

static void run_transfer(void *server, struct admin_call *call, struct admin_request *r)
{
    change_member(server, call, r, PEER_CHANGE_TRANSFER, REQUEST_NO_WAIT);
}

const struct admin_command commands_membership_table[] = {
    {"bootstrap", ADMIN_CHANGE, ADMIN_ONCE, NULL, run_bootstrap, NULL},
    {"add-server", ADMIN_CHANGE, ADMIN_ONCE, request_check_add, run_add, NULL},
    {"invite", ADMIN_CHANGE, ADMIN_ONCE, request_check_add, run_invite, NULL},
    {"promote", ADMIN_CHANGE, ADMIN_ONCE, request_check_member, run_promote, NULL},
    {"demote", ADMIN_CHANGE, ADMIN_ONCE, request_check_member, run_demote, NULL},
    {"remove-server", ADMIN_CHANGE, ADMIN_ONCE, request_check_member, run_remove, NULL},
    {"replace-server", ADMIN_CHANGE, ADMIN_ONCE, request_check_replace, run_replace, NULL},
    {"set-address", ADMIN_CHANGE, ADMIN_ONCE, request_check_moved, run_address, NULL},
    {"step-down", ADMIN_CHANGE, ADMIN_ONCE, NULL, run_step_down, NULL},
    {"transfer", ADMIN_CHANGE, ADMIN_ONCE, request_check_member, run_transfer, NULL},
    {0},
};
