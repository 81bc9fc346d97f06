/* probe_round.h - decides whether the answers to one round of probes come from a host, or from the
 * table of a switch, which still names the previous holder.
 *
 * The first round is one broadcast. After an answer, each round also has one probe to the MAC in
 * that answer, and PROBE_ROUND_DECOYS probes to a MAC that no other host has. So the answers
 * number:
 *
 *                                      the address is unused      a host has it
 *      a plain switch                           0                       2
 *      it answers broadcasts                    1                     2 or 3
 *      it answers all probes                    5                     6 or 7
 *
 * A table may also keep the probes from a host. So once a table has answered, each round has a
 * ping.
 *
 * Pure. Threads: one. Ownership: plain data. */
#ifndef RAFTD_SUPERVISOR_RULES_PROBE_ROUND_H
#define RAFTD_SUPERVISOR_RULES_PROBE_ROUND_H

#include <stdint.h>

enum { PROBE_ROUND_DECOYS = 3 };

struct mac {
    uint8_t bytes[6];
};

enum probe_reply {
    PROBE_REPLY_ANSWER, /* a reply to a probe */
    PROBE_REPLY_OWN,    /* a reply with a MAC of this host */
    PROBE_REPLY_PROOF,  /* a packet that only a host with the address sends */
};

enum probe_round_result { PROBE_ROUND_NO_HOST, PROBE_ROUND_UNCLEAR, PROBE_ROUND_HOST };

struct probe_round {               /* the state of probing one address; starts as all zeros */
    struct mac unicast_target_mac; /* the MAC in the last reply */
    struct mac responder;          /* the MAC that messages name */
    bool has_unicast_probes; /* the round has the probe to `unicast_target_mac`, and the decoys */
    bool sends_ping;         /* the round has a ping */
    uint32_t reply_count;    /* this field and the next three apply to the current round */
    bool has_own_mac_reply, has_proof_of_host, has_second_mac;
};

void probe_round_add_reply(struct probe_round *h, enum probe_reply reply, struct mac from);
enum probe_round_result probe_round_end(struct probe_round *h);

#endif
