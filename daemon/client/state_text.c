#include "client/state_text.h"

#include <inttypes.h>
#include <string.h>

#include "client/answer.h"

bool answer_is_lock_state(const json_t *answer)
{
    return json_object_get(answer, "lock") || json_object_get(answer, "lock_base64");
}

void state_put_name(struct buf *out, const char *name)
{
    size_t at = out->size;

    terminal_put_safe(out, name);
    for (; at < out->size; at++) {
        out->data[at] = out->data[at] == '_' ? ' ' : out->data[at];
    }
}

static bool is_non_member_state(const char *state)
{
    return strcmp(state, "unconfigured") == 0 || strcmp(state, "forming") == 0 ||
           strcmp(state, "joining") == 0 || strcmp(state, "removed") == 0;
}

void state_put_summary(const json_t *answer, struct buf *out)
{
    const json_t *leader = json_object_get(answer, "leader");

    if (answer_is_lock_state(answer)) {
        terminal_put_safe(out, answer_text_or_dash(answer, "reason"));
        return;
    }
    buf_put_str(out, "this node is ");
    state_put_name(out, answer_text_or_dash(answer, "state"));
    buf_printf(out, " in term %" PRIu64 ", ", answer_number(answer, "term", 0));
    if (json_is_object(leader)) {
        terminal_printf(out, "%s leads", answer_label_of_member(NULL, leader).text);
    } else {
        const char *reason = answer_text(answer, "reason");

        buf_put_str(out, "no leader is known");
        /* Other reasons contain times, which are out of date here. */
        if (reason && reason[0] && is_non_member_state(answer_text_or_dash(answer, "state"))) {
            terminal_printf(out, ": %s", reason);
        }
    }
}
