#include "raftctl/cluster/lock_state.h"

#include <inttypes.h>
#include <string.h>

#include "client/answer.h"
#include "client/client.h"
#include "client/lock_name.h"

int fill_lock_state(const struct invocation *inv, struct admin_request *req, struct ctl_error *e)
{
    if (!inv->given[OPT_LOCK]) {
        return 0;
    }
    memcpy(req->command, "lock-state", sizeof "lock-state");
    return lock_name_parse(inv->text[OPT_LOCK], &req->key, e);
}

int lock_state_check_name(const struct invocation *inv, struct ctl_error *e)
{
    struct admin_request req = {.id = 0};
    int code = fill_lock_state(inv, &req, e);

    admin_request_done(&req);
    return code;
}

int subscribe_to_lock_or_leader(struct ctl *ctl, const char *lock, bool is_sidecar, uint64_t *id,
                                struct ctl_error *e)
{
    struct admin_request req = {.command = "watch", .timeout_ms = (uint32_t)ctl->timeout_ms};

    if (lock) {
        req = (struct admin_request){.command = "watch-lock-state",
                                     .key = blob_copy(lock, strlen(lock))};
    }
    req.force = !is_sidecar;
    int code = client_send(ctl->client, &req, ctl_deadline_in(ctl->timeout_ms), e);
    *id = req.id;
    admin_request_done(&req);
    return code;
}

bool lock_state_is_held(const json_t *answer)
{
    return answer_text_equals(answer, "state", "held") ||
           answer_text_equals(answer, "state", "starting");
}

void lock_state_put_text(const json_t *answer, struct buf *out)
{
    const char *name = answer_text(answer, "member_name");

    if (!answer_number(answer, "fence", 0)) {
        terminal_put_safe(out, answer_text_or_dash(answer, "reason"));
        return;
    }
    (void)answer_put_escaped(answer, "value", out);
    buf_printf(out, "\tfence %" PRIu64, answer_number(answer, "fence", 0));
    if (answer_number(answer, "member", 0)) {
        buf_printf(out, ", through node %" PRIu64, answer_number(answer, "member", 0));
    }
    if (name) {
        terminal_printf(out, " (%s)", name);
    }
    if (!answer_text_equals(answer, "state", "held")) {
        terminal_printf(out, ", %s", answer_text_or_dash(answer, "state"));
    }
    buf_put_str(out, json_object_get(answer, "paused") ? ", paused" : "");
    buf_put_str(out, answer_is_true(answer, "down") ? ", down" : "");
}

int lock_state_require_holder(const json_t *answer, struct ctl_error *e)
{
    if (answer_number(answer, "fence", 0)) {
        return 0;
    }
    return ctl_fail(e,
                    answer_text_equals(answer, "state", "free") ? -RD_ENOT_FOUND : -RD_ENO_LEADER,
                    "%s", answer_text_or_dash(answer, "reason"));
}
