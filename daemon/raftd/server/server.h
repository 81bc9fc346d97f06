/* server.h - struct server: all parts of the running daemon, and what it knows of its own disk
 * and address. The other directories of raftd/ work on it. Threads: loop thread only. */
#ifndef RAFTD_RAFTD_SERVER_SERVER_H
#define RAFTD_RAFTD_SERVER_SERVER_H

#include <event2/event.h>

#include "base/prng.h"
#include "base/systemd.h"
#include "config/config.h"
#include "core/call/calls.h"
#include "core/health/orders.h"
#include "core/health/past_problems.h"
#include "core/node/locks/lock_news.h"
#include "core/node/node.h"
#include "core/survey/survey.h"
#include "net/log_limit.h"
#include "net/net.h"
#include "ports/admin/admin.h"
#include "ports/api/api.h"
#include "ports/dns/dns.h"
#include "ports/monitor/monitor.h"
#include "ports/owners/owners.h"
#include "raftd/server/files.h"
#include "raftd/server/holders.h"
#include "raftd/server/shared_read.h"
#include "raftd/server/stall.h"
#include "store/memo.h"
#include "store/store.h"
#include "store/worker.h"

enum { SERVER_PIECE_BYTES = 256 << 10 }; /* of a snapshot or a backup, in one message */
enum { SERVER_PART_BYTES = 4 << 20 };    /* of a received snapshot, in one transaction */

enum { SERVER_READ_WAIT_MS = 5000 }; /* at a stop, for a disk that may never answer */

struct server_counts {         /* since the process started */
    struct call_count changes; /* of the membership or the leader */
    uint64_t leader_changes;   /* how often the known leader or its term changed */
    uint64_t leaderships;      /* how often this node became leader */
    uint64_t handovers, handovers_failed;
    uint64_t snapshots_sent, snapshots_received;
    uint64_t disk_stalls;
};

struct server_tokens { /* of slots, in the order of their requests */
    uint64_t *items;
    uint32_t count, capacity;
};

/* Rendered once for all clients that are answered at the same time. Empty in between. */
struct server_shown {
    struct buf status[2]; /* for unprivileged clients, and for privileged ones */
    struct buf members;
    struct buf overview, history; /* the overview of clients without rights */
    struct node_public public;    /* as `status` has it */
};

enum memo {
    MEMO_LEADERS,
    MEMO_LOCKS,
    MEMO_NAMES,
    MEMO_DRAINED,
    MEMO_COPIES,
    MEMO_ADDRESSES,
    MEMO_PROBLEMS,
    MEMO_BACKUP,
    MEMOS
};

struct server_memo {
    struct store_memo *file; /* may be NULL */
    uint64_t saved;          /* the edits of its content as of the last write */
    mono_ms save_at;         /* no write begins earlier */
    bool is_awaited;         /* a request is answered when all edits are written */
};

struct server_lock_history { /* the node has the history itself */
    struct lock_news news;
    uint64_t shown;  /* its edits as of the last overview that they hastened */
    mono_ms show_at; /* they hasten none earlier */
};

struct server_lock_list {
    struct buf json;
    raft_index index; /* of the state that it shows */
    mono_ms made;
    mono_ms until; /* it is reused until then, even if the state changes */
};

struct server_lock_states { /* commands/lock_state.c */
    uint32_t count;         /* of open requests */
    uint64_t reads;         /* that have begun */
    bool is_reading;
    mono_ms read_at;   /* the next one is due then, even if no lock changes */
    raft_index index;  /* of the state that was last searched for changes */
    mono_ms search_at; /* no search before this time */
};

enum server_file_state { SERVER_FILE_UNKNOWN, SERVER_FILE_VALID, SERVER_FILE_INVALID };

struct server_file {            /* raftd.conf as it was read for `status` */
    struct file_reader *reader; /* file_reader.c */
    enum server_file_state state;
    struct buf needs_restart; /* SECTION.KEY, separated by commas */
};

struct server_cert_files { /* the files of [tls] as of the last look: cert_watch.c */
    mono_ms look_at;
    uint64_t stamp;         /* a hash of their status while they are the loaded ones; else 0 */
    int64_t reloaded_until; /* these two as in core/health/certificate.h */
    const char *obstacle;
};

struct server_address { /* addresses.c */
    mono_ms look_at;
    bool had_advertised, had_bound; /* this process has seen that the host has these addresses */
};

enum {
    SERVER_BACKUP_FAILURE_SIZE = 240,
    SERVER_BACKUP_MEMO_BYTES = 20 + SERVER_BACKUP_FAILURE_SIZE
};

struct server_backup { /* backup_result.c. Times are since 1970, and 0 is none */
    uint64_t succeeded_s;
    uint64_t due_s;                           /* a backup has begun, and has to end by then */
    char failure[SERVER_BACKUP_FAILURE_SIZE]; /* of the last one; "": none */
    uint64_t edits;
};

/* On the disk. */
enum server_room {
    SERVER_ROOM_ENOUGH,
    SERVER_ROOM_RESERVE, /* only the reserve is left */
    SERVER_ROOM_NONE,    /* and a commit could not fill it up again */
};

struct server_health {
    uint64_t commit_ms; /* time of a log commit, averaged over the last few */
    mono_ms slow_until; /* the disk counts as slow until then */
};

struct server_problems {
    struct survey survey;
    struct problem_list list; /* as of the last look, with the names of locks */
    mono_ms look_at;          /* the next look is due then */
    uint32_t steps;           /* that the last survey of the locks has taken */
};

struct server {
    struct config *config; /* in force; a reload changes it */
    const struct config_source *source;
    struct server_file file;
    struct admin_group *group; /* NULL: [admin] names none */
    struct systemd *systemd;
    struct event_base *base;
    struct store *store;
    struct store_info info;
    struct node *node;
    struct net *net;
    struct calls calls;
    struct entrance *socket; /* of the admin socket */
    struct owners *owners;
    struct admin *admin;
    struct monitor *monitor;
    struct dns *dns;
    struct shared_read shared_read;
    struct api *api;
    struct api_allow *allow; /* NULL: the accounts of its clients do not matter */
    struct buf host_names;   /* that both HTTP ports accept on loopback */
    bool api_is_of_systemd;  /* its sockets */
    struct server_counts counts;
    struct tls_context *certs; /* in force; a reload replaces it; NULL: no [tls] */
    mono_ms certs_tell_at;     /* when to judge them next for the hello */
    mono_ms trial_until;       /* until then, `check-config` goes on with the trial of net_try() */
    struct tls_context *api_certs; /* the same with [api] client_ca; NULL: no [api] https */
    struct server_cert_files cert_files;
    struct server_address address;
    mono_ms memory_check_at; /* memory_limit.c */
    struct server_backup backup;
    mono_ms started;
    uint64_t started_wall_ms; /* the same on the wall clock */
    mono_ms ready_at;         /* the end of the start. Only since then does it hear other nodes */
    mono_ms now;              /* the time of this turn */
    mono_ms progress_at;      /* during a long start: when systemd gets the next message */
    mono_ms progress_said_at; /* and when the log gets one */

    struct event *timer;
    struct event *events[6]; /* the two eventfds of the store, three signals, and the owners */
    bool store_ready;        /* the store's eventfd was readable */
    mono_ms timer_at;        /* when it fires; UINT64_MAX: not set */
    bool stop_wanted;
    bool reload_wanted;

    struct inbox_item *inbox;
    uint32_t inbox_count, inbox_capacity;
    uint64_t inbox_dropped;

    struct slot *slots; /* commands/ */
    uint32_t slots_count, slots_capacity;
    uint32_t slots_free;          /* index + 1 of the first free slot; 0: none */
    struct server_tokens queries; /* they only read the node: answered at the end of the turn */
    struct server_tokens views;   /* `status`, and `members` over HTTP: the node is asked later */
    uint32_t watches;
    struct server_lock_states lock_states;
    struct prng lease_ids;
    uint32_t backups, probes;
    struct holders holders;
    mono_ms holders_check_at;

    bool batch_in_flight;
    uint64_t batch_seq; /* of the last batch */
    mono_ms batch_since;
    bool stalled;
    struct stall stall;
    struct log_limit peer_port_log;
    char bound[256];       /* the address on which it listens, in numbers */
    bool only_local;       /* this is a loopback address, and other hosts have to reach it */
    bool log_full;         /* the warning was logged */
    enum server_room room; /* as it was logged last */
    mono_ms unbelieved_at; /* when an impossible message was last logged; 0: never */

    struct store_mark mark; /* what the rows on disk were as of, at the start */
    struct store_row *checkpoint_rows;
    uint32_t checkpoint_capacity;
    mono_ms checkpoint_at;  /* no checkpoint before this time */
    bool checkpoint_failed; /* the last checkpoint did not fit */
    uint32_t checkpoint_failures;
    uint64_t checkpoint_keys;     /* the number of keys when the last checkpoint began */
    raft_index checkpoint_wanted; /* a client waits until the rows on disk are as of this entry */
    struct snapshot *closed_snapshots; /* a list of those whose last read is still under way */
    uint32_t rows_readers;             /* open snapshots and backups */
    /* a snapshot as of this entry is being written or loaded; 0: none is */
    raft_index checkpoint_snapshot;
    uint32_t checkpoint_format; /* of the checkpoint under way */

    bool ran;            /* raftd_open() succeeded */
    bool draining;       /* stopping: no new requests are accepted, open ones are finished */
    mono_ms drain_until; /* the deadline of the stop; 0: no turn has seen `stop_wanted` */

    struct server_files files;
    struct server_health health;
    struct server_problems problems;
    mono_ms joined_at;       /* when this node last waited for its first entries */
    bool knows_cluster;      /* show_is_starting() is over for good */
    struct node_public seen; /* as logged last */
    raft_id known_leader;    /* the last known leader, and its term */
    raft_term known_term;
    struct raft_view seen_view; /* for the message of a failed assertion */
    raft_index seen_membership; /* the last one that was logged */
    struct buf watch_seen;      /* last sent to watchers, without values that always change */
    struct node_public view;    /* this node, as queries and watchers see it in this turn */
    struct buf json;            /* the reply being written */
    struct server_shown shown;
    struct leader_history leaders;
    struct past_problems past;
    struct past_problems failures; /* of services, each without a length */
    struct orders orders;
    struct server_lock_history lock_history;
    struct server_memo memos[MEMOS];
    struct address_book book;
    uint64_t drain_requests;               /* `drain` and `undrain`: the edits of their memo */
    struct server_lock_list lock_lists[2]; /* for clients without rights, and with them */
};

/* addresses.c: appends a warning if the other members would not reach `listen`. */
void server_address_advise(const struct config *config, const char *path, struct buf *out);
/* Sets `only_local`, logs that warning, and tells the node the URL of the [api] port. At the start and when the membership changes. */
void server_address_review(struct server *s);
void server_address_turn(struct server *s); /* finds out whether the host has lost its address */

/* memory_limit.c: finds out whether the data comes close to the memory that raftd may use. */
void server_memory_limit_turn(struct server *s);

/* peer_port.c: whether other hosts may reach the port of the members. If they could without the
 * operator's choice, this appends a warning for a node with data, and else an error: -RD_ECONFIG. */
int server_peer_port_check(const struct config *c, const char *path, bool has_data,
                           struct buf *out);
bool server_peer_port_is_closed(const struct config *c); /* as on a host that is not set up yet */
/* The address to listen on. 0, or -RD_ECONFIG after one log line. */
int server_peer_port_choose(const struct server *s, struct host_port *out);
bool server_peer_port_admits(void *server, int fd); /* for struct net_ops */
void server_peer_port_review(
    struct server *s); /* sets the problem; at the start, and after a reload */

/* groups.c: [api] lease_cgroup. Appends a warning for each group that has no effect. */
void server_groups_advise(const struct config *config, const char *path, struct buf *out);
void server_groups_take(struct server *s); /* at the start, and after a reload */
const char *server_groups_trouble(const struct config *config, const struct owners *owners,
                                  const char *group); /* as owners_trouble() */

/* health.c: the state of this node's disk. */
void server_health_turn(struct server *s);                     /* tells it to the node */
void server_health_commit(struct server *s, uint64_t took_ms); /* a log commit is durable */
enum peer_disk server_disk(const struct server *s);            /* as all members show it */

/* limits.c */
/* The longest wait of the loop thread for another thread that uses a file. No claim expires by it. */
uint32_t server_patience_ms(const struct config *c);
uint64_t server_descriptors(void);                               /* that the process may have */
struct admin_config server_admin_config(const struct config *c); /* it borrows from `c` */
void server_share_descriptors(struct server *s); /* the [api] port gets what sidecars leave */

/* snapshots.c: reads the rows on disk, for members and for backups; see struct node_source. */
void server_set_source(struct server *s); /* the node gets its snapshots from here */
void *server_snapshot_open(struct server *s, struct node_mark *mark);
void *server_snapshot_of_memory(struct server *s, struct node_mark *mark); /* only for backups */
bool server_snapshots_wait(const struct server *s); /* for the disk: none can be opened now */
bool server_snapshot_is_ready(void *snapshot);      /* its next piece has been read */
int server_snapshot_read(void *server, void *snapshot, size_t bytes_max, struct buf *out);
void server_snapshot_close(void *server, void *snapshot);
void server_snapshots_turn(struct server *s); /* frees closed ones whose last read has ended */
void server_snapshots_end(struct server *s);  /* waits for these, before the store is closed */

#endif
