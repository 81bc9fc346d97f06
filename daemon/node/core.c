#include "node/internal.h"

#include <stdio.h>

void core_reason_text(struct node *n, const struct raft_reason *reason, char *text, size_t size)
{
    n->scratch.size = 0;
    raft_reason_put(reason, &n->scratch);
    (void)snprintf(text, size, "%s", buf_str(&n->scratch));
}

void core_step(struct node *n, const struct raft_event *event)
{
    struct raft_effects *fx = &n->fx;

    rd_assert(raft_step(n->raft, n->now, event, fx) == 0);
    for (uint32_t i = 0; i < fx->msgs_count; i++) {
        output_message(n, &fx->msgs[i]);
    }
    fx->msgs_count = 0; /* output_message() has taken them */
    if (fx->diverged) {
        output_fail(n, -RD_ECORRUPT,
                    "there is another leader in this term, or the logs of this node and the sender "
                    "differ before an entry that both have: the data of one of them is wrong");
    }
    if (fx->reason.text) {
        core_reason_text(n, &fx->reason, n->out.reason, sizeof n->out.reason);
    }
    fx->reason.text = NULL;
    fx->diverged = false;
}

bool core_may_change(const struct node *n)
{
    struct raft_view view;

    raft_view_get(n->raft, &view);
    return view.state == RAFT_LEADER && view.leader_committed && !view.change_pending &&
           !view.transfer;
}
