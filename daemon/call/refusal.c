#include "call/refusal.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/err.h"

void refusal_no_lease(uint64_t id, char *text, size_t text_size)
{
    (void)snprintf(text, text_size,
                   "there is no lease %" PRIx64 ": if it has expired or was removed, its keys are "
                   "deleted; get a new one with add-lease",
                   id);
}

static void no_space_text(const struct node_answer *answer, char *text, size_t text_size)
{
    char quota[80] = "more than storage.state_max_bytes of the leader";

    if (answer->quota) {
        (void)snprintf(quota, sizeof quota, "storage.state_max_bytes of the leader is %" PRIu64,
                       answer->quota);
    }
    (void)snprintf(text, text_size,
                   "the state would have %" PRIu64 " bytes, %s; deletes still work",
                   answer->result.actual, quota);
}

void refusal_explain(const struct node_answer *answer, char *text, size_t text_size)
{
    int code = answer->code ? answer->code : answer->result.code;

    if (answer->message[0]) {
        (void)snprintf(text, text_size, "%s", answer->message);
    } else if (code == -RD_ECONFLICT && answer->result.actual == 0) {
        (void)snprintf(text, text_size, "the key does not exist");
    } else if (code == -RD_ECONFLICT) {
        (void)snprintf(text, text_size, "the key's mod_revision is %" PRIu64,
                       answer->result.actual);
    } else if (code == -RD_ESTALE_FENCE) {
        (void)snprintf(text, text_size, "the term is %" PRIu64 " now", answer->result.actual);
    } else if (code == -RD_ENO_LEASE) {
        refusal_no_lease(answer->result.actual, text, text_size);
    } else if (code == -RD_ENO_SPACE) {
        no_space_text(answer, text, text_size);
    } else {
        (void)snprintf(text, text_size, "%s", err_text(code));
    }
}
