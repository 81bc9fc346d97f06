/* internal.h - struct server, for the files of this directory only.
 *
 * libevent's callbacks do not change the node (node/node.h). They put its events into `inbox`, in
 * order of arrival, and the next turn (turn.c) passes them on. Requests that only read the node's
 * state go into `queries`, and are answered at the end of the turn. */
#ifndef RAFTD_RAFTD_INTERNAL_H
#define RAFTD_RAFTD_INTERNAL_H

#include <event2/event.h>

#include "admin/admin.h"
#include "api/api.h"
#include "base/prng.h"
#include "call/calls.h"
#include "monitor/monitor.h"
#include "net/net.h"
#include "node/node.h"
#include "raftd/holders.h"
#include "raftd/lock_list.h"
#include "raftd/metrics.h"
#include "raftd/report.h"
#include "raftd/server.h"
#include "raftd/stall.h"
#include "store/memo.h"
#include "store/store.h"

enum {
    SERVER_INBOX_MAX = 65536,        /* more peer messages are dropped: Raft sends them again */
    SERVER_INBOX_KEEP = 4096,        /* a larger inbox is freed after the burst */
    SERVER_JSON_KEEP = 256 << 10,    /* a larger reply buffer is freed */
    SERVER_APPEND_BYTES = 1 << 20,   /* payload of one AppendEntries */
    SERVER_APPEND_ENTRIES = 1024,    /* entries of one AppendEntries */
    SERVER_INFLIGHT_BYTES = 8 << 20, /* unacknowledged per follower */
    SERVER_INFLIGHT_MSGS = 64,
    SERVER_CACHE_BYTES = 16 << 20,  /* recent entries in memory: twice the unacknowledged ones */
    SERVER_BATCH_BYTES = 4 << 20,   /* payload of one batch */
    SERVER_HOLD_BYTES = 64 << 20,   /* log entries kept for members that lag: this size, */
    SERVER_HOLD_TIMES = 8,          /* or this multiple of log_keep_bytes if that is more */
    SERVER_PIECE_BYTES = 256 << 10, /* of a snapshot, in one message */
    SERVER_APPLY_MAX = 4096,        /* entries applied per turn */
    SERVER_PEER_QUEUE_BYTES = 32 << 20,
    SERVER_USER_TIMEOUT_MIN_MS = 2000,
    SERVER_PROGRESS_MS = 500, /* how long `status` waits for the leader's report */
    SERVER_EXTEND_MS = 30000, /* systemd waits this much longer for a start that makes progress */
    /* systemd waits this much longer than shutdown_transfer_timeout */
    SERVER_STOP_MARGIN_MS = 20000,
};

enum inbox_kind {
    INBOX_MESSAGE,
    INBOX_HELLO,
    INBOX_LINK_DOWN,
    INBOX_REFUSED,
    INBOX_UNREACHABLE,
    INBOX_WEB, /* `status` or `members` over HTTP */
};

struct inbox_item {
    enum inbox_kind kind;
    raft_id from; /* unless it has a token */
    union {
        struct peer_msg message;      /* owned */
        struct peer_hello *hello;     /* owned */
        struct peer_refusal *refusal; /* owned; UNREACHABLE uses code and why */
        uint64_t token;               /* WEB */
    };
};

struct server;
struct slot;

struct backup {        /* a backup that a client receives */
    mono_ms until;     /* deadline for the first piece */
    raft_index wanted; /* the rows on disk have to be as of this entry; 0: not known yet */
    void *snapshot;    /* its rows are being read; NULL: not yet */
    struct node_mark mark;
    mono_ms began, moved;
    uint32_t checkpoint_failures; /* of the server, when `wanted` was set */
    uint64_t sent;                /* of the stream */
    bool all_read;
};

/* Answers the request with server_reply() or server_reply_error(), or sends one of several
 * replies. `answer` is the node's; NULL if the node was not asked. `s->json` is empty. */
typedef void server_answer_fn(struct server *s, struct slot *slot,
                              const struct node_answer *answer);

struct slot {                 /* an open request that is not a call of the engine */
    server_answer_fn *answer; /* NULL: the slot is free */
    uint32_t generation;      /* a token of an earlier request does not find the slot */
    uint32_t next_free;
    bool is_change;             /* of the membership or the leader */
    bool is_view;               /* is answered even if the node reports an error */
    bool is_watching;           /* watch: the first line was sent */
    struct admin_call *call;    /* the client's request on the admin socket, */
    struct monitor_call *web;   /* or over HTTP */
    struct report_asked change; /* changes of the membership or the leader */
    struct backup *backup;      /* backup; owned */
};

/* Rendered once for all clients that are answered at the same time. Empty in between. */
struct server_shown {
    struct buf status, members;
    struct buf overview, history; /* the overview of clients without rights */
    struct node_public public;    /* as `status` has it */
};

struct server_history {
    struct leader_history leaders;
    struct store_memo *file; /* may be NULL */
    uint64_t saved;          /* leaders.edits as of the last write */
};

struct server_lock_list {
    struct buf json;
    raft_index index; /* of the state that it shows */
    mono_ms until;    /* it is reused until then, even if the state changes */
};

struct server_silence { /* a member does not answer */
    raft_id id;
    mono_ms since;
    uint32_t looks; /* checks in a row that found it silent */
    bool is_logged;
};

struct server_health {
    mono_ms look_at;    /* no check before this time */
    uint64_t commit_ms; /* time of a log commit, averaged over the last few */
    mono_ms slow_until; /* the disk counts as slow until then */
    bool has_only_reserve;
    struct server_silence silences[RAFT_MEMBERS_MAX];
    uint32_t silences_count;
    mono_ms quorum_missing; /* no quorum since then; 0: there is one */
    uint32_t quorum_looks;  /* checks in a row without a quorum */
    bool quorum_is_logged;  /* the loss was logged */
};

struct server {
    struct config *config; /* in force; a reload changes it */
    const struct server_source *source;
    struct systemd *systemd;
    struct event_base *base;
    struct store *store;
    struct store_info info;
    struct node *node;
    struct net *net;
    struct calls calls;
    struct entrance *socket; /* of the admin socket */
    struct admin *admin;
    struct monitor *monitor;
    struct api *api;
    struct metrics_counts counts;
    struct tls_context *certs; /* in force; a reload replaces it; NULL: no [tls] */
    mono_ms certs_warn_at;     /* when to check next whether they expire */
    mono_ms started;
    uint64_t started_wall_ms; /* the same on the wall clock */
    mono_ms now;              /* the time of this turn */
    mono_ms progress_at;      /* during a long start: when systemd gets the next message */
    mono_ms progress_said_at; /* and when the log gets one */

    struct event *store_event;
    struct event *state_event;
    struct event *timer;
    struct event *signals[3];
    bool store_ready; /* the store's eventfd was readable */
    mono_ms timer_at; /* when it fires; UINT64_MAX: not set */
    bool stop_wanted;
    bool reload_wanted;

    struct inbox_item *inbox;
    uint32_t inbox_count, inbox_capacity;
    uint64_t inbox_dropped;

    struct slot *slots;
    uint32_t slots_count, slots_capacity;
    uint32_t slots_free; /* index + 1 of the first free slot; 0: none */
    uint64_t *queries;   /* tokens */
    uint32_t queries_count, queries_capacity;
    uint32_t watches;
    struct prng lease_ids;
    uint32_t backups;
    struct holders holders;

    bool batch_in_flight;
    uint64_t batch_seq; /* of the last batch */
    mono_ms batch_since;
    bool stalled;
    struct stall stall;
    char bound[256];       /* the address on which it listens, in numbers */
    bool only_local;       /* this is a loopback address, and other hosts have to reach it */
    bool log_full;         /* the warning was logged */
    bool disk_low;         /* the warning was logged */
    mono_ms unbelieved_at; /* when an impossible message was last logged; 0: never */

    struct store_mark mark; /* what the rows on disk were as of, at the start */
    struct store_row *checkpoint_rows;
    uint32_t checkpoint_capacity;
    mono_ms checkpoint_at;  /* no checkpoint before this time */
    bool checkpoint_failed; /* the last checkpoint did not fit */
    uint32_t checkpoint_failures;
    raft_index checkpoint_wanted; /* a client waits until the rows on disk are as of this entry */
    uint32_t rows_readers;        /* open snapshots and backups */
    /* the checkpoint under way installs a snapshot as of this entry; 0: it does not */
    raft_index checkpoint_snapshot;
    uint32_t checkpoint_format; /* of the checkpoint under way */

    bool ran;      /* server_open() succeeded */
    bool draining; /* stopping: no new requests are accepted, open ones are finished */
    mono_ms drain_until;

    struct server_health health;
    struct node_public seen; /* as logged last */
    raft_id known_leader;    /* the last known leader, and its term */
    raft_term known_term;
    struct raft_view seen_view; /* for the message of a failed assertion */
    raft_index seen_membership; /* the last one that was logged */
    struct buf watch_seen;      /* last sent to watchers, without values that always change */
    struct {                    /* this node, as clients see it now: server_view_now() */
        struct node_public public;
        struct report_leader leader;
    } view;
    struct buf json; /* the reply being written */
    struct server_shown shown;
    struct server_history history;
    struct server_lock_list lock_lists[LOCK_LIST_ACCESSES];
};

/* turn.c: gives the links their first hello and targets, and systemd and the log the node's
 * first state. */
void server_introduce(struct server *s);

/* addresses.c: appends a warning if `listen` is a loopback address that other hosts have to reach. */
void server_address_advise(const struct config *config, const char *path, struct buf *out);
/* Sets `only_local`, and logs that warning. At the start and when the membership changes. */
void server_address_review(struct server *s);

/* log_disk.c */
/* Tells the node of a batch that is durable, if there is one. 0, or the code to exit with */
int server_commit_take(struct server *s);
/* NULL: nothing to do */
void server_batch_submit(struct server *s, const struct node_batch *batch);
void server_space_turn(struct server *s);
void server_stall_turn(struct server *s);
mono_ms server_stall_due(const struct server *s); /* UINT64_MAX: no commit is under way */

/* notes.c: after server_introduce() and after each turn, in this order. */
void server_notes_begin(struct server *s);
void server_notes_turn(struct server *s, const struct node_out *out);

/* start_progress.c: a store_progress_cb of the server. Reports the progress of a long start to
 * systemd and the log. -ECANCELED after a signal to stop. */
int server_progress(void *server, const struct store_step *step);

/* The commands of the admin socket; each table is in the file that runs it. */
extern const struct admin_command server_status_commands[];        /* status.c */
extern const struct admin_command server_overview_commands[];      /* overview.c */
extern const struct admin_command server_claim_commands[];         /* claims.c */
extern const struct admin_command server_membership_commands[];    /* membership.c */
extern const struct admin_command server_backup_commands[];        /* backup.c */
extern const struct admin_command server_config_commands[];        /* reload.c */
void server_commands_get(struct server *s, struct admin_ops *out); /* commands.c: all of them */

/* slots.c. Returns the token of the new slot. `call` is NULL for a request over HTTP. */
uint64_t server_slot_open(struct server *s, server_answer_fn *answer, struct admin_call *call);
/* NULL: the request has ended. Borrowed until the next server_slot_open(). */
struct slot *server_slot_find(const struct server *s, uint64_t token);
void server_slot_close(struct server *s, struct slot *slot); /* and free what it owns */

/* inbox.c: takes an item of this kind into the inbox; the caller fills it in. */
struct inbox_item *server_inbox_push(struct server *s, enum inbox_kind kind);
/* The last waiting item of this kind from this peer, or NULL. Borrowed until the next push. */
struct inbox_item *server_inbox_find(struct server *s, enum inbox_kind kind, raft_id from);
/* Pass everything in the inbox on to the node. */
void server_inbox_feed(struct server *s);

void server_inbox_free(struct server *s);

/* answers.c: the last reply to a request, which closes the slot. */
void server_reply(struct server *s, struct slot *slot, const struct buf *json);
/* Not for views. `leader`: 0, or the node to ask instead. */
void server_reply_error(struct server *s, struct slot *slot, int code, raft_id leader,
                        const char *why);
void server_text_reset(struct buf *text); /* empties it */
/* Answers the requests that the node has finished. */
void server_answer(struct server *s, struct node_answer *answers, uint32_t answers_count);
/* The request needs only the state of this node: it is answered at the end of the turn, */
void server_query(struct server *s, uint64_t token);
void server_queries_run(struct server *s);  /* here */
void server_answers_stop(struct server *s); /* the process stops: refuses all open requests */
void server_answers_free(struct server *s);

/* claims.c: tells watchers what has changed for them. Call it before server_queries_run(), which
 * answers new watchers. */
void server_watchers_run(struct server *s);

/* status.c: the node has changed, so all of `shown` is rendered again. */
void server_status_forget(struct server *s);
void server_web_status(void *server, struct monitor_call *call);
void server_web_members(void *server, struct monitor_call *call);

/* overview.c: as struct monitor_ops describes them */
void server_overview_put(void *server, struct buf *out);
void server_overview_put_history(void *server, struct buf *out);
uint64_t server_overview_mark(void *server);
void server_overview_free(struct server *s);

/* history.c: while the store is open */
void server_history_open(struct server *s);
void server_history_turn(struct server *s); /* after server_notes_turn() */
void server_history_close(struct server *s);

/* view.c: plain data for report.h. Strings are borrowed until the node's next turn. */
void server_view_leader(const struct server *s, const struct node_public *p,
                        struct report_leader *out);
void server_view_now(struct server *s); /* fills in s->view */
/* The members that `members` shows: the committed membership. After a restart, until there is a
 * leader, it is not known what is committed. Then it is the one in force, because operators need
 * it most in an outage. */
const struct raft_membership *server_view_membership(const struct server *s);
void server_view_members(const struct server *s, const struct raft_membership *m,
                         struct report_members *out);
/* Removes what always changes, so watchers only get real changes. The start of a hand-over while
 * the leader still has its claim is no change either: reporting it would hand out one more
 * claim, for which the successor would have to wait. */
void server_view_steady(struct node_public *p);
/* Call this with every state that leaves the process: a claim in it counts as told. */
void server_view_told(struct server *s, const struct node_public *p);
void server_view_status(struct server *s, struct report_status *out);

/* health.c: logs once when a member stops answering or the quorum is lost, and once when that is
 * over. After each turn. */
void server_health_turn(struct server *s);
void server_health_commit(struct server *s, uint64_t took_ms); /* a log commit is durable */
enum peer_disk server_disk(const struct server *s);            /* as all members show it */

/* web.c: the HTTP side. 0, -RD_ENO_ADDRESS or -RD_ECONFIG. */
int server_web_open(struct server *s);

/* api.c: the [api] port, and its files */
struct server_access {
    struct users *users; /* each may be NULL */
    struct tls_context *tls;
};
/* Takes the names of [tls] from `files`, the rest from `config`. 0, or -RD_ECONFIG with a line in
 * `errors`. */
int server_access_load(const struct config *files, const struct config *config, const char *path,
                       struct buf *errors, struct server_access *out);
/* Puts it in force, and empties it. True: the users have changed. */
bool server_access_take(struct server *s, struct server_access *access);
void server_access_done(struct server_access *access);
int server_api_open(struct server *s); /* after the admin socket. Codes as server_web_open() */

/* reload.c: reads the configuration again and applies what can change at run time. 0, with
 * {"changed":["node.uri"],"needs_restart":[]} appended to `said`. Or -RD_ECONFIG, with one line
 * per error; then nothing changed. Both are also logged. */
int server_reload(struct server *s, struct buf *said);
/* Logs the warnings of config_load() and frees them. */
void server_config_warn(struct buf *warnings);

/* certs.c: the certificates of [tls]. Takes the file names from one configuration, and the names
 * that the certificate must have from another. `out` is NULL without [tls]. 0, or -RD_ECONFIG
 * with one line in `errors`. */
int server_certs_load(const struct config *files, const struct config *names, const char *client_ca,
                      const char *path, struct buf *errors, struct tls_context **out);
/* Appends a warning if the certificates are valid, but some clients will refuse them. */
void server_certs_advise(const struct config *config, const char *path, struct buf *out);
int server_certs_open(struct server *s); /* 0, or -RD_ECONFIG after one log line */
/* Reads them again. 0 (`out` may be NULL), or -RD_ECONFIG with a line in `errors`. */
int server_certs_reload(struct server *s, const struct config *fresh, struct buf *errors,
                        struct tls_context **out);
/* Puts new certificates in force. False: they are the same as before. Takes `fresh`, which may
 * be NULL. */
bool server_certs_take(struct server *s, struct tls_context *fresh);
void server_certs_view(const struct server *s, struct report_tls *out);
void server_certs_turn(struct server *s);         /* logs what expires soon, once a day */
mono_ms server_certs_due(const struct server *s); /* UINT64_MAX: never */

/* backup.c: sends the rows on disk to a client, as fast as the client reads. */
void server_backups_turn(struct server *s);
mono_ms server_backups_due(const struct server *s); /* UINT64_MAX: there are none */

/* checkpoint.c: the state on disk. Codes as of server_run(). */
int server_state_load(struct server *s);    /* before the entries are restored */
int server_state_restore(struct server *s); /* after the entries */
void server_set_source(struct server *s);   /* snapshots for members are read from the store */
/* The same rows for backups; see struct node_source. */
void *server_snapshot_open(struct server *s, struct node_mark *mark);
int server_snapshot_read(void *server, void *snapshot, size_t bytes_max, struct buf *out);
void server_snapshot_close(void *server, void *snapshot);
void server_checkpoint_take(struct server *s); /* within a turn: ends a checkpoint that is done */
bool server_checkpoint_turn(struct server *s); /* after the turn. True: the next one has started */
mono_ms
server_checkpoint_due(const struct server *s); /* UINT64_MAX: there is nothing to checkpoint */
/* a checkpoint as of this entry is needed soon */
void server_checkpoint_want(struct server *s, raft_index index);
void server_checkpoint_last(struct server *s);

#endif
