/* load.h - the load of `bench`: many clients, each with one open request, share a few connections.
 *
 * The id of a request is the number of its client. Sockets are read and written in large pieces:
 * the next requests after one read are sent with one write. After an error a client pauses, so that
 * a cluster without a leader does not get many requests. Threads: one. */
#ifndef RAFTD_RAFTCTL_BENCH_LOAD_H
#define RAFTD_RAFTCTL_BENCH_LOAD_H

#include <signal.h>
#include <stdint.h>

#include "client/command.h"
#include "raftctl/bench/histogram.h"

enum { LOAD_KEYS_MAX = 1000, LOAD_PAUSE_MS = 10, LOAD_CODES_MAX = 16 };

enum load_op { LOAD_PUT, LOAD_GET, LOAD_DEL };

struct load_stats {
    uint64_t successful_ops; /* successful requests */
    uint64_t errors;
    uint32_t error_code_count;
    struct {
        int code;
        uint64_t count;
    } errors_by_code[LOAD_CODES_MAX]; /* errors by code */
    struct histogram latency_us;      /* of successful requests */
    uint64_t elapsed_us;              /* first request to last reply */
    struct ctl_error first_error;     /* code 0: none */
};

struct load_config {
    const struct ctl *ctl;         /* has the socket, and the timeout of each request */
    const struct command *command; /* the command that makes the load */
    uint32_t clients_max;
    uint32_t connections;
    uint64_t seed;
    size_t value_size;
    uint32_t key_count;  /* 1..LOAD_KEYS_MAX: the number of keys that are used */
    char key_prefix[40]; /* of the keys */
};

struct load_phase {
    enum load_op op;
    uint32_t client_count; /* <= clients_max */
    /* How long to use random keys. 0: use each key once, in order, until the first refusal.
     * LOAD_DEL then skips keys that no earlier phase may have put. */
    uint64_t duration_ms;
    const volatile sig_atomic_t *stop_flag; /* ends the phase early; may be NULL */
    bool shows_progress;                    /* on stderr, each second */
};

struct load_generator;

/* Creates the load generator and opens its connections. Returns 0, or the error of
 * client_connect_socket(). Call load_close() in both cases. */
int load_open(const struct load_config *config, struct load_generator **out, struct ctl_error *e);
void load_close(struct load_generator *l);

/* Runs a phase until all its requests are answered. Returns 0, -RD_EDAEMON if raftd closed a
 * connection, or -RD_ETIMEOUT if requests stayed unanswered. After an error, only load_close() may
 * be called. */
int load_run_phase(struct load_generator *l, const struct load_phase *phase,
                   struct load_stats *stats, struct ctl_error *e);

#endif
