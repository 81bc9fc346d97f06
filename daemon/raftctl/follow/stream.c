#include "raftctl/follow/stream.h"

#include "base/human.h"
#include "base/mono.h"
#include "client/call.h"
#include "client/client.h"
#include "client/ctl.h"
#include "client/error.h"
#include "raftctl/cluster/lock_state.h"

enum { RETRY_MIN_MS = 20, RETRY_MAX_MS = 1000, PROBE_EVERY_MS = 1000 };

static int connect_now(struct follow_stream *s, struct ctl_error *e)
{
    int code = client_open(s->ctl->socket, 0, &s->ctl->client, e);

    code = code ? code : lock_state_watch(s->ctl, s->lock, true, &s->watch_id, e);
    s->is_refused = s->live = s->probe_open = false;
    s->heard = mono_now_ms();
    s->next = s->heard + PROBE_EVERY_MS;
    return code;
}

/* Returns true if raftd should answer now, so that silence means that it hangs. The first state of
 * a lock does not count, because it waits for the cluster. */
static bool awaits_answer(const struct follow_stream *s)
{
    return s->probe_open || (!s->live && !s->lock);
}

/* Sends a `leader` request from time to time, and returns -RD_EDAEMON if raftd hangs. The stream
 * alone cannot show that, because it is also silent while nothing changes. `leader` is used because
 * its answer gives no claim to act as leader. */
static int probe(struct follow_stream *s, struct ctl_error *e)
{
    if (mono_now_ms() >= s->heard + s->silence_ms && awaits_answer(s)) {
        return ctl_fail(e, -RD_EDAEMON, "raftd at %s has not answered for %s: it hangs",
                        s->ctl->socket, human_duration_text(mono_now_ms() - s->heard).text);
    }
    if (awaits_answer(s) || mono_now_ms() < s->next) {
        return 0;
    }
    s->probe_open = true;
    s->heard = mono_now_ms(); /* silence counts from this request on */
    return client_send_name(s->ctl->client, "leader", s->ctl->timeout_ms,
                            ctl_deadline(s->ctl->timeout_ms), &s->probe_id, e);
}

static int take_reply(struct follow_stream *s, const struct admin_reply *reply, json_t **state,
                      struct ctl_error *e)
{
    s->heard = mono_now_ms();
    if (s->probe_open && reply->id == s->probe_id) {
        s->probe_open = false; /* any answer will do */
        s->next = s->heard + PROBE_EVERY_MS;
        return 0;
    }
    if (reply->code) {
        s->is_refused = s->lock && (reply->code == -RD_EINVALID || reply->code == -RD_EPERMISSION);
        return command_fail_refused(command_find(s->ctl->commands, "watch"), reply, e);
    }
    json_t *received = client_json(reply);
    if (json_is_object(received)) {
        json_decref(*state);
        *state = received;
        s->live = true;
        s->retry.last_ms = 0;
    } else {
        json_decref(received);
    }
    return reply->more ? 0
                       : ctl_fail(e, -RD_EDAEMON, "raftd at %s ended the stream: it is stopping",
                                  s->ctl->socket);
}

/* Handles all replies that have arrived, and leaves the newest state in `*state`. Returns 0 or a
 * negative code. */
static int receive(struct follow_stream *s, json_t **state, struct ctl_error *e)
{
    struct admin_reply reply;
    int code = 0;

    while (code == 0 && (code = client_receive(s->ctl->client, 0, &reply, e)) == 0) {
        code = take_reply(s, &reply, state, e);
        admin_reply_done(&reply);
    }
    return code == -RD_ETIMEOUT ? 0 : code;
}

int stream_step(struct follow_stream *s, json_t **state, struct ctl_error *e)
{
    *state = NULL;
    if (!s->ctl->client && mono_now_ms() < s->next) {
        return 0;
    }
    int code = s->ctl->client ? 0 : connect_now(s, e);
    code = code ? code : receive(s, state, e);
    code = code ? code : probe(s, e);
    if (code) {
        json_decref(*state); /* the state is older than the loss */
        client_close(&s->ctl->client);
        s->next = retry_later(&s->retry, mono_now_ms(), RETRY_MIN_MS, RETRY_MAX_MS);
    }
    return code;
}

uint64_t stream_deadline(const struct follow_stream *s)
{
    return s->ctl->client && awaits_answer(s) ? s->heard + s->silence_ms : s->next;
}
