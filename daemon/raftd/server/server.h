/* server.h - struct server: all parts of the running daemon, and what it knows of its own disk
 * and address. The other directories of raftd/ work on it. Threads: loop thread only. */
#ifndef RAFTD_RAFTD_SERVER_SERVER_H
#define RAFTD_RAFTD_SERVER_SERVER_H

#include <event2/event.h>

#include "base/prng.h"
#include "base/systemd.h"
#include "config/config.h"
#include "core/call/calls.h"
#include "core/health/audit_log.h"
#include "core/health/past_problems.h"
#include "core/node/locks/lock_news.h"
#include "core/node/node.h"
#include "core/scan/problem_scan.h"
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
#include "store/cache_file.h"
#include "store/store.h"
#include "store/worker.h"

enum { SERVER_PIECE_BYTES = 256 << 10 }; /* of a snapshot or a backup, in one message */
enum { SERVER_PART_BYTES = 4 << 20 };    /* of a received snapshot, in one transaction */

enum { SERVER_READ_WAIT_MS = 5000 }; /* at a stop, for a disk that may never answer */

struct server_counts {                 /* since the process started */
    struct call_count cluster_changes; /* of the membership or the leader */
    uint64_t leader_changes;           /* how often the known leader or its term changed */
    uint64_t times_became_leader;      /* how often this node became leader */
    uint64_t handovers, handovers_failed;
    uint64_t snapshots_sent, snapshots_received;
    uint64_t disk_stalls;
};

struct server_token_queue { /* a queue of slot tokens, in the order of their requests */
    uint64_t *items;
    uint32_t count, capacity;
};

/* Answers that are rendered once for all clients that are answered at the same time. They are empty
 * in between. */
struct server_cached_answers {
    struct buf status[2]; /* for unprivileged clients, and for privileged ones */
    struct buf members;
    struct buf overview, history;   /* as unprivileged clients see them */
    struct node_status node_status; /* as `status` has it */
};

enum cache_file_kind {
    CACHE_FILE_LEADERS,
    CACHE_FILE_LOCKS,
    CACHE_FILE_NAMES,
    CACHE_FILE_DRAINED,
    CACHE_FILE_COPIES,
    CACHE_FILE_ADDRESSES,
    CACHE_FILE_PROBLEMS,
    CACHE_FILE_BACKUP,
    CACHE_FILE_KINDS
};

struct server_cache_file {
    struct store_cache_file *file; /* may be NULL */
    uint64_t saved_edit_count;     /* the content's edit count at the last write */
    mono_ms next_save_at;          /* no write begins earlier */
    bool has_waiting_request;      /* a request is answered when all edits are written */
};

struct server_lock_history { /* when changes are shown; the node has the history itself */
    struct lock_change_logger change_log_limiter;
    uint64_t
        edits_at_last_overview; /* its edit count when a change last caused an early overview */
    mono_ms next_overview_at;   /* changes cause no early overview before this time */
};

struct server_cached_lock_list {
    struct buf json;
    raft_index state_index; /* of the state that it shows */
    mono_ms rendered_at;
    mono_ms reuse_until; /* it is reused until then, even if the state changes */
};

struct server_lock_requests { /* commands/lock_state.c */
    uint32_t count;           /* of open requests */
    uint64_t reads_begun;     /* the number of reads that have begun */
    bool is_reading;
    mono_ms next_read_at;          /* the next read is due then, even if no lock changes */
    raft_index last_scanned_index; /* of the state that was last searched for changes */
    mono_ms next_change_scan_at;   /* no search before this time */
};

enum server_config_validity { SERVER_FILE_UNKNOWN, SERVER_FILE_VALID, SERVER_FILE_INVALID };

struct server_config_file {            /* raftd.conf as it was read for `status` */
    struct config_file_reader *reader; /* file_reader.c */
    enum server_config_validity validity;
    struct buf restart_options; /* SECTION.KEY, separated by commas */
};

struct server_cert_files { /* the files of [tls] as of the last check: cert_watch.c */
    mono_ms next_check_at;
    uint64_t stat_hash; /* a hash of their stat() results while they are the loaded ones; else 0 */
    int64_t
        expiry_after_reload; /* this and `auto_load_obstacle` are described in core/health/certificate.h */
    const char *auto_load_obstacle;
};

struct server_address_check { /* addresses.c */
    mono_ms next_check_at;
    bool saw_advertised_ip,
        saw_listen_ip; /* this process has seen that the host has these addresses */
};

enum {
    SERVER_BACKUP_FAILURE_SIZE = 240,
    SERVER_BACKUP_FILE_BYTES = 20 + SERVER_BACKUP_FAILURE_SIZE
};

struct server_backup_result { /* backup_result.c. Times are since 1970, and 0 is none */
    uint64_t last_success_s;
    uint64_t finish_deadline_s; /* a backup has begun, and has to end by then */
    char
        failure_text[SERVER_BACKUP_FAILURE_SIZE]; /* why the last backup failed; "" if it did not */
    uint64_t edit_count;
};

/* How much free space the disk has. */
enum server_disk_space {
    SERVER_SPACE_ENOUGH,
    SERVER_SPACE_RESERVE, /* only the reserve is left */
    SERVER_SPACE_NONE,    /* a commit could not refill the reserve */
};

struct server_disk_health {
    uint64_t average_commit_ms; /* time of a log commit, averaged over the last few */
    mono_ms slow_until;         /* the disk counts as slow until then */
};

struct server_problems {
    struct problem_scan scan;
    struct problem_list list;      /* as of the last scan, with the names of locks */
    mono_ms next_scan_at;          /* when the next scan is due */
    uint32_t last_lock_scan_steps; /* the number of steps in the last scan of the locks */
};

struct server {
    struct config *config; /* in force; a reload changes it */
    const struct config_source *config_source;
    struct server_config_file config_file;
    struct admin_group *admin_group; /* NULL if [admin] names no group */
    struct systemd *systemd;
    struct event_base *base;
    struct store *store;
    struct store_info store_info;
    struct node *node;
    struct net *net;
    struct call_engine calls;
    struct frontend *admin_frontend; /* the call engine's front end for the admin socket */
    struct owners *lease_owners;
    struct admin *admin;
    struct monitor *monitor;
    struct dns *dns;
    struct shared_read shared_read;
    struct api *api;
    struct api_allow *api_allowlist; /* NULL if the accounts of [api] clients do not matter */
    struct buf accepted_host_names;  /* that both HTTP ports accept on loopback */
    bool api_is_socket_activated;    /* systemd has passed the sockets of the [api] port */
    struct server_counts counts;
    struct tls_context *certs; /* in force; a reload replaces it; NULL: no [tls] */
    mono_ms certs_report_at;   /* when to update the TLS status in the hello next */
    mono_ms
        connection_test_until; /* until then, `check-config` continues the trial of net_start_trial_dials() */
    struct tls_context *api_certs; /* `certs` with [api] client_ca; NULL without [api] https */
    struct server_cert_files cert_files;
    struct server_address_check address_check;
    mono_ms memory_check_at; /* memory_limit.c */
    struct server_backup_result backup_result;
    mono_ms started_at;
    uint64_t started_wall_ms;     /* `started_at` on the wall clock */
    mono_ms ready_at;             /* the end of the start, since when this node hears other nodes */
    mono_ms now;                  /* the time of this turn */
    mono_ms next_start_notify_at; /* during a long start: when systemd gets the next message */
    mono_ms next_start_log_at;    /* during a long start: when the log gets the next line */

    struct event *timer;
    struct event *events[6];   /* the two eventfds of the store, three signals, and the owners */
    bool has_store_completion; /* the store's eventfd was readable */
    mono_ms timer_at;          /* when `timer` fires; UINT64_MAX if it is not set */
    bool stop_wanted;
    bool reload_wanted;

    struct inbox_item *inbox;
    uint32_t inbox_count, inbox_capacity;
    uint64_t inbox_dropped;

    struct command_slot *command_slots; /* commands/ */
    uint32_t slots_count, slots_capacity;
    uint32_t first_free_slot; /* index + 1 of the first free slot; 0: none */
    /* requests that only read the node; answered at the end of the turn */
    struct server_token_queue pending_queries;
    struct server_token_queue
        pending_status; /* `status`, and `members` over HTTP: the node is asked later */
    uint32_t watch_count;
    struct server_lock_requests lock_states;
    struct prng lease_id_prng;
    uint32_t open_backup_count, identify_probe_count;
    struct holders holders;
    mono_ms holders_check_at;

    bool batch_in_flight;
    uint64_t batch_seq; /* of the last batch */
    mono_ms batch_started_at;
    bool is_disk_stalled;
    struct stall_commit_times recent_commit_times;
    struct log_limit peer_port_log_limit;
    char bound_address[256]; /* the numeric address of the members' port */
    bool
        is_loopback_only; /* `bound_address` is a loopback address, although other hosts have to reach it */
    bool log_full;                     /* the warning about a full log was logged */
    enum server_disk_space disk_space; /* as it was logged last */
    mono_ms invalid_term_logged_at;    /* when an impossible message was last logged; 0: never */

    struct store_applied
        state_on_disk; /* the log position and digest of the rows on disk, at the start */
    struct store_row *checkpoint_rows;
    uint32_t checkpoint_rows_capacity;
    mono_ms next_checkpoint_at; /* no checkpoint before this time */
    bool checkpoint_failed;     /* the last checkpoint did not fit */
    uint32_t checkpoint_failures;
    uint64_t keys_at_checkpoint; /* the number of keys when the last checkpoint began */
    raft_index
        wanted_checkpoint_index; /* a client waits until the rows on disk are as of this entry */
    /* a list of closed snapshots whose last read is still under way */
    struct snapshot *closed_snapshots;
    uint32_t open_snapshot_count; /* open snapshots and backups */
    /* a snapshot as of this entry is being written or loaded; 0: none is */
    raft_index installing_snapshot_index;
    uint32_t checkpoint_format; /* of the checkpoint under way */

    bool has_started;      /* raftd_open() succeeded */
    bool is_shutting_down; /* stopping: no new requests are accepted, open ones are finished */
    mono_ms stop_limit;    /* the latest end of the whole stop; 0: no turn has seen `stop_wanted` */
    mono_ms stop_deadline; /* the deadline of the stop; 0 while the quorum may need this node */
    struct node_stop logged_stop;

    struct server_file_integrity integrity;
    struct server_disk_health disk_health;
    struct server_problems problems;
    mono_ms last_joining_at;          /* when this node last waited for its first entries */
    bool is_past_startup;             /* show_node_just_started() will never be true again */
    struct node_status logged_status; /* as logged last */
    raft_id known_leader;             /* the last known leader, and its term */
    raft_term known_term;
    struct raft_view last_raft_view;    /* for the message of a failed assertion */
    raft_index logged_membership_index; /* the index of the last membership that was logged */
    struct buf last_watch_json;     /* last sent to watchers, without values that always change */
    struct node_status node_status; /* this node, as queries and watchers see it in this turn */
    struct buf reply_json;          /* the reply being written */
    struct server_cached_answers cached_answers;
    struct leader_history leader_history;
    struct past_problems past_problems;
    struct past_problems service_failures; /* failures of services, which have no duration */
    struct audit_log audit_records;
    struct server_lock_history lock_history;
    struct server_cache_file cache_files[CACHE_FILE_KINDS];
    struct address_book address_book;
    uint64_t drain_request_count; /* counts `drain` and `undrain`, as edits of their cache file */
    struct server_cached_lock_list
        cached_lock_lists[2]; /* for unprivileged clients, and for privileged ones */
};

/* addresses.c: appends a warning if the other members would not reach `listen`. */
void server_warn_if_unreachable(const struct config *config, const char *path, struct buf *out);
/* Sets `is_loopback_only`, logs a warning if other hosts cannot reach this node, and gives the node
 * the URL of the [api] port. Call it at the start and when the membership changes. */
void server_check_reachability(struct server *s);
/* Periodically checks whether the host has lost this node's address, and updates that problem. */
void server_address_turn(struct server *s);

/* memory_limit.c: finds out whether the data comes close to the memory that raftd may use. */
void server_memory_limit_turn(struct server *s);

/* peer_port.c: checks whether other hosts could act as members without the operator having chosen
 * that. If so, it appends a warning for a node with data. For a node without data, it appends an
 * error and returns -RD_ECONFIG. */
int server_check_peer_exposure(const struct config *c, const char *path, bool has_data,
                               struct buf *out);
/* Returns true if the members' port listens only on loopback because the host is not set up for a
 * cluster yet. */
bool server_peer_port_is_local_only(const struct config *c);
/* Stores the address on which the members' port is to listen. Returns 0, or -RD_ECONFIG after
 * logging the reason. */
int server_choose_peer_address(const struct server *s, struct host_port *out);
/* Returns true if the new connection to the members' port is allowed. On a loopback port that may
 * not be public, only root and raftd's own user are. */
bool server_peer_port_admits(void *server, int fd);
/* Updates the problem that the members' port is open to all hosts. Call it at the start and after a
 * reload. */
void server_report_open_peer_port(struct server *s);

/* lease_cgroups.c: appends a warning for each control group in [api] lease_cgroup that has no
 * effect. */
void server_cgroups_put_warnings(const struct config *config, const char *path, struct buf *out);
/* Passes [api] lease_cgroup to owners/. Call it at the start and after a reload. */
void server_cgroups_apply(struct server *s);
/* Returns why this control group of [api] lease_cgroup has no effect, or NULL if it works. */
const char *server_cgroups_find_problem(const struct config *config, const struct owners *owners,
                                        const char *group);

/* disk_health.c: the state of this node's disk. */
void server_disk_health_turn(struct server *s); /* Reports the status of the disk to the node. */
/* Records how long a log commit took, to detect a slow disk. */
void server_record_commit_time(struct server *s, uint64_t took_ms);
/* Returns the status of this node's disk, as all members show it. */
enum peer_disk server_disk_status(const struct server *s);

/* limits.c */
/* Returns how long the loop thread may wait for another thread that uses a file. The time is so
 * short that no claim expires because of it. */
uint32_t server_file_timeout_ms(const struct config *c);
uint64_t server_descriptor_limit(void); /* Returns the process's limit of open files. */
/* Returns the settings of the admin socket. The result borrows its path from `c`. */
struct admin_config server_admin_config(const struct config *c);
/* Reports to the [api] port how many descriptors the sidecars use, so that it takes only the
 * rest. */
void server_update_api_fd_budget(struct server *s);

/* snapshots.c: reads the rows on disk, for members and for backups; see struct snapshot_source. */
/* Installs the functions with which the node reads snapshots from the store. */
void server_set_snapshot_source(struct server *s);
void *server_snapshot_open(struct server *s, struct state_position *mark);
/* Opens a snapshot of the state in memory, and stores its position in `mark`. Only backups use
 * it. */
void *server_snapshot_of_memory(struct server *s, struct state_position *mark);
/* Returns true if no snapshot can be opened now, because a closed one still waits for the disk. */
bool server_snapshots_are_blocked(const struct server *s);
/* Returns true if the snapshot's next piece has been read from the disk. */
bool server_snapshot_is_ready(void *snapshot);
int server_snapshot_read(void *server, void *snapshot, size_t bytes_max, struct buf *out);
void server_snapshot_close(void *server, void *snapshot);
/* Frees the closed snapshots whose last read has ended. */
void server_snapshots_turn(struct server *s);
/* Waits for the reads of closed snapshots, and exits the process if one hangs. Call it before the
 * store is closed. */
void server_snapshots_await_closed(struct server *s);

#endif
