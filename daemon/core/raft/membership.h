/* membership.h - the members of the cluster: search, majority, changes, encoding.
 *
 * Threads: any. The encoding is stored in the log: version 1, little-endian. */
#ifndef RAFTD_CORE_RAFT_MEMBERSHIP_H
#define RAFTD_CORE_RAFT_MEMBERSHIP_H

#include "base/buf.h"
#include "core/raft/types.h"

/* The placeholder store id of an invitation, which is a learner whose data directory is not known
 * yet. It gets no entries, and cannot be promoted. */
extern const struct uuid membership_invited;
bool membership_is_invitation(const struct uuid *store);

/* Returns the member with this id (borrowed), or NULL. */
const struct raft_member *membership_find(const struct raft_membership *m, raft_id id);

bool membership_is_voter(const struct raft_membership *m, raft_id id);

/* Returns the newest tombstone (borrowed) of a removed member with this id and store, or NULL. A
 * NULL `store` matches any store. */
const struct raft_tombstone *membership_find_tombstone(const struct raft_membership *m, raft_id id,
                                                       const struct uuid *store);

uint32_t
membership_voter_count(const struct raft_membership *m); /* Returns the number of voters. */
/* Returns the size of a majority of the voters, or 0 if there are none. */
uint32_t membership_quorum(const struct raft_membership *m);

/* Inserts a member in the order of ids. The id must be new, and the membership must not be full. */
void membership_insert(struct raft_membership *m, const struct raft_member *member);

/* Checks whether `c` can be applied to `m`, regardless of the leader's state. Returns 0, or fills
 * in `why` and returns -RD_EALREADY_MEMBER, -RD_ENOT_FOUND, -RD_ELAST_VOTER, -RD_ETOO_LARGE,
 * -RD_ENOT_CAUGHT_UP or -RD_EINVALID. */
int membership_check_change(const struct raft_membership *m, const struct raft_change *c,
                            struct raft_reason *why);

/* Applies a change that membership_check_change() allows. `index` is the index of the entry that
 * will hold the result. */
void membership_apply(struct raft_membership *m, const struct raft_change *c, raft_index index);

/* Encodes `m` as the payload of a membership entry. The caller owns one reference. */
struct blob *membership_encode(const struct raft_membership *m);

/* Decodes a membership entry's payload, and sets `out->index` to `index`. Returns 0, or
 * -RD_EINVALID for an unknown version, too many members, ids that do not ascend, or extra bytes. On
 * failure `out` is unchanged. */
int membership_decode(const void *data, size_t size, raft_index index, struct raft_membership *out);

#endif
