#include "client/cluster_view.h"

#include <inttypes.h>
#include <string.h>

#include "base/minmax.h"
#include "client/answer.h"

static uint32_t id_in(const json_t *status, const char *object, const char *field)
{
    return (uint32_t)answer_number(json_object_get(status, object), field, 0);
}

static struct member_view member_of(const json_t *row)
{
    const bool is_low = answer_is(row, "ability", "low");

    return (struct member_view){
        .id = (uint32_t)answer_number(row, "id", 0),
        .name = answer_text(row, "name"),
        .store = answer_text(row, "store_id"),
        .address = answer_text(row, "address"),
        .is_voter = answer_is(row, "role", "voter"),
        .is_invited = answer_says(row, "invited"),
        .answers = answer_says(row, "answers"),
        .is_silent = json_is_false(json_object_get(row, "answers")),
        .can_write = !answer_text(row, "ability") || answer_is(row, "ability", "sound") || is_low,
        .has_low_disk = is_low,
        .is_drained = answer_says(row, "drained"),
        .has_exec = answer_says(row, "exec"),
        .has_application = answer_says(row, "exec") || answer_number(row, "applications", 0),
        .reports_exec = json_is_boolean(json_object_get(row, "exec")),
        .failed_ms = answer_number(row, "application_failed_ms", UINT64_MAX),
        .added_at = answer_number(row, "added_index", 0),
        .match = answer_number(row, "match_index", 0)};
}

static uint32_t lacks_of(const struct cluster_view *v, const json_t *row)
{
    uint32_t lacks = 0;

    ANSWER_FOREACH (id, json_object_get(row, "cannot_reach")) {
        for (uint32_t i = 0; i < v->count; i++) {
            lacks |= (uint32_t)(v->members[i].id == json_integer_value(id)) << i;
        }
    }
    return lacks;
}

void cluster_view_take(struct cluster_view *v, json_t *status)
{
    const json_t *node = json_object_get(status, "node"),
                 *health = json_object_get(status, "health"),
                 *rows = json_object_get(status, "members");

    json_decref(v->status);
    *v = (struct cluster_view){
        .status = status,
        .self = id_in(status, "node", "id"),
        .leader = id_in(status, "leader", "id"),
        .in_maintenance = id_in(status, "maintenance", "member"),
        .store = answer_text(node, "store_id"),
        .is_voter = answer_is(status, "role", "voter"),
        .is_learner = answer_is(status, "role", "learner"),
        .is_removed = answer_is(status, "state", "removed"),
        .is_drained = answer_says(node, "drained"),
        .has_expired = json_integer_value(json_object_get(json_object_get(status, "tls"),
                                                          "cert_expires_in_s")) < 0,
        .can_drain = json_object_get(node, "drained"),
        .can_drain_others = strverscmp(answer_or_dash(status, "version"), "0.5.0") >= 0,
        .compares_hosts = strverscmp(answer_or_dash(status, "version"), "0.6.0") >= 0,
        .is_settled = answer_number(health, "told_by", 0) && !answer_says(health, "unsettled"),
        .term = answer_number(status, "term", 0),
        .count = (uint32_t)min_u64(json_array_size(rows), CLUSTER_VIEW_MEMBERS_MAX)};
    for (uint32_t i = 0; i < v->count; i++) {
        v->members[i] = member_of(json_array_get(rows, i));
        v->voters += v->members[i].is_voter;
    }
    for (uint32_t i = 0; i < v->count; i++) {
        v->members[i].lacks = lacks_of(v, json_array_get(rows, i));
    }
}

struct human_label cluster_view_label(const struct cluster_view *v, uint32_t id)
{
    const struct member_view *m = cluster_view_find(v, id);

    return human_node_text(id, m ? m->name : NULL);
}

void cluster_view_put_member(const struct cluster_view *v, uint32_t id, struct buf *out)
{
    const struct member_view *m = cluster_view_find(v, id);

    if (m && m->name) {
        terminal_safe(out, m->name);
    } else {
        buf_printf(out, "node %" PRIu32, id);
    }
}

bool overview_has_leader(const json_t *overview)
{
    return json_is_object(json_object_get(json_object_get(overview, "status"), "leader"));
}
