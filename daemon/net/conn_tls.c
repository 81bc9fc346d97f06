/* TLS on a connection: the handshake, records, and refusals. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/err.h"
#include "net/conn_internal.h"

/* Fills one record, so that small frames leave together. OpenSSL wants the same bytes again
 * until they are written. So they are taken out of the queue, where an urgent frame could
 * overtake them. */
static void conn_fill_record(struct conn *c, size_t bulk_max)
{
    struct iovec iov[QUEUE_IOV_MAX];
    int count = queue_iov(&c->out, bulk_max, iov);

    for (int i = 0; i < count && c->record.size < TLS_RECORD_MAX; i++) {
        size_t space = TLS_RECORD_MAX - c->record.size;
        buf_put(&c->record, iov[i].iov_base, iov[i].iov_len < space ? iov[i].iov_len : space);
    }
    c->env->stats->frames_out += queue_written(&c->out, c->record.size);
}

int conn_tls_write(struct conn *c, size_t bulk_max)
{
    for (size_t done = 0; done < CONN_WRITE_BUDGET;) {
        if (c->record.size == 0) {
            conn_fill_record(c, bulk_max > done ? bulk_max - done : 0);
        }
        if (c->record.size == 0) {
            return 0;
        }
        ssize_t n = tls_write(c->tls, c->record.data + c->record_at, c->record.size - c->record_at);
        if (n < 0) {
            c->is_full = true;
            return (int)n;
        }
        pace_wrote(&c->pace, (size_t)n);
        c->env->stats->bytes_out += (uint64_t)n;
        c->record_at += (size_t)n;
        done += (size_t)n;
        if (c->record_at == c->record.size) {
            c->record.size = c->record_at = 0;
        }
    }
    c->is_full = conn_has_unsent(c); /* the rest follows with the next event */
    return 0;
}

/* There will be no TLS connection, and the peer has to learn why. A TLS alert was written by now
 * and is delivered. `told` is a sentence for peers without TLS, sent in a plain frame; NULL:
 * none. */
static void conn_part(struct conn *c, const char *why, const char *told)
{
    struct peer_refusal refusal = {.code = -RD_EINVALID};
    struct peer_msg msg = {.type = PEER_REFUSAL, .refusal = &refusal};

    tls_destroy(c->tls);
    c->tls = NULL;
    c->state = CONN_OPEN;
    conn_set_blocked(c, false);
    if (told) {
        (void)snprintf(refusal.why, sizeof refusal.why, "%s", told);
        (void)queue_put(&c->out, &msg, UINT32_MAX);
    }
    conn_drain(c);
    c->ops->failed(c->arg, -RD_ETLS, why);
}

/* ---- The handshake: each turn does a few steps, because they take time of the loop ---- */

/* Dialled connections go first: there are few, and no stranger can create them. */
void conn_tls_wait(struct conn *c)
{
    (void)event_del(&c->readable);
    conn_set_blocked(c, false);
    c->is_waiting = true;
    c->env->waiting_count++;
    if (c->is_dialled) {
        TAILQ_INSERT_HEAD(&c->env->waiting, c, entry);
    } else {
        TAILQ_INSERT_TAIL(&c->env->waiting, c, entry);
    }
}

void conn_tls_wait_no_more(struct conn *c)
{
    if (c->is_waiting) {
        TAILQ_REMOVE(&c->env->waiting, c, entry);
        c->env->waiting_count--;
        c->is_waiting = false;
    }
}

void conn_be_plain(struct conn *c)
{
    tls_destroy(c->tls);
    c->tls = NULL;
}

/* The handshake has failed. It has not consumed any byte of a plain frame. */
static void conn_tls_broken(struct conn *c)
{
    char why[CONN_WHY_SIZE];

    c->speaks_plain = tls_is_plain(c->tls);
    bool is_told = c->speaks_plain && !c->is_dialled;
    if (is_told && c->env->plain_too) {
        conn_be_plain(c);
        conn_set_blocked(c, false);
        conn_open(c);
        return;
    }
    c->env->stats->bad_frames++;
    (void)snprintf(why, sizeof why, "%s", tls_why(c->tls));
    conn_part(c, why, is_told ? "this node takes TLS only; set [tls] on both, or on none" : NULL);
}

/* Does one step. May open the connection or end it. */
static void conn_tls_shake(struct conn *c)
{
    int code = tls_handshake(c->tls);

    if (code == -RD_ETLS) {
        conn_tls_broken(c);
    } else if (code && code != -EAGAIN) {
        conn_fail_code(c, code);
    } else {
        conn_set_blocked(c, code == -EAGAIN && tls_wants_write(c->tls));
        if (code == 0) {
            conn_open(c);
        }
    }
}

void conn_env_shake(struct conn_env *env)
{
    struct conn *c;

    for (int i = 0; i < CONN_SHAKES_MAX && (c = TAILQ_FIRST(&env->waiting)) != NULL; i++) {
        conn_tls_wait_no_more(c);
        (void)event_add(&c->readable, NULL);
        conn_tls_shake(c);
    }
}

/* ---- TLS from a peer, but not here ---- */

/* A TLS client begins with these bytes. Read as the length of a frame they are far above the
 * limit for strangers. */
static bool conn_begins_as_tls(const struct conn *c)
{
    static const uint8_t record[] = {0x16, 0x03};

    return !c->tls && !c->is_dialled && c->in.size >= sizeof record &&
           memcmp(c->in.data, record, sizeof record) == 0;
}

bool conn_tls_refuse(struct conn *c, int code)
{
    if (code != -RD_ETOO_LARGE || !conn_begins_as_tls(c)) {
        return false;
    }
    conn_part(c, "speaks TLS; set [tls] here, or take it away there", "this node speaks no TLS");
    return true;
}

bool conn_is_outdated(const struct conn *c)
{
    return c->tls && tls_context_of(c->tls) != c->env->tls;
}

bool conn_accepts_peer(const struct conn *c)
{
    return !c->tls || tls_is_accepted_by(c->tls, c->env->tls);
}

void conn_review_peer(struct conn *c)
{
    if (!conn_accepts_peer(c)) {
        conn_fail(c, -RD_ETLS, "shows a certificate that is not signed by an authority in tls.ca");
    }
}
