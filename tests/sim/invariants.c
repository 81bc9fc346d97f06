/* What has to hold after every step of the simulation, by number. sim_breaks() prints the text, and
 * docs/rules.md lists it with the files that check it (scripts/rules). */
#include "sim.h"

const char *const sim_invariants[SIM_INVARIANTS + 1] = {
    [1] = "At most one node leads a term, over the whole run.",
    [2] = "A data directory votes for one candidate in a term, across crashes.",
    [3] = "No vote, acknowledgement or new term leaves a node before it is on the node's disk.",
    [4] =
        "A node's term never goes back, and its vote within a term never changes, across restarts.",
    [5] = "A leader only appends to its log: it never cuts or replaces an entry.",
    [6] = "If two logs have an entry with the same index and term, all entries up to it are the "
          "same.",
    [7] = "A new leader has every entry that was committed in an earlier term.",
    [8] = "Nodes that have applied the same index have the same state.",
    [9] = "An index is first committed by a leader, with an entry of its own term, when a majority "
          "of "
          "voters has it on disk.",
    [10] = "A commit index never goes back, and no committed entry is cut or replaced.",
    [11] = "Each entry is applied once and in order, across snapshots and restarts. A node forgets "
           "only entries that the state on its disk contains.",
    [12] =
        "A log has at most one uncommitted membership, and it differs from the one before by one "
        "member. Only a swap changes two: it demotes one, and chooses the other for a promotion.",
    [13] = "Only voters with the data directory that the membership names count: no learner, no "
           "removed server, no other directory under the same id.",
    [14] = "A read returns at least what was complete when it was asked.",
    [15] =
        "As long as the clocks keep their bounds, claims of two nodes never overlap, and a lease "
        "for reads ends before the next leader is elected. That holds with false hints, too. No "
        "lease counts from before its election.",
    [16] = "Each request gets one answer, the answer is true, and the request takes effect at most "
           "once.",
    [17] = "Queues and messages stay within their limits.",
    [18] = "A message is the same after it was encoded and decoded.",
    [19] = "A key lease does not expire within one TTL after its grant or an answered keepalive "
           "was sent, or while a keepalive that reached the leader in time waits. Pauses of the "
           "leader do not count. That time is on the leader's clock, or on that of an earlier "
           "leader if it is more than a quarter faster.",
    [20] = "Answers about key leases are true, and keys are deleted with their lease. A node sends "
           "a keepalive to each new leader until it is answered. A revocation is proposed before "
           "the transactions that its node got in the same turn.",
    [21] = "A key lease that is not renewed ends. The leader proposes that one TTL after the "
           "grant or the last keepalive. For an inherited lease it counts from the first change of "
           "the leader since then, as far as it saw that time or its log has it, and adds 2 T. It "
           "logs 4/5 of that time at least once in each quarter of its term's age. Only a pause, a "
           "time without a "
           "leader, a hand-over or a keepalive that waits delays this.",
    [22] = "A watch gets each change of its keys once and in order. It is cancelled only if the "
           "history has lost its position, and never while it has nothing to read, or its "
           "keys are unchanged, also after a crash or a snapshot. It can then start again at the "
           "oldest revision.",
    [23] = "A history has the newest revision, and as many earlier ones as fit its limit. A read "
           "at one of them returns the keys as they were. A saved history is loaded exactly if "
           "it has the revision of the state.",
    [24] = "A founder writes an entry of version 2 directly after the membership.",
    [25] = "A name never has two holders. A candidate wins only while its key exists and all "
           "earlier keys are deleted, and after a leader has confirmed its lease. Fences grow in "
           "the order of the log.",
    [26] = "A candidate does not sleep after its node has applied the entry that makes it the "
           "first in line or deletes its key, past the end of its wait, or for half the TTL of a "
           "lease that it renews. An attempt that leaves deletes a key that only it "
           "has put, and never the key of a later attempt. An attempt that gives up never deletes "
           "the holder's key. An attempt that does not win revokes its new lease.",
    [27] = "A follower whose disk hangs or is full does not block a name. If it cannot apply, it "
           "stops renewing leases and ends its waiting calls, and the next candidate wins.",
    [28] = "An evicted holder never works beside its successor. Its lease is not renewed, so the "
           "lock moves within one TTL of a steady leader.",
    [29] = "After `recover` or `restore`, fences grow, no candidate of the outdated line wins or "
           "is renewed, and a client gets the lock. Only a holder that is not in that line may "
           "work beside a later one, until its last renewal ends.",
    [30] =
        "If all voters get a hint that the leader is gone, another is elected within 3 R and the "
        "time of a vote, unless the vote is split. The hints of a minority change no term.",
    [31] = "No change that is accepted without force needs a voter that the leader knows to be "
           "silent, to have a stalled disk, or to need a snapshot. Only a new address is exempt.",
    [32] =
        "Under `raftctl lock` or `exec`, two copies never have a resource up, unless `recover` or "
        "`restore` came between their claims. Their fences do not go back, and a copy starts "
        "after the faults.",
    [33] = "A follower whose disk hangs keeps no leader in office, however large the writes are. "
           "If the leader cannot commit without it, a majority that can has a leader within "
           "stall_timeout and 4 T. A planned hand-over reaches another voter in the next term.",
    [34] =
        "If the faults stand still, and a member says that the cluster tolerates N failures, then "
        "the loss of N voters with the leader leaves a cluster that writes. A hand-over goes to a "
        "voter that can be elected.",
    [35] =
        "If the faults stand still, no sequence of planned steps without force loses the quorum. "
        "The cluster writes while the members that `raftctl maintain` has let go are down.",
    [36] = "If the faults stand still, the leadership comes to rest. No voter to which the leader "
           "could hand over is then better for the applications, unless a transfer has named the "
           "leader. No other program moves or holds the leadership. The verdict of `health` on "
           "the applications is true.",
    [37] = "A removal ends, and takes no member out while its units run. A wrong address does not "
           "cost one of an odd number of voters, and the repeat of a replacement finishes it.",
    [38] = "If the clients of a service have had no answer for 15 s after a fault that raftd can "
           "see, each running member lists a critical problem that names the service, or that says "
           "that the member has no usable leader. No critical problem outlasts its cause by 15 s, "
           "and a planned step raises none.",
    [39] = "A leader changes roles without a request only if `replace_voter_after` is set, and the "
           "change raises the tolerated failures. It waits for that time, and keeps its own role. "
           "Each swap ends with a promotion. Under a lasting fault, the roles come to rest, and no "
           "allowed change is left undone.",
    [40] = "A leader lets stopping voters go only if a quorum remains without all that any leader "
           "has let go, or if the programs under `exec` have stopped. If their hosts shut down, "
           "the holders of locks on the members that answer have stopped, too.",
};
