/* far.h - the other end of a TLS connection, on a raw socket, where each byte can be held back. */
#ifndef RAFTD_TESTS_NET_FAR_H
#define RAFTD_TESTS_NET_FAR_H

#include <openssl/ssl.h>

#include "fixture.h"

enum { FAR_CHUNK = 65536 };

struct far {
    struct world *w;
    SSL_CTX *ctx;
    SSL *ssl;
    BIO *in, *out; /* received bytes, and bytes to send */
    int fd;
    size_t chunk; /* bytes sent at once */
    struct buf plain;
    struct buf parts; /* of a longer frame, so far */
};

/* `id` 0: without a certificate. */
void far_init(struct far *f, struct world *w, int fd, raft_id id);
void far_start(struct far *f, enum tls_role end);
/* Does both, on a new connection to the node `to`. */
void far_dial(struct far *f, struct world *w, raft_id to, raft_id id);
void far_done(struct far *f);

/* 1: done; otherwise the handshake has failed. */
int far_shake(struct far *f);
void far_send_out(struct far *f);
void far_write_msg(struct far *f, const struct peer_msg *msg);
void far_write_hello(struct far *f, raft_id id);
/* The next message; type 0: the stream has ended. Free it with peer_msg_done(). */
struct peer_msg far_read_msg(struct far *f);
void far_expect(struct far *f, enum peer_msg_type type, raft_id id, const char *why);

/* A world with TLS and one node. */
void open_secure(struct world *w, raft_id id);
void stage_open_secure(struct stage *s);

#endif
