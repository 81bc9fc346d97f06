/* outage.h - a second, short simulation of some seeds: clients hold a lock, an operator moves or
 * evicts them, and the cluster loses its majority and continues with outdated data.
 *
 * It has the hosts, the disks and the network of the first one. The model does not apply, because
 * committed entries are lost. So the checks judge what clients do, in true time. */
#ifndef RAFTD_TESTS_SIM_OUTAGE_H
#define RAFTD_TESTS_SIM_OUTAGE_H

#include "base/prng.h"
#include "core/call/calls.h"
#include "sim.h"

enum { OUTAGE_TENANTS = 4, OUTAGE_TTL_MAX_MS = 3000, SUBSCRIBER_WATCHES = 3 };

enum tenant_style {
    TENANT_HOLDS,      /* as raftctl lock: grant, enter, and then hold again and again */
    TENANT_LOCKS,      /* raftd grants the lease, and renews it until the win */
    TENANT_ASKS_AGAIN, /* it renews a lease of its own, and repeats its lock after each failure */
    TENANT_CAMPAIGNS,  /* the same with etcd's calls. Their renewals list no keys */
    TENANT_STYLES,
};

struct errand { /* a call of a client */
    struct sim *sim;
    struct tenant *tenant;
    void (*take)(struct errand *e, const void *answer); /* NULL: no call is open */
    uint64_t lease;                                     /* of the client when it asked */
    sim_us sent_at;
};

struct tenant { /* a client of the lock "m" */
    enum tenant_style style;
    struct errand contest, renewal;
    uint64_t lease; /* 0: none */
    uint64_t ttl_ms;
    sim_us enters_at; /* data may have its lease without its key */
    bool has_entered;
    uint64_t fence;     /* 0: it has not won */
    uint32_t won_in;    /* the number of recoveries before its win */
    sim_us valid_until; /* of its lease */
    bool has_begun;     /* it works until `valid_until` or `stops_at` */
    sim_us stops_at;
    sim_us revokes_at; /* a client that ignores a refusal goes on renewing until then */
    sim_us renews_at;
    sim_us evicted_at; /* when the operator got the answer; SIM_NEVER: it did not */
    bool is_forgotten; /* the data of a recovery did not have it in the line */
};

struct subscriber {
    struct sim *sim;
    struct prng dice;
    struct sim_host *host;
    struct call *call; /* NULL: it has no stream */
    uint32_t room;     /* for messages */
    bool is_lost;      /* a watch was cancelled, so all begin anew */
    uint32_t recoveries;
    uint64_t *revisions; /* with events, since it began anew */
    uint32_t count, capacity;
    uint64_t progress;
    struct {
        uint64_t next; /* where it resumes */
        uint32_t got;  /* of `revisions` */
    } watches[SUBSCRIBER_WATCHES];
};

struct outage {
    struct copies *copies; /* copies.h; NULL: there are none */
    struct subscriber subscriber;
    struct tenant tenants[OUTAGE_TENANTS];
    struct errand eviction, move;
    uint64_t leases;                 /* drawn so far */
    uint32_t recoveries;             /* so far */
    uint64_t fence_told, fence_lost; /* the highest so far, and before the last recovery */
    uint64_t fence_begun;
    sim_us begun_at;

    struct {
        uint64_t fence; /* 0: none, or it has left */
        sim_us since;
    } evicted;
    uint64_t revision; /* that the last recovery chose */
    raft_term term;    /* of the leader, and since when it has had its lease */
    sim_us steady_since;

    uint32_t losses_left;
    sim_us loss_at;
    struct sim_store backup;
    raft_index backup_index; /* 0: there is no backup */
};

/* ---- outage.c ---- */

void outage_setup(struct sim *s);
bool outage_takes(struct sim *s, const struct sim_event *e); /* false: it is an event of a host */
bool outage_is_over(struct sim *s);

/* ---- tenants.c ---- */

void tenants_setup(struct sim *s);
void tenant_act(struct sim *s, uint64_t number);
void tenants_evict(struct sim *s);
/* The text after `name` in a JSON answer, valid until the next call; NULL: it is not there. */
const char *tenants_field(const void *answer, const char *name);
void tenants_recovered(struct sim *s, const struct state *data);

/* ---- subscriber.c ---- */

void subscriber_act(struct sim *s, struct sim_host *h); /* before calls_run_ready_steps() */

/* ---- states.c ---- */

/* The state that this data directory has after the entry `last`. The caller frees it. */
struct state *states_replay(const struct sim_store *store, raft_index last);
void states_write(struct sim_rows *rows, const struct node_checkpoint *checkpoint);

#endif
