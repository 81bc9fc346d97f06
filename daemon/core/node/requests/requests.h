/* requests.h - refusals that all kinds of client requests share. */
#ifndef RAFTD_CORE_NODE_REQUESTS_REQUESTS_H
#define RAFTD_CORE_NODE_REQUESTS_REQUESTS_H

#include <stdint.h>

struct node;

/* texts for the `consequence` arguments below */
extern const char requests_not_written[], requests_not_read[];

/* Returns true if this node accepts requests, because it is in a cluster or about to join one.
 * Otherwise refuses the request and returns false. */
bool requests_admit(struct node *n, uint64_t token);
/* Refuses a request that no leader took, with no_quorum or no_leader and the number of voters.
 * `consequence` says what that means for the request. */
void requests_refuse_no_leader(struct node *n, uint64_t token, const char *consequence);
/* Refuses a request to the leader that has reached its deadline: with a timeout if a leader is
 * known, or else like requests_refuse_no_leader(). */
void requests_time_out(struct node *n, uint64_t token, const char *consequence);

#endif
