/* internal.h - struct net, for the files of this directory only.
 *
 * net.c       the targets, sending, and struct net, which has all connections
 * hello.c     our hello, and what both kinds of connections do with a peer's hello
 * link.c      a connection that this node dials, with dial.c
 * recall.c    the address at which a link has last reached its peer
 * inbound.c   a connection that another node has dialled
 * duplicates.c  which of two processes with the same id counts
 * renew.c     replaces connections after a reload of certificates
 * trial.c     finds out whether a link could be made again; probes
 * Links and inbound connections carry their frames on conn.c.
 *
 * Threads:   loop thread only. */
#ifndef RAFTD_NET_INTERNAL_H
#define RAFTD_NET_INTERNAL_H

#include <event2/event_struct.h>

#include "base/prng.h"
#include "net/conn.h"
#include "net/dial.h"
#include "net/listener.h"
#include "net/log_limit.h"
#include "net/net.h"
#include "net/resolver.h"

enum {
    NET_HELLO_MS = 3000,   /* for the peer's hello */
    NET_TRIAL_MS = 5000,   /* for a member to dial back */
    NET_RESOLVE_MS = 3000, /* how long an attempt waits for a lookup; a probe may wait longer */
    NET_RECALL_MS = 500,   /* the same wait if the peer has been reached before */
    NET_RECHECK_MS = 1000, /* between the lookups of a link that is up, while they fail */
    NET_PROBE_MS = 1000,   /* for this long a probe dials again, because the node may be starting */
    NET_STALE_CONNECT_MS = 100, /* when a peer dials us, an older dial to it is repeated */
    NET_REDIAL_MS = 10, /* for the peer's kernel to acknowledge the dial after a lost link */
    NET_BACKOFF_MIN_MS = 50,
    NET_STRANGER_MS = 30000, /* from the first hello until the node has to be accepted */
    NET_STRANGERS_MAX = 64,  /* inbound connections without a hello, or not accepted */
    NET_ACCEPTED_MAX = 64,   /* accepted inbound connections, one per peer */
    /* While so many handshakes wait, no connection is accepted. */
    NET_WAITING_MAX = 2 * CONN_SHAKES_MAX,
    NET_HELLOS_MAX = 100, /* on one connection within a second */
    NET_RELATIONS = NODE_MEMBER + 1,
    NET_RENEW_MS = 250,     /* between two connections that are replaced after a reload */
    NET_RENEWED_MS = 30000, /* time for a replaced link to be up again */
    NET_WHY_SIZE = DIAL_WHY_SIZE,
    NET_TROUBLE_SIZE = NET_WHY_SIZE + 32,
};

/* Tracks the hellos that the peer has sent on one connection. */
struct hello_tracker {
    uint64_t last_hello_hash;  /* of the last hello; 0: none yet */
    mono_ms window_start;      /* beginning of a window of one second */
    uint32_t hellos_in_window; /* hellos in it */
};
enum hello_novelty { HELLO_IS_NEW, HELLO_IS_REPEATED, HELLO_TOO_FREQUENT };

/* ---- Dialled side (link.c) ---- */

enum link_state {
    LINK_WAITING, /* for the next attempt */
    LINK_RESOLVING,
    LINK_CONNECTING,
    LINK_HELLO, /* our hello is sent, the answer is not here yet */
    LINK_UP,
};

struct trial_spec { /* what a trial connection tests */
    enum peer_connection_test kind;
    raft_id id;
    struct tls_context *tls; /* a reference of its own; NULL: no TLS */
    bool allows_plain;
};

struct link_rejection {          /* a refusal during a link's attempt to connect */
    struct peer_refusal refusal; /* code 0: there was none */
    bool is_by_peer;
};

struct link {
    TAILQ_ENTRY(link) entry;           /* in net->links */
    SLIST_ENTRY(link) dead_list_entry; /* in net->dead_links */
    struct net *net;
    raft_id id;        /* 0: it is a probe or a trial, and in no list */
    raft_id probed_id; /* the node that a probe has found */
    raft_id
        probed_known_id; /* a probe has met this member. It is the result if no other node is found */
    mono_ms opened_at;   /* when a probe or a trial began */
    uint32_t lookup_timeout_ms; /* how long an attempt waits for a lookup, without a last address */
    struct trial_spec trial;
    bool was_dialled_back;                 /* a trial: the member has dialled back */
    struct link *ask_trial, *answer_trial; /* the last trials with this member, or NULL */
    char address[RAFT_ADDRESS_SIZE];
    struct host_port name;
    bool name_valid;
    enum link_state state;
    mono_ms state_since; /* when the link entered this state */
    /* WAITING: until the next attempt; RESOLVING: until the wait ends; UP: until the next lookup;
     * otherwise see is_fast_redial */
    struct event timer;
    struct conn *conn; /* HELLO, UP */
    /* The running lookup. It is kept beyond RESOLVING, so that a slow name server's answer still
     * counts. */
    struct resolver_request *dns_request;
    struct resolver_answer dns_answer; /* to the last request that has ended */
    struct dial dial;                  /* CONNECTING, HELLO */
    struct link_rejection rejection;   /* counts only if no other address of the name succeeds */
    uint64_t
        redialled_incarnation; /* the peer's last incarnation whose hello has restarted an attempt */
    bool
        is_fast_redial; /* the next dial is repeated once if NET_REDIAL_MS pass without an answer */
    uint32_t backoff_ms; /* the next wait, before jitter */
    uint32_t tries;      /* attempts since the link was up */
    struct hello_tracker hello_tracker;
    struct peer_hello *peer_hello; /* the peer's last hello on this connection; NULL: none yet */
    uint64_t sent_hello_hash;      /* hash of our last hello on this connection */
    uint64_t dial_sequence;        /* net->order when this connection began */
    uint64_t
        duplicate_process; /* the process that runs from a copy of the peer's directory; 0: none */
    mono_ms
        tls_redial_at; /* when link_redial_with_new_tls() began, until the link is up; 0: not renewed */
    bool logged_down;      /* the last line in the log says that there is no link */
    bool has_failed;       /* an attempt or the link has ever ended */
    bool refused;          /* the last attempt was refused; a changed hello may be accepted */
    bool unreachable;      /* the last attempt failed without a refusal, and no other has begun */
    bool must_report_gone; /* net_ops.gone has to be called, if that is still true */
    bool must_report_down; /* net_ops.link_down has to be called */
    bool must_report_failure; /* net_ops.failed has to be called, with the next three fields */
    int failed_code;
    struct peer_dial_failure failed_signs;
    char failure_text[NET_WHY_SIZE];
    char why[NET_WHY_SIZE]; /* why there is no link; "" while it is up */
};

struct link *link_new(struct net *n, const struct node_link_target *target);
/* Starts an attempt now if the link is waiting for its next one. Call it when there is a hello to
 * send. */
void link_dial(struct link *l);
/* Gives up the attempt that is under way, and dials again. */
void link_restart(struct link *l);
/* Reacts to a hello from the peer's process `incarnation`, which shows that the peer is reachable:
 * dials without waiting, and drops a link to an earlier process. */
void link_redial_for_live_peer(struct link *l, uint64_t incarnation);
/* Sends our hello if it has changed. If the old one was refused, dials again with the new one. */
void link_send_hello(struct link *l);
/* Checks the peer again after our knowledge of the members has changed. Returns false if the peer
 * is now refused. */
bool link_recheck_peer(struct link *l);
/* Replaces the connection of a link that is up. What is queued on the old one is still
 * delivered. */
void link_redial_with_new_tls(struct link *l);
void link_end_trial(struct link **trial);
/* Starts a trial connection to the peer of `l` (trial.c). It replaces `*trial`, which is
 * `ask_trial` or `answer_trial` of `l`. */
void link_start_trial(const struct link *l, struct link **trial, const struct trial_spec *spec);
/* Creates a temporary link to `address` for a probe or a trial. It is in no list, and is not dialed
 * yet. */
struct link *link_new_temporary(struct net *n, const char *address);
void link_close(struct link *l); /* net_turn() frees it */
/* Schedules a call of net_ops.link_down() from the event loop. */
void link_report_down(struct link *l);
void link_report_gone(struct link *l); /* schedules net_ops.gone(), if the peer is gone by then */

/* ---- The last address of a peer (recall.c) ---- */

/* Returns true if the link may fall back to its peer's last address when the name does not resolve.
 * A trial may not, because it has to show whether the name still works: a host may get another
 * address when it restarts. */
bool recall_has_last_address(const struct link *l);
const char *recall_dns_error_text(const struct link *l); /* why the peer's name did not resolve */
/* Returns true if the member now advertises another name, and the old one has left DNS. The link to
 * the old name then has to fail, because only that brings the new name into the membership. */
bool recall_is_peer_renamed(const struct link *l, const struct peer_hello *hello);
void recall_update_after_lookup(struct link *l); /* call it when a lookup has found addresses */
void recall_save_good_address(struct link *l);   /* call it after dial_record_good_address() */
void recall_handle_failed_dial(struct link *l);  /* call it when all addresses have failed */

/* ---- Accepted side (inbound.c) ---- */

struct inbound {
    TAILQ_ENTRY(inbound) entry;           /* in net->stranger_conns or net->accepted_conns */
    SLIST_ENTRY(inbound) dead_list_entry; /* in net->dead_inbound */
    struct net *net;
    struct conn *conn; /* NULL: it has ended */
    raft_id id;        /* 0: no hello yet */
    bool is_accepted;  /* in net->accepted_conns, not in net->stranger_conns */
    enum node_relation relation;
    struct peer_hello *peer_hello; /* the peer's last hello; NULL: none yet */
    struct hello_tracker hello_tracker;
    uint64_t first_hello_sequence; /* net->order at its first hello */
    uint64_t sent_hello_hash;      /* hash of our last hello on this connection */
};
TAILQ_HEAD(inbound_list, inbound);

void inbound_new(struct net *n, int fd, const struct sockaddr *from);
/* Rechecks an inbound connection after our hello or our knowledge of the other nodes has changed.
 * Puts it into the right list, and sends our hello if that has changed. */
void inbound_recheck_peer(struct inbound *in);
/* Returns the accepted connection from node `id`, or NULL. */
struct inbound *inbound_find(const struct net *n, raft_id id);
/* Ends the connection with a refusal, because the hello is not accepted, or not any more. */
void inbound_refuse(struct inbound *in, const struct peer_hello *hello,
                    const struct peer_refusal *refusal);
void inbound_close(struct inbound *in); /* net_turn() frees it */

/* ---- Two processes with one id (duplicates.c) ---- */

/* Checks whether a process that has dialled us is a duplicate of the one at the end of link `l`
 * (NULL if we have no link to that id). Returns 0, or an error code with `refusal` filled in; the
 * link then remembers a copy's process. */
int duplicate_check(struct link *l, const struct conn *dialler, const struct peer_hello *hello,
                    struct peer_refusal *refusal);
/* Asks the node, through net_ops.check_copy(), whether the sender of `hello` runs from a copied
 * data directory. `is_reached` says that the sender is the process at the end of this link. Returns
 * 0 or the refusal's code. */
int duplicate_check_with_node(const struct link *l, const struct peer_hello *hello, bool is_reached,
                              struct peer_refusal *refusal);
/* Compares the hello that a link has just received with that of the inbound connection with the
 * same id, and closes the latter if it belongs to another process. May instead drop the link, to
 * dial it again. */
void duplicate_resolve_conflict(struct link *l);

/* ---- struct net (net.c) ---- */

struct net {
    struct event_base *base;
    struct net_config config;
    struct net_ops ops;
    struct net_stats stats;
    struct conn_env conns;
    bool is_loopback_only; /* the listener is reachable only from this host */
    struct listener *listener;
    struct resolver *resolver;
    struct prng prng;            /* for the jitter of retries */
    uint64_t dial_hello_counter; /* counts dials and first hellos, to show which came first */
    struct log_limit log_limit;
    struct net_hello {
        struct buf frame; /* empty before the first net_set_hello() */
        uint64_t hash;
    } own_hellos
        [NET_RELATIONS];    /* our hello for each relation; the nodes that we dial get all of it */
    raft_id id;             /* this node's id */
    uint64_t process_nonce; /* this process's random number */
    bool has_empty_log;     /* our log is empty */
    bool has_tls_fault;     /* our hello reports a fault of our certificate */
    struct buf scratch;
    TAILQ_HEAD(link_list, link) links;
    SLIST_HEAD(link_dead, link) dead_links;
    struct inbound_list stranger_conns, accepted_conns; /* oldest first */
    uint32_t strangers_count, accepted_count;
    SLIST_HEAD(inbound_dead, inbound) dead_inbound;
    struct event tls_renewal_timer; /* timer to replace the next connection with old certificates */
    struct event report_event;      /* calls link_down() and failed() where they are due */
    char *link_error_text;          /* the last answer of net_link_error(), NET_TROUBLE_SIZE */
};

/* Replaces the next connection that still uses old certificates. This is the callback of the timer
 * net.renewal (renew.c). */
void net_renew_next_tls_conn(evutil_socket_t fd, short what, void *arg);

/* ---- Hellos, for both kinds of connections (hello.c) ---- */

/* Stores our own hello, encoded once for each kind of peer. Non-members get a version with fewer
 * fields. */
void net_store_hello(struct net *n, const struct peer_hello *hello);
/* Refreshes our stored hello from net_ops.get_own_hello(), before it is sent to a new node. */
void net_refresh_hello(struct net *n);
/* Queues our hello on a connection. Returns false if the queue is full, because the peer does not
 * read. */
bool net_queue_hello(struct net *n, struct conn *c, enum node_relation relation);
/* Counts a hello from the peer, and returns whether it is new, a repetition, or over the rate
 * limit. */
enum hello_novelty net_track_hello(struct net *n, struct hello_tracker *s,
                                   const struct peer_hello *hello);
bool net_is_own_hello(const struct net *n, const struct peer_hello *hello);
/* Asks net_ops.check() whether a peer's hello is acceptable. Returns 0, or the error code, which is
 * also stored in `refusal`. */
int net_check_hello(const struct net *n, const struct peer_hello *hello,
                    struct peer_refusal *refusal);
/* Checks that the peer's TLS certificate, if any, names node `id`. Returns 0, or an error code with
 * `refusal` filled in. */
int net_check_certificate(const struct conn *c, raft_id id, struct peer_refusal *refusal);
/* Sends a refusal to the sender of `hello`, logs it and drains the connection. The caller must not
 * use the connection afterwards. */
void net_refuse_hello(struct net *n, struct conn *c, const struct peer_hello *hello,
                      const struct peer_refusal *refusal);
/* Logs one line about a peer (id 0: only its address is known), at most once a minute per
 * reason. */
void net_log_peer_warning(struct net *n, const char *message, raft_id id, const struct conn *c,
                          int code, const char *why);

/* Returns the link to node `id`, or NULL if there is none. */
static inline struct link *link_find(const struct net *n, raft_id id)
{
    struct link *l;

    TAILQ_FOREACH (l, &n->links, entry) {
        if (l->id == id) {
            return l;
        }
    }
    return NULL;
}

#endif
