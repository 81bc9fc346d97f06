/* sim - run seeds through the simulator.
 *
 *   sim --seed N [--verbose]              one seed in this process
 *   sim --seeds FROM..TO [--jobs N]       a range, spread over worker processes
 *       [--failures N]                    stop after so many violations (default 5)
 *   --copies                              with both: only the simulation of supervisors (copies.h)
 *   --dense                               with both: no leases and no watches, but dense in changes
 *                                         of the members, ids that are added again, and hand-overs
 *   --planned                             with both: only planned work beside faults that stand
 *                                         still (planned.h)
 *   --rollouts                            with both: only minutes in the life of applications
 *                                         (rollouts.c)
 *   --truth                               with both: only the list of problems, held against
 *                                         the clients of services (truth.h)
 *   --swaps                               with both: all faults and changes, and voters that a
 *                                         learner replaces by itself (swaps.h)
 *
 * Exit status: 0 all seeds passed, 1 a violation, 2 usage. */
#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/check.h"
#include "base/err.h"
#include "base/units.h"
#include "sim.h"

enum { JOBS_MAX = 64, CHUNK = 16 };

struct options {
    uint64_t from, to; /* inclusive */
    bool single;
    struct sim_options run;
    uint64_t jobs, failures;
};

struct shared { /* between the workers and the parent */
    _Atomic uint64_t next;
    _Atomic uint64_t done;
    _Atomic uint64_t seed[JOBS_MAX]; /* that each worker runs; UINT64_MAX: none */
    uint64_t resume[JOBS_MAX][2];    /* what a worker that died had left: [from, to) */
    struct sim_stats stats[JOBS_MAX];
};

static void where(void *arg, char *text, unsigned text_size)
{
    (void)arg;
    sim_where(text, text_size);
}

static int usage(void)
{
    (void)fprintf(stderr, "usage: sim --seed N [--verbose] [MODE]\n"
                          "       sim --seeds FROM..TO [--jobs N] [--failures N] [MODE]\n"
                          "MODE: --copies, --dense, --planned, --rollouts, --truth or --swaps\n");
    return 2;
}

static bool parse_range(const char *text, struct options *o)
{
    const char *dots = strstr(text, "..");
    char from[32];

    if (!dots || (size_t)(dots - text) >= sizeof from) {
        return false;
    }
    memcpy(from, text, (size_t)(dots - text));
    from[dots - text] = '\0';
    return units_parse_number(from, 0, UINT64_MAX - 1, &o->from) == 0 &&
           units_parse_number(dots + 2, o->from, UINT64_MAX - 1, &o->to) == 0;
}

/* False: the word is no option without a value. */
static bool parse_flag(const char *word, struct sim_options *o)
{
    const struct {
        const char *name;
        bool *is_set;
    } flags[] = {{"--verbose", &o->verbose},        {"--copies", &o->only_copies},
                 {"--dense", &o->is_dense},         {"--planned", &o->only_planned},
                 {"--rollouts", &o->only_rollouts}, {"--truth", &o->only_truth},
                 {"--swaps", &o->only_swaps}};

    for (size_t i = 0; i < sizeof flags / sizeof *flags; i++) {
        if (strcmp(word, flags[i].name) == 0) {
            *flags[i].is_set = true;
            return true;
        }
    }
    return false;
}

static bool parse(int argc, char **argv, struct options *o)
{
    bool have = false;

    for (int i = 1; i < argc; i++) {
        const char *value = i + 1 < argc ? argv[i + 1] : "";

        if (parse_flag(argv[i], &o->run)) {
            continue;
        }
        i++;
        if (strcmp(argv[i - 1], "--seed") == 0) {
            have = o->single = units_parse_number(value, 0, UINT64_MAX - 1, &o->from) == 0;
        } else if (strcmp(argv[i - 1], "--seeds") == 0) {
            have = parse_range(value, o);
        } else if (strcmp(argv[i - 1], "--jobs") == 0) {
            have = have && units_parse_number(value, 1, JOBS_MAX, &o->jobs) == 0;
        } else if (strcmp(argv[i - 1], "--failures") == 0) {
            have = have && units_parse_number(value, 1, UINT32_MAX, &o->failures) == 0;
        } else {
            return false;
        }
    }
    return have;
}

/* ---- Workers ---- */

static void work(struct shared *sh, const struct options *o, uint64_t slot)
{
    struct sim_options quiet = o->run;

    quiet.verbose = false;
    for (;;) {
        uint64_t *chunk = sh->resume[slot];

        if (chunk[0] >= chunk[1]) {
            chunk[0] = atomic_fetch_add(&sh->next, CHUNK);
            chunk[1] = chunk[0] + CHUNK;
        }
        if (chunk[0] > o->to) {
            return;
        }
        while (chunk[0] < chunk[1] && chunk[0] <= o->to) {
            /* Before the run, so that a worker that dies does not repeat it. */
            uint64_t seed = chunk[0]++;

            sh->seed[slot] = seed;
            sim_run(seed, &quiet, &sh->stats[slot]);
            atomic_fetch_add(&sh->done, 1);
        }
    }
}

static pid_t start(struct shared *sh, const struct options *o, uint64_t slot)
{
    (void)fflush(stdout);
    pid_t pid = fork();

    if (pid == 0) {
        work(sh, o, slot);
        exit(0);
    }
    return pid;
}

static struct sim_stats total_of(const struct shared *sh, const struct options *o)
{
    struct sim_stats t = {0};

    for (uint64_t i = 0; i < o->jobs; i++) {
        sim_add_stats(&t, &sh->stats[i]);
    }
    return t;
}

/* Ends a line with the figures of invariant 38. */
static void report_truth(const struct sim_stats *t)
{
    (void)printf(", %" PRIu64 " outages of over 15 s, named after at most %" PRIu64
                 " ms, and a critical problem at most %" PRIu64 " ms after its cause\n",
                 t->outages, t->unnamed_ms_max, t->false_alarm_ms_max);
}

/* Returns true if many seeds have passed without the event that their mode is about. */
static bool proves_nothing(const struct shared *sh, const struct options *o)
{
    const struct sim_stats t = total_of(sh, o);
    const char *missing = o->run.only_truth && !t.outages ? "an outage of over 15 s"
                          : o->run.only_swaps && !t.swaps ? "a swap"
                                                          : NULL;

    if (!missing || sh->done < CHUNK) {
        return false;
    }
    (void)fprintf(stderr, "FAILED: no seed has reached %s\n", missing);
    return true;
}

static void report(const struct shared *sh, const struct options *o, time_t started, bool last)
{
    const struct sim_stats t = total_of(sh, o);

    (void)printf(
        "%s%" PRIu64 " of %" PRIu64 " seeds, %lld s: %" PRIu64 " turns, %" PRIu64
        " messages, %" PRIu64 " crashes, %" PRIu64 " elections, %" PRIu64 " entries, %" PRIu64
        " writes, %" PRIu64 " reads, %" PRIu64 " changes asked, %" PRIu64 " hand-overs, %" PRIu64
        " claims, %" PRIu64 " released, %" PRIu64 " hand-overs shortened, %" PRIu64
        " wipes, %" PRIu64 " trims, %" PRIu64 " snapshots, %" PRIu64 " older copies, ",
        last ? "done: " : "", sh->done, o->to - o->from + 1, (long long)(time(NULL) - started),
        t.turns, t.messages, t.crashes, t.elections, t.entries, t.ops_done, t.reads_done, t.changes,
        t.handovers, t.claims, t.releases, t.shortened, t.wipes, t.trims, t.snapshots, t.restored);
    (void)printf(
        "%" PRIu64 " leases, %" PRIu64 " expiries, %" PRIu64 " keepalives, %" PRIu64
        " events, %" PRIu64 " cancellations, %" PRIu64 " loaded histories, %" PRIu64
        " passed gaps (%" PRIu64 " of ranges), %" PRIu64 " wins, %" PRIu64 " moves, %" PRIu64
        " evictions, %" PRIu64 " recoveries, %" PRIu64 " memberships of 9 voters, %" PRIu64
        " starts of copies, %" PRIu64 " planned stops, %" PRIu64 " stops of a quorum, %" PRIu64
        " swaps (%" PRIu64 " with a leader that dies), %" PRIu64 " promotions and %" PRIu64
        " demotions unasked",
        t.leases, t.expiries, t.keepalives, t.watched, t.cancellations, t.histories, t.gaps,
        t.range_gaps, t.wins, t.moves, t.evictions, t.recoveries, t.largest, t.copies, t.stops,
        t.quorum_stops, t.swaps, t.swaps_cut, t.promotions, t.demotions);
    report_truth(&t);
    (void)fflush(stdout);
}

/* The result of a worker that ended. 0: it has no seeds left, 1: its seed failed. */
static int judge(const struct shared *sh, uint64_t slot, int status)
{
    if (WIFEXITED(status) && WEXITSTATUS(status) == 0) {
        return 0;
    }
    (void)fprintf(stderr, "FAILED seed %" PRIu64 ": %s %d\n", sh->seed[slot],
                  WIFSIGNALED(status) ? "signal" : "exit status",
                  WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status));
    return 1;
}

static int run_range(const struct options *o)
{
    struct shared *sh =
        mmap(NULL, sizeof *sh, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    pid_t pids[JOBS_MAX];
    uint64_t running = o->jobs, failures = 0;
    time_t started = time(NULL), reported = started;

    if (sh == MAP_FAILED) {
        perror("mmap");
        return 1;
    }
    sh->next = o->from;
    for (uint64_t i = 0; i < o->jobs; i++) {
        pids[i] = start(sh, o, i);
    }
    while (running > 0) {
        int status;
        pid_t pid = waitpid(-1, &status, WNOHANG);

        if (pid <= 0) {
            (void)usleep(20000);
            if (time(NULL) - reported >= 10) {
                reported = time(NULL);
                report(sh, o, started, false);
            }
            continue;
        }
        uint64_t slot = 0;
        while (slot < o->jobs && pids[slot] != pid) {
            slot++;
        }
        rd_assert(slot < o->jobs);
        if (judge(sh, slot, status) && ++failures < o->failures) {
            pids[slot] = start(sh, o, slot);
            continue;
        }
        running--;
        if (failures >= o->failures) {
            sh->next = o->to + 1;
        }
    }
    report(sh, o, started, true);
    failures += proves_nothing(sh, o);
    munmap(sh, sizeof *sh);
    return failures ? 1 : 0;
}

int main(int argc, char **argv)
{
    struct options o = {.jobs = 2, .failures = 5};
    long cpus = sysconf(_SC_NPROCESSORS_ONLN);

    if (cpus > 0) {
        o.jobs = cpus < JOBS_MAX ? (uint64_t)cpus : JOBS_MAX;
    }
    if (!parse(argc, argv, &o)) {
        return usage();
    }
    check_set_context_callback(where, NULL);
    if (o.single) {
        struct sim_stats stats = {0};

        sim_run(o.from, &o.run, &stats);
        (void)printf("seed %" PRIu64 " passed: %" PRIu64 " turns, %" PRIu64 " messages, %" PRIu64
                     " entries",
                     o.from, stats.turns, stats.messages, stats.entries);
        report_truth(&stats);
        return 0;
    }
    return run_range(&o);
}
