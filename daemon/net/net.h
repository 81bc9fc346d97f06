/* net.h - links to the other members: listens, dials, exchanges hellos, carries messages.
 *
 * Each node dials every target and sends only on the connections that it dialled; it receives on
 * those that the others dialled. So there is no tie to break, and each side retries on its own.
 * The dialling side sends its hello first. The answer is a hello, which accepts ours, or a
 * refusal with the reason. A connection without a hello gets no answer. A stranger with an
 * acceptable hello learns which node this is, but nothing about the cluster, and its messages do
 * not reach the node. A refusal contains the cluster id only if the peer has shown that it knows
 * it.
 *
 * With TLS both sides show certificates (tls.h). The id in a hello has to be the one in the
 * certificate, and we send a hello only after the certificate has named the node that we
 * dialled. With `allows_plain` this holds only for peers that speak TLS: each dial begins with TLS,
 * and is repeated without it if the peer has none.
 *
 * If two processes run from copies of one data directory, the one at the member's address
 * counts. The other is refused (duplicates.c).
 *
 * Threads:   loop thread only.
 * Limits:    64 inbound connections of strangers. Another one replaces the oldest. A stranger has
 *            3 s for its first hello, and then 30 s to be accepted.
 *            A turn does 4 steps of TLS handshakes. While 8 connections wait for a step, no more
 *            are accepted, so none is replaced before its first step.
 *            A hello has at most 4 KiB, and a connection may carry 100 of them a second.
 *            Frames of members have at most 8 MiB. Each peer has a limited send queue: a message
 *            that does not fit is dropped, and Raft sends it again.
 * Callbacks: run inside the event loop. They queue and return, and never call net_close(). */
#ifndef RAFTD_NET_NET_H
#define RAFTD_NET_NET_H

#include <event2/event.h>

#include "base/units.h"
#include "core/node/node.h"
#include "net/address_book.h"
#include "net/listener.h"
#include "net/socket.h"
#include "net/tls.h"

struct link;
struct net;

struct net_ops {
    void *arg;
    /* Gets our own hello as it is now. A new connection begins with it, because the last
     * net_set_hello() may lack changes that did not justify a message to the connected peers. */
    void (*get_own_hello)(void *arg, struct peer_hello *out);
    /* Decides whether we may talk to this node, as node_hello_check() does. Returns 0 or the code
     * of `refusal`, which comes zeroed. Called again for each connected peer when our hello
     * changes. */
    int (*check_hello)(void *arg, const struct peer_hello *hello, struct peer_refusal *refusal);
    /* Decides whether the peer runs from a copied data directory, as node_check_copied_store()
     * does. May be NULL. */
    int (*check_copied_data)(void *arg, const struct peer_hello *hello, const char *reached,
                             struct peer_refusal *refusal);
    /* Returns our relation to the sender of a hello that has passed `check_hello`, as
     * node_hello_relation() does. Called again when our hello changes. */
    enum node_relation (*get_peer_relation)(void *arg, const struct peer_hello *hello);
    /* An accepted hello: from a new connection in either direction, or a changed one on an old
     * connection. Not called for strangers that dial us. Borrowed. */
    void (*on_hello)(void *arg, const struct peer_hello *hello);
    /* Delivers one message. The callee takes ownership of its contents. */
    void (*message)(void *arg, raft_id from, struct peer_msg *msg);
    /* Our link to this peer has ended, or messages were dropped from its queue. Several such
     * events may be one call. It is called from the loop, which is woken for it, never from
     * inside net_send(), net_flush() or another function of this file. Not called for a target
     * that was removed. */
    void (*link_down)(void *arg, raft_id peer);
    /* An attempt to link to this target has failed; the next one follows by itself. Called as
     * link_down is; after several attempts it reports the last one. code: -RD_EUNREACHABLE, or
     * the code of the refusal, ours or the peer's (so -RD_EREMOVED may mean that we told the
     * peer). `why` is one sentence for an operator, with the address; borrowed. */
    void (*on_dial_failed)(void *arg, raft_id peer, int code, const char *why,
                           struct peer_dial_failure signs);
    /* The last dial to this target has failed, and no connection from it is left: its process has
     * probably ended. Called as link_down is, after the peer's last messages, and again after each
     * further dial. */
    void (*on_peer_gone)(void *arg, raft_id peer);
    /* The peer does not accept our hello; this holds until its next accepted one. The cluster
     * and the index in the refusal are only claims of the peer, so compare them. Borrowed. */
    void (*on_refused_by_peer)(void *arg, raft_id peer, const struct peer_refusal *refusal);
    /* A member of a cluster has dialled us from this host. `cluster` is NULL if it has sent no
     * hello, because it trusts no certificate of ours. Nothing of this is proven. May be NULL. */
    void (*on_dialled_by_member)(void *arg, const char *host, const struct uuid *cluster);
    /* Returns false to close an accepted connection before it is read. May be NULL. */
    bool (*admits_connection)(void *arg, int fd);
};

struct net_config {
    struct host_port listen;
    bool
        only_dials; /* there is no listener: do not call net_listen_addresses() or net_is_loopback_only() */
    /* The longest time between two dials. It starts small and doubles until a hello is accepted. */
    uint32_t backoff_max_ms;
    /* TCP_USER_TIMEOUT: a link with unacknowledged bytes for this long is dead. */
    uint32_t user_timeout_ms;
    uint64_t queue_bytes_max; /* per peer */
    struct tls_context *tls;  /* NULL: no TLS. net_open() takes a reference of its own */
    bool allows_plain;        /* with tls: use plain frames with peers that have no TLS */
    struct address_book
        *address_book; /* where the members were reached last. Borrowed; may be NULL */
};

/* Creates the network layer and binds its listener. Returns 0, or after logging the error
 * -RD_ENO_ADDRESS (not an address of this machine, or cannot be resolved) or -RD_ECONFIG. */
int net_open(struct event_base *base, const struct net_config *config, const struct net_ops *ops,
             struct net **out);
void net_close(struct net *n);

/* Replaces the TLS settings; `tls` must not be NULL. New connections use them at once. Existing
 * connections are replaced one after the other, because what was trusted before may not be trusted
 * any more. */
void net_set_tls(struct net *n, struct tls_context *tls, bool allows_plain);

/* Sets our own hello. If it has changed, it is sent on every connection at once; nodes that are
 * not members get only parts of it. Call this also when our knowledge of the members has
 * changed: every connected peer is checked again, and one that does not fit any more, because it
 * was removed, say, is refused. Copied. Before the first call no connection is accepted and no
 * node is dialled. */
void net_set_hello(struct net *n, const struct peer_hello *hello);

/* Sets the nodes to which links are kept, and closes all other links. The array is copied. */
void net_set_targets(struct net *n, const struct node_link_target *targets, uint32_t count);

/* A probe dials an address only to learn which node runs there. It calls nothing of net_ops but
 * `get_own_hello`. The lookup of its name may take all of `timeout_ms`. Close it before net_close(). */
struct net_probe_outcome {
    raft_id id;      /* 0: not known */
    int code;        /* as for net_ops.failed; 0: the probe has not failed */
    const char *why; /* borrowed from the probe */
    struct peer_dial_failure failure_signs;
};
struct link *net_probe_open(struct net *n, const char *address, uint32_t timeout_ms);
struct net_probe_outcome net_probe_result(const struct link *probe);
void net_probe_close(struct link *probe);

/* Starts trial connections that test whether the links that are up could be made again in both
 * directions with these TLS settings. The links themselves stay. net_trial_result() returns the
 * results. */
void net_start_trial_dials(struct net *n, struct tls_context *tls, bool allows_plain);
enum net_trial_status {
    NET_TRIAL_PASSED, /* or none is possible, because there is no link */
    NET_TRIAL_OPEN,
    NET_TRIAL_UNREACHED,  /* our dial has failed, and `why` is a borrowed sentence */
    NET_TRIAL_UNRESOLVED, /* our dial has failed, because the peer's name has no address */
    NET_TRIAL_UNANSWERED, /* the peer has not dialled back */
};
enum net_trial_status net_trial_result(const struct net *n, raft_id id, const char **why);

/* Queues a message. It is encoded at once and stays the caller's. If there is no accepted link,
 * it is dropped. Heartbeats, votes and replies overtake entries between two frames. */
void net_send(struct net *n, raft_id to, const struct peer_msg *msg);
/* Writes what is queued, with one writev per peer. */
void net_flush(struct net *n);
/* Advances TLS handshakes and frees closed connections. Call it once per turn, outside
 * callbacks. */
void net_turn(struct net *n);
bool net_has_work(const struct net *n); /* true if the next turn has to begin at once */

/* Returns true if our outgoing link to node `id` is up, and our hello was accepted. */
bool net_is_connected(const struct net *n, raft_id id);
bool net_link_has_not_failed(const struct net *n,
                             raft_id id); /* true if the link is up, or has not failed yet */
bool net_link_lacks_tls(const struct net *n, raft_id id); /* true if the link is up without TLS */
/* Returns the address of our link to node `id`, or "" if that link is not up. */
const char *net_link_address(const struct net *n, raft_id id);
/* Writes the IP address at which a member was dialled to `host`; with `is_self`, that at which
 * others dialled this node. `host` stays unchanged if there is no connection. */
void net_member_ip(const struct net *n, raft_id id, bool is_self, char host[SOCKET_HOST_SIZE]);
/* Returns why there is no link to node `id`, for `status`, or "" if the link is up. The text is
 * borrowed until the next call. */
const char *net_link_error(const struct net *n, raft_id id);

struct net_stats { /* only the tests read them */
    uint64_t frames_in, frames_out, bytes_in, bytes_out;
    uint64_t refused_hellos, bad_frames, dropped_frames;
    uint32_t inbound, outbound;
};
void net_listen_addresses(const struct net *n, char *text,
                          size_t size); /* the listening addresses, as text */
/* whether this host still has a listening address */
enum listener_address_presence net_listen_address_presence(const struct net *n);
bool net_has_inbound_member(
    const struct net *n);                       /* true if a member has a connection to this node */
bool net_is_loopback_only(const struct net *n); /* true if only this host can reach the listener */

#endif
