/* fixture.h - the room `monitor` on a Unix socket in a temporary directory, a daemon whose answers
 * the test sets, and clients that send raw bytes. Time passes only when the test says so. With
 * RAFTD_TEST_TLS the room listens on loopback, and everything goes through HTTPS. */
#ifndef TESTS_MONITOR_FIXTURE_H
#define TESTS_MONITOR_FIXTURE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/mem.h"
#include "net/tls.h"
#include "ports/http/internal.h"
#include "ports/monitor/internal.h"

enum { WATCHERS_MAX = 4, BEAT_MS = 100, ASKED_MAX = 512 };

#define LEADER_JSON "{\"leader\":1}"

struct fixture {
    struct event_base *base;
    struct monitor *monitor;
    mono_ms now;
    char directory[64];
    char path[96];
    struct monitor_config config;
    struct monitor_ops ops;
    struct monitor_state state;            /* what the daemon answers */
    size_t leader_size;                    /* spaces before LEADER_JSON and overviews */
    uint32_t overviews;                    /* number of those that were rendered */
    uint32_t claims;                       /* number of claims that were sent */
    struct monitor_call *asked[ASKED_MAX]; /* calls for status and members without an answer yet */
    uint32_t asked_count;
    bool verbose;                  /* in the last /readyz */
    bool claim_shown;              /* in the last put_health() */
    struct ssl_ctx_st *client_tls; /* NULL: without TLS */
};

int fixture_setup(void **state);
int fixture_teardown(void **state); /* fails if a connection or a descriptor is left */
void fixture_open(struct fixture *f);
void fixture_close(struct fixture *f);

void fixture_turn(struct fixture *f);
void fixture_pass(struct fixture *f, mono_ms ms); /* lets time pass, in steps of a sweep */
void fixture_settle(struct fixture *f);           /* turns until nothing changes */
void fixture_answer(struct fixture *f, uint32_t position, const char *json);
struct http_stats fixture_stats(struct fixture *f);
uint32_t fixture_descriptors(void);

struct client {
    struct fixture *f;
    int fd;
    struct ssl_st *tls; /* NULL: without TLS */
    bool has_ended;
    struct buf in; /* followed by a NUL */
};
struct client client_open(struct fixture *f);
struct client client_open_raw(struct fixture *f); /* sends nothing, not even a handshake */
void client_close(struct client *c);
void client_write(struct client *c, const void *data, size_t size); /* writes as much as fits */
void client_send(struct client *c, const char *text);               /* writes everything */
void client_half_close(struct client *c);
/* Turns until this text has arrived, and drops everything up to its end. */
void client_until(struct client *c, const char *text);
void client_expect_end(struct client *c);
void client_expect_silence(struct client *c);
void client_settle(struct client *c); /* fixture_settle(), then reads */

struct answer {
    int status;
    char head[2048];
    char body[8192];
};
/* The next answer. `is_head`: it has no body. */
void client_answer(struct client *c, bool is_head, struct answer *out);
const char *answer_header(const struct answer *a, const char *name); /* NULL: there is none */
/* Sends "METHOD PATH HTTP/1.1", and gets the answer. */
void client_ask(struct client *c, const char *method, const char *path, struct answer *out);
void client_get(struct client *c, const char *path, struct answer *out);

#endif
