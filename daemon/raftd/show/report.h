/* report.h - writes the JSON that users see, from plain data.
 *
 * raftctl(1) and raftd-http(7) describe it. Field names and meanings never change, but objects may
 * get new fields. A value that this node does not know is null. Threads: any. Ownership: every
 * pointer is borrowed for the call, and the JSON is appended to `out`. */
#ifndef RAFTD_RAFTD_SHOW_REPORT_H
#define RAFTD_RAFTD_SHOW_REPORT_H

#include "base/jw.h"
#include "core/health/differences.h"
#include "core/health/health.h"
#include "core/native/report.h"
#include "raftd/show/service_json.h"

#define REPORT_SCHEMA "raftd/1"
#define REPORT_UNKNOWN UINT64_MAX /* an unknown number, which is written as null */

enum {
    REPORT_LISTEN_MAX = 8,
    REPORT_GROUPS_MAX = 8,
    REPORT_TROUBLE_SIZE = 400, /* fits an address, the longest refusal, and a count */
    REPORT_LINE_SIZE = 2048,   /* of the health summary; a longer one is truncated */
};

enum report_answer { REPORT_NOT_KNOWN, REPORT_YES, REPORT_NO };

/* Returns "voter" or "learner", or NULL if there is no role. */
const char *report_role_text(enum raft_role role);

struct report_member {
    raft_id id;
    enum raft_role role;
    bool auto_promote; /* a learner that becomes a voter when it has caught up */
    bool invited;      /* it has not joined yet, and has no data directory */
    const char *name, *address, *uri, *version; /* "": unknown or none */
    struct human_label label;                   /* how sentences refer to this member */
    const char *site;                           /* "" or NULL: unknown or none */
    uint16_t protocol;                          /* spoken with this member; 0: not known */
    struct uuid store;
    raft_index added_index;
    uint64_t match_index, lag, contact_ms; /* or REPORT_UNKNOWN */
    enum report_answer answers; /* whether it answers the leader, or this node if there is none */
    uint64_t silent_ms;         /* how long it has not answered; 0: it answers */
    enum raft_ability ability;
    const char *disk;                       /* the disk state that it reports; NULL: unknown */
    raft_id cannot_reach[RAFT_MEMBERS_MAX]; /* running members to which it has no link; ends at 0 */
    struct peer_host host;
    struct peer_verdict verdict;
    struct peer_tls tls;
    bool connected;
    char trouble[REPORT_TROUBLE_SIZE]; /* why there is no link; "": there is one */
};

struct report_members {
    raft_index index; /* of the entry with this membership */
    bool pending;     /* a later change is not committed yet */
    uint32_t count;
    struct report_member rows[RAFT_MEMBERS_MAX];
    struct node_former_list former;
    const struct application_table *applications; /* the table that the verdicts refer to */
};

struct report_leader {
    const char *address, *uri, *name; /* of public.leader; "": not known or none */
    struct human_label label;
};

struct report_date {
    char text[32]; /* "2036-01-31T12:00:00Z" */
};

struct report_tls {
    bool is_on;
    bool is_optional;                  /* members without TLS are accepted, too */
    bool https;                        /* the HTTP interface uses TLS */
    bool api_https;                    /* the [api] port uses TLS */
    int64_t cert_until_s, cert_left_s; /* expiry, in seconds since 1970 and from now */
    int64_t ca_until_s, ca_left_s;     /* the same for the CA that expires first */
    int64_t cert_from_s, ca_from_s;    /* start of validity, in seconds since 1970 */
    struct report_date cert_until, ca_until;
};

struct report_health {
    struct health result;
    char summary[REPORT_LINE_SIZE];
    uint32_t unlinked; /* as in struct health_facts */
    bool is_unsettled; /* as in struct node_links */
    bool is_starting;  /* the health is bad, but perhaps only because this process is new */
    char differences[HEALTH_SETTINGS][REPORT_LINE_SIZE / 4]; /* "": all members agree */
    raft_id reported_by; /* the leader that reported this; 0: this node's own view */
    uint64_t age_ms;     /* since that leader's report; REPORT_UNKNOWN: there is none */
};

struct application_row {
    const struct table_column *column;
    enum application_state state;
    bool is_down;
    bool is_starting; /* the leader's instance has not passed its check yet */
    bool needs_lock;  /* it is down, because no voter has both it and all other applications */
    uint32_t finishes, proving_ms;
    const struct service_record *record; /* NULL: it has no service record */
};

struct report_application { /* the state of all applications together */
    const struct application_table *table;
    struct {
        raft_id member; /* the last leader that recently lost its majority; 0: none */
        uint32_t age_ms;
    } majority_loss;
    enum application_state state;
    uint64_t is_down; /* 0, 1 or REPORT_UNKNOWN */
    uint64_t count;   /* applications on this host */
    /* application_list_fill() sets these: */
    char summary[REPORT_LINE_SIZE / 2]; /* the summary; "": there is none */
    uint32_t proving_ms;      /* the maximum of the rows; 0 if one is down without a new instance */
    struct service_view view; /* for writing the service records */
    uint32_t rows_count;
    struct application_row rows[TABLE_APPLICATIONS_MAX];
};

enum { REPORT_LIMITS_MAX = 4 };

struct report_cgroup { /* a control group of [api] lease_cgroup */
    const char *path;
    uint64_t leases;     /* the number of leases that end with the group */
    const char *trouble; /* why the setting has no effect; NULL if it works */
};

struct report_status {
    struct uuid cluster; /* not set: none */
    const char *cluster_name;
    raft_id id;
    const char *name, *address, *uri;
    const char *listen; /* the address on which it listens, in numbers */
    bool only_local;    /* `listen` is a loopback address, although other hosts have to reach it */
    bool drained;
    bool config_known, config_loads;
    const char *needs_restart; /* SECTION.KEY, separated by commas; may be NULL */
    /* the addresses of the three ports; NULL after the last */
    const char *http[REPORT_LISTEN_MAX], *api[REPORT_LISTEN_MAX], *dns[REPORT_LISTEN_MAX];
    char api_url[PEER_URL_SIZE]; /* for clients; "": the port is off */
    struct uuid store;
    struct node_public public;
    struct report_leader leader;
    raft_index commit, applied, first_index, last_index;
    uint64_t revision;
    unsigned level;
    uint64_t keys, leases, key_watches;
    uint64_t locks, abandoned_locks, flapping_locks, stuck_locks, no_standby_locks, paused_locks;
    uint64_t leftover_locks;
    struct report_maintenance {
        raft_id member; /* 0: none */
        const char *name;
        uint64_t since_ms, age_ms;
    } maintenance;
    struct report_cgroup groups[REPORT_GROUPS_MAX];
    uint32_t groups_count;
    struct report_limit {
        const char *name, *advice;
        uint64_t value;
        bool is_reached;
    } api_limits[REPORT_LIMITS_MAX]; /* of the [api] port */
    uint32_t api_limits_count;
    struct report_limit admin_limits[REPORT_LIMITS_MAX];
    uint32_t admin_limits_count, admin_connections;
    struct state_history history;
    uint64_t history_max_bytes;
    raft_index digest_index;
    uint64_t digest;
    uint32_t voters, majority;
    struct raft_tally tally;
    struct report_health health;
    struct problem_list problems;
    bool is_privileged; /* the client is privileged, so it may see the output of scripts */
    uint64_t now_ms;    /* the wall clock time to which the problems' ages refer */
    struct report_application application;
    /* The committed membership. `voters`, `majority` and `tally` refer to the membership in
     * force. */
    struct report_members members;
    const char *disk_state; /* peer_disk_text() */
    uint32_t log_commit_p50_us, log_commit_p99_us;
    uint64_t log_bytes, state_bytes; /* pages in use */
    uint64_t state_used_bytes;       /* what the quota limits: state_bytes() */
    uint64_t state_max_bytes;        /* the quota while this node leads */
    uint64_t free_bytes;             /* of the file system, or REPORT_UNKNOWN */
    uint64_t reserve_bytes;          /* reserved for the log and the state */
    uint32_t disk_format;            /* of the data directory */
    struct report_tls tls;
    uint64_t rss_bytes, fds, uptime_ms;
};

struct report_change_request { /* the parts of a requested change that its result repeats */
    enum peer_change_kind kind;
    raft_id id;                      /* 0: none */
    raft_id replaces;                /* 0: none */
    char address[RAFT_ADDRESS_SIZE]; /* only for PEER_CHANGE_ADDRESS */
};

struct report_change_texts { /* texts for the result of a change. NULL or "": there is none */
    const char *name;        /* of the member that is changed, or of the new leader */
    const char *old_name;    /* of the member that is replaced, or of the previous leader */
    const char *role;        /* of the member that replaces it */
    const char *warning;
};

void report_put_status(struct buf *out, const struct report_status *s);
void report_put_members(struct buf *out, const struct report_members *m);
void report_put_leader(struct buf *out, const struct node_public *p, const struct report_leader *l);
void report_put_is_leader(struct buf *out, const struct node_public *p);
struct report_hold { /* the additional fields of the answer to `hold` */
    raft_id self;
    struct uuid cluster;
    bool counts; /* the application counts according to [cluster] applications */
    bool is_stopping;
    bool is_duplicate;      /* another exec has the same name */
    const char *stop_limit; /* NULL: the holder has its whole grace period */
};
void report_put_hold(struct buf *out, const struct node_public *p, const struct report_hold *h);
void report_put_watch(struct buf *out, const struct node_public *p, const struct report_leader *l);
/* Appends the same JSON as report_put_watch(), with the flag `duplicate`. It is for an exec whose
 * name another exec already uses. */
void report_put_duplicate_watch(struct buf *out, const struct node_public *p,
                                const struct report_leader *l);

enum { REPORT_RECENT_CHANGES = 20 }; /* changes of the leader that the overview shows */

struct report_overview {
    const struct report_status *status;
    uint64_t now_ms;   /* wall clock */
    uint64_t lease_ms; /* or REPORT_UNKNOWN */
    uint64_t reads;
    const struct buf *lock_list; /* the output of lock_list_put() */
    const struct leader_history *leader_history;
};
void report_put_overview(struct buf *out, const struct report_overview *o);
void report_put_history(struct buf *out, const struct leader_history *c,
                        const struct report_members *m, uint64_t now_ms);

/* Appends the JSON answer of /v1/leader. */
struct report_http_leader { /* the additional fields of /v1/leader */
    struct uuid cluster;
    raft_id self;
    struct report_leader leader;
    const char
        *no_leader_reason; /* why no leader is known, as a word for programs; NULL: one is known */
    uint64_t etag;
};
void report_put_http_leader(struct buf *out, const struct node_public *p,
                            const struct report_http_leader *w);

void report_put_backup(struct buf *out, uint64_t index, uint64_t revision, uint64_t bytes,
                       bool is_unconfirmed);
void report_put_bootstrap(struct buf *out, const struct uuid *cluster);
/* Appends the JSON result of a finished membership change or handover. */
void report_put_change(struct buf *out, const struct report_change_request *asked,
                       const struct peer_change_reply *done,
                       const struct report_change_texts *words);
/* Appends the JSON that reports the progress of an unfinished membership change or handover.
 * `warning` may be "". */
void report_put_progress(struct buf *out, const struct report_change_request *asked,
                         const struct peer_change_reply *reply, const char *warning);

#endif
