/* Clients' linearizable reads. */
#include "core/node/internal.h"

enum { READS_MAX = 65536 };

void reads_init(struct node *n)
{
    n->reads.next_wakeup_at = UINT64_MAX;
}

void node_read(struct node *n, uint64_t token, mono_ms deadline)
{
    if (!requests_admit(n, token)) {
        return;
    }
    if (n->reads.count == READS_MAX) {
        output_refuse(n, token, -RD_ENOT_READY, "65536 reads are open on this node: try again");
        return;
    }
    n->reads.slots =
        mem_grow(n->reads.slots, n->reads.count, &n->reads.capacity, sizeof *n->reads.slots);
    n->reads.slots[n->reads.count++] =
        (struct node_read_slot){.token = token, .deadline = deadline, .state = NODE_READ_NEW};
}

/* Sends the core one read-index request for all reads that need an index. */
void reads_request_read_index(struct node *n)
{
    bool wanted = false;
    const struct raft_view view = core_view(n);

    bool moved = view.leader != n->reads.last_asked_leader || view.term != n->reads.last_asked_term;
    n->reads.last_asked_leader = view.leader;
    n->reads.last_asked_term = view.term;
    for (uint32_t i = 0; i < n->reads.count; i++) {
        struct node_read_slot *s = &n->reads.slots[i];
        /* Keep a committed index: it cannot be lost, and a node that applies slowly would never
         * reach a newer one. */
        if (s->state == NODE_READ_READY && s->index <= view.commit && n->now >= s->retry_at) {
            s->retry_at = UINT64_MAX;
        }
        if (s->state == NODE_READ_NEW || n->now >= s->retry_at || (moved && view.leader)) {
            if (!wanted) {
                wanted = true;
                n->reads.last_read_index_token++;
            }
            s->state = NODE_READ_ASKED;
            s->read_index_token = n->reads.last_read_index_token;
            s->retry_at = n->now + n->config.raft.election_timeout_ms;
        }
    }
    if (wanted) {
        core_step(n, &(struct raft_event){.type = RAFT_EV_READ,
                                          .read = {.token = n->reads.last_read_index_token}});
    }
}

void reads_on_index(struct node *n, const struct raft_read_result *read)
{
    for (uint32_t i = 0; i < n->reads.count; i++) {
        struct node_read_slot *s = &n->reads.slots[i];
        if (s->state != NODE_READ_ASKED || s->read_index_token != read->token) {
            continue;
        }
        if (read->code == 0) {
            s->state = NODE_READ_READY;
            s->index = read->index;
            /* If the leader fails, its uncommitted index may be lost: then ask the next leader. */
            s->retry_at = n->now + n->config.raft.election_timeout_ms;
        } else { /* no leader, or a new one: ask again soon */
            s->retry_at = n->now + n->config.raft.heartbeat_ms / 4 + 1;
        }
    }
}

void reads_serve(struct node *n)
{
    uint32_t kept = 0;

    n->reads.next_wakeup_at = UINT64_MAX;
    for (uint32_t i = 0; i < n->reads.count; i++) {
        struct node_read_slot *s = &n->reads.slots[i];
        if (s->state == NODE_READ_READY && state_applied_index(n->state) >= s->index &&
            !state_is_being_freed(n->state)) {
            output_answer(n, s->token, 0);
            continue;
        }
        if (n->now >= s->deadline) {
            requests_time_out(n, s->token, requests_not_read);
            continue;
        }
        mono_ms alarm = mono_earlier(s->retry_at, s->deadline);
        n->reads.next_wakeup_at = mono_earlier(alarm, n->reads.next_wakeup_at);
        n->reads.slots[kept++] = *s;
    }
    n->reads.count = kept;
}

void reads_on_node_removed(struct node *n)
{
    for (uint32_t i = 0; i < n->reads.count; i++) {
        output_refuse(n, n->reads.slots[i].token, -RD_EREMOVED, node_removed_text);
    }
    n->reads.count = 0;
}

bool reads_cancel(struct node *n, uint64_t token)
{
    for (uint32_t i = 0; i < n->reads.count; i++) {
        if (n->reads.slots[i].token == token) {
            n->reads.slots[i] = n->reads.slots[--n->reads.count];
            return true;
        }
    }
    return false;
}

mono_ms reads_deadline(const struct node *n)
{
    return n->reads.next_wakeup_at;
}

void reads_free(struct node *n)
{
    mem_free(n->reads.slots);
}
