/* cells.h - the facts about the applications that follow the leader. A *cell* has those about one
 * application on one member, and a *row* has the cells of a member.
 *
 * Plain data. */
#ifndef RAFTD_CORE_NODE_CELLS_H
#define RAFTD_CORE_NODE_CELLS_H

#include <string.h>

#include "base/application_name.h"
#include "base/instance.h"
#include "base/minmax.h"
#include "core/raft/types.h"

enum application_rank {
    APPLICATION_TRUSTED, /* its user has the rights for changes */
    APPLICATION_OTHER,
    APPLICATION_TIMED, /* its wait for a claim has a limit, as that of a timer's job */
    APPLICATION_RANKS,
};

enum {
    APPLICATION_LASTS_MS = 10000,   /* a shorter run is part of a crash loop */
    APPLICATION_MEMORY_MS = 600000, /* then a loss is forgotten, and so is a first failure */
    PRIORITY_USUAL = 100,
    APPLICATION_NAMES_OF_ANY_USER = 12,
    APPLICATION_NUMBERS_MAX = 8,
    APPLICATION_ROW_MAX = APPLICATION_NAMES_MAX + 3 * APPLICATION_NUMBERS_MAX + 1,
};

/* What a member reports about itself in addition to its row. The struct has no padding. */
struct peer_host {
    uint16_t is_told; /* false: the member has not reported yet */
    bool is_drained;
    bool has_exec; /* a holder, such as raftctl exec, waits for a claim there or has one */
    uint32_t applications[APPLICATION_RANKS];
    uint32_t failures;      /* the number of terms in which one has failed there lately */
    uint32_t failed_ms_ago; /* the last time; 0 without failures */
    uint32_t priority;      /* 1 + [node] priority; 0: not reported yet */
};

static inline uint32_t peer_host_priority(struct peer_host host)
{
    return host.priority ? host.priority - 1 : PRIORITY_USUAL;
}

struct peer_host peer_host_aged(struct peer_host host, mono_ms ms); /* so much later */
/* The number of its applications whose ranks come before `end`. */
uint64_t peer_host_count(struct peer_host host, enum application_rank end);

struct application { /* a copy on this host */
    bool is_exec;
    enum application_rank rank;
    uint32_t grace_ms; /* of an exec: it stops within this time if it is asked; 0: it does not */
    const char *name;  /* NULL or empty: it has none. Only node_application_begin() reads it */
    uint32_t command;  /* of an exec: a hash of its words; 0: not told */
    uint32_t user;     /* of an exec: its uid. All streams count as one further user */
    uint32_t pid;      /* of an exec; 0: not known */
    bool is_present;
    bool is_ignored;  /* another user had its name when it connected */
    bool is_starting; /* node_application_set_starting() */
    bool has_failed_check;
    bool has_end_cause; /* it is known why its run ends */
    uint32_t record;
    uint64_t serial; /* grows with each copy of this process */
    mono_ms since;
    /* The caller sets these at each `hold`: */
    uint32_t start_ms; /* it has so long to pass its check; 0: not told */
    mono_ms asked_at;
    bool has_claim;
    /* Only the daemon uses these: */
    uint64_t client;    /* the number of its connection */
    bool is_privileged; /* its user, whatever its rank is */
    bool had_claim;     /* at any `hold`, so it owes a release */
    bool delays_stop;   /* raftd is stopping, and gives its program the long grace */
};

enum application_end { APPLICATION_FINISHED, APPLICATION_STOPPED, APPLICATION_FAILED };

/* Does the application run? The leader judges that. The numbers are in the peer protocol. */
enum application_state {
    APPLICATION_UNKNOWN, /* there is no leader, or it has not reported yet */
    APPLICATION_NONE,    /* no member has one */
    APPLICATION_RUNS,
    APPLICATION_DONE,    /* a job has finished */
    APPLICATION_MOVING,  /* it stops for a hand-over, or one to a voter that has it is under way */
    APPLICATION_FAILING, /* at each start on the leader */
    APPLICATION_NOWHERE,
    APPLICATION_STATES,
};
const char *application_state_text(enum application_state state); /* NULL: unknown */

static inline bool application_is_down(enum application_state state)
{
    return state == APPLICATION_FAILING || state == APPLICATION_NOWHERE;
}

/* Why a leader hands over by itself. The numbers are in the peer protocol, and are stored. */
enum handover_motive {
    MOTIVE_NONE, /* on request, before it stops, or not told */
    MOTIVE_SPACE,
    MOTIVE_LINKS,
    MOTIVE_ABSENT, /* it has no application */
    MOTIVE_STOPPED,
    MOTIVE_FAILED,
    MOTIVE_MAJORITY, /* its program has ended, because the claim was not renewed in time */
    MOTIVE_DRAINED,
    MOTIVE_PRIORITY,
    MOTIVE_MAINTAIN, /* a request for the member that is in maintenance */
    MOTIVE_DAMAGED,  /* its files */
    MOTIVES,
};

static inline bool motive_is_application(uint32_t motive)
{
    return motive >= MOTIVE_ABSENT && motive <= MOTIVE_MAJORITY;
}

/* Why the leadership goes to a member, or does not. The numbers are in the peer protocol, except
 * that of VOTER_UNSTEADY. */
enum voter_verdict {
    VOTER_NONE, /* it leads, or the leader has not reported yet */
    /* A move would stop an application: */
    VOTER_LACKS,
    VOTER_SUSPECT,
    VOTER_NO_RIGHTS, /* its copy has none, and the leader's has */
    /* The vetoes. These rule out the member (takeover.h), as does VOTER_LOW_SPACE, */
    VOTER_LEARNER,
    VOTER_SILENT,
    VOTER_UNABLE, /* to write */
    VOTER_DRAINED,
    /* these each move, */
    VOTER_TRANSFER, /* has named the leader */
    VOTER_REMOVAL,  /* of a voter is under way */
    VOTER_LOW_SPACE,
    VOTER_STEPPED_DOWN,
    VOTER_UNHEARD, /* it has not told its row in this term */
    /* this one a move for a drain or a priority, */
    VOTER_MAINTAINED, /* `maintain` has drained the leader, and hands over itself */
    /* and these a move for a priority. */
    VOTER_MAINTENANCE,
    VOTER_UNSTEADY,
    VOTER_FEWER_LINKS,
    /* Its priority does not help: */
    VOTER_HAS_FAILED,
    VOTER_FAILED_AGAIN,
    VOTER_REPEATS_JOB,
    /* There is no reason to move: */
    VOTER_UNKNOWN, /* it has not reported its row */
    VOTER_NO_BETTER,
    /* The move comes later: */
    VOTER_PACED,
    VOTER_PAUSES,
    VOTER_WAITS,
    /* The move is due. The best comes last: */
    VOTER_PREFERRED,
    VOTER_TRY,
    VOTER_BETTER,
    VOTER_VERDICTS,
};

struct peer_verdict { /* as the leader reports it */
    enum voter_verdict verdict;
    uint32_t subject; /* application_key_hash() of the application that it is about; 0: none */
    uint32_t wait_ms; /* until it ends by itself; 0: not known */
};

/* Copies without a name are counted, each kind apart. The numbers are in the peer protocol. */
enum application_kind { KIND_TRUSTED_EXEC, KIND_EXEC, KIND_TIMED, KIND_STREAM, KIND_NAMED };

enum application_kind application_kind_of(bool is_exec, enum application_rank rank);
enum application_rank application_rank_of(enum application_kind kind);
uint32_t application_numbers(enum application_rank rank); /* how many of a kind are told apart */

struct application_key {
    enum application_kind kind;
    uint32_t number; /* among those of its kind, from 0 */
    char name[APPLICATION_NAME_SIZE];
};
bool application_key_equal(const struct application_key *a, const struct application_key *b);
uint32_t application_key_hash(const struct application_key *key);

struct application_label { /* the name, or else the kind and number: "(exec 2)" */
    char text[APPLICATION_NAME_SIZE];
};
struct application_label application_label(const struct application_key *key);

bool application_list_counts(const struct application_list *list,
                             const struct application_key *key);

#define APPLICATION_NEVER UINT32_MAX
#define APPLICATION_LONG_AGO (UINT32_MAX - 1) /* or not known */

/* A *loss* is the end of the last copy while its member leads, other than for a hand-over. */
struct application_cell {
    /* Ages, or APPLICATION_NEVER: */
    uint32_t since_ms; /* it is connected. On the leader: and that has led */
    uint32_t gone_ms;  /* the end of the last copy that cell_works() */
    uint32_t lost_ms, failed_ms;
    uint32_t ailed_ms; /* the first of the failed checks that end its present or last copy */

    uint32_t suspect_ms; /* left, after a failure or a second loss */
    uint32_t failures;   /* the terms with one of those, while it is suspect */
    uint32_t crashes;  /* copies that have ended by themselves since one has lasted on the leader */
    uint32_t finishes; /* of a job, in this leadership. On a follower: 1 if its last copy has */
    enum handover_motive cause; /* of its last end in this leadership */
    bool is_trusted;            /* its last copy is that of a user with rights */
    bool is_starting;           /* a copy has not passed its check yet */
    bool has_crashed;           /* the last program has ended by itself */
    bool failed_again; /* it has failed after a move for a priority, and was not repaired */
    uint32_t start_ms; /* a copy that is starting has so long for that; 0: not told */
    /* Its last start on this member failed. Since then it has not run for APPLICATION_LASTS_MS, and no
     * operator has restarted or replaced it. Time alone does not clear this. */
    bool needs_repair;
    bool has_run; /* an instance was connected while this member led */
    /* Its last instance was an exec that nobody stopped: it failed or lost its claim. Unlike a loss,
     * this also covers an end without a majority or after the leadership. */
    bool has_given_up;
    uint32_t pid; /* of its last exec, which survives a restart of raftd; 0: not known */
};
extern const struct application_cell application_cell_empty;
void application_cell_age(struct application_cell *c, mono_ms ms);

static inline bool cell_is_connected(const struct application_cell *c)
{
    return c->since_ms != APPLICATION_NEVER;
}

/* After a loss on a suspect leader, a copy has to last first. */
static inline bool cell_works(const struct application_cell *c)
{
    return cell_is_connected(c) &&
           !(c->cause && c->suspect_ms && c->since_ms < APPLICATION_LASTS_MS);
}

/* Can one copy replace the other? Any user can give any name, so rights need rights. */
static inline bool cell_replaces(const struct application_cell *copy,
                                 const struct application_cell *other)
{
    return cell_is_connected(copy) && (copy->is_trusted || !other->is_trusted);
}

static inline uint32_t cell_ended_ms(const struct application_cell *c)
{
    return min_u32(c->gone_ms, c->lost_ms);
}

/* Returns the age of its last crash or failure. A later stop is none. */
static inline uint32_t cell_crashed_ms(const struct application_cell *c)
{
    return c->crashes && c->has_crashed ? c->lost_ms : c->failed_ms;
}

static inline bool cell_is_recent(const struct application_cell *c) /* it may be restarting */
{
    return cell_is_connected(c) || cell_ended_ms(c) < APPLICATION_LASTS_MS;
}

struct application_entry { /* a row is a blob of these */
    struct application_key key;
    struct application_cell cell;
    /* Of its present instance. If that reports no cause, they have the cause of the last end. */
    struct instance_facts facts;
};

static inline uint32_t application_row_count(const struct blob *row)
{
    return row ? row->size / (uint32_t)sizeof(struct application_entry) : 0;
}

static inline const struct application_entry *application_row_entry(const struct blob *row,
                                                                    uint32_t at)
{
    return (const struct application_entry *)(const void *)row->data + at;
}

#endif
