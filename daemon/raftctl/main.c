/* raftctl - the command line client of raftd, and its tools for data directories. */
#include <jansson.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/fd.h"
#include "base/last_words.h"
#include "base/mem.h"
#include "base/typed.h"
#include "client/call.h"
#include "client/client.h"
#include "client/command_audit.h"
#include "client/ctl.h"
#include "client/error.h"
#include "client/output.h"
#include "config/config.h"
#include "net/modules.h"
#include "net/tls.h"
#include "raftctl/cluster/plugin.h"
#include "raftctl/commands.h"
#include "raftctl/data/commands.h"
#include "raftctl/help.h"
#include "store/store.h"

static const char *socket_path(const struct invocation *inv)
{
    const char *from_env = getenv("RAFTCTL_SOCKET"); /* NOLINT(concurrency-mt-unsafe): one thread */

    if (inv->given[OPT_SOCKET]) {
        return inv->text[OPT_SOCKET];
    }
    return from_env && from_env[0] ? from_env : CTL_SOCKET_DEFAULT;
}

/* Prints the error, with the usage line after a usage error, and returns the exit status. Passwords
 * are hidden in the message, because a misplaced argument may contain one, and the message may
 * reach a log. */
static int report_failure(const struct ctl *ctl, const struct command *command, char **argv,
                          struct ctl_error *e)
{
    const bool is_check = plugin_is_requested(command, argv);
    struct buf usage = BUF_INIT;

    for (; *argv && (e->code == -RD_EUSAGE || e->code == -RD_EINVALID); argv++) {
        typed_hide_secret(e->message, *argv);
    }
    if (is_check) {
        return plugin_print_error(e);
    }
    int status = ctl_report_error(ctl, command ? command->name : NULL, e);

    if (e->code == -RD_EUSAGE && !ctl->prints_json) {
        help_usage_line(command, &usage);
        (void)fprintf(stderr, "%sMore: raftctl help%s%s\n", buf_str(&usage), command ? " " : "",
                      command ? command->name : "");
        buf_done(&usage);
    }
    return status;
}

static void exit_on_signal(int number)
{
    _exit(128 + number);
}

/* Installs handlers that exit on the usual termination signals if raftctl is PID 1, as in a
 * container, because the kernel then ignores signals that have no handler. */
static void handle_signals_as_pid_1(void)
{
    static const int ending[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM};
    const struct sigaction end = {.sa_handler = exit_on_signal};

    for (size_t i = 0; getpid() == 1 && i < sizeof ending / sizeof ending[0]; i++) {
        (void)sigaction(ending[i], &end, NULL);
    }
}

static int run_with_audit(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    if (!inv->command->is_audited || inv->given[OPT_DRY_RUN]) {
        return command_run(ctl, inv, e);
    }
    struct admin_request record = command_audit_begin(ctl, inv);
    const int status = command_run(ctl, inv, e);

    command_audit_end(ctl, &record, status, e);
    return status;
}

int main(int argc, char **argv)
{
    /* Block these signals until the command is known, because the command decides what they
     * mean. */
    const sigset_t stops = ctl_signal_set((const int[]){SIGHUP, SIGINT, SIGTERM, 0});
    sigset_t mask;
    struct invocation inv;
    struct ctl_error e;

    (void)pthread_sigmask(SIG_BLOCK, &stops, &mask);
    if (stdfd_ensure_open()) {
        return 1; /* there is no stderr to report it to */
    }
    last_words_set_program("raftctl");
    handle_signals_as_pid_1();
    modules_disable_if_static();
    /* `restore` and `reset` also work on a host whose data is missing or damaged. */
    config_set_id_readers((struct config_id_readers){store_node_id, tls_read_cert_node_id, true});
    json_set_alloc_funcs(mem_alloc, mem_free);
    int code = options_parse(command_table, argc > 0 ? (uint32_t)argc - 1 : 0, argv + 1, &inv, &e);
    struct ctl ctl = {
        .socket_path = socket_path(&inv),
        .timeout_ms = options_number(&inv, OPT_TIMEOUT, CTL_TIMEOUT_DEFAULT_MS),
        .prints_json = inv.given[OPT_JSON],
        .quiet = inv.given[OPT_QUIET],
        .stdout_carries_backup = backup_goes_to_stdout(&inv),
        .command_table = command_table,
    };
    if (code || inv.given[OPT_VERSION] || inv.given[OPT_HELP] || !inv.command->runs_until_signal) {
        (void)pthread_sigmask(SIG_SETMASK, &mask, NULL);
    }
    if (code) {
        return report_failure(&ctl, inv.command, argv, &e);
    }
    if (inv.given[OPT_VERSION] || inv.given[OPT_HELP]) {
        code = inv.given[OPT_VERSION] ? ctl_printf(&e, "raftctl " RAFTD_VERSION "\n")
                                      : help_print(command_table, inv.command, &e);
        return code ? ctl_report_error(&(struct ctl){0}, NULL, &e) : 0;
    }
    int status = run_with_audit(&ctl, &inv, &e);
    client_close(&ctl.client);
    return status < 0 ? report_failure(&ctl, inv.command, argv, &e) : status;
}
