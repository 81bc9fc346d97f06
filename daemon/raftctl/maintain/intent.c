#include "raftctl/maintain/intent.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/units.h"
#include "client/answer.h"

enum { INTENT_MS = 24 * 3600 * 1000 };

/* Sends a request about the key, and takes the lease from the answer if the key has our value. */
static int send_intent_key_request(struct replacement_intent *i, struct drain *d,
                                   struct admin_request req, struct ctl_error *e)
{
    static const char key[] = "raftd-replacement";
    const bool writes = req.value != NULL;

    req.key = blob_copy(key, strlen(key));
    json_t *answer = drain_request(d, req, e);
    if (!answer) {
        return ctl_is_transient_error(e->code) ? e->code : 0;
    }
    if (writes || answer_text_equals(answer, "value", i->key_value)) {
        (void)units_parse_hex_id(answer_text_or_dash(answer, "lease"), &i->lease);
    }
    json_decref(answer);
    return 0;
}

/* Reads the key that records a replacement in progress. The value includes the store id of the old
 * member, because its member id may be reused. */
int intent_read_key(struct replacement_intent *i, struct drain *d, const struct cluster_view *v,
                    uint32_t newcomer, struct ctl_error *e)
{
    const struct member_view *member = cluster_view_find_member(v, d->member);

    *i = (struct replacement_intent){0};
    if (!member || answer_number(v->status_json, "level", 0) < 2) {
        return 0;
    }
    (void)snprintf(i->key_value, sizeof i->key_value,
                   "node %" PRIu32 " replaces node %" PRIu32 " %s", newcomer, member->id,
                   member->store_id ? member->store_id : "-");
    return send_intent_key_request(i, d, (struct admin_request){.command = "get"}, e);
}

int intent_write_key(struct replacement_intent *i, struct drain *d, struct ctl_error *e)
{
    if (!i->key_value[0] || i->lease) {
        return 0;
    }
    return send_intent_key_request(
        i, d,
        (struct admin_request){.command = "put-leased",
                               .value = blob_copy(i->key_value, strlen(i->key_value)),
                               .ttl_ms = INTENT_MS},
        e);
}

void intent_delete_key(struct replacement_intent *i, struct drain *d)
{
    const struct admin_request req = {.command = "remove-lease", .lease = i->lease};

    if (req.lease) {
        (void)drain_send_command(d, req, &(struct ctl_error){0});
    }
    i->lease = 0;
}
