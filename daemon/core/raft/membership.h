/* membership.h - the members of the cluster: search, majority, changes, encoding.
 *
 * Threads: any. The encoding is stored in the log: version 1, little-endian. */
#ifndef RAFTD_CORE_RAFT_MEMBERSHIP_H
#define RAFTD_CORE_RAFT_MEMBERSHIP_H

#include "base/buf.h"
#include "core/raft/types.h"

/* The store of an invitation: a learner whose data directory is not known yet. It gets no entries,
 * and cannot be promoted. */
extern const struct uuid membership_invited;
bool membership_is_invitation(const struct uuid *store);

/* The member with this id, or NULL. Borrowed. */
const struct raft_member *membership_find(const struct raft_membership *m, raft_id id);

bool membership_is_voter(const struct raft_membership *m, raft_id id);

/* The newest tombstone of this id and store (NULL: of any store), or NULL. Borrowed. */
const struct raft_tombstone *membership_tombstone(const struct raft_membership *m, raft_id id,
                                                  const struct uuid *store);

uint32_t membership_voters(const struct raft_membership *m); /* number of voters */
uint32_t membership_quorum(const struct raft_membership *m); /* voters / 2 + 1; 0 without voters */

/* Keeps the order of ids. The id must be new, and there must be a free place. */
void membership_insert(struct raft_membership *m, const struct raft_member *member);

/* Why this membership cannot be changed in this way, independent of the leader's state: 0, or
 * -RD_EALREADY_MEMBER, -RD_ENOT_FOUND, -RD_ELAST_VOTER, -RD_ETOO_LARGE, -RD_ENOT_CAUGHT_UP,
 * -RD_EINVALID with the reason. */
int membership_refuses(const struct raft_membership *m, const struct raft_change *c,
                       struct raft_reason *why);

/* Make a change that membership_refuses() allows. `index` is that of the entry that will hold
 * the result. */
void membership_apply(struct raft_membership *m, const struct raft_change *c, raft_index index);

/* The payload of a membership entry, with one reference for the caller. */
struct blob *membership_encode(const struct raft_membership *m);

/* 0, or -RD_EINVALID: unknown version, too many members, ids not ascending, or extra bytes. Sets
 * `out->index` to `index`. On failure `out` is unchanged. */
int membership_decode(const void *data, size_t size, raft_index index, struct raft_membership *out);

#endif
