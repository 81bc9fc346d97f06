/* reads.h - clients' linearizable reads. All reads of a turn share one read-index request to the
 * core. Each read is served when the state has reached that index. */
#ifndef RAFTD_CORE_NODE_REQUESTS_READS_H
#define RAFTD_CORE_NODE_REQUESTS_READS_H

#include "core/raft/raft.h"

struct node;

enum node_read_state { NODE_READ_NEW, NODE_READ_ASKED, NODE_READ_READY };

struct node_read_slot {
    uint64_t token;
    mono_ms deadline;
    enum node_read_state state;
    uint64_t read_index_token; /* ASKED: token of the request to the core */
    mono_ms retry_at;          /* when to ask again */
    raft_index index;          /* READY: serve it when this entry is applied */
};

struct reads {
    struct node_read_slot *slots;
    uint32_t count, capacity;
    uint64_t last_read_index_token;
    mono_ms next_wakeup_at;
    raft_id last_asked_leader; /* the leader of the last request, and its term */
    raft_term last_asked_term;
};

void reads_init(struct node *n);
void reads_request_read_index(struct node *n);
void reads_on_index(struct node *n, const struct raft_read_result *read);
void reads_serve(struct node *n);
void reads_on_node_removed(struct node *n);
bool reads_cancel(struct node *n, uint64_t token);
void reads_free(struct node *n);
mono_ms reads_deadline(const struct node *n);

#endif
