#include "supervisor/rules/hearing.h"

#include <string.h>

void probe_round_add_reply(struct probe_round *h, enum probe_reply reply, struct mac from)
{
    if (reply == PROBE_REPLY_OWN) {
        h->has_own = true;
    } else if (reply == PROBE_REPLY_PROOF) {
        h->has_proof = true;
        h->speaker = from;
    } else {
        h->has_second |= (h->asks_one || h->answers) && memcmp(&from, &h->asked, sizeof from) != 0;
        h->answers++;
        h->asked = from;
        h->speaker = h->has_proof ? h->speaker : from;
    }
}

/* Ends a round of probes, and returns whether its replies came from a host. A number of replies
 * that a switch's table does not explain counts as a host, so a lost reply only causes a delay. */
enum probe_round_result hearing_end_round(struct probe_round *h)
{
    const struct probe_round was = *h;
    const bool is_table =
        was.asks_one && !was.has_second && (was.answers == 1 || was.answers == 2 + HEARING_DECOYS);

    *h = (struct probe_round){.asked = was.asked,
                          .speaker = was.speaker,
                          .asks_one = was.asks_one || was.answers,
                          .pings = was.pings || is_table || was.has_own};
    if (was.has_proof || (was.asks_one && was.answers && !is_table)) {
        return HEARD_HOST;
    }
    return (was.answers && !was.asks_one) || (was.has_own && !was.pings) ? HEARD_UNCLEAR
                                                                         : HEARD_NO_HOST;
}
