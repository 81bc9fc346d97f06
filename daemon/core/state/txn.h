/* txn.h - a transaction: compares, then one of two lists of operations (like etcd's Txn).
 *
 * The encoding is stored in the log, so it can only be extended by new versions. Version 1 has
 * puts and deletes of single keys, and three compares for equality. Version 2 has the rest, and
 * raises the cluster to level 2. Version 3 has the same layout with long keys, and raises it to
 * level 3. A transaction is written in the lowest version that can express it.
 *
 * Threads: any. Ownership: all pointers borrow. Errors: -RD_EINVALID, -RD_ETOO_LARGE. */
#ifndef RAFTD_CORE_STATE_TXN_H
#define RAFTD_CORE_STATE_TXN_H

#include "base/buf.h"
#include "base/mem.h"
#include "core/state/span.h"

enum {
    STATE_LEVEL_MAX = 3,                       /* also the highest version of a transaction */
    STATE_NAME_MAX = STATE_SHORT_KEY_MAX - 17, /* of a lock: a slash and 16 digits follow it */
    STATE_VALUE_MAX = 1024 * 1024,             /* bytes */
    STATE_REQUEST_MAX = 1536 * 1024,           /* bytes of one encoded transaction */
    STATE_OPS_MAX = 128,                       /* compares, and operations per branch */
    STATE_DEPTH_MAX = 8,         /* nesting levels of transactions, including the outermost */
    STATE_ELEMENTS_MAX = 1024,   /* compares and operations of all levels */
    STATE_DELETES_MAX = 10000,   /* keys that one operation deletes */
    STATE_EXAMINED_MAX = 100000, /* keys that one transaction compares, reads or deletes */
    /* Other work that the size of a request does not limit also counts as one examined key: */
    STATE_EXAMINED_BYTES = 256,  /* of a stored value that a put keeps, or that a range sorts by */
    STATE_EXAMINED_CHANGES = 16, /* after the revision that a range reads */
    STATE_EXAMINED_PASSED = 4,   /* keys that a read without an entry visits and does not return */
};
#define STATE_TTL_MAX_S UINT64_C(9000000000)
#define STATE_LEASE_ID_MAX ((uint64_t)INT64_MAX)
/* Random lease ids are below this limit, so that a client that reads one as a JSON number loses no
 * digit. */
#define STATE_LEASE_ID_RANDOM_LIMIT (UINT64_C(1) << 53U)

/* A missing key has 0 for each number, and fails every compare of its value. */
enum state_compare_type {
    STATE_COMPARE_MOD_REVISION = 1,
    STATE_COMPARE_VERSION = 2,
    STATE_COMPARE_TERM = 3, /* the entry's term, for fencing; has no key */
    STATE_COMPARE_CREATE_REVISION = 4,
    STATE_COMPARE_LEASE = 5,
    STATE_COMPARE_VALUE = 6,
};

enum state_relation { STATE_EQUAL, STATE_GREATER, STATE_LESS, STATE_NOT_EQUAL };

struct state_compare { /* holds if "found `relation` number" is true for each key of its span */
    enum state_compare_type type;
    const uint8_t *key, *end;
    uint16_t key_size, end_size;
    enum state_relation relation;
    uint64_t operand;     /* is compared as a signed number, as in etcd */
    const uint8_t *value; /* VALUE: instead of the number */
    uint32_t value_size;
};

/* Stored logs have this compare in writes whose long bounds were replaced by short ones, which is
 * right only while no key is long. At level 3, it refuses the transaction with -RD_ETOO_LARGE. */
#define STATE_KEYS_ARE_SHORT                                                                       \
    ((struct state_compare){.type = STATE_COMPARE_TERM, .relation = STATE_GREATER})

enum state_op_type {
    STATE_OP_PUT = 1,
    STATE_OP_DELETE = 2,
    STATE_OP_RANGE = 3,
    STATE_OP_GRANT = 4,
    STATE_OP_REVOKE = 5,
    STATE_OP_TXN = 6,
};

enum state_op_flag {
    STATE_PREVIOUS = 1,     /* PUT, DELETE: the answer has the keys as they were */
    STATE_IGNORE_VALUE = 2, /* PUT: the key keeps its value */
    STATE_IGNORE_LEASE = 4, /* PUT: the key keeps its lease */
    /* DELETE, REVOKE, as the only operation: if there are more than STATE_DELETES_MAX keys, that
     * many are deleted. Without this flag, the transaction is refused */
    STATE_IN_PARTS = 8,
    STATE_DESCENDING = 16, /* RANGE */
    STATE_COUNT_ONLY = 32, /* RANGE */
};

enum state_sort { STATE_BY_KEY, STATE_BY_VERSION, STATE_BY_CREATE, STATE_BY_MOD, STATE_BY_VALUE };

struct state_range_query { /* 0 means no limit, the present, and no filter */
    uint64_t limit, revision;
    uint64_t min_mod_revision, max_mod_revision, min_create_revision, max_create_revision;
    uint64_t sort; /* enum state_sort; equal ones stay in the ascending order of their keys */
};

struct state_op { /* fields that its type does not have are ignored */
    enum state_op_type type;
    uint8_t flags;
    const uint8_t *key, *end; /* PUT: a key. DELETE, RANGE: a span */
    uint16_t key_size, end_size;
    uint32_t value_size;
    const uint8_t *value; /* PUT. TXN: the nested transaction, encoded */
    uint64_t lease;       /* GRANT, REVOKE. PUT: 0 is none */
    uint64_t ttl_s;       /* GRANT */
    /* REVOKE: only a lease that was granted by the entry with this index or an earlier one, because
     * its id may be granted again. 0: any */
    uint64_t max_grant_index;
    struct state_range_query query; /* RANGE */
};

struct state_txn {
    bool forces_version_2; /* even if version 1 could express it */
    uint32_t compares_count, ops_count, else_count;
    struct state_compare compares[STATE_OPS_MAX];
    struct state_op ops[STATE_OPS_MAX];      /* if every compare holds */
    struct state_op else_ops[STATE_OPS_MAX]; /* if one does not */
};

/* Makes the transaction empty. Its arrays are large, and are not cleared. */
void state_txn_init(struct state_txn *txn);

/* These two functions encode and decode one level of a transaction, and return 0 or a negative
 * code. They do not check nested transactions; state_txn_inspect() (walk.h) does. After an error
 * nothing is appended, and the counts are unchanged. */
int state_txn_encode(const struct state_txn *txn, struct buf *out);
int state_txn_decode(const void *data, size_t size, struct state_txn *txn);

/* Encodes a valid transaction (asserted). The caller gets one reference. */
struct blob *state_txn_to_blob(const struct state_txn *txn);
/* Encodes a transaction of one compare and one operation, in version 2 or higher. Each may be NULL.
 * The caller gets one reference. */
struct blob *state_txn_encode_single(const struct state_compare *compare,
                                     const struct state_op *op);

/* Returns the version of an encoded transaction, 1 to 3, or 0 if this raftd does not know it. The
 * other bytes are not checked. */
unsigned state_txn_version(const void *data, size_t size);

/* Returns the operation with this index, counting first the success branch and then the else
 * branch. */
const struct state_op *state_txn_op_at(const struct state_txn *txn, uint32_t number);

#endif
