/* contact.h - which members answer, how long the others have been silent, and the state of their
 * disks.
 *
 * Followers do not talk to each other, and the link to a stopped process can stay up for long.
 * So only the leader sees which members answer. It reports that to the others (leader_report.c). */
#ifndef RAFTD_CORE_NODE_PEERS_CONTACT_H
#define RAFTD_CORE_NODE_PEERS_CONTACT_H

#include "core/node/types.h"

struct node;

/* The advice for an address of another node that cannot be reached. */
#define CONTACT_ADVICE "check listen, advertise and the firewall there"

/* Records that a Raft message has arrived from the node `from`. */
void contact_record_heard(struct node *n, raft_id from);
/* Records when a member last answered the leader, from entry `row` of the leader's report. */
void contact_record_report(struct node *n, const struct peer_progress *p, uint32_t row);
/* Returns the milliseconds since the member last answered this node or a leader, or since this
 * process started if neither is known. Never returns 0. */
uint64_t contact_ms_since_answer(const struct node *n, raft_id id, mono_ms now);
/* On the leader, returns how long the member has not answered, or 0 if it answers. */
uint64_t contact_silent_ms(const struct node *n, raft_id id, mono_ms now);
/* Returns true, and explains it in `why`, if this node reaches the member but the member's process
 * has never connected back. */
bool contact_is_one_way(const struct node *n, raft_id id, char why[PEER_WHY_SIZE]);
enum peer_disk contact_member_disk_state(const struct node *n, raft_id id);
enum raft_write_ability contact_disk_ability(enum peer_disk disk);
/* Passes the condition of the members' disks to the consensus core, before that changes members or
 * hands over. */
void contact_update_core_disks(struct node *n);

#endif
