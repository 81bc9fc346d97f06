/* fixture.h - nodes that share one loop, and raw sockets that act as strangers.
 *
 * No test sleeps. A test says what has to become true and by when, and the loop turns until
 * then. */
#ifndef RAFTD_TESTS_NET_FIXTURE_H
#define RAFTD_TESTS_NET_FIXTURE_H

#include <event2/event.h>
#include <event2/event_struct.h>

#include "base/mono.h"
#include "core/wire/peer.h"
#include "net/internal.h"

enum { FIXTURE_NODES_MAX = 4, FIXTURE_MESSAGES_MAX = 512 };

struct seen { /* a message that arrived */
    raft_id from;
    enum peer_msg_type type;
    uint64_t process;
    uint64_t seq;
    uint32_t entries_count;
    uint64_t hash; /* hash of the payloads */
};

struct member {
    struct net *net; /* NULL: not open */
    raft_id id;
    uint16_t port;
    struct peer_hello hello;
    raft_id refuses; /* the id whose hello is refused; UINT32_MAX: every hello */
    raft_id removed; /* the id that is refused because it was removed at index 7 */
    /* Ids that are not members: familiar is one id, strange all from this id on. */
    raft_id familiar, strange;
    uint32_t hellos_count;
    struct peer_hello last_hello;
    uint32_t downs[8];    /* link_down() per peer id */
    uint32_t gones[8];    /* gone() per peer id */
    uint32_t refusals[8]; /* refused() per peer id */
    struct peer_refusal last_refusal;
    uint32_t fails[8]; /* failed() per peer id */
    int fail_code;     /* code of the last one */
    char fail_why[NET_WHY_SIZE];
    uint32_t seen_count;
    struct seen seen[FIXTURE_MESSAGES_MAX];
};

struct world {
    struct event_base *base;
    struct event tick; /* limits the length of a turn */
    uint32_t backoff_max_ms;
    uint64_t queue_bytes_max;
    bool with_tls;  /* for nodes opened from now on; true from the start if RAFTD_TEST_TLS is set */
    bool plain_too; /* for nodes opened from now on */
    struct member members[FIXTURE_NODES_MAX]; /* [id - 1] */
};

void world_init(struct world *w);
/* Closes everything. Fails if a descriptor is left. */
void world_done(struct world *w);
void world_turn(struct world *w);

/* Turns the loop until the condition is true. It is evaluated once more at the end. */
#define until_ms(w, ms, expr)                                                                      \
    do {                                                                                           \
        mono_ms deadline_ = mono_now_ms() + (ms);                                                  \
        while (!(expr) && mono_now_ms() < deadline_) {                                             \
            world_turn(w);                                                                         \
        }                                                                                          \
        assert_true(expr);                                                                         \
    } while (0)
#define until(w, expr) until_ms(w, 5000, expr)
/* Turns the loop for a while. The condition must stay true. */
#define still_ms(w, ms, expr)                                                                      \
    do {                                                                                           \
        mono_ms deadline_ = mono_now_ms() + (ms);                                                  \
        while (mono_now_ms() < deadline_) {                                                        \
            world_turn(w);                                                                         \
            assert_true(expr);                                                                     \
        }                                                                                          \
    } while (0)

/* Opens node `id` on the port that it had before, or on any port, and sets its hello. */
struct member *world_open(struct world *w, raft_id id);
/* Does what world_open() does, without a hello. */
struct member *world_open_silent(struct world *w, raft_id id);
void world_close(struct world *w, raft_id id);
/* Node `from` keeps links to exactly these nodes (0 ends the list). */
void world_target(struct world *w, raft_id from, raft_id a, raft_id b);
/* Node `from` dials this port as if node `to` were there. */
void world_target_port(struct world *w, raft_id from, raft_id to, uint16_t port);
/* Both links are up. */
void world_link(struct world *w, raft_id a, raft_id b);
bool world_is_up(const struct world *w, raft_id from, raft_id to);
uint16_t port_of(const struct listener *l);
struct net_stats world_stats(const struct world *w, raft_id id);

/* A valid hello. Another incarnation is another process. */
void hello_make(raft_id id, uint64_t incarnation, struct peer_hello *out);

/* Sends a heartbeat, or an append with entries of `size` bytes each (filled from seq). */
void send_heartbeat(struct world *w, raft_id from, raft_id to, uint64_t seq);
void send_append(struct world *w, raft_id from, raft_id to, uint64_t seq, uint32_t count,
                 uint32_t size);
uint64_t append_hash(uint64_t seq, uint32_t count, uint32_t size);
/* A heartbeat. */
struct peer_msg heartbeat(raft_id from, raft_id to, uint64_t seq);
/* An append. Free it with peer_msg_done(). */
struct peer_msg append(raft_id from, raft_id to, uint64_t seq, uint32_t count, uint32_t size);

/* ---- Raw sockets ---- */

/* Connects to a local port, non-blocking. */
int raw_connect(uint16_t port);
/* Listens on loopback. */
int raw_listen(uint16_t *port);
/* Turns the loop until there is a connection. */
int raw_accept(struct world *w, int listener);
void raw_send(int fd, const void *data, size_t size);
void raw_send_msg(int fd, const struct peer_msg *msg);
void raw_send_hello(int fd, raft_id id, uint64_t incarnation);
void raw_send_this_hello(int fd, struct peer_hello *hello);
/* Turns the loop until a frame has arrived. Free it with peer_msg_done(). Fails at the end of
 * the stream. */
struct peer_msg raw_receive(struct world *w, int fd);
/* Turns the loop until the other side has closed or reset the connection. Ignores what comes
 * before. */
void raw_until_closed(struct world *w, int fd, uint32_t ms);

/* ---- A stage: node 1 dials a raw listener in place of node 2 ---- */

struct stage {
    struct world w;
    struct member *m;
    int listener;
    uint16_t port;
};

void stage_open(struct stage *s);
void stage_done(struct stage *s);
struct link *stage_link(struct stage *s);
/* Accepts the connection and reads the hello. */
int stage_accept(struct stage *s);
/* Accepts the connection, reads the hello, and answers as node 2. */
int stage_up(struct stage *s, uint64_t incarnation);
bool trouble_has(struct stage *s, const char *text);

/* ---- Names (names.c) ---- */

/* Sets what a lookup of `host` finds, in place of getaddrinfo(): numeric addresses that are
 * separated by blanks, or an error code. Names that were not set go to getaddrinfo(). */
void names_set(const char *host, const char *addresses);
void names_fail(const char *host, int code);
/* Makes lookups of `host` wait until the next names_set() or names_fail() for it. */
void names_hang(const char *host);
uint32_t names_lookups(const char *host); /* the number of lookups that have begun */
/* For world_done(): the first lets all lookups fail, and the second needs them to have ended. */
void names_release(void);
void names_reset_counts(void);

/* ---- Certificates ---- */

/* The path of a file that tests/lib/make-certs has made: an authority and the nodes 1 to 4 of the
 * cluster "test". The directory is removed when the process ends. Borrowed until the fourth call
 * after this. */
const char *certs_path(const char *name);
/* Runs tests/lib/make-certs there with these arguments. */
void certs_make(const char *arguments);
/* The context of node `id`. The caller releases it. */
struct tls_context *certs_context(raft_id id);

/* ---- Captured log ---- */

void log_catch(void);
/* Lines with this text since log_catch(). Gives stderr back. */
uint32_t log_release(const char *text);

int fds_open(void); /* number of open descriptors of this process */

#endif
