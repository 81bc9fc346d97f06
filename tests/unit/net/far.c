#include "far.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/minmax.h"

void far_init(struct far *f, struct world *w, int fd, raft_id id)
{
    char name[32];

    *f = (struct far){.w = w, .fd = fd, .chunk = FAR_CHUNK};
    f->ctx = SSL_CTX_new(TLS_method());
    assert_non_null(f->ctx);
    if (id) {
        (void)snprintf(name, sizeof name, "%u.crt", id);
        assert_int_equal(SSL_CTX_use_certificate_chain_file(f->ctx, certs_path(name)), 1);
        (void)snprintf(name, sizeof name, "%u.key", id);
        assert_int_equal(SSL_CTX_use_PrivateKey_file(f->ctx, certs_path(name), SSL_FILETYPE_PEM),
                         1);
    }
    assert_int_equal(SSL_CTX_load_verify_file(f->ctx, certs_path("ca.crt")), 1);
}

static int choose_any(SSL *ssl, const unsigned char **out, unsigned char *out_size,
                      const unsigned char *offered, unsigned int size, void *arg)
{
    (void)ssl;
    (void)size;
    (void)arg;
    *out = offered + 1;
    *out_size = offered[0];
    return SSL_TLSEXT_ERR_OK;
}

void far_start(struct far *f, enum tls_role end)
{
    SSL_CTX_set_alpn_select_cb(f->ctx, choose_any, NULL);
    SSL_CTX_set_verify(f->ctx, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
    f->ssl = SSL_new(f->ctx);
    f->in = BIO_new(BIO_s_mem());
    f->out = BIO_new(BIO_s_mem());
    (void)BIO_set_mem_eof_return(f->in, -1);
    SSL_set_bio(f->ssl, f->in, f->out);
    if (end == TLS_DIALS) {
        assert_int_equal(SSL_set_alpn_protos(f->ssl, (const unsigned char *)"\x07raftd/1", 8), 0);
        SSL_set_connect_state(f->ssl);
    } else {
        SSL_set_accept_state(f->ssl);
    }
}

void far_dial(struct far *f, struct world *w, raft_id to, raft_id id)
{
    far_init(f, w, raw_connect(w->members[to - 1].port), id);
    far_start(f, TLS_DIALS);
}

void far_done(struct far *f)
{
    SSL_free(f->ssl);
    SSL_CTX_free(f->ctx);
    buf_done(&f->plain);
    buf_done(&f->parts);
    assert_int_equal(close(f->fd), 0);
}

void far_send_out(struct far *f)
{
    uint8_t bytes[FAR_CHUNK];
    size_t waiting = BIO_ctrl_pending(f->out);

    while (waiting) {
        int size = BIO_read(f->out, bytes, (int)min_u64(waiting, f->chunk));
        assert_true(size > 0);
        waiting -= (size_t)size;
        for (int at = 0; at < size;) {
            ssize_t n = send(f->fd, bytes + at, (size_t)(size - at), MSG_NOSIGNAL);
            if (n < 0 && errno != EAGAIN) {
                return; /* the other side closed it */
            }
            at += n > 0 ? (int)n : 0;
            world_turn(f->w);
        }
    }
}

/* Moves bytes in both directions. False: the other side has closed. */
static bool far_turn(struct far *f)
{
    uint8_t bytes[FAR_CHUNK];

    far_send_out(f);
    world_turn(f->w);
    ssize_t n = recv(f->fd, bytes, sizeof bytes, 0);
    if (n > 0) {
        assert_int_equal(BIO_write(f->in, bytes, (int)n), n);
    }
    return n > 0 || (n < 0 && errno == EAGAIN);
}

int far_shake(struct far *f)
{
    mono_ms deadline = mono_now_ms() + 10000;
    int rc;

    while ((rc = SSL_do_handshake(f->ssl)) != 1) {
        if (SSL_get_error(f->ssl, rc) != SSL_ERROR_WANT_READ || !far_turn(f)) {
            far_send_out(f); /* the alert */
            return rc;
        }
        assert_true(mono_now_ms() < deadline);
    }
    far_send_out(f);
    return rc;
}

static void far_write(struct far *f, const void *data, size_t size)
{
    assert_int_equal(SSL_write(f->ssl, data, (int)size), (int)size);
    far_send_out(f);
}

void far_write_msg(struct far *f, const struct peer_msg *msg)
{
    struct buf out = BUF_INIT;

    peer_encode(msg, &out);
    far_write(f, out.data, out.size);
    buf_done(&out);
}

void far_write_hello(struct far *f, raft_id id)
{
    struct peer_hello hello;
    struct peer_msg msg = {.type = PEER_HELLO, .hello = &hello};

    hello_make(id, 1, &hello);
    far_write_msg(f, &msg);
}

/* The next message, without parts of a message that is not complete yet. */
static bool far_decode(struct far *f, const struct frame *frame, struct peer_msg *out)
{
    struct frame whole;
    int code = peer_decode(frame, out);

    if (code != PEER_IS_PART) {
        assert_int_equal(code, 0);
        return true;
    }
    buf_put(&f->parts, frame->payload, frame->payload_size);
    if (frame_parse(f->parts.data, f->parts.size, FRAME_PEER_MAX, &whole, NULL) != 1) {
        return false;
    }
    assert_int_equal(peer_decode(&whole, out), 0);
    f->parts.size = 0;
    return true;
}

struct peer_msg far_read_msg(struct far *f)
{
    uint8_t bytes[16384];
    struct frame frame;
    struct peer_msg msg = {.type = 0};
    mono_ms deadline = mono_now_ms() + 10000;

    while (frame_parse(f->plain.data, f->plain.size, FRAME_PEER_MAX, &frame, NULL) != 1) {
        int n = SSL_read(f->ssl, bytes, sizeof bytes);
        if (n > 0) {
            buf_put(&f->plain, bytes, (size_t)n);
        } else if (SSL_get_error(f->ssl, n) != SSL_ERROR_WANT_READ || !far_turn(f)) {
            return msg;
        }
        assert_true(mono_now_ms() < deadline);
    }
    bool is_whole = far_decode(f, &frame, &msg);
    buf_drop_front(&f->plain, frame.total_size);
    return is_whole ? msg : far_read_msg(f);
}

void far_expect(struct far *f, enum peer_msg_type type, raft_id id, const char *why)
{
    struct peer_msg msg = far_read_msg(f);

    assert_int_equal(msg.type, type);
    if (type == PEER_HELLO) {
        assert_int_equal(msg.hello->id, id);
    } else if (type == PEER_REFUSAL) {
        assert_non_null(strstr(msg.refusal->why, why));
    }
    peer_msg_done(&msg);
}

void open_secure(struct world *w, raft_id id)
{
    world_init(w);
    w->with_tls = true;
    (void)world_open(w, id);
}

void stage_open_secure(struct stage *s)
{
    open_secure(&s->w, 1);
    s->m = &s->w.members[0];
    s->listener = raw_listen(&s->port);
    world_target_port(&s->w, 1, 2, s->port);
}
