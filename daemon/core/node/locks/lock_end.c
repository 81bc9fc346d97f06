#include "core/node/locks/lock_end.h"

#include <string.h>

#include "core/state/internal_keys.h"

static const char absent_key[] = INTERNAL_PREFIX "end";
enum { ABSENT_KEY_SIZE = sizeof absent_key - 1 };

static_assert(ABSENT_KEY_SIZE + INSTANCE_ENCODED_MAX <= STATE_SHORT_KEY_MAX,
              "a long key would raise the level of the cluster");

enum lock_end lock_end_from_client(uint64_t number)
{
    const bool is_known = number < LOCK_END_EXPIRED || number == LOCK_END_ADDRESS_TAKEN ||
                          number == LOCK_END_ATTACH_TIMEOUT || number == LOCK_END_KILLED;

    return is_known ? (enum lock_end)number : LOCK_END_RELEASED;
}

struct blob *lock_end_txn_with_facts(const struct state_op *revoke, enum lock_end reason,
                                     const struct instance_facts *facts)
{
    struct buf key = BUF_INIT;

    buf_put(&key, absent_key, ABSENT_KEY_SIZE);
    if (facts->has_ended && cause_is_failure(&facts->cause)) {
        instance_encode(facts, &key);
    }
    const struct state_compare says = {.type = STATE_COMPARE_VERSION,
                                       .key = key.data,
                                       .key_size = (uint16_t)key.size,
                                       .relation = STATE_NOT_EQUAL,
                                       .operand = reason};
    struct blob *txn = state_txn_encode_single(reason == LOCK_END_RELEASED ? NULL : &says, revoke);

    buf_done(&key);
    return txn;
}

struct blob *lock_end_revoke_txn(const struct state_op *revoke, enum lock_end reason)
{
    return lock_end_txn_with_facts(revoke, reason, &(struct instance_facts){0});
}

/* Finds the compare that carries the reason for a holder's end. `out` borrows from the command.
 * Returns false if there is none. */
static bool find_end_marker_compare(const struct state_command *command, struct state_compare *out)
{
    struct state_txn txn;

    if (state_txn_decode(command->txn, command->txn_size, &txn) != 0 || txn.compares_count != 1) {
        return false;
    }
    *out = txn.compares[0];
    return is_internal_key(out->key, out->key_size) && out->relation == STATE_NOT_EQUAL;
}

/* Returns why a holder left, according to a log entry. An entry without a request id is an expiry,
 * because only the leader writes such entries. */
enum lock_end lock_end_from_entry(const struct state_command *command)
{
    struct state_compare says;

    if (command->request_id.origin_node == 0) {
        return LOCK_END_EXPIRED;
    }
    return find_end_marker_compare(command, &says) ? lock_end_from_client(says.operand)
                                                   : LOCK_END_RELEASED;
}

struct instance_facts lock_end_failure_facts(const struct state_command *command)
{
    struct state_compare says;

    if (!find_end_marker_compare(command, &says) || says.key_size <= ABSENT_KEY_SIZE ||
        memcmp(says.key, absent_key, ABSENT_KEY_SIZE) != 0) {
        return (struct instance_facts){0};
    }
    return instance_decode(
        cursor_over(says.key + ABSENT_KEY_SIZE, says.key_size - (size_t)ABSENT_KEY_SIZE));
}
