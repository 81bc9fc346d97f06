/* requests.h - refusals that all kinds of client requests share. */
#ifndef RAFTD_CORE_NODE_REQUESTS_REQUESTS_H
#define RAFTD_CORE_NODE_REQUESTS_REQUESTS_H

#include <stdint.h>

struct node;

extern const char requests_not_written[], requests_not_read[]; /* consequences */

/* Is this node in a cluster? If not, this function refuses the request. */
bool requests_are_taken(struct node *n, uint64_t token);
/* Refuse a request that no leader took: no_quorum or no_leader, with the number of voters.
 * `consequence`: what that means for the request. */
void requests_refuse(struct node *n, uint64_t token, const char *consequence);
/* A question to the leader has reached its deadline: the same, or a time-out if there is a leader. */
void requests_time_out(struct node *n, uint64_t token, const char *consequence);

#endif
