/* The commands that change the membership or the leader. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/err.h"
#include "base/human.h"
#include "core/node/roles.h"
#include "core/raft/membership.h"
#include "raftd/commands/commands.h"
#include "raftd/commands/requests.h"

/* ---- Bootstrap ---- */

static uint64_t open_change_slot(struct server *s, commands_answer_fn *answer,
                                 struct admin_call *call)
{
    uint64_t token = commands_slot_open(s, answer, call);

    commands_slot_find(s, token)->is_cluster_change = true;
    return token;
}

static void answer_bootstrap(struct server *s, struct command_slot *slot)
{
    const struct uuid cluster = calls_cluster(&s->calls);

    report_put_bootstrap(&s->reply_json, &cluster);
    commands_reply(s, slot, &s->reply_json);
}

static void run_bootstrap(void *server, struct admin_call *call, struct admin_request *r)
{
    struct server *s = server;

    node_bootstrap(s->node, open_change_slot(s, answer_bootstrap, call), s->now + r->timeout_ms);
}

/* ---- Changes ---- */

/* Returns the leader that has taken over because of this change, or 0 if there is none. */
static raft_id new_leader_after_change(const struct server *s,
                                       const struct member_change_request *c,
                                       const struct peer_change_reply *done)
{
    struct raft_view view;

    if (c->request.kind == PEER_CHANGE_TRANSFER) {
        return done->to != done->from ? done->to : 0;
    }
    raft_view_get(node_raft(s->node), &view);
    const bool names_leader =
        c->leader_at_start && (c->request.member_id == c->leader_at_start ||
                               c->request.replaced_member_id == c->leader_at_start);
    return names_leader && view.leader != c->leader_at_start ? view.leader : 0;
}

/* Appends warnings about `leader` as the new leader: about its application, and about each member
 * that has no link with it. */
static void warn_of_new_leader(const struct server *s, const struct member_change_request *c,
                               raft_id leader, struct buf *out)
{
    const struct raft_membership *m = raft_membership(node_raft(s->node));

    show_warn_unfit_successor(s, leader, c->application_report, out);
    for (const struct raft_member *o = m->members; o < m->members + m->members_count; o++) {
        const bool is_outward = mesh_lacks_link(&c->missing_links, MESH_LASTING, leader, o->id);

        if (is_outward || mesh_lacks_link(&c->missing_links, MESH_LASTING, o->id, leader)) {
            const struct human_label leads = node_label(s->node, leader),
                                     other = node_label(s->node, o->id);

            buf_printf(
                out,
                "%s%s cannot reach %s: while %s leads, %s has no leader, and its locks stop. "
                "Repair that link",
                out->size ? ". " : "", is_outward ? leads.text : other.text,
                is_outward ? other.text : leads.text, leads.text, other.text);
        }
    }
}

static void warn_of_undone_demotion(const struct server *s, raft_id id, struct buf *out)
{
    if (node_would_undo_demotion(s->node, id)) {
        buf_printf(
            out,
            "%sthe leader will make %s a voter again within %s (replace_voter_after), because "
            "the cluster then tolerates more failures. To prevent that, add or promote "
            "another voter, or set priority = 0 on that member",
            out->size ? ". " : "", node_label(s->node, id).text,
            human_duration_text(node_replace_voter_after(s->node)).text);
    }
}

static void put_change_result(struct server *s, const struct member_change_request *c,
                              const struct peer_change_reply *done)
{
    const struct raft_member *member =
        membership_find(raft_membership(node_raft(s->node)), c->request.member_id);
    struct report_change_texts words = {.name = node_member_name(s->node, c->request.member_id),
                                        .role = member ? report_role_text(member->role) : NULL,
                                        .old_name = c->removed_member_name};
    struct buf warning = BUF_INIT;

    if (c->request.kind == PEER_CHANGE_TRANSFER) {
        words.name = node_member_name(s->node, done->to);
        words.old_name = node_member_name(s->node, done->from);
    } else if (c->request.kind == PEER_CHANGE_REMOVE) {
        words.name = c->removed_member_name;
    }
    warn_of_new_leader(s, c, new_leader_after_change(s, c, done), &warning);
    if (c->request.kind == PEER_CHANGE_DEMOTE) {
        warn_of_undone_demotion(s, c->request.member_id, &warning);
    }
    words.warning = buf_str(&warning);
    report_put_change_result(&s->reply_json, &c->request, done, &words);
    buf_done(&warning);
}

static void answer_change(struct server *s, struct command_slot *slot)
{
    const struct node_answer *answer = slot->node_answer;

    if (answer->is_progress) {
        report_put_change_progress(&s->reply_json, &slot->member_change.request,
                                   answer->change_reply, "");
        (void)admin_answer_more(slot->admin_call, s->reply_json.data, s->reply_json.size);
        return;
    }
    put_change_result(s, &slot->member_change, answer->change_reply);
    commands_reply(s, slot, &s->reply_json);
}

/* Warns of a step-down, or of the target of a transfer, before the leader is asked. */
static void warn_of_transfer_target(struct server *s, struct admin_call *call,
                                    const struct member_change_request *c)
{
    struct buf warning = BUF_INIT;

    if (!c->request.member_id) {
        show_warn_of_step_down(s, &warning);
    } else if (c->request.member_id != c->leader_at_start) {
        warn_of_new_leader(s, c, c->request.member_id, &warning);
    }
    if (warning.size) {
        commands_reset_buffer(&s->reply_json);
        report_put_change_progress(&s->reply_json, &c->request,
                                   &(struct peer_change_reply){.step = PEER_CHANGE_HANDING_OVER},
                                   buf_str(&warning));
        (void)admin_answer_more(call, s->reply_json.data, s->reply_json.size);
    }
    buf_done(&warning);
}

static struct mesh missing_links(const struct server *s)
{
    struct node_health health;
    struct node_links links;

    node_health_get(s->node, s->now, &health);
    node_links_get(s->node, &health, &links);
    return links.mesh;
}

static void start_change(struct server *s, struct admin_call *call, const struct admin_request *r,
                         const struct peer_change *change)
{
    uint64_t token = open_change_slot(s, answer_change, call);
    struct member_change_request *c = &commands_slot_find(s, token)->member_change;
    const raft_id replaces = change->keeps_replaced_member ? 0 : change->replaces;

    *c = (struct member_change_request){
        .request = {.kind = change->kind, .member_id = change->id, .replaced_member_id = replaces},
        .leader_at_start = s->known_leader,
        .application_report = show_find_application_report(s),
        .missing_links = missing_links(s)};
    memcpy(c->request.address, change->address, sizeof c->request.address);
    (void)snprintf(c->removed_member_name, sizeof c->removed_member_name, "%s",
                   node_member_name(s->node, replaces ? replaces : change->id));
    commands_audit_begin(s, commands_slot_find(s, token), r, change->id);
    if (change->kind == PEER_CHANGE_TRANSFER) {
        warn_of_transfer_target(s, call, c);
    }
    node_request_change(s->node, token, change, s->now + r->timeout_ms);
}

/* Starts a change after resolving a member's name. `id` points to a field of `change`; if that is
 * 0, the request has the name of the member. */
static void resolve_and_start_change(struct server *s, struct admin_call *call,
                                     const struct admin_request *r, struct peer_change *change,
                                     raft_id *id)
{
    char why[NODE_MESSAGE_SIZE];

    *id = *id ? *id : node_member_named(s->node, r->text_argument);
    if (!*id) {
        admin_answer(call, node_explain_name_error(s->node, r->text_argument, why), 0, why, NULL,
                     0);
    } else if (change->id == change->replaces) {
        admin_answer(call, -RD_EINVALID, 0, request_replaces_itself, NULL, 0);
    } else {
        start_change(s, call, r, change);
    }
}

struct change_command_spec {
    enum peer_change_kind kind;
    unsigned used_request_fields; /* REQUEST_* */
};

static void run_change(void *server, struct admin_call *call, struct admin_request *r)
{
    const struct change_command_spec *form = admin_call_handler_data(call);
    struct peer_change change;

    request_to_peer_change(r, form->kind, form->used_request_fields, &change);
    if (form->kind == PEER_CHANGE_INVITE) {
        memcpy(change.name, r->text_argument, strnlen(r->text_argument, sizeof change.name - 1));
    }
    if (form->used_request_fields & REQUEST_MEMBER) {
        resolve_and_start_change(server, call, r, &change,
                                 form->used_request_fields & REQUEST_REPLACES ? &change.replaces
                                                                              : &change.id);
    } else {
        start_change(server, call, r, &change); /* a step-down: the leader chooses the best voter */
    }
}

#define CHANGE(name, check, kind, uses)                                                            \
    {                                                                                              \
        name, ADMIN_CHANGE, ADMIN_ONCE, check, run_change, &(const struct change_command_spec)     \
        {                                                                                          \
            kind, uses                                                                             \
        }                                                                                          \
    }

const struct admin_command commands_membership_table[] = {
    {"bootstrap", ADMIN_CHANGE, ADMIN_ONCE, NULL, run_bootstrap, NULL},
    CHANGE("add-server", request_check_add_server, PEER_CHANGE_ADD,
           REQUEST_MEMBER | REQUEST_ADDRESS | REQUEST_LEARNER | REQUEST_NO_WAIT |
               REQUEST_KEEPS_OLD),
    CHANGE("invite", request_check_add_server, PEER_CHANGE_INVITE,
           REQUEST_MEMBER | REQUEST_ADDRESS | REQUEST_LEARNER),
    CHANGE("promote", request_check_member, PEER_CHANGE_PROMOTE, REQUEST_MEMBER | REQUEST_FORCE),
    CHANGE("demote", request_check_member, PEER_CHANGE_DEMOTE, REQUEST_MEMBER | REQUEST_FORCE),
    CHANGE("remove-server", request_check_member, PEER_CHANGE_REMOVE,
           REQUEST_MEMBER | REQUEST_FORCE),
    CHANGE("replace-server", request_check_replace, PEER_CHANGE_ADD,
           REQUEST_MEMBER | REQUEST_REPLACES | REQUEST_ADDRESS),
    CHANGE("set-address", request_check_set_address, PEER_CHANGE_ADDRESS,
           REQUEST_MEMBER | REQUEST_ADDRESS),
    CHANGE("step-down", NULL, PEER_CHANGE_TRANSFER, REQUEST_NO_WAIT | REQUEST_TERM),
    CHANGE("transfer", request_check_member, PEER_CHANGE_TRANSFER,
           REQUEST_MEMBER | REQUEST_NO_WAIT),
    {0},
};
