/* msgs.h - messages as text, and copies of them, for tests that pass messages between nodes.
 *
 * Threads: one. */
#ifndef RAFTD_TESTS_LIB_MSGS_H
#define RAFTD_TESTS_LIB_MSGS_H

#include "base/buf.h"
#include "core/node/types.h"
#include "core/raft/raft.h"

/* Short stable names, as the golden scripts write them; "?" when there is none. */
const char *msgs_type_name(enum raft_msg_type type);
const char *msgs_state_name(enum raft_state state);
const char *msgs_entry_name(enum raft_entry_type type);

/* The type with that name, or 0. */
enum raft_msg_type msgs_type_by_name(const char *name);

/* The type of the answer to a message of this type; 0: there is none. */
enum raft_msg_type msgs_reply_of(enum raft_msg_type type);
bool msgs_is_reply(enum raft_msg_type type);

/* Append one line without a newline to `out`: "1->2 append term=1 ..." with every field that the
 * type uses. */
void msgs_text(const struct raft_msg *m, struct buf *out);

/* A copy that owns its own references. A hello or a refusal is copied whole. */
void msgs_copy(const struct peer_msg *from, struct peer_msg *to);
void msgs_copy_raft(const struct raft_msg *from, struct raft_msg *to);

#endif
