/* `status` and `members`, on the admin socket and over HTTP. The leader's report is asked for
 * first. Without it only its numbers are missing. */
#include "raftd/internal.h"

static void answer_status(struct server *s, struct slot *slot, const struct node_answer *answer)
{
    struct server_shown *shown = &s->shown;

    (void)answer;
    if (shown->status.size == 0) {
        struct report_status status;
        server_view_status(s, &status);
        report_status(&shown->status, &status);
        shown->public = status.public;
    }
    server_view_told(s, &shown->public); /* each client that gets the status gets its claim */
    server_reply(s, slot, &shown->status);
}

static void answer_members(struct server *s, struct slot *slot, const struct node_answer *answer)
{
    struct server_shown *shown = &s->shown;

    (void)answer;
    if (shown->members.size == 0) {
        struct report_members members;
        server_view_members(s, server_view_membership(s), &members);
        report_members(&shown->members, &members);
    }
    server_reply(s, slot, &shown->members);
}

void server_status_forget(struct server *s)
{
    server_text_reset(&s->shown.status);
    server_text_reset(&s->shown.members);
    server_text_reset(&s->shown.overview);
    server_text_reset(&s->shown.history);
}

/* ---- Admin socket ---- */

static void ask(struct server *s, struct admin_call *call, const struct admin_request *r,
                server_answer_fn *answer)
{
    uint64_t token = server_slot_open(s, answer, call);
    uint32_t wait = r->timeout_ms < SERVER_PROGRESS_MS ? r->timeout_ms : SERVER_PROGRESS_MS;

    server_slot_find(s, token)->is_view = true;
    node_ask_progress(s->node, token, s->now + wait);
}

static void run_status(void *server, struct admin_call *call, struct admin_request *r)
{
    ask(server, call, r, answer_status);
}

static void run_members(void *server, struct admin_call *call, struct admin_request *r)
{
    ask(server, call, r, answer_members);
}

const struct admin_command server_status_commands[] = {
    {"status", ADMIN_ASK, ADMIN_ONCE, NULL, run_status, NULL},
    {"members", ADMIN_ASK, ADMIN_ONCE, NULL, run_members, NULL},
    {0},
};

/* ---- HTTP ---- */

/* The node's turn is over, so it is asked in the next one. */
static void ask_from_web(struct server *s, struct monitor_call *call, server_answer_fn *answer)
{
    uint64_t token = server_slot_open(s, answer, NULL);
    struct slot *slot = server_slot_find(s, token);

    slot->web = call;
    slot->is_view = true;
    if (s->draining) { /* do not wait for the leader while stopping */
        answer(s, slot, NULL);
        server_status_forget(s);
        return;
    }
    server_inbox_push(s, INBOX_WEB)->token = token;
}

void server_web_status(void *server, struct monitor_call *call)
{
    ask_from_web(server, call, answer_status);
}

void server_web_members(void *server, struct monitor_call *call)
{
    ask_from_web(server, call, answer_members);
}
