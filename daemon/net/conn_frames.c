/* Reads frames from the buffer: checksums, parts of long frames, and the time limit for a frame. */

#include "base/err.h"
#include "net/conn_internal.h"
#include "wire/peer.h"

static int conn_decode(struct conn *c, const struct frame *frame, struct peer_msg *out)
{
    int code = peer_decode(frame, out);

    if (code) {
        return code;
    }
    if (!out->is_summed) {
        peer_msg_done(out);
        return -RD_ECORRUPT;
    }
    if (out->type == PEER_HELLO) {
        c->out.cuts = out->hello->protocol_max >= PEER_PROTOCOL_PARTS;
    }
    return 0;
}

/* PEER_IS_PART: the long frame is not complete yet. */
static int conn_take_part(struct conn *c, const struct frame *part, struct peer_msg *out)
{
    struct frame whole;

    if (part->payload_size > c->frame_max - c->parts.size) {
        return -RD_ETOO_LARGE;
    }
    buf_put(&c->parts, part->payload, part->payload_size);
    int found = frame_parse(c->parts.data, c->parts.size, c->frame_max, &whole, NULL);
    if (found <= 0) {
        return found ? found : PEER_IS_PART;
    }
    int code = whole.total == c->parts.size ? conn_decode(c, &whole, out) : -RD_EPROTOCOL;
    buf_done(&c->parts);
    return code == PEER_IS_PART ? -RD_EPROTOCOL : code;
}

/* Has only a part of a frame arrived, or of a TLS record, which can only be read when it is
 * complete? */
static bool conn_is_amid(const struct conn *c)
{
    return c->in.size > 0 || (c->tls && tls_is_amid_record(c->tls));
}

void conn_watch_frame(struct conn *c, bool ended)
{
    uint32_t ms = c->tls ? c->env->tls_frame_ms : c->env->frame_ms;
    bool was_begun = c->is_begun && !ended;

    if (c->has_deadline || c->state != CONN_OPEN) {
        return;
    }
    bool is_begun = conn_is_amid(c);
    if (is_begun && !was_begun) {
        c->deadline_why = "a frame was not completed in time";
        (void)event_add(&c->deadline, MONO_TIMEVAL(ms));
    } else if (!is_begun && c->is_begun) {
        (void)event_del(&c->deadline);
    }
    c->is_begun = is_begun;
}

int conn_parse(struct conn *c)
{
    size_t at = 0;

    while (c->state == CONN_OPEN) {
        struct frame frame;
        struct peer_msg msg;
        size_t need = 0;
        int found = frame_parse(c->in.data + at, c->in.size - at, c->frame_max, &frame, &need);
        if (found == 0) {
            c->in_need = need;
            break;
        }
        int err = found < 0 ? found : conn_decode(c, &frame, &msg);
        if (err == PEER_IS_PART) {
            err = conn_take_part(c, &frame, &msg);
        }
        if (err < 0) {
            buf_drop(&c->in, at);
            return err;
        }
        c->env->stats->frames_in++;
        at += frame.total;
        if (err == 0) {
            c->ops->message(c->arg, &msg);
        }
    }
    buf_drop(&c->in, at);
    conn_watch_frame(c, at > 0);
    return 0;
}
