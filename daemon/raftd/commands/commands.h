/* commands.h - the commands about this node and the cluster. Keys, leases and locks are calls of
 * the engine (call/) instead. Threads: loop thread only. */
#ifndef RAFTD_RAFTD_COMMANDS_COMMANDS_H
#define RAFTD_RAFTD_COMMANDS_COMMANDS_H

#include "raftd/show/show.h"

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
    bool is_unconfirmed; /* no leader has said that this node has all acknowledged writes */
};

struct slot_lock {     /* a request for the state of a lock */
    struct blob *name; /* owned; NULL: it is another request */
    uint64_t read;     /* the first one that begins after the request */
    uint64_t told;     /* the mark of the last answer; 0: none */
};

struct slot_change { /* of the membership or the leader, with what was known when it began */
    struct report_asked asked;
    char leaving[PEER_NAME_SIZE]; /* the name of the member that it removes */
    raft_id leader;
    struct peer_host host; /* show_application_host() */
    struct mesh links;     /* a new leader has no reports of them yet */
};

/* Answers the request with commands_reply() or commands_reply_error(), or sends one of several
 * replies. `s->json` is empty. */
typedef void commands_answer_fn(struct server *s, struct slot *slot);
/* Such a function as the detail of a command, and that of a call's command. */
#define ANSWERED_BY(answer) (&(commands_answer_fn *const){answer})
#define ANSWER_OF(call) (*(commands_answer_fn *const *)admin_call_detail(call))

struct slot {                   /* an open request that is not a call of the engine */
    commands_answer_fn *answer; /* NULL: the slot is free */
    uint32_t generation;        /* a token of an earlier request does not find the slot */
    uint32_t next_free;
    bool is_change;           /* of the membership or the leader */
    bool is_view;             /* is answered even if the node reports an error */
    bool is_watching;         /* watch: the first line was sent */
    uint32_t wait_ms;         /* of a view, for the leader's report */
    struct admin_call *call;  /* the client's request on the admin socket, */
    struct monitor_call *web; /* or over HTTP */
    struct slot_change change;
    uint64_t order; /* the id of the order that this request is; 0: none */
    mono_ms ordered_at;
    struct link *probe;                    /* identify; owned */
    const struct node_answer *node_answer; /* valid while `answer` runs, if the node was asked */
    struct backup *backup;                 /* backup; owned */
    struct slot_lock lock;
};

/* The commands of the admin socket; each table is in the file that runs it. */
extern const struct admin_command commands_status_table[];     /* status.c */
extern const struct admin_command commands_overview_table[];   /* status.c */
extern const struct admin_command commands_claim_table[];      /* claims.c */
extern const struct admin_command commands_lock_state_table[]; /* lock_state.c */
extern const struct admin_command commands_membership_table[]; /* membership.c */
extern const struct admin_command commands_identify_table[];   /* identify.c */
extern const struct admin_command commands_backup_table[];     /* backup.c */
extern const struct admin_command commands_order_table[];      /* orders.c */

/* slots.c. Returns the token of the new slot. `call` is NULL for a request over HTTP. */
uint64_t commands_slot_open(struct server *s, commands_answer_fn *answer, struct admin_call *call);
/* NULL: the request has ended. Borrowed until the next commands_slot_open(). */
struct slot *commands_slot_find(const struct server *s, uint64_t token);
void commands_slot_close(struct server *s, struct slot *slot); /* and free what it owns */
void commands_cancel(void *server, struct admin_call *call);   /* as in struct admin_ops */
void commands_queue(struct server_tokens *queue, uint64_t token);

/* answers.c: the last reply to a request, which closes the slot. */
void commands_reply(struct server *s, struct slot *slot, const struct buf *json);
/* Not for views. `leader`: 0, or the node to ask instead. */
void commands_refuse(struct server *s, struct slot *slot, int code, raft_id leader, const char *why,
                     struct peer_signs signs);
void commands_reply_error(struct server *s, struct slot *slot, int code, const char *why);
void commands_text_reset(struct buf *text); /* empties it */
/* Answers the requests that the node has finished. */
void commands_answer(struct server *s, struct node_answer *answers, uint32_t answers_count);
/* The request needs only the state of this node: it is answered at the end of the turn, */
void commands_query(void *server, struct admin_call *call, struct admin_request *r);
void commands_queries_run(struct server *s); /* here */
void commands_stop(struct server *s);        /* the process stops: refuses all open requests */
void commands_free(struct server *s);

/* claims.c: tells watchers what has changed for them. Call it before commands_queries_run(), which
 * answers new watchers. */
void commands_watchers_run(struct server *s);
void commands_holders_turn(struct server *s);       /* notices those that hang */
bool commands_holds(void *server, uint64_t client); /* as in struct admin_ops */
void commands_client_gone(void *server, uint64_t client, struct application *app); /* the same */

/* lock_state.c: asks for a read if a request needs one. After shared_read_answer(). */
void commands_lock_states_turn(struct server *s);
mono_ms commands_lock_states_due(const struct server *s); /* UINT64_MAX: no time is set */

/* status.c: the node has changed, so all of `shown` is rendered again. */
void commands_status_forget(struct server *s);
void commands_web_status(void *server, struct monitor_call *call);
void commands_web_members(void *server, struct monitor_call *call);
/* Within a turn: passes the first `count` of s->views on to the node. */
void commands_views_ask(struct server *s, uint32_t count);

/* orders.c. Records a request as an order, unless it is a step of one. `member`: 0, or its object. */
void commands_order_begin(struct server *s, struct slot *slot, const struct admin_request *r,
                          raft_id member);
void commands_order_end(struct server *s, const struct slot *slot, int code); /* of any request */
void commands_order_of_call(struct server *s, const struct node_answer *a); /* before it gets `a` */
void commands_order_of_swap(struct server *s, const struct node_swap *swap);
void commands_orders_send(struct server *s, raft_id to); /* 0: to all members */
void commands_orders_receive(struct server *s, raft_id from, const struct blob *orders);

void commands_identify_turn(struct server *s); /* identify.c: answers the probes that have ended */

/* backup.c: sends the rows on disk to a client, as fast as the client reads. */
void commands_backups_turn(struct server *s);
mono_ms commands_backups_due(const struct server *s); /* UINT64_MAX: there are none */

#endif
