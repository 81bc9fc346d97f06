#include "supervisor/run_record.h"

#include <stdio.h>
#include <time.h>

#include "base/entropy.h"
#include "base/minmax.h"
#include "client/answer.h"
#include "client/call.h"
#include "client/client.h"
#include "client/output.h"
#include "supervisor/uplink.h"

struct admin_request record_build_request(const struct run_recorder *r, const char *command,
                                          mono_ms deadline)
{
    const mono_ms now = mono_now_ms();
    struct admin_request request = {.key = r->name,
                                    .job_run = r->run,
                                    .timeout_ms =
                                        (uint32_t)max_u64(mono_ms_left(now, deadline), RETRY_MS)};

    (void)snprintf(request.command, sizeof request.command, "%s", command);
    request.job_run.elapsed_ms = now - r->invoked_at;
    return request;
}

/* ---- One request ---- */

static void begin_request(struct run_recorder *r, enum record_request request, uint64_t timeout_ms)
{
    r->request = request;
    r->give_up_at = ctl_deadline_in(timeout_ms);
    r->retry = (struct retry){0};
}

static int send_request(struct run_recorder *r, const struct resource_context *c,
                        struct ctl_error *e)
{
    const bool begins = r->request == RECORD_BEGINS;
    struct admin_request request =
        record_build_request(r, begins ? "begin-run" : "end-run", r->give_up_at);
    const int code = client_open(c->ctl->socket_path, 0, &r->ctl.client, e);

    request.has_fence = begins;
    request.fence = begins ? c->supervisor->tenure.deadline.fence : 0;
    r->resource.next_poll_at = ctl_deadline_in(request.timeout_ms + CTL_GRACE_MS);
    return code ? code : client_send(r->ctl.client, &request, 0, e);
}

/* Reads raftd's answer without blocking. Returns an error, or 0. *answer stays NULL if the answer
 * has not arrived yet. */
static int receive(struct run_recorder *r, const struct command *command, json_t **answer,
                   struct ctl_error *e)
{
    struct admin_reply reply;
    int code = client_receive(r->ctl.client, 0, &reply, e);

    if (code) {
        const bool waits = code == -RD_ETIMEOUT && mono_now_ms() < r->resource.next_poll_at;

        return waits ? 0 : command_fail_unanswered(&r->ctl, command, code, e);
    }
    code = command_handle_reply(&r->ctl, command, &reply, NULL, e);
    *answer = code ? NULL : client_parse_reply(&reply);
    admin_reply_done(&reply);
    return code || *answer ? code : command_fail_invalid_json(&r->ctl, e);
}

/* Sends the current request or polls for its answer, and retries after transient errors. Returns
 * true when the request is over, with *answer or with the resource's error. */
static bool advance_request(struct run_recorder *r, const struct resource_context *c,
                            json_t **answer)
{
    struct ctl_error *e = &r->resource.error;

    if (!r->ctl.client && mono_now_ms() < r->retry.at) {
        return false;
    }
    const int code =
        r->ctl.client ? receive(r, c->invocation->command, answer, e) : send_request(r, c, e);
    if (code || *answer) {
        client_close(&r->ctl.client);
        r->resource.next_poll_at = retry_later(&r->retry, mono_now_ms(), RETRY_MS, RETRY_MS);
    }
    r->resource.fds[0] = client_fd(r->ctl.client);
    return *answer || (code && (!uplink_is_transient_error(code) || r->retry.at >= r->give_up_at));
}

/* ---- The resource ---- */

static void begin_recording_start(struct resource *resource, struct resource_context *c)
{
    struct run_recorder *r = resource->self;

    r->is_stop_requested = false;
    begin_request(r, RECORD_BEGINS,
                  mono_ms_left(mono_now_ms(), deadline_term_at(&c->supervisor->tenure.deadline)) /
                      2);
}

/* Begins to record the end of the run. If the request for the start is still pending, its answer is
 * awaited first, because raftd may record that start. */
static void begin_recording_end(struct resource *resource, struct resource_context *c)
{
    struct run_recorder *r = resource->self;
    const struct job *j = &c->job;

    r->is_stop_requested = true;
    if (r->is_start_recorded) {
        r->run.exit_status = (uint32_t)c->supervisor->outcome.status;
        r->run.not_started =
            !j->all_processes_gone || j->start_errno || j->exec_errno || j->missed_start_deadline;
        begin_request(r, RECORD_ENDS, c->ctl->timeout_ms);
    } else if (r->request == RECORD_IDLE) {
        (void)resource_report(resource, EVENT_DOWN);
    }
}

static void handle_start_answer(struct run_recorder *r, struct resource_context *c,
                                const json_t *answer)
{
    const struct deadline *d = &c->supervisor->tenure.deadline;

    r->is_start_recorded = answer_text_equals(answer, "verdict", "due");
    if (r->is_stop_requested) {
        begin_recording_end(&r->resource, c);
    } else if (r->is_start_recorded && mono_now_ms() + RETRY_MS >= deadline_term_at(d)) {
        r->is_start_recorded = false;
        (void)ctl_fail(&r->resource.error, -RD_ETIMEOUT,
                       "raftd answered too late for the lease: raise --ttl");
        (void)resource_report_error(&r->resource, EVENT_FAILED);
    } else if (answer) {
        (void)resource_report(&r->resource, r->is_start_recorded ? EVENT_UP : EVENT_ENDS);
    } else {
        (void)resource_report_error(&r->resource, EVENT_FAILED);
    }
}

static void handle_end_answer(struct run_recorder *r, struct resource_context *c,
                              const json_t *answer)
{
    if (!answer) {
        ctl_warn("once", "the end of this run may not be recorded, so --retry may repeat it: %s",
                 r->resource.error.message);
    }
    resource_report(&r->resource, EVENT_DOWN)->is_exit_recorded = answer && !c->job.guardian_died;
}

static void poll_record_resource(struct resource *resource, struct resource_context *c)
{
    struct run_recorder *r = resource->self;
    const bool begins = r->request == RECORD_BEGINS;
    json_t *answer = NULL;

    if (r->request != RECORD_IDLE && advance_request(r, c, &answer)) {
        r->request = RECORD_IDLE;
        if (begins) {
            handle_start_answer(r, c, answer);
        } else {
            handle_end_answer(r, c, answer);
        }
        resource->next_poll_at = r->request == RECORD_IDLE ? UINT64_MAX : 0;
        json_decref(answer);
    }
}

static int32_t utc_offset_s(time_t time)
{
    struct tm local;

    return localtime_r(&time, &local) ? (int32_t)local.tm_gmtoff : 0;
}

/* Returns this process's time zone at the run, with the last change of its offset in the period
 * before. raftd needs that change to find the local time of a run that has no zone. */
static struct admin_zone read_time_zone(const struct admin_job_run *run)
{
    const time_t day = 86400, now = (time_t)(run->timer_fired_ms / 1000);
    const time_t first = now - day - (run->monthly ? 31 * day : (time_t)(run->period_ms / 1000));

    tzset();
    struct admin_zone zone = {.is_known = true, .offset_s = utc_offset_s(now)};
    time_t since = now;
    for (time_t step = day; step > 0; step /= 2) {
        while (since > first && utc_offset_s(since - step) == zone.offset_s) {
            since -= step;
        }
    }
    zone.earlier_offset_s = utc_offset_s(since - 1);
    zone.changed_at_ms = since > first && since > 0 ? (uint64_t)since * 1000 : 0;
    return zone;
}

void record_init(struct run_recorder *r, const struct ctl *ctl, const struct invocation *inv,
                 struct blob *name)
{
    static const struct resource_kind kind = {
        .start = begin_recording_start, .poll = poll_record_resource, .stop = begin_recording_end};

    *r = (struct run_recorder){.resource = {.kind = &kind, .self = r},
                               .ctl = *ctl,
                               .name = name,
                               .run = {.period_ms = inv->number[OPT_EVERY],
                                       .monthly = inv->number[OPT_EVERY] == 0,
                                       .timer_fired_ms = mono_wall_ms(),
                                       .retry = inv->given[OPT_RETRY]},
                               .invoked_at = mono_now_ms()};
    r->run.zone = read_time_zone(&r->run);
    entropy_fill(&r->run.id, sizeof r->run.id);
    r->run.id |= 1U;
}
