/* commands.h - the commands about this node and the cluster. Keys, leases and locks are calls of
 * the engine (call/) instead. Threads: loop thread only. */
#ifndef RAFTD_RAFTD_COMMANDS_COMMANDS_H
#define RAFTD_RAFTD_COMMANDS_COMMANDS_H

#include "raftd/show/show.h"

struct command_slot;

struct backup_stream {            /* a backup that a client receives */
    mono_ms first_piece_deadline; /* deadline for the first piece */
    raft_index required_index; /* the rows on disk have to be as of this entry; 0: not known yet */
    void *snapshot;            /* the reader of the rows; NULL until it is opened */
    struct state_position snapshot_position;
    mono_ms stream_started_at, progressed_at;
    uint32_t prior_checkpoint_failures; /* the server's count when `required_index` was set */
    uint64_t sent_bytes;                /* bytes of the stream */
    bool has_read_all_rows;
    bool may_be_stale; /* no leader has said that this node has all acknowledged writes */
};

struct lock_state_request {     /* a request for the state of a lock */
    struct blob *name;          /* owned; NULL for other kinds of requests */
    uint64_t required_read_seq; /* number of the first read that begins after the request */
    uint64_t last_answer_hash;  /* hash_lock_state() the last answer; 0 if none was sent */
};

struct
    member_change_request { /* a change of the membership or leader, and what was known at its start */
    struct report_change_request request;
    char removed_member_name[PEER_NAME_SIZE]; /* the name of the member that the change removes */
    raft_id leader_at_start;
    struct peer_host application_report; /* show_find_application_report() */
    struct mesh missing_links; /* the missing links, of which a new leader has no reports yet */
};

/* Answers the request with commands_reply() or commands_reply_error(), or sends one of several
 * replies. `s->json` is empty. */
typedef void commands_answer_fn(struct server *s, struct command_slot *slot);
/* ANSWERED_BY() wraps such a function as the `handler_data` of a command, and ANSWER_OF() gets it
 * back from a call. */
#define ANSWERED_BY(answer) (&(commands_answer_fn *const){answer})
#define ANSWER_OF(call) (*(commands_answer_fn *const *)admin_call_handler_data(call))

struct command_slot {              /* an open request that is not a call of the engine */
    commands_answer_fn *answer_fn; /* NULL: the slot is free */
    uint32_t generation;           /* keeps the token of an earlier request from finding the slot */
    uint32_t next_free;
    bool is_cluster_change;         /* the request changes the membership or the leader */
    bool is_status_query;           /* is answered even if the node reports an error */
    bool is_watching;               /* watch: the first line was sent */
    uint32_t leader_report_wait_ms; /* how long a view waits for the leader's report */
    struct admin_call *admin_call;  /* the client's request, if it came over the admin socket */
    struct monitor_call *http_call; /* the client's request, if it came over HTTP */
    struct member_change_request member_change;
    uint64_t audit_id; /* the id of this request's audit record; 0 if it has none */
    mono_ms audit_started_at;
    struct link *identify_probe;           /* for `identify`; owned */
    const struct node_answer *node_answer; /* valid while `answer` runs, if the node was asked */
    struct backup_stream *backup;          /* for `backup`; owned */
    struct lock_state_request lock_request;
};

/* The commands of the admin socket; each table is in the file that runs it. */
extern const struct admin_command commands_status_table[];     /* status.c */
extern const struct admin_command commands_overview_table[];   /* status.c */
extern const struct admin_command commands_claim_table[];      /* claims.c */
extern const struct admin_command commands_lock_state_table[]; /* lock_state.c */
extern const struct admin_command commands_membership_table[]; /* membership.c */
extern const struct admin_command commands_identify_table[];   /* identify.c */
extern const struct admin_command commands_backup_table[];     /* backup.c */
extern const struct admin_command commands_audit_table[];      /* audit.c */

/* slots.c: allocates a slot for an open request, and returns its token. `call` is NULL for a
 * request over HTTP. */
uint64_t commands_slot_open(struct server *s, commands_answer_fn *answer, struct admin_call *call);
/* Returns the slot with this token, or NULL if the request has ended. The pointer is valid until
 * the next commands_slot_open(). */
struct command_slot *commands_slot_find(const struct server *s, uint64_t token);
/* Frees the slot and everything that it owns. */
void commands_slot_close(struct server *s, struct command_slot *slot);
/* Cancels the open request of a client that has disconnected. A callback of struct admin_ops. */
void commands_cancel(void *server, struct admin_call *call);
void commands_enqueue_token(struct server_token_queue *queue, uint64_t token);

/* answers.c: sends the final, successful reply to a request, and closes the slot. */
void commands_reply(struct server *s, struct command_slot *slot, const struct buf *json);
/* Sends an error as the final reply on the admin socket, and closes the slot. It must not be used
 * for views. `leader` is the node to ask instead, or 0. */
void commands_refuse(struct server *s, struct command_slot *slot, int code, raft_id leader,
                     const char *why, struct peer_dial_failure signs);
void commands_reply_error(struct server *s, struct command_slot *slot, int code, const char *why);
/* Empties a reply buffer, and frees its memory if it has grown large. */
void commands_reset_buffer(struct buf *text);
/* Answers the requests that the node has finished. */
void commands_handle_answers(struct server *s, struct node_answer *answers, uint32_t answers_count);
/* Queues a request that needs only the state of this node, so that it is answered at the end of the
 * turn. */
void commands_queue_query(void *server, struct admin_call *call, struct admin_request *r);
/* Answers the requests that commands_queue_query() has queued. */
void commands_answer_queries(struct server *s);
void commands_refuse_all_open(
    struct server *s); /* Refuses all open requests, because the process stops. */
void commands_free(struct server *s);

/* claims.c: sends changes of the leadership to the watchers. Call it before
 * commands_answer_queries(), which answers new watchers. */
void commands_notify_watchers(struct server *s);
/* Periodically checks for holders that hang, and admits execs whose name has become free. */
void commands_holders_turn(struct server *s);
/* Returns true if the client has a valid claim that it has not released. */
bool commands_client_has_claim(void *server, uint64_t client);
/* Ends the application of a client that has disconnected. */
void commands_client_gone(void *server, uint64_t client, struct application *app);

/* lock_state.c: starts a linearizable read if a request for the state of a lock needs one. Call it
 * after shared_read_answer(). */
void commands_lock_states_turn(struct server *s);
/* Returns when the requests for the state of a lock need their next read, or UINT64_MAX. */
mono_ms commands_lock_states_due(const struct server *s);

/* status.c: discards the rendered answers in s->cached_answers, because the node has changed. */
void commands_status_invalidate(struct server *s);
void commands_web_status(void *server, struct monitor_call *call);
void commands_web_members(void *server, struct monitor_call *call);
/* Asks the node for the leader's report for the first `count` requests in s->pending_status, and
 * removes them from that queue. Call it within a turn. */
void commands_ask_leader_report(struct server *s, uint32_t count);

/* audit.c: creates an audit record for the request, unless it is one step of a command that is
 * already recorded. `member` is the member that the request is about, or 0. */
void commands_audit_begin(struct server *s, struct command_slot *slot,
                          const struct admin_request *r, raft_id member);
/* Completes the request's audit record with the result `code`, if the request has a record. */
void commands_audit_end(struct server *s, const struct command_slot *slot, int code);
/* Creates an audit record if `a` ends a leadership transfer from the [api] port. Call it before the
 * call gets `a`. */
void commands_audit_move_leader(struct server *s, const struct node_answer *a);
void commands_audit_voter_swap(struct server *s, const struct node_voter_swap *swap);
/* Sends this node's audit records to member `to`, or to all members if `to` is 0. */
void commands_audit_send(struct server *s, raft_id to);
void commands_audit_receive(struct server *s, raft_id from, const struct blob *records);

void commands_identify_turn(struct server *s); /* identify.c: answers the probes that have ended */

/* backup.c: sends the next piece of each open backup, as fast as its client reads. */
void commands_backups_turn(struct server *s);
/* Returns when an open backup next needs a turn, or UINT64_MAX if there is none. */
mono_ms commands_backups_due(const struct server *s);

#endif
