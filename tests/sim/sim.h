/* sim.h - a deterministic simulator of whole nodes: virtual time, network, disks and clients.
 *
 * One seed decides everything: the cluster, the settings, the faults, the clients. The nodes are
 * the product's own (daemon/core/node). The simulator replaces clocks, sockets and disks. After
 * every step it checks the invariants (invariants.c). The first violation ends the process and
 * prints the seed, the time and the node.
 *
 * Time is in microseconds of the simulation ("true" time). Each host's clock has its own rate
 * and offset. Threads: one simulation, one thread. */
#ifndef RAFTD_TESTS_SIM_SIM_H
#define RAFTD_TESTS_SIM_SIM_H

#include "applications.h"
#include "base/prng.h"
#include "core/node/node.h"
#include "core/state/watch.h"
#include "expiry.h"
#include "msgs.h"
#include "raftd/server/holders.h"
#include "raftd/server/stall.h"
#include "scans.h"
#include "stats.h"
#include "stops.h"
#include "vdisk.h"

enum {
    SIM_HOSTS_MAX = RAFT_VOTERS_MAX,
    SIM_HOSTS_USUAL = 7, /* at most, except in a few seeds */
    SIM_KEYS = 6,        /* "k0".. ; the last one takes the marks of deletions */
    SIM_PLAIN_KEYS = 9,  /* then "l6".., which only the owners of leases write */
    SIM_ALL_KEYS = 13,   /* then "m/1".., of the contestants, and the permit */
    SIM_WATCHERS = 4,
    SIM_CLIENTS_MAX = 8,
    SIM_OPEN_MAX = 64,
    SIM_RESTLESS_MAX = 3000, /* turns without a pause: more than there are entries to apply */
    SIM_TERMS_MAX = 4096,    /* a run that reaches this has elections without end */
    SIM_STORES_MAX = 6,      /* data directories one host has had */
};
#define SIM_NEVER UINT64_MAX
#define SIM_EPOCH_MS UINT64_C(1700000000000) /* all wall clocks at true time 0 */

typedef uint64_t sim_us;

/* ---- Events ---- */

enum sim_event_type {
    SIM_EV_WAKE = 1,     /* a host's deadline */
    SIM_EV_MESSAGE,      /* arrives at `host` from `peer` */
    SIM_EV_HELLO,        /* a changed hello arrives */
    SIM_EV_LINK_DOWN,    /* `host` learns that its link to `peer` is gone */
    SIM_EV_REFUSAL,      /* `host` learns that `peer` refuses its hello, or the other way round */
    SIM_EV_FAILED,       /* `host` did not reach `peer`; `number` is the error */
    SIM_EV_GONE,         /* `host` gets a hint that the process of `peer` has ended */
    SIM_EV_WRITTEN,      /* the save in flight reached the disk */
    SIM_EV_PERSISTED,    /* the host learns that it did */
    SIM_EV_CHECKPOINTED, /* the state's rows are durable */
    SIM_EV_STALL,        /* the save in flight takes too long */
    SIM_EV_RESTART,
    SIM_EV_CLIENT, /* client `number` acts */
    SIM_EV_CANCEL, /* the client of operation `number` goes away */
    SIM_EV_LINKS,  /* open and close links */
    SIM_EV_NEMESIS,
    SIM_EV_STRIKE,   /* `host` is killed, and restarts soon */
    SIM_EV_HEAL,     /* a partition ends */
    SIM_EV_CALM,     /* a burst of loss or delay ends */
    SIM_EV_OPERATOR, /* asks for a change of the membership or of the leader */
    SIM_EV_SIDECAR,  /* a sidecar asks a host whether it leads */
    SIM_EV_EXEC,     /* the program `number` beside `host` acts (execs.c, applications.c) */
    SIM_EV_SCAN,     /* `host` scans for problems (placement.c) */
    SIM_EV_COPY,     /* the copy `number` acts (copies.c) */
    SIM_EV_AIM,      /* a fault hits `host`, which a change concerns */
    SIM_EV_OWNER,    /* an owner of leases acts; `number`: a lease that is about to expire, or 0 */
    SIM_EV_WATCHER,  /* watcher `number` acts */
    SIM_EV_CONTESTANT, /* the contestant with the lease `number` acts */
};

struct sim_event {
    sim_us at;
    uint64_t order; /* ties: first in, first out */
    enum sim_event_type type;
    uint8_t host, peer;
    uint64_t life; /* start of the host to which the event belongs; 0: any */
    uint64_t number;
    const struct sim_store *store; /* of the host to which the event belongs; NULL: any */
    const struct sim_store *from;  /* MESSAGE: the sender's when it sent */
    uint64_t process;              /* the sender's process */
    raft_index durable;            /* last entry on the sender's disk */
    union {
        struct peer_msg *msg;
        struct peer_hello *hello;
        struct peer_refusal *refusal;
    };
};

struct sim_heap {
    struct sim_event *events;
    uint32_t count, capacity;
    uint64_t order;
};

/* ---- Hosts ---- */

enum sim_crash { /* the place in a turn where the next crash comes */
                 SIM_CRASH_NONE,
                 SIM_CRASH_AT_OUTPUT,   /* some of the turn's messages and answers left, perhaps its
                                           save */
                 SIM_CRASH_BEFORE_SAVE, /* a save was to be written */
                 SIM_CRASH_WRITTEN,     /* saved, but the node does not know it */
                 SIM_CRASH_AT_PERSISTED, /* the node knows, and the messages that waited for it
                                            have not left */
};

struct sim_rows { /* the state's rows in it */
    struct sim_row *items;
    uint32_t count, capacity;
    struct state_position mark; /* index 0: nothing was checkpointed */
    struct blob *summary;       /* of the last checkpoint; NULL: none */
    struct state_rows staged;   /* the parts of a snapshot */
    struct blob *history;       /* that a stop has saved; NULL: none. It has these revisions: */
    uint64_t oldest, newest, rebuilt;
};

struct sim_store { /* a data directory */
    struct uuid id;
    struct vdisk disk;
    struct sim_rows rows;
    uint64_t incarnation; /* counts the starts of a process on it */
    raft_id *votes;       /* by term: the candidate, if the vote left the host */
    bool gone;            /* it never comes back */
};

/* What a data directory has promised to one host since that host started. */
struct sim_promise {
    const struct sim_store *store;
    raft_term term;
    raft_index index;
    bool voted;
};

/* A membership in the model: by host. */
struct sim_members {
    raft_index index; /* 0: none */
    raft_term term;
    uint32_t voters;
    struct {
        enum raft_role role; /* 0: no member */
        bool auto_promote;
        raft_index session;
        const struct sim_store *store;
        uint32_t place; /* in its address */
    } of[SIM_HOSTS_MAX];
    sim_us over_at; /* when a later one was committed; SIM_NEVER: not yet */
};

/* A program that runs a child while its host leads. It holds a claim, and reports when the child
 * ends. */
struct sim_exec {
    enum {
        SIM_EXEC_ASKS,
        SIM_EXEC_RUNS,
        SIM_EXEC_STOPS, /* it has lost its claim: the child is stopping */
    } phase;
    uint64_t client; /* its connection */
    sim_us until;    /* when its child stops at the latest; true time; 0: there is none */
};

struct sim_history { /* of one process */
    uint64_t bytes_max;
    uint64_t base;       /* its first revision at the start, or after its last snapshot */
    uint64_t rebuilt;    /* up to this revision, previous versions may be unknown */
    uint64_t summarized; /* its summary may have come with changes up to this revision */
    uint64_t revision;   /* as of the last check */
    uint64_t oldest;     /* its first revision after the last turn */
    raft_index snapshot;
    bool was_shed; /* for the snapshot that is being loaded, which brings another history */
};

struct sim_host {
    struct sim *sim;
    raft_id id;                /* index + 1 */
    uint32_t place;            /* its address is 10.0.PLACE.ID: it may be another after a restart */
    uint64_t life;             /* counts starts, from 1 */
    uint64_t process;          /* as in its hello */
    struct node *node;         /* NULL: down */
    struct call_engine *calls; /* NULL: down, or there are no contestants */
    struct sim_store stores[SIM_STORES_MAX];
    uint32_t stores_count;
    struct sim_store *store;                /* the one in use */
    struct sim_store copy;                  /* of an earlier state of one of them: */
    const struct sim_store *copy_of;        /* NULL: there is none */
    struct sim_promise told[SIM_HOSTS_MAX]; /* by sender: promises received since the start */
    struct sim_expiry expiry;
    struct peer_leases *late_reply; /* a copy, for its next process; NULL: none */
    raft_id late_reply_from;
    struct sim_history history;
    struct sim_scan scan;
    uint32_t timeout_ms; /* T of its process */
    bool founder_listed;
    bool has_corrected_timeout; /* it no longer starts with a shorter election timeout */
    bool bootstraps;
    struct sim_stop stop;
    bool retiring;
    mono_ms retire_deadline; /* its clock */

    double rate;     /* of its clock; 1 is true */
    uint64_t offset; /* its clock in us at true time `clock_base` */
    sim_us clock_base;
    sim_us wake_at;         /* of the pending SIM_EV_WAKE */
    uint32_t restless;      /* turns in a row after which the node wanted another at once */
    raft_index restless_at; /* applied index at the first of them */
    sim_us paused_until;
    sim_us stall_until; /* the disk does not finish before */
    enum sim_crash crash;
    sim_us restart_in;

    const struct node_batch *batch; /* in flight */
    bool batch_written;
    mono_ms batch_since;
    struct stall_commit_times stall;          /* as its process counts */
    const struct node_checkpoint *checkpoint; /* of the state, in flight */
    bool stalled;
    bool low; /* its disk has no room for growth; over all lives */
    /* What the node knows to be on disk. Only that may be acknowledged. */
    raft_term told_term;
    raft_id told_vote;
    raft_index told_last;
    raft_index told_state; /* of a snapshot that is installed */
    raft_index loading;    /* of a snapshot that is on disk, and not installed yet; 0: none */

    /* As of the last check since the start. */
    struct raft_view view;
    raft_index applied;
    raft_index agreed;     /* its log was the committed one up to here when the turn began */
    raft_index taken_last; /* last entry of the last save taken while leading in taken_term */
    raft_term taken_term;
    struct sim_members force; /* its membership in force */
    sim_us
        claim_until; /* end of the claims that cannot be released; true time; survives a restart */
    struct sim_exec execs[SIM_EXECS];
    struct sim_programs programs;
    bool is_drained;
    struct { /* swaps.c: the times, on its clock, in which no change of roles could gain anything */
        mono_ms since;       /* the start of the present one; 0: there is none */
        mono_ms answered_at; /* all voters had answered by then, at that start */
        mono_ms last_at;     /* `answered_at` of the last one that this leader must have noticed */
    } optimal;
    struct holders holders; /* as its process counts them */
    uint64_t clients;       /* number of connections so far */
    mono_ms loyal_until;    /* a lease may rest on what its last process acknowledged; its clock */
    mono_ms elected_at;     /* its clock */
    bool knew_removed;
    sim_us spoke_at; /* when it sent its last message */
    uint64_t hello_version;
    bool probing;   /* a write of the recovery is open */
    bool recovered; /* a write through this host succeeded after the faults */
};

struct sim_link { /* a connection that `from` opened to `to` */
    bool up;
    bool down_pending;      /* `from` does not know yet that it is down, so it does not reconnect */
    bool blocked;           /* packets do not pass */
    sim_us blocked_since;   /* of an up link in either direction; SIM_NEVER: not */
    uint64_t hello_version; /* the last hello of `from` that `to` has seen */
    struct raft_msg heartbeat; /* the last one; type 0: none */
    const struct sim_store *heartbeat_from;
};

/* ---- Clients and the model ---- */

enum sim_op_kind {
    SIM_OP_GET,
    SIM_OP_PUT,
    SIM_OP_CAS,
    SIM_OP_DEL,
    SIM_OP_FENCED,
    SIM_OP_BOOT,
    SIM_OP_CHANGE,
    SIM_OP_STATUS,
    SIM_OP_GRANT, /* this one and those after it need level 2 */
    SIM_OP_ATTACH,
    SIM_OP_REVOKE,
    SIM_OP_RAISE,
    SIM_OP_CAMPAIGN,
    SIM_OP_LEAVE,
    SIM_OP_GIVE_UP,
    SIM_OP_RESIGN,
    SIM_OP_RENEW,
    SIM_OP_TIME,
};
enum sim_op_state {
    SIM_OP_OPEN,
    SIM_OP_DONE,    /* answered with its result */
    SIM_OP_REFUSED, /* answered: never takes effect */
    SIM_OP_UNKNOWN, /* answered so, cancelled, or its host crashed */
};

enum sim_by {                    /* the sender of a request, if it is not one of the clients */
              SIM_BY_PROBE = -1, /* of the recovery */
              SIM_BY_OPERATOR = -2,
              SIM_BY_FINAL = -3,  /* one of the last changes, which have to succeed */
              SIM_BY_REPAIR = -4, /* a member without its data is removed */
              SIM_BY_OWNER = -5,
};

struct sim_op {
    enum sim_op_kind kind;
    enum sim_op_state state;
    uint8_t host, key;
    int8_t client; /* number, or enum sim_by */
    bool answered; /* or cancelled: no (other) answer may come */
    uint64_t life;
    mono_ms deadline; /* the host's clock */
    uint64_t expect;  /* CAS: mod revision; FENCED: term; RESIGN: fence; LEAVE: its CAMPAIGN */
    raft_index floor; /* last index known to be complete when it was invoked */
    uint64_t floor_revision;
    /* What the model says, once committed: */
    raft_index applied_at; /* 0: not */
    int code;
    uint64_t revision;
    uint32_t change; /* number of it, of SIM_OP_CHANGE */
    /* Requests about leases: */
    uint64_t lease; /* TIME: 0 asks for all */
    sim_us sent_at;
    raft_index committed; /* at that time */
    raft_term asked_in;   /* RENEW: when its host last asked a leader, on the host's clock */
    mono_ms asked_at;
    bool is_overdue; /* the host had to ask again in its last turn */
};

struct sim_change { /* a request of the operator */
    struct peer_change want;
    uint64_t op;
    sim_us asked_at;
    uint32_t committed_before; /* memberships */
    sim_us over_at;            /* answered; SIM_NEVER: not yet */
    bool may_act;              /* it may still take effect, or did: it was not refused */
    raft_index did;            /* the membership entry that only this request explains; 0: none */
};

struct sim_version { /* of one key */
    raft_index index;
    uint64_t op; /* the operation that wrote it; SIM_NEVER: deleted */
    uint64_t mod, create, version;
    uint64_t lease;
    uint32_t size; /* of the value */
};

struct sim_edit { /* one change of a key, as a watch has to see it */
    uint64_t revision;
    raft_index index;
    uint32_t key;
    bool deleted;
    uint64_t bytes; /* that it and all earlier ones take in a history */
};

struct sim_lease { /* one grant */
    uint64_t id, ttl_s;
    raft_index granted, ended;      /* ended 0: not yet */
    raft_index inherited, logged;   /* its last announcement, and the last entry that cleared it */
    raft_term expired_in;           /* the term whose leader revoked it; 0: none did */
    sim_us expired_at;              /* when it proposed that, rounded up */
    sim_us promised[SIM_HOSTS_MAX]; /* to clients; for the clock rate of each host */
};

struct sim_watcher {
    struct sim_host *host; /* NULL: it has no watch */
    struct watch *watch;
    const char *prefix; /* with two letters: one key */
    bool no_puts, no_deletes;
    bool is_slow;
    bool is_taken;   /* watch_take_ready() has returned it */
    bool was_idle;   /* and has had no event and no snapshot since */
    bool lost_place; /* a snapshot lacked the revision that it was reading, or had rebuilt it */
    uint64_t resume; /* the revision at which its next watch starts; 0: the next one */
    uint32_t at;     /* it needs no edit before this one, */
    uint64_t start;  /* and none before this revision */
};

struct sim_key {
    struct sim_version *versions;
    uint32_t count, capacity;
};

struct sim_commit { /* one committed entry, by index */
    raft_term term;
    raft_term committed_in; /* the term whose leader committed it */
    uint64_t chain;
    uint64_t revision; /* of the model after it */
    uint64_t digest;   /* of the state of the first host with exactly this applied index */
    bool digest_known;
    struct sim_noop noop;
};

struct sim_origin { /* requests of one member's process, in the model */
    uint64_t incarnation, floor;
    bool *applied; /* by seq */
    uint64_t capacity;
};

struct sim_slot { /* all entries ever saved at one index */
    struct {
        raft_term term;
        uint64_t chain;
    } *seen;
    uint32_t count;
};

struct sim_knobs {
    uint32_t hosts;
    uint32_t founders; /* of them, a mask */
    bool churn;        /* an operator changes the membership and the leader */
    sim_us operator_every;
    sim_us sidecar_every;
    uint32_t sidecars;   /* ppm: sidecars that are not registered, so their claims have to expire */
    bool moves;          /* hosts come back at other addresses */
    uint32_t timeout_ms; /* T */
    uint32_t shorter;    /* ppm: starts of a host with a shorter one */
    bool bounded_clocks; /* within 0.9..1.1: lease and read checks hold */
    bool notice;         /* links notice partitions, as TCP does in the end */
    bool wire;           /* messages pass through their encoding */
    bool batch_turns;    /* events that arrive together share a turn */
    bool faults_early;   /* faults begin before the cluster has formed */
    bool slow;           /* all disks or links are slow, after the faults, too */
    uint32_t loss, dup, hold; /* per million, while not calm */
    sim_us delay_min, delay_max;
    sim_us disk_min, disk_max;
    uint64_t keep_entries, keep_bytes; /* of the log behind the applied index */
    uint64_t hold_bytes;               /* for followers that lag */
    uint32_t keep_apart;               /* ppm: a host that keeps its whole log */
    uint32_t install_slow;      /* ppm: a snapshot that takes the disk several election timeouts */
    uint32_t install_crash;     /* ppm: at each step of its installation */
    uint32_t piece_bytes;       /* of a snapshot */
    uint32_t padding;           /* bytes that are added to each value of a client */
    uint32_t checkpoint_chance; /* ppm: at the end of a turn that allows one; 0: never */
    sim_us stall_after;         /* a save that takes longer is reported as a stalled disk */
    sim_us nemesis_every;
    sim_us faults_until;
    uint32_t faults; /* bit per enum in nemesis.c */
    uint32_t clients;
    sim_us think_max;
    uint32_t replace_after_ms; /* swaps.h; 0: off */
};

struct sim_options {
    bool verbose;
    bool only_copies;  /* only an outage with copies.h */
    bool is_dense;     /* in changes of the members and of the leader, at level 1 */
    bool only_planned; /* only planned.h */
    bool only_rollouts;
    bool only_truth; /* only truth.h */
    bool only_swaps; /* only swaps.h */
};

struct sim {
    uint64_t seed;
    const char *mode; /* the option that a repeat needs, after a blank; "": none */
    bool is_dense, has_applications, has_swaps;
    bool verbose;
    bool level_1;            /* no leases and no watches */
    bool is_founded_earlier; /* at level 1, as in the stored data of the first releases */
    struct prng prng;
    struct prng level_2_prng; /* for all that `level_1` leaves out */
    sim_us now;
    struct sim_heap heap;
    struct sim_knobs knobs;
    struct sim_stats stats;
    struct node_config config; /* what all nodes share */
    bool recovering;
    bool burst;          /* loss and delay are turned up */
    bool is_restless;    /* the leader is asked to hand over again and again */
    bool hunt;           /* only faults that may make leases overlap */
    sim_us jitter_until; /* messages take unequal time */

    struct sim_host hosts[SIM_HOSTS_MAX];
    struct sim_link links[SIM_HOSTS_MAX][SIM_HOSTS_MAX]; /* [from][to] */

    /* clients */
    struct sim_op *ops;
    uint64_t ops_count, ops_capacity;
    uint64_t open[SIM_OPEN_MAX]; /* numbers of those without an answer */
    uint32_t open_count;
    raft_index floor; /* last index a client knows to be complete */
    uint64_t floor_revision;
    uint64_t key_revision[SIM_KEYS]; /* last mod revision any client saw */

    /* model and history */
    struct sim_commit *commits; /* [index - 1] */
    uint64_t commits_count, commits_capacity;
    struct sim_key keys[SIM_ALL_KEYS];
    uint64_t revision;
    struct sim_origin origins[SIM_HOSTS_MAX + 1];
    struct sim_slot *slots; /* [index] */
    uint64_t slots_count;
    raft_id leader_of[SIM_TERMS_MAX];
    bool handed_over[SIM_TERMS_MAX]; /* a TimeoutNow of this term left */

    /* operator.c, members.c, claims.c */
    struct sim_members *committed; /* memberships, in order */
    uint32_t committed_count, committed_capacity;
    struct sim_members *proposed; /* all that were ever in a log */
    uint32_t proposed_count, proposed_capacity;
    struct sim_change *changes;
    uint32_t changes_count, changes_capacity;
    raft_term fence_told; /* the highest in a claim */
    uint32_t final_steps; /* changes that are left to prove that the cluster works */
    bool final_open;      /* one of them is under way */
    struct sim_applications applications;

    /* level 2 */
    uint64_t level_revision; /* with which level 2 began; 0: it has not */
    bool needs_lease;        /* the cluster has recovered, and has never had one */
    struct sim_lease *leases;
    uint32_t leases_count, leases_capacity;
    struct sim_edit *edits;
    uint32_t edits_count, edits_capacity;
    struct sim_watcher watchers[SIM_WATCHERS];
    struct sim_contest *contest; /* NULL: there are no contestants */
    struct outage *outage;       /* outage.h: the model does not apply. NULL: it does */
};

/* ---- sim.c: one simulation ---- */

/* Run one seed to its end. A violation ends the process with status 1. */
void sim_run(uint64_t seed, const struct sim_options *options, struct sim_stats *total);

/* Something happened that must never happen: print it with seed and time, and exit. host may be
 * NULL. */
[[noreturn]] void sim_violation(struct sim *s, const struct sim_host *h, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* The same for one of the invariants, by its number. */
[[noreturn]] void sim_breaks(struct sim *s, const struct sim_host *h, unsigned invariant,
                             const char *format, ...) __attribute__((format(printf, 4, 5)));
/* Print one line, with --verbose only. */
void sim_trace(struct sim *s, const struct sim_host *h, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

struct sim_event *sim_push(struct sim *s, enum sim_event_type type, sim_us at, uint8_t host);
bool sim_chance(struct sim *s, uint32_t per_million);
uint64_t sim_range(struct sim *s, uint64_t low, uint64_t high);
uint64_t sim_dice(struct sim *s, uint64_t sides);   /* from 0, with level_2_prng */
sim_us sim_timeouts(const struct sim *s, double n); /* n times T */
/* The extra time for a disk commit and a message if this simulation is slow. */
sim_us sim_slowness(const struct sim *s);
/* Seed and time of the current simulation, for the message of a failed assertion. */
void sim_where(char *text, unsigned text_size);

/* ---- invariants.c ---- */

enum { SIM_INVARIANTS = 40 };
extern const char *const sim_invariants[SIM_INVARIANTS + 1]; /* [number]; 0 is none */

/* ---- heap.c ---- */

struct sim_event *heap_push(struct sim_heap *h, const struct sim_event *e);
bool heap_pop(struct sim_heap *h, struct sim_event *out);
const struct sim_event *heap_peek(const struct sim_heap *h);
void sim_event_done(struct sim_event *e); /* free what it owns */

/* ---- host.c: a node, its clock and its disk ---- */

bool host_is_up(const struct sim_host *h);
mono_ms host_clock(const struct sim *s, const struct sim_host *h);
/* The last entry that the host knows to be on its disk. It may acknowledge no more. */
raft_index host_durable(const struct sim_host *h);
void host_start(struct sim *s, struct sim_host *h);
void host_room(struct sim_host *h); /* it learns whether its disk space is low */
void host_crash(struct sim *s, struct sim_host *h, const char *why);
/* One turn for `e`, and perhaps for events that arrive together with it. */
void host_event(struct sim *s, struct sim_event *e);
/* A turn without an event: the caller gives input to h->node between begin and end. */
void host_begin(struct sim *s, struct sim_host *h);
void host_end(struct sim *s, struct sim_host *h);
void host_written(struct sim *s, struct sim_host *h);

/* ---- network.c ---- */

void network_send(struct sim *s, struct sim_host *h, raft_id to, const struct peer_msg *msg);
struct sim_host *network_host_at(struct sim *s, const char *address); /* NULL: none is there */
/* Close the links of a host to nodes that it no longer wants to reach. */
void network_targets_changed(struct sim *s, struct sim_host *h);
void network_hello_changed(struct sim *s, struct sim_host *h);
void network_hello_arrives(struct sim *s, struct sim_event *e);
void network_host_down(struct sim *s, const struct sim_host *h);
void network_links(struct sim *s); /* open and close links */
void network_heal(struct sim *s);
/* `from` connects to `to`, which is up, now. */
void network_meet(struct sim *s, uint32_t from, uint32_t to);
bool network_is_blocked(const struct sim *s, uint32_t from, uint32_t to);
/* Copy a message, in some simulations by encoding and decoding it. The caller owns the result. */
void network_copy(struct sim *s, const struct peer_msg *from, struct peer_msg *to);

/* ---- nemesis.c ---- */

void nemesis_setup(struct sim *s);
void nemesis_act(struct sim *s);
void nemesis_strike(struct sim *s, struct sim_host *h);
void nemesis_stop(struct sim *s);
void nemesis_aim(struct sim *s, struct sim_host *h);
/* Does this seed aim faults at the hosts that a change concerns? */
bool nemesis_aims(const struct sim *s);
/* `h` receives TimeoutNow. */
void nemesis_told_to_stand(struct sim *s, struct sim_host *h);

/* ---- disks.c: data directories that come and go ---- */

struct sim_store *disk_new(struct sim_host *h);
/* Can the cluster continue without this host's data, whichever changes are under way? */
bool disk_can_go(struct sim *s, const struct sim_host *h);
/* The host restarts with an empty directory. `keep`: the old one may come back later. */
void disk_wipe(struct sim *s, struct sim_host *h, bool keep);
/* The host restarts with another directory that it had before. false: there is none. */
bool disk_swap(struct sim *s, struct sim_host *h);
void disk_use(struct sim *s, struct sim_host *h, struct sim_store *store);
void disks_done(struct sim_host *h);

/* ---- promises.c: a data directory that is restored to an earlier state ---- */

/* Keep a copy of what the host stores, sometimes. */
void promises_copy(struct sim *s, struct sim_host *h);
/* `h` receives this message: note what its sender promises by it. */
void promises_hear(struct sim_host *h, const struct sim_event *e);
/* Does the host run from such a copy? */
bool promises_are_broken(const struct sim_host *h);
/* Restore the copy, if a node is up that was promised more than the copy has. The host has to
 * stop before it acknowledges anything. After that its data is lost. false: there is no such
 * node. */
bool promises_break(struct sim *s, struct sim_host *h);
void promises_done(struct sim_host *h);
/* Does this seed restore data directories? */
bool nemesis_restores(const struct sim *s);

/* ---- members.c: the members of the cluster ---- */

extern const struct sim_store members_invited; /* stands for the store of an invitation */
void members_read(struct sim *s, const struct raft_membership *m, struct sim_members *out);
/* The newest committed one, NULL before there is any. */
const struct sim_members *members_now(const struct sim *s);
/* `h` is about to save this entry, which was in no log before. */
void members_proposed(struct sim *s, struct sim_host *h, const struct raft_entry *e,
                      const struct raft_save *save);
void members_committed(struct sim *s, const struct sim_host *h, const struct raft_entry *e);
/* The number of voters that have this entry on disk. `out`: the entry, borrowed from one of
 * them. */
uint32_t members_durable(const struct sim_members *m, raft_index index, raft_term term,
                         const struct raft_entry **out);
uint32_t members_votes(const struct sim_members *m, raft_term term, raft_id candidate);
/* Does the membership contain this host, with its current data directory? */
bool members_has(const struct sim_members *m, const struct sim_host *h);

/* ---- operator.c, outcome.c: membership changes, and checks of their answers ---- */

/* A new operation for a change; its number. Then ask. */
uint64_t client_change(struct sim *s, struct sim_host *h, int client);
void client_change_start(struct sim *s, struct sim_host *h, uint64_t op,
                         const struct peer_change *want, uint64_t patience_ms);
/* The number of requests that may still remove a voter. */
uint32_t operator_shrinks(const struct sim *s);
void outcome_committed(struct sim *s, const struct sim_host *h, const struct sim_members *before,
                       const struct sim_members *after);
void outcome_answer(struct sim *s, struct sim_host *h, const struct sim_op *op,
                    const struct node_answer *a);

/* ---- ability.c: the voters that a change needs ---- */

struct sim_unable {               /* what a leader knows before it decides */
    raft_index membership;        /* in force; 0: the host does not lead */
    uint32_t hosts;               /* one bit for each that cannot write */
    uint8_t parts[SIM_HOSTS_MAX]; /* of each host in that membership */
};
void ability_note(struct sim *s, struct sim_host *h,
                  struct sim_unable *out); /* before node_end_turn() */
void ability_check_turn(struct sim *s, const struct sim_host *h, const struct sim_unable *known);

/* ---- states.c: the rows of the state, written after the log ---- */

void states_done(struct sim_rows *rows);
void states_copy(const struct sim_rows *from, struct sim_rows *to); /* `to` is empty */
void states_turn(struct sim *s, struct sim_host *h);
/* Does the host crash around the end of its current checkpoint, before it knows the result? */
bool states_crash_is_due(struct sim *s, const struct sim_host *h);
void states_checkpointed(struct sim *s, struct sim_host *h);
void states_note_installed(struct sim *s,
                           struct sim_host *h); /* after each call that may install */
void states_crash(struct sim *s, struct sim_host *h);
void states_restore(struct sim_host *h);                 /* before the entries */
void states_restored(struct sim *s, struct sim_host *h); /* after them */
void states_source(struct sim_host *h);                  /* of snapshots */
/* The last index that is durable: in the log, or in a state that came as a snapshot. */
raft_index states_durable(const struct sim_store *store);

/* ---- claims.c: leases, and claims of sidecars ---- */

void claims_check(struct sim *s, struct sim_host *h, const struct raft_view *v);
void claims_ask(struct sim *s, struct sim_host *h);
void claims_sent(struct sim *s, struct sim_host *h, const struct raft_msg *m);
void claims_left_sent(struct sim *s, struct sim_host *h, const struct raft_msg *m);
/* `h` has received a message about released claims. `before`: its state before that. */
void claims_left_heard(struct sim *s, struct sim_host *h, const struct raft_view *before);
/* A host gives a claim, in a turn. No claim of another host may be valid. Returns its end. */
sim_us claims_tell(struct sim *s, struct sim_host *h, const struct node_status *p);

/* ---- execs.c: programs that hold claims ---- */

void execs_setup(struct sim *s);
void exec_act(struct sim *s, struct sim_host *h, uint64_t number);
/* Does what raftd's server does for `hold`. True: the host claims to lead. */
bool exec_hold(struct sim *s, struct sim_host *h, struct sim_exec *x, uint32_t grace_ms);
void exec_release(struct sim *s, struct sim_host *h, struct sim_exec *x);
void exec_lose(struct sim_host *h, struct sim_exec *x); /* its connection */
void execs_host_down(struct sim_host *h); /* they can no longer report that they have stopped */

/* ---- client.c ---- */

/* A new open operation. The pointer is valid until the next one. */
struct sim_op *client_op(struct sim *s, struct sim_host *h, enum sim_op_kind kind, int client);
void client_act(struct sim *s, uint64_t client);
void client_cancel(struct sim *s, uint64_t op);
void client_give_up(struct sim *s, struct sim_op *op); /* the node must not answer it */
void client_answer(struct sim *s, struct sim_host *h, const struct node_answer *a);
void client_host_down(struct sim *s, struct sim_host *h);
void client_check_deadlines(struct sim *s, struct sim_host *h);
void client_probe(struct sim *s,
                  struct sim_host *h); /* a write through this host, for the recovery */
bool client_bootstrap(struct sim *s, struct sim_host *h);

/* ---- model.c: the state that the committed entries should produce ---- */

void model_commit(struct sim *s, const struct sim_host *h, const struct raft_entry *e,
                  raft_term committed_in);
/* The version of a key that holds at an index, or NULL when it does not exist. */
const struct sim_version *model_at(const struct sim *s, uint32_t key, raft_index index);
void model_done(struct sim *s);
uint32_t model_key_number(const uint8_t *key, size_t size); /* SIM_ALL_KEYS: none */
extern const char *const model_keys[SIM_ALL_KEYS];
/* Is `kv` this version? Both may be NULL, for a key that does not exist. */
bool model_matches(const struct sim_version *v, const struct state_kv *kv);
/* The operation that a client's transaction belongs to. */
struct sim_op *model_op(struct sim *s, const struct sim_host *h, const struct state_txn *txn,
                        raft_index index);

/* ---- owners.c: clients that own key leases ---- */

void owners_setup(struct sim *s);
void owner_act(struct sim *s, uint64_t expiring);
void owners_keep_reply(struct sim_host *h, raft_id from, const struct peer_leases *m);
struct sim_host *owners_pick_host(struct sim *s);
struct sim_op *owners_op(struct sim *s, struct sim_host *h, enum sim_op_kind kind, uint64_t id);
void owners_trace(struct sim *s, const struct sim_op *op);
struct state_compare owners_mark(const struct sim *s, const struct sim_op *op);
uint64_t owners_ttl_max_s(const struct sim *s);

/* ---- grants.c: key leases in the model, and what clients learn about them ---- */

struct sim_lease *grants_at(const struct sim *s, uint64_t id, raft_index index); /* NULL: none */
bool grants_have_ended(struct sim *s);
void grants_add(struct sim *s, const struct state_op *grant, raft_index index, sim_us sent_at);
void grants_on_noop(struct sim *s, raft_index index);
void grants_expired(struct sim *s, struct sim_lease *lease, raft_term term, uint64_t wall_ms);
void grants_answer(struct sim *s, struct sim_host *h, const struct sim_op *op,
                   const struct peer_leases *answer);
void grants_check_state(struct sim *s, struct sim_host *h);

/* ---- watchers.c: watches and the history ---- */

void watchers_setup(struct sim *s);
void watcher_act(struct sim *s, uint64_t number);
void watchers_turn(struct sim *s, struct sim_host *h);
void watchers_host_up(struct sim *s, struct sim_host *h, uint64_t history_bytes);
void watchers_host_stops(struct sim *s, struct sim_host *h); /* before its node is freed */
void watchers_host_down(struct sim *s, const struct sim_host *h);
void watchers_finish(struct sim *s); /* each one reads all that its host has */

/* ---- check.c: most of the invariants ---- */

void check_started(struct sim *s, struct sim_host *h);
void check_turn_begins(const struct sim *s, struct sim_host *h);
void check_turn(struct sim *s, struct sim_host *h);
void check_send(struct sim *s, struct sim_host *h, const struct node_send *send);
void check_save_taken(struct sim *s, struct sim_host *h, const struct raft_save *save);
/* Before a save is written to the disk. */
void check_before_write(struct sim *s, struct sim_host *h, const struct raft_save *save);

#endif
