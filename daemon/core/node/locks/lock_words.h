/* lock_words.h - the words for the state of a lock, and for the cause of a change of its holder.
 *
 * raftd sends them, and `raftctl help` lists them. Scripts depend on each word. */
#ifndef RAFTD_CORE_NODE_LOCKS_LOCK_WORDS_H
#define RAFTD_CORE_NODE_LOCKS_LOCK_WORDS_H

/* X(symbol, word, meaning) */
#define HOLDER_STATES(X)                                                                           \
    X(HOLDER_HELD, "held", "the lock has a holder, and no other state applies")                    \
    X(HOLDER_STARTING, "starting",                                                                 \
      "the holder's work does not run yet, or its check has not passed yet")                       \
    X(HOLDER_STOPPING, "stopping", "the holder is stopping its work")                              \
    X(HOLDER_STUCK, "stuck", "the holder cannot stop its work, so it keeps the lock")              \
    X(HOLDER_EVICTED, "evicted", "the holder is evicted, and loses the lock within its TTL")       \
    X(HOLDER_FREE, "free", "the lock has no holder")                                               \
    X(HOLDER_OUT_OF_TOUCH, "out_of_touch", "this node cannot confirm which client holds the lock")

/* X(cause, word, reason, place). The causes are in lock_end.h and lock_history.h. `place` is the
 * preposition between the reason and the previous holder's member, or NULL if that member is not
 * named. */
#define LOCK_CAUSE_WORDS(X)                                                                        \
    X(LOCK_END_RELEASED, "released", "released by the holder", "on")                               \
    X(LOCK_END_STOPPED, "released", "released after a stop", "on")                                 \
    X(LOCK_END_DIED, "died", "the holder died", "on")                                              \
    X(LOCK_END_CHECK_FAILED, "check_failed", "the check failed", "on")                             \
    X(LOCK_END_ADDRESS_TAKEN, "address_taken", "another host answered for the address", NULL)      \
    X(LOCK_END_ATTACH_TIMEOUT, "attach_timeout", "attach-timeout ran out", "on")                   \
    X(LOCK_END_EXPIRED, "expired", "the lease expired", "on")                                      \
    X(LOCK_END_MOVED, "moved", "the lock was moved", "from")                                       \
    X(LOCK_END_EVICTED, "evicted", "the holder was evicted", "from")                               \
    X(LOCK_CAUSE_ACQUIRED, "acquired", "the lock was free", NULL)                                  \
    X(LOCK_CAUSE_UNSEEN, "unseen", "this node did not see the change", NULL)

#endif
