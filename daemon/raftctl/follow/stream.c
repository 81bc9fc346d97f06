#include "raftctl/follow/stream.h"

#include "base/human.h"
#include "base/mono.h"
#include "client/call.h"
#include "client/client.h"
#include "client/ctl.h"
#include "client/error.h"
#include "raftctl/cluster/lock_state.h"

enum { RETRY_MIN_MS = 20, RETRY_MAX_MS = 1000, PROBE_EVERY_MS = 1000 };

static int connect_and_subscribe(struct follow_stream *s, struct ctl_error *e)
{
    int code = client_open(s->ctl->socket_path, 0, &s->ctl->client, e);

    code = code ? code
                : subscribe_to_lock_or_leader(s->ctl, s->lock_name, true, &s->watch_request_id, e);
    s->is_lock_watch_refused = s->has_received_state = s->awaits_probe_reply = false;
    s->last_heard_at = mono_now_ms();
    s->next_connect_or_probe_at = s->last_heard_at + PROBE_EVERY_MS;
    return code;
}

/* Returns true if raftd should answer now, so that silence means that it hangs. The first state of
 * a lock does not count, because it waits for the cluster. */
static bool awaits_answer(const struct follow_stream *s)
{
    return s->awaits_probe_reply || (!s->has_received_state && !s->lock_name);
}

/* Sends a `leader` request from time to time, and returns -RD_EDAEMON if raftd hangs. The stream
 * alone cannot show that, because it is also silent while nothing changes. `leader` is used because
 * its answer gives no claim to act as leader. */
static int probe_raftd_liveness(struct follow_stream *s, struct ctl_error *e)
{
    if (mono_now_ms() >= s->last_heard_at + s->silence_timeout_ms && awaits_answer(s)) {
        return ctl_fail(e, -RD_EDAEMON, "raftd at %s has not answered for %s: it hangs",
                        s->ctl->socket_path,
                        human_duration_text(mono_now_ms() - s->last_heard_at).text);
    }
    if (awaits_answer(s) || mono_now_ms() < s->next_connect_or_probe_at) {
        return 0;
    }
    s->awaits_probe_reply = true;
    s->last_heard_at = mono_now_ms(); /* silence counts from this request on */
    return client_send_without_args(s->ctl->client, "leader", s->ctl->timeout_ms,
                                    ctl_deadline_in(s->ctl->timeout_ms), &s->probe_request_id, e);
}

static int handle_reply(struct follow_stream *s, const struct admin_reply *reply, json_t **state,
                        struct ctl_error *e)
{
    s->last_heard_at = mono_now_ms();
    if (s->awaits_probe_reply && reply->id == s->probe_request_id) {
        s->awaits_probe_reply = false; /* any answer will do */
        s->next_connect_or_probe_at = s->last_heard_at + PROBE_EVERY_MS;
        return 0;
    }
    if (reply->code) {
        s->is_lock_watch_refused =
            s->lock_name && (reply->code == -RD_EINVALID || reply->code == -RD_EPERMISSION);
        return command_fail_refused(command_find(s->ctl->command_table, "watch"), reply, e);
    }
    json_t *received = client_parse_reply(reply);
    if (json_is_object(received)) {
        json_decref(*state);
        *state = received;
        s->has_received_state = true;
        s->reconnect_backoff.last_delay_ms = 0;
    } else {
        json_decref(received);
    }
    return reply->has_more_replies
               ? 0
               : ctl_fail(e, -RD_EDAEMON, "raftd at %s ended the stream: it is stopping",
                          s->ctl->socket_path);
}

/* Handles all replies that have arrived, and leaves the newest state in `*state`. Returns 0 or a
 * negative code. */
static int receive_pending_replies(struct follow_stream *s, json_t **state, struct ctl_error *e)
{
    struct admin_reply reply;
    int code = 0;

    while (code == 0 && (code = client_receive(s->ctl->client, 0, &reply, e)) == 0) {
        code = handle_reply(s, &reply, state, e);
        admin_reply_done(&reply);
    }
    return code == -RD_ETIMEOUT ? 0 : code;
}

int stream_step(struct follow_stream *s, json_t **state, struct ctl_error *e)
{
    *state = NULL;
    if (!s->ctl->client && mono_now_ms() < s->next_connect_or_probe_at) {
        return 0;
    }
    int code = s->ctl->client ? 0 : connect_and_subscribe(s, e);
    code = code ? code : receive_pending_replies(s, state, e);
    code = code ? code : probe_raftd_liveness(s, e);
    if (code) {
        json_decref(*state); /* the state is older than the loss */
        client_close(&s->ctl->client);
        s->next_connect_or_probe_at =
            retry_later(&s->reconnect_backoff, mono_now_ms(), RETRY_MIN_MS, RETRY_MAX_MS);
    }
    return code;
}

uint64_t stream_next_step_at(const struct follow_stream *s)
{
    return s->ctl->client && awaits_answer(s) ? s->last_heard_at + s->silence_timeout_ms
                                              : s->next_connect_or_probe_at;
}
