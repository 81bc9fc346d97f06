/* explore.h - a search of all schedules of core/raft within small bounds, the shortest ones first.
 *
 * The cluster is that of the golden traces, and each step is a few of their commands. So each
 * schedule is a trace. A *start*, such as a timeout, a write or a crash, happens only while the
 * network is
 * *quiet*: no message is under way, other than held ones. Each message can be lost. All else that
 * goes wrong costs a unit of its budget. A tick may be late, and all nodes have one clock.
 *
 * States with one fingerprint count as one. So a violation is real, but its absence is no proof. */
#ifndef RAFTD_TESTS_EXPLORE_EXPLORE_H
#define RAFTD_TESTS_EXPLORE_EXPLORE_H

#include "base/minmax.h"
#include "core/raft/internal.h"
#include "golden.h"
#include "msgs.h"

enum { T = 500, HOSTS_MAX = 5, NUMBERS_MAX = 64 /* terms and indexes */, ANY = 99 };

/* The options of a search, with their defaults. short.txt explains them. The budgets come first. */
/* clang-format off */
#define OPTIONS(X) X(free, ANY) X(ticks, ANY) X(beats, ANY) X(writes, 0) X(reads, 0) X(adds, 0) \
    X(promotions, 0) X(demotions, 0) X(removals, 0) X(dismissals, 0) X(transfers, 0) X(crashes, 0) \
    X(wipes, 0) X(trims, 0) X(hints, 0) X(stalls, 0) X(retires, 0) X(releases, 0) X(late, 0) \
    X(repeats, 0) X(slow, 0) X(voters, 3) X(learners, 0) X(spare, 0) X(terms, 1) X(entries, 3) \
    X(batch, 1) X(force, 0) X(patience, 0) X(timed, 0) X(wide, 0) X(down, 1) X(steps, 0) \
    X(millions, 2)
/* clang-format on */
#define OPTION_NUMBER(name, value) O_##name,
enum option { OPTIONS(OPTION_NUMBER) OPTION_COUNT, BUDGETS = O_voters };
extern uint32_t options[OPTION_COUNT];

typedef struct golden_core host;

enum { HEAP_UNIT = 32, HEAP_SIZES = 512, HEAP_BYTES = 1 << 19 };

struct world { /* all that a step changes, so that a copy can take it back */
    struct golden g;
    uint8_t left[BUDGETS];
    bool is_refused; /* a request of this step */
    bool is_fair;
    struct {
        bool is_slow; /* its saves wait */
        mono_ms claim_until;
        mono_ms hashed_at; /* 0: it has changed since */
        uint64_t idle, busy;
    } of[HOSTS_MAX + 1];

    const char *broken; /* the first violation */
    raft_term newest_led;
    raft_index commit;
    struct raft_membership members; /* the newest committed ones */
    uint8_t leader_of[NUMBERS_MAX], committed_in[NUMBERS_MAX];
    uint64_t chain[NUMBERS_MAX];

    uint32_t top, freed[HEAP_SIZES]; /* offsets in the heap */
    alignas(8) char heap[HEAP_BYTES];
};
extern struct world w;

static inline host *running_from(host *h)
{
    return h > w.g.cores + w.g.count ? NULL : h->started ? h : running_from(h + 1);
}
#define EACH(h) for (host *h = running_from(w.g.cores + 1); h; h = running_from(h + 1))
#define LEADS(h) ((h)->raft->state == RAFT_LEADER)
#define IS_HELD(m) ((m)->handover_reason) /* the core ignores that field */

/* world.c */
void world_form(bool is_shown, const char *commands);
void world_copy(struct world *to, const struct world *from);
void world_show(const char *before); /* the new lines of the trace */
void run(const char *format, ...) __attribute__((format(printf, 1, 2))); /* a command */
void wait_until(mono_ms at);
void enter(const host *h); /* before the commands for that host */
void deliver(uint32_t at, bool stays);
void lose(uint32_t at);
void restart(host *h);
void end_slowness(host *h);
void install(host *h);
enum raft_role role_in(const struct raft_membership *m, const host *h); /* 0: not with this disk */

/* actions.c */
enum { ACTIONS_MAX = 1024 };
struct action {
    uint8_t kind, a, b; /* a: a host, or a place in the queue. b: a host, or 0 */
    bool is_slow;       /* the saves of its host wait from now on */
};
bool is_quiet(void);
uint32_t actions_list(struct action out[ACTIONS_MAX]);
host *action_host(struct action a);
void action_do(struct action a);

/* safety.c, fair.c and fingerprint.c */
void safety_observe(const host *h);
void safety_check(const host *changed);
bool fair_is_owed(raft_id down); /* 0: all hosts run */
void fair_continue(raft_id down, bool is_shown);
void fingerprint_init(void);
uint64_t fingerprint(void);
uint64_t fingerprint_without(raft_id down); /* and without the messages and budgets */

[[noreturn]] void violation(const char *what); /* main.c */

#endif
