/* step_down.c - `step-down` and `transfer`, which move the leadership, or a lock with --lock. */
#include "raftctl/cluster/commands.h"

#include "client/answer.h"
#include "client/call.h"
#include "client/output.h"
#include "raftctl/cluster/changes.h"
#include "raftctl/cluster/lock_move.h"
#include "raftctl/cluster/member_resolve.h"

/* Returns the reason why --if-leader or --unless-exec prevents the handover, or NULL if the
 * handover may proceed. */
static const char *reason_to_skip_handover(const struct invocation *inv, const json_t *status)
{
    const uint64_t self = answer_number(json_object_get(status, "node"), "id", 0);

    if (inv->given[OPT_IF_LEADER] && !answer_text_equals(status, "state", "leader") &&
        !answer_text_equals(status, "state", "handing_over")) {
        return "this node does not lead";
    }
    ANSWER_FOREACH (m, json_object_get(status, "members")) {
        if (inv->given[OPT_UNLESS_EXEC] && answer_number(m, "id", 0) == self &&
            answer_is_true(m, "exec")) {
            return "a raftctl exec is connected to this node";
        }
    }
    return NULL;
}

static int move_leadership(struct ctl *ctl, const struct invocation *inv, struct admin_request *req,
                           struct buf *answer, struct ctl_error *e)
{
    if (inv->given[OPT_IF_LEADER] || inv->given[OPT_UNLESS_EXEC]) {
        json_t *status = command_request_by_name(ctl, "status", (struct admin_request){0}, e);
        const char *reason = reason_to_skip_handover(inv, status);

        if (!status) {
            return e->code;
        }
        req->has_fence = inv->given[OPT_IF_LEADER]; /* so no later leader steps down */
        req->fence = answer_number(status, "term", 0);
        json_decref(status);
        if (reason) {
            ctl_put_json_and_free(json_pack("{s:n,s:n,s:n,s:n,s:s}", "from", "to", "term", "gap_ms",
                                            "reason", reason),
                                  answer);
            return 0;
        }
    }
    return command_request(ctl, inv->command, req, answer, e);
}

int handover_leadership_or_lock(struct ctl *ctl, const struct invocation *inv, struct buf *answer,
                                struct ctl_error *e)
{
    struct admin_request req = {.timeout_ms = command_timeout(ctl, inv)};
    int code = inv->command->fill_request(inv, &req, e);

    if (code == 0 && inv->given[OPT_LOCK] &&
        (inv->given[OPT_IF_LEADER] || inv->given[OPT_UNLESS_EXEC])) {
        code = ctl_fail(e, -RD_EUSAGE,
                        "--if-leader and --unless-exec are about the leadership, so they cannot be "
                        "used with --lock");
    } else if (code == 0 && inv->given[OPT_FENCE] && !inv->given[OPT_LOCK]) {
        code = ctl_fail(e, -RD_EUSAGE, "--fence names the holder of a lock, so it needs --lock");
    }
    code = code ? code : member_resolve_id(ctl, inv->command, &req, &req.member_id, e);
    if (code == 0) {
        code = (inv->given[OPT_LOCK] ? move_lock : move_leadership)(ctl, inv, &req, answer, e);
    }
    admin_request_done(&req);
    return code;
}

void render_lock_or_leader_move(const struct command_result *r, struct buf *out)
{
    (r->inv->given[OPT_LOCK] ? render_lock_move : render_handover)(r, out);
}
