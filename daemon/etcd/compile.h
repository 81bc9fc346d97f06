/* compile.h - checks a transaction of etcd, and encodes it for the state. Threads: any. */
#ifndef RAFTD_ETCD_COMPILE_H
#define RAFTD_ETCD_COMPILE_H

#include "call/access.h"
#include "etcd.pb-c.h"
#include "etcd/errors.h"
#include "state/state.h"
#include "state/txn.h"

struct compiled {
    struct blob *txn; /* one reference; NULL after a failure */
    bool writes;
    bool is_serializable; /* all of its ranges accept this node's own state */
    bool needs_contest;   /* it compares the lease of a contestant's key */
    bool used_state;      /* it is right only if the state was current */
};

/* `in_parts`: its only operation may be a delete of any number of keys. */
enum etcd_failure compile_txn(const Etcd__TxnRequest *request, const struct user *user,
                              const struct state *state, bool in_parts, struct compiled *out);
/* As own_cut(), for a valid operation. A delete with two parts becomes two operations. */
uint32_t compile_cut_delete(const Etcd__RequestOp *op, struct span parts[2]);
/* The span borrows the bytes. */
enum etcd_failure compile_span(ProtobufCBinaryData key, ProtobufCBinaryData end,
                               const struct user *user, struct span *out);

#endif
