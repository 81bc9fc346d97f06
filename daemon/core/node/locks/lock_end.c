#include "core/node/locks/lock_end.h"

#include "core/state/own.h"

static const char absent_key[] = OWN_PREFIX "end";

enum lock_end lock_end_given(uint64_t number)
{
    const bool is_known = number < LOCK_END_EXPIRED || number == LOCK_END_ADDRESS_TAKEN ||
                          number == LOCK_END_ATTACH_TIMEOUT || number == LOCK_END_KILLED;

    return is_known ? (enum lock_end)number : LOCK_END_RELEASED;
}

struct blob *lock_end_txn(const struct state_op *revoke, enum lock_end reason)
{
    const struct state_compare says = {.type = STATE_COMPARE_VERSION,
                                       .key = (const uint8_t *)absent_key,
                                       .key_size = sizeof absent_key - 1,
                                       .relation = STATE_NOT_EQUAL,
                                       .number = reason};

    return state_txn_of(reason == LOCK_END_RELEASED ? NULL : &says, revoke);
}

/* Only the leader writes an entry without a request id. */
enum lock_end lock_end_of(const struct state_command *command)
{
    struct state_txn txn;
    const struct state_compare *c = txn.compares;

    if (command->request.node == 0) {
        return LOCK_END_EXPIRED;
    }
    bool says = state_txn_decode(command->txn, command->txn_size, &txn) == 0 &&
                txn.compares_count == 1 && own_is_key(c->key, c->key_size) &&
                c->relation == STATE_NOT_EQUAL;
    return says ? lock_end_given(c->number) : LOCK_END_RELEASED;
}
