/* call.h - a call of a method, between its transport and the node. For this directory only.
 *
 * A handler is a chain of steps. Each step does one of three things last: it ends the call, it asks
 * the node, or it waits. Steps never pass requests to the node directly, because they also run
 * outside its turn. A call that has ended is freed at once, unless it has an `undo`. */
#ifndef RAFTD_API_CALL_H
#define RAFTD_API_CALL_H

#include <sys/queue.h>

#include "api/api.h"
#include "api/json.h"
#include "base/prng.h"
#include "etcd.pb-c.h"
#include "native/request.h"
#include "node/contest.h"

#define API_ETCD_VERSION "3.4.23" /* clients choose their calls by it */

enum {
    API_ANSWER_MAX = 8 << 20, /* bytes of one message, as protobuf */
    API_PATIENCE_MS = 5000,   /* for the node's answer, and at least API_LEADERLESS_T */
    API_LEADERLESS_T = 4, /* election timeouts without a leader, after which calls fail at once */
    API_RETRY_MS = 1000,
    API_STEP_CHANGES = 4096, /* of the history, that a stream examines in one step */
};
#define API_TOKEN (UINT64_C(1) << 31U) /* the call's number is above it, a watch's below */

struct call;
typedef void call_step(struct call *call);

enum method_flag {
    METHOD_PUBLIC = 1,    /* needs no credentials */
    METHOD_LOCAL = 2,     /* needs neither a leader nor level 2 */
    METHOD_STREAM = 4,    /* answers with any number of messages */
    METHOD_MANY = 8,      /* takes several messages */
    METHOD_HELD = 16,     /* may stay open for ever, and counts for max_streams */
    METHOD_URGENT = 32,   /* does not wait behind a flood of other calls */
    METHOD_CONTEST = 64,  /* all of its errors have CODE_UNKNOWN, as in etcd */
    METHOD_RESUMES = 128, /* its client resumes after a revision: see api_checkpointing() */
};

struct method {
    const char *path; /* after /v3/, or as the manual shows it */
    const ProtobufCMessageDescriptor *request;
    call_step *run; /* NULL: raftd leaves it out, and `help` says what to use */
    unsigned flags;
    const char *help;
};

struct sink { /* the transport. After end() or cut() the client is not used again */
    void (*message)(void *client, const ProtobufCMessage *message);
    void (*end)(void *client, const struct api_error *error); /* NULL: success */
    void (*cut)(void *client);
    void (*hold)(void *client); /* the answer may take long: report it if the client leaves */
    bool (*has_room)(void *client);
};

enum call_ask { ASK_NOTHING, ASK_WRITE, ASK_READ, ASK_RENEW, ASK_TIME };

struct call_watch {
    struct watch *open; /* NULL: it has ended */
    int64_t id;
    const Etcd__WatchCreateRequest *wish;
    uint64_t fragmented; /* a revision of which only a part was sent; 0: none */
    bool is_ready;
};

struct call_v1 { /* a call under /v1/ */
    struct admin_request request;
    uint64_t wait_ms;
    bool is_raw, is_watch, is_ndjson;
    char why[NODE_MESSAGE_SIZE]; /* of the node's last refusal */
    struct buf pending;          /* changes: an event that may be the last of its revision, */
    const char *event;           /* its name, */
    uint64_t revision;           /* and that revision */
    uint64_t told;               /* the last complete revision that the client knows */
    mono_ms due;                 /* the next heartbeat or renewal */
};

TAILQ_HEAD(call_queue, call);

struct call {
    TAILQ_ENTRY(call) link;
    struct call_queue *queue; /* NULL: it is in none */
    struct calls *calls;
    uint64_t token;
    const struct method *method;
    const struct sink *sink;
    void *client; /* NULL: none */
    const struct user *user;
    struct messages requests; /* their pool lives as long as the call */
    uint32_t at;              /* the request in work */
    mono_ms began;
    call_step *next;
    call_step *leave;     /* runs instead if the client leaves; NULL: the call ends */
    call_step *stop;      /* runs instead if raftd stops; NULL: a call that may last is cut */
    call_step *undo;      /* runs without the client after any end, unless raftd stops */
    mono_ms sleeps_until; /* 0: it does not sleep */
    bool is_counted;      /* for max_streams */
    bool is_abandoned, is_doomed, has_written;

    enum call_ask ask; /* what the node is asked, until it answers */
    struct blob *txn;
    uint64_t lease;
    const uint64_t *leases; /* ASK_TIME: these instead, unless their count is 0 */
    uint32_t leases_count;
    mono_ms deadline;
    int code; /* the answer */
    struct state_result result;
    struct state_answer *found;
    struct peer_lease time;
    struct peer_leases *times; /* of `leases` */

    struct call_watch *watches;
    uint32_t watches_count, watches_capacity;
    uint32_t watches_turn; /* the one that may send next */
    int64_t next_watch_id;
    const Etcd__RequestOp *op; /* calls on keys */
    struct contest *contest;
    struct call_v1 *v1;                 /* in the pool of the requests; NULL: a call of etcd */
    uint64_t holder_fence, holder_mark; /* observe: of the last message; 0: no holder */
};

enum lane { LANE_URGENT, LANE_NORMAL, LANES };

struct calls {
    struct node *node;
    struct api_config config;
    mono_ms now;
    mono_ms leaderless_since; /* 0: a leader is known */
    mono_ms review_at;
    bool is_draining;
    bool has_resumers; /* the stop has ended a stream with METHOD_RESUMES */
    bool is_resting;   /* in this turn, only urgent calls begin and take steps */
    struct call_slot {
        struct call *call;
    } *slots; /* by the numbers of the calls */
    uint32_t slots_count, slots_capacity;
    uint32_t first_free; /* no slot before it is free */
    struct call_queue asking, blocked, ready[LANES];
    struct pool scratch; /* for the message that is being built */
    struct prng lease_ids;
    int64_t compacted; /* the revision of the last compaction */
    struct api_stats stats;
};

/* ---- For transports and the turn ---- */

/* Takes the requests. The method runs in calls_start(). */
struct call *call_new(struct calls *calls, const struct method *method, struct messages *requests,
                      const struct sink *sink, void *client);
void call_abandon(struct call *call); /* the client has left. May be called from callbacks */
void call_enqueue(struct call *call, struct call_queue *queue); /* NULL: takes it out */
void call_cut(struct call *call);                               /* ends the call */
enum lane method_lane(const struct method *method);
bool calls_lack_leader(const struct calls *calls, unsigned election_timeouts);
struct uuid calls_cluster(const struct calls *calls);
void calls_count_error(struct calls *calls, enum api_failure failure);

/* ---- For steps ---- */

void *call_request(const struct call *call);
const struct state *call_state(const struct call *call);
mono_ms call_patience(const struct call *call);
uint64_t call_draw_lease(struct call *call);
struct call_watch *call_add_watch(struct call *call); /* its token is call->token + its position */

/* `next` finds the answer in the call. call_write() takes the transaction. */
void call_write(struct call *call, struct blob *txn, call_step *next);
void call_read(struct call *call, call_step *next);
void call_ask(struct call *call, enum call_ask ask, mono_ms deadline, call_step *next);

/* A ready watch of the call ends each of these early. */
void call_wait(struct call *call, call_step *next);
void call_sleep(struct call *call, mono_ms ms, call_step *next);
void call_yield(struct call *call, call_step *next);  /* after the other calls that are ready */
bool call_blocks(struct call *call, call_step *next); /* true: it waits until its client reads */

/* Parts of an answer. They are valid until the message is sent, and borrow keys and values. */
void *call_message(struct call *call, const ProtobufCMessageDescriptor *type);
Etcd__ResponseHeader *call_header(struct call *call, uint64_t revision);
Etcd__ResponseHeader *call_header_now(struct call *call);
Etcd__KeyValue *call_kv(struct call *call, struct state_kv kv);
ProtobufCBinaryData call_bytes(const uint8_t *data, size_t size);

void call_send(struct call *call, const ProtobufCMessage *message); /* one of a stream */
/* These end the call. */
void call_reply(struct call *call, const ProtobufCMessage *message);
void call_reply_header(struct call *call); /* or the failure of its write */
void call_end(struct call *call, enum api_failure failure);
bool call_failed(struct call *call); /* only if the node's answer is a failure */

#endif
