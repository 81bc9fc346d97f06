/* contact.h - which members answer, how long the others have been silent, and the state of their
 * disks.
 *
 * Followers do not talk to each other, and the link to a stopped process can stay up for long.
 * So only the leader sees which members answer. It reports that to the others (leader_report.c). */
#ifndef RAFTD_CORE_NODE_PEERS_CONTACT_H
#define RAFTD_CORE_NODE_PEERS_CONTACT_H

#include "core/node/types.h"

struct node;

/* For an address of another node that cannot be reached. */
#define CONTACT_ADVICE "check listen, advertise and the firewall there"

void contact_heard(struct node *n, raft_id from); /* a Raft message came from this node */
/* the leader reported this member in row `row` */
void contact_told(struct node *n, const struct peer_progress *p, uint32_t row);
/* Time since the member last answered this node or a leader. If neither is known: since this
 * process started. Never 0. */
uint64_t contact_since_answer(const struct node *n, raft_id id, mono_ms now);
/* For a leader: how long the member has not answered; 0: it answers. */
uint64_t contact_silent_ms(const struct node *n, raft_id id, mono_ms now);
/* Does this node reach the member, whose process has never connected back? Then `why` says so. */
bool contact_is_one_way(const struct node *n, raft_id id, char why[PEER_WHY_SIZE]);
enum peer_disk contact_disk(const struct node *n, raft_id id);
enum raft_ability contact_disk_ability(enum peer_disk disk);
void contact_tell_disks(struct node *n); /* to the core, before it changes members or hands over */

#endif
