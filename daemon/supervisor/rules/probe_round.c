#include "supervisor/rules/probe_round.h"

#include <string.h>

void probe_round_add_reply(struct probe_round *h, enum probe_reply reply, struct mac from)
{
    if (reply == PROBE_REPLY_OWN) {
        h->has_own = true;
    } else if (reply == PROBE_REPLY_PROOF) {
        h->has_proof = true;
        h->responder = from;
    } else {
        h->has_second_mac |=
            (h->has_unicast_probes || h->answers) && memcmp(&from, &h->asked, sizeof from) != 0;
        h->answers++;
        h->asked = from;
        h->responder = h->has_proof ? h->responder : from;
    }
}

/* Ends a round of probes, and returns whether its replies came from a host. A number of replies
 * that a switch's table does not explain counts as a host, so a lost reply only causes a delay. */
enum probe_round_result probe_round_end(struct probe_round *h)
{
    const struct probe_round was = *h;
    const bool is_table = was.has_unicast_probes && !was.has_second_mac &&
                          (was.answers == 1 || was.answers == 2 + PROBE_ROUND_DECOYS);

    *h = (struct probe_round){.asked = was.asked,
                              .responder = was.responder,
                              .has_unicast_probes = was.has_unicast_probes || was.answers,
                              .pings = was.pings || is_table || was.has_own};
    if (was.has_proof || (was.has_unicast_probes && was.answers && !is_table)) {
        return PROBE_ROUND_HOST;
    }
    return (was.answers && !was.has_unicast_probes) || (was.has_own && !was.pings)
               ? PROBE_ROUND_UNCLEAR
               : PROBE_ROUND_NO_HOST;
}
