#include "raftd/show/service_json.h"

static void put_standbys(struct jw *j, const char *key, const struct service_record *r,
                         bool have_failed)
{
    jw_array(j, key);
    for (const struct service_standby *s = r->standbys; s < r->standbys + r->standbys_count; s++) {
        if (s->member && s->has_failed == have_failed) {
            jw_u64(j, nullptr, s->member);
        }
    }
    jw_array_end(j);
}

static void put_failure_cause(struct jw *j, const struct service_failure *f,
                              struct service_json_context v)
{
    if (!f || !f->cause.code) {
        return;
    }
    jw_object(j, "cause");
    cause_put_json_fields(j, &f->cause, f->member ? node_label(v.node, f->member).text : nullptr,
                          v.is_privileged);
    jw_u64_or_null(j, "member", f->member != 0, f->member);
    jw_u64(j, "age_ms", f->failed_at < v.now ? (uint64_t)(v.now - f->failed_at) : 0);
    jw_object_end(j);
}

static void put_standby_labels(struct jw *j, const struct service_record *r)
{
    jw_array(j, "standby_labels");
    for (const struct service_standby *s = r->standbys; s < r->standbys + r->standbys_count; s++) {
        if (s->member && s->label[0]) {
            jw_object(j, nullptr);
            jw_u64(j, "member", s->member);
            jw_str(j, "label", s->label);
            jw_object_end(j);
        }
    }
    jw_array_end(j);
}

/* Returns the state to display for a service. A service that should be running is shown as
 * unconfirmed while there is no report from a leader. */
static enum service_state displayed_state(const struct service_status *s,
                                          struct service_json_context v)
{
    const bool was_fine =
        s->state == SERVICE_UP || s->state == SERVICE_STOPPING || s->state == SERVICE_STARTING;

    return was_fine && !v.has_leader_report ? SERVICE_UNCONFIRMED : s->state;
}

void service_json_put(struct jw *j, const struct service_record *r, struct service_json_context v)
{
    if (!r) {
        return;
    }
    const struct service_status *s = &r->status;
    const enum service_timestamp_kind since =
        s->state == SERVICE_STOPPED ? SERVICE_LEFT : SERVICE_WENT_DOWN;

    jw_object(j, "record");
    jw_str(j, "state", service_state_word(displayed_state(s, v)));
    jw_u64(j, "state_ms",
           displayed_state(s, v) == s->state ? service_ms_since_event(s, SERVICE_ENTERED, v.now)
                                             : 0);
    jw_u64_or_null(j, "down_ms", s->at[since] != SERVICE_NEVER,
                   service_ms_since_event(s, since, v.now));
    jw_bool(j, "critical", service_is_critically_down(s, v.now));
    jw_u64(j, "failures", s->failures);
    jw_u64_or_null(j, "member", s->member != 0, s->member);
    put_standbys(j, "standbys", r, false);
    put_standbys(j, "failed_standbys", r, true);
    jw_str_or_null(j, "label", r->instance_label);
    put_standby_labels(j, r);
    /* During an outage, omit a failure from before it, which would be mistaken for its cause. */
    put_failure_cause(j, s->at[since] == SERVICE_NEVER ? &r->last_failure : service_outage_cause(r),
                      v);
    jw_object_end(j);
}
