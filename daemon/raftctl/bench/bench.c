#include "raftctl/bench/bench.h"

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#include "base/entropy.h"
#include "base/minmax.h"
#include "client/ctl.h"
#include "client/error.h"
#include "client/output.h"
#include "raftctl/bench/load.h"

enum {
    CONNECTIONS_DEFAULT_MAX = 8,
    KEY_CLIENTS = 64, /* clients that write the keys first and delete them last */
    SIZE_DEFAULT = 128,
    DURATION_DEFAULT_MS = 5000,
    KEPT_BYTES_MAX =
        64 * 1024 * 1024, /* of all keys of a run: well below the limit of raftd's state */
};

static volatile sig_atomic_t interrupted;

static void on_interrupt(int signal_number)
{
    (void)signal_number;
    interrupted = 1;
}

struct bench {
    struct load_config config;
    struct load_generator *load_generator;
    struct load_phase measured_phase; /* the phase that is measured */
    struct load_stats measured_stats; /* of that phase */
};

static void bench_configure(struct bench *b, const struct ctl *ctl, const struct invocation *inv)
{
    const uint32_t clients = (uint32_t)options_number(inv, OPT_CLIENTS, 1);
    const uint64_t connections = options_number(inv, OPT_CONNECTIONS, CONNECTIONS_DEFAULT_MAX);
    const size_t size = (size_t)options_number(inv, OPT_SIZE, SIZE_DEFAULT);
    const size_t fit = size ? KEPT_BYTES_MAX / size : LOAD_KEYS_MAX;
    struct load_config *c = &b->config;

    *c = (struct load_config){.ctl = ctl,
                              .command = inv->command,
                              .clients_max = max_u32(clients, KEY_CLIENTS),
                              .connections = (uint32_t)min_u64(connections, clients),
                              .value_size = size,
                              .key_count = (uint32_t)min_u64(fit, LOAD_KEYS_MAX)};
    entropy_fill(&c->seed, sizeof c->seed);
    (void)snprintf(c->key_prefix, sizeof c->key_prefix, "bench/%08" PRIx32 "/", (uint32_t)c->seed);
    b->measured_phase =
        (struct load_phase){.op = options_number(inv, OPT_OP, 0) == 0 ? LOAD_PUT : LOAD_GET,
                            .client_count = clients,
                            .duration_ms = options_number(inv, OPT_DURATION, DURATION_DEFAULT_MS),
                            .stop_flag = &interrupted,
                            .shows_progress = !ctl->quiet && isatty(STDERR_FILENO)};
}

/* ---- Output ---- */

static double ops_per_s(const struct load_stats *s)
{
    return s->elapsed_us ? (double)s->successful_ops * 1e6 / (double)s->elapsed_us : 0;
}

static int print_results_json(const struct bench *b, struct ctl_error *e)
{
    const struct load_stats *s = &b->measured_stats;
    double rate = (double)(uint64_t)(ops_per_s(s) * 10 + 0.5) / 10;
    json_t *by_code = json_pack("{}");
    json_t *all = json_pack(
        "{s:o, s:o, s:f, s:o, s:o, s:o, s:s, s:o, s:o, s:o, s:o, s:o}", "ops",
        ctl_json_number(s->successful_ops), "errors", ctl_json_number(s->errors), "ops_per_s", rate,
        "p50_us", ctl_json_number(histogram_percentile(&s->latency_us, 500)), "p99_us",
        ctl_json_number(histogram_percentile(&s->latency_us, 990)), "max_us",
        ctl_json_number(s->latency_us.max), "op", b->measured_phase.op == LOAD_PUT ? "put" : "get",
        "clients", ctl_json_number(b->measured_phase.client_count), "connections",
        ctl_json_number(b->config.connections), "size", ctl_json_number(b->config.value_size),
        "elapsed_ms", ctl_json_number(s->elapsed_us / 1000), "errors_by_code", by_code);

    for (uint32_t i = 0; i < s->error_code_count; i++) {
        (void)json_object_set_new(by_code, ctl_error_code_name(s->errors_by_code[i].code),
                                  ctl_json_number(s->errors_by_code[i].count));
    }
    return ctl_print_json(all, e);
}

static int print_results_text(const struct bench *b, struct ctl_error *e)
{
    const struct load_stats *s = &b->measured_stats;
    struct buf out = BUF_INIT;

    buf_printf(&out,
               "%s %zu bytes, %" PRIu32 " client%s over %" PRIu32 " connection%s, %.1f s\n"
               "operations  %" PRIu64 ", %.1f per second\n",
               b->measured_phase.op == LOAD_PUT ? "put" : "get", b->config.value_size,
               b->measured_phase.client_count, b->measured_phase.client_count == 1 ? "" : "s",
               b->config.connections, b->config.connections == 1 ? "" : "s",
               (double)s->elapsed_us / 1e6, s->successful_ops, ops_per_s(s));
    buf_printf(&out, "latency     p50 %.3f ms, p99 %.3f ms, max %.3f ms\n",
               (double)histogram_percentile(&s->latency_us, 500) / 1000,
               (double)histogram_percentile(&s->latency_us, 990) / 1000,
               (double)s->latency_us.max / 1000);
    buf_printf(&out, "errors      %" PRIu64, s->errors);
    for (uint32_t i = 0; i < s->error_code_count; i++) {
        buf_printf(&out, "%s%s %" PRIu64, i ? ", " : " (",
                   ctl_error_code_name(s->errors_by_code[i].code), s->errors_by_code[i].count);
    }
    buf_put_str(&out, s->error_code_count ? ")" : "");
    return ctl_print_line_and_free(&out, e);
}

/* ---- The run ---- */

/* Puts or deletes each key of the benchmark once. Returns 0 or the first error. */
static int run_on_each_key(const struct bench *b, enum load_op op, struct ctl_error *e)
{
    struct load_stats s;
    int code = load_run_phase(b->load_generator,
                              &(struct load_phase){.op = op, .client_count = KEY_CLIENTS}, &s, e);

    if (code == 0 && s.errors) {
        *e = s.first_error;
        code = e->code;
    }
    return code;
}

static int run_measured_phase(struct bench *b, bool keeps_keys, struct ctl_error *e)
{
    /* The first ^C ends the load, the second one ends raftctl. */
    const struct sigaction action = {.sa_handler = on_interrupt, .sa_flags = (int)SA_RESETHAND};
    struct ctl_error why;

    (void)sigaction(SIGINT, &action, NULL);
    int code = load_run_phase(b->load_generator, &b->measured_phase, &b->measured_stats, e);
    if (code == 0 && b->measured_stats.successful_ops == 0 && b->measured_stats.errors) {
        *e = b->measured_stats.first_error;
        code = e->code;
    }
    bool usable = code != -RD_EDAEMON && code != -RD_ETIMEOUT && code != -RD_EPERMISSION;
    /* An error here does not change the measurement. */
    if (usable && !keeps_keys && run_on_each_key(b, LOAD_DEL, &why)) {
        ctl_note(b->config.ctl, "raftctl: bench: some keys under %s could not be deleted: %s",
                 b->config.key_prefix, why.message);
    }
    return code;
}

int bench_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    struct bench b;

    bench_configure(&b, ctl, inv);
    int code = load_open(&b.config, &b.load_generator, e);
    code = code || b.measured_phase.op != LOAD_GET ? code : run_on_each_key(&b, LOAD_PUT, e);
    code = code ? code : run_measured_phase(&b, inv->given[OPT_KEEP], e);
    if (code == 0) {
        code = ctl->prints_json ? print_results_json(&b, e) : print_results_text(&b, e);
    }
    load_close(b.load_generator);
    return code;
}
