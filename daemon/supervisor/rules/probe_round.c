#include "supervisor/rules/probe_round.h"

#include <string.h>

void probe_round_add_reply(struct probe_round *h, enum probe_reply reply, struct mac from)
{
    if (reply == PROBE_REPLY_OWN) {
        h->has_own_mac_reply = true;
    } else if (reply == PROBE_REPLY_PROOF) {
        h->has_proof_of_host = true;
        h->responder = from;
    } else {
        h->has_second_mac |= (h->has_unicast_probes || h->reply_count) &&
                             memcmp(&from, &h->unicast_target_mac, sizeof from) != 0;
        h->reply_count++;
        h->unicast_target_mac = from;
        h->responder = h->has_proof_of_host ? h->responder : from;
    }
}

/* Ends a round of probes, and returns whether its replies came from a host. A number of replies
 * that a switch's table does not explain counts as a host, so a lost reply only causes a delay. */
enum probe_round_result probe_round_end(struct probe_round *h)
{
    const struct probe_round was = *h;
    const bool is_table = was.has_unicast_probes && !was.has_second_mac &&
                          (was.reply_count == 1 || was.reply_count == 2 + PROBE_ROUND_DECOYS);

    *h = (struct probe_round){.unicast_target_mac = was.unicast_target_mac,
                              .responder = was.responder,
                              .has_unicast_probes = was.has_unicast_probes || was.reply_count,
                              .sends_ping = was.sends_ping || is_table || was.has_own_mac_reply};
    if (was.has_proof_of_host || (was.has_unicast_probes && was.reply_count && !is_table)) {
        return PROBE_ROUND_HOST;
    }
    return (was.reply_count && !was.has_unicast_probes) ||
                   (was.has_own_mac_reply && !was.sends_ping)
               ? PROBE_ROUND_UNCLEAR
               : PROBE_ROUND_NO_HOST;
}
