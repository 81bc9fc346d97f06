/* The command line, the configuration, and the exit status. */
#include <errno.h>
#include <getopt.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/err.h"
#include "base/fd.h"
#include "base/log.h"
#include "base/mem.h"
#include "config/config.h"
#include "net/modules.h"
#include "raftd/evlog.h"
#include "raftd/internal.h"
#include "raftd/server/memory.h"
#include "raftd/stop.h"

static const char help[] =
    "Examples:\n"
    "  raftd -c /etc/raftd/raftd.conf\n"
    "  raftd -c raftd.conf -o node.id=2 -o node.listen=10.0.0.2:7400 --check-config\n"
    "  RAFTD_NODE_ID=2 RAFTD_NODE_DATA_DIR=/srv/raftd raftd --dump-config\n"
    "\n"
    "Usage: raftd [-c FILE] [-o SECTION.KEY=VALUE]... [--check-config] [--dump-config]\n"
    "\n"
    "Runs one node of a Raft coordination cluster in the foreground, and logs to\n"
    "stderr.\n"
    "\n"
    "  -c, --config FILE            read FILE (default " CONFIG_DEFAULT_PATH ")\n"
    "  -o, --option SECTION.KEY=V   override a setting; can be repeated\n"
    "      --check-config           check the configuration, then exit\n"
    "      --dump-config            print each value and its source, then exit\n"
    "  -h, --help                   show this help\n"
    "  -V, --version                print the version\n"
    "\n"
    "The default file is optional. The environment variable RAFTD_SECTION_KEY sets a\n"
    "key that neither the file nor -o sets. Separate several values with commas.\n"
    "\n"
    "SIGTERM and SIGINT stop raftd cleanly. SIGHUP reloads the configuration, as does\n"
    "raftctl reload, which also shows what changed and what needs a restart.\n"
    "\n"
    "Exit status: 0 clean stop; 64 bad command line; 70 bug; 78 bad configuration or\n"
    "identity; 79 data refused; 80 disk full; 81 I/O error, or an address or file is\n"
    "not available yet.\n";

struct daemon_options {
    const char *config_path; /* the value of -c; NULL for the default */
    struct config_source config_source;
    const char **overrides; /* owned */
    bool check_config, dump_config;
};

static int usage_error(void)
{
    (void)fprintf(stderr, "Try 'raftd --help'.\n");
    return -RD_EUSAGE;
}

/* Flushes stdout. Returns 0, or RD_EXIT_IO if this or any earlier write to stdout has failed. */
static int flush_stdout(void)
{
    return fflush(stdout) || ferror(stdout) ? RD_EXIT_IO : 0;
}

static int print_and_flush(const char *text)
{
    (void)fputs(text, stdout);
    return flush_stdout();
}

static int add_override(struct daemon_options *o, const char *text)
{
    const char *equals = strchr(text, '=');

    /* This checks only the form. config/ checks the option itself. */
    if (!equals || !memchr(text, '.', (size_t)(equals - text))) {
        (void)fprintf(stderr, "raftd: -o %.*s: expected SECTION.KEY=VALUE, such as -o node.id=1\n",
                      config_size_before_secret(text), text);
        return usage_error();
    }
    o->overrides[o->config_source.overrides_count++] = text;
    return 0;
}

enum { OPTION_CHECK = 256, OPTION_DUMP };

static const struct option long_options[] = {
    {"config", required_argument, NULL, 'c'},
    {"option", required_argument, NULL, 'o'},
    {"check-config", no_argument, NULL, OPTION_CHECK},
    {"dump-config", no_argument, NULL, OPTION_DUMP},
    {"help", no_argument, NULL, 'h'},
    {"version", no_argument, NULL, 'V'},
    {NULL, 0, NULL, 0},
};

/* Returns the length of "--NAME" if `word` is an unknown option of the form --NAME=VALUE, and
 * otherwise 0. getopt's own message would print the value, too. */
static int unknown_option_name_size(const char *word)
{
    const size_t size = strcspn(word, "=");

    if (strncmp(word, "--", 2) != 0 || !word[size]) {
        return 0;
    }
    for (const struct option *o = long_options; o->name; o++) {
        if (strncmp(o->name, word + 2, size - 2) == 0) {
            return 0;
        }
    }
    return (int)size;
}

/* Parses the command line into `o`. Returns 0 to continue, 1 if --help or --version was printed, or
 * a negative code after an error. */
static int options_parse(int argc, char **argv, struct daemon_options *o)
{
    int c;

    for (int i = 1; i < argc; i++) {
        const int size = unknown_option_name_size(argv[i]);

        if (size) {
            (void)fprintf(stderr, "raftd: unrecognized option '%.*s'\n", size, argv[i]);
            return usage_error();
        }
    }
    /* NOLINTNEXTLINE(concurrency-mt-unsafe): before there is a second thread */
    while ((c = getopt_long(argc, argv, "c:o:hV", long_options, NULL)) != -1) {
        switch (c) {
        case 'c':
            o->config_path = optarg;
            break;
        case 'o':
            if (add_override(o, optarg)) {
                return -RD_EUSAGE;
            }
            break;
        case OPTION_CHECK:
            o->check_config = true;
            break;
        case OPTION_DUMP:
            o->dump_config = true;
            break;
        case 'h':
            return print_and_flush(help) ? -RD_EDISK : 1;
        case 'V':
            return print_and_flush("raftd " RAFTD_VERSION "\n") ? -RD_EDISK : 1;
        default:
            return usage_error(); /* getopt has named the option */
        }
    }
    if (optind < argc) {
        const char *word = argv[optind];
        const int size = config_size_before_secret(word);

        (void)fprintf(stderr, "raftd: unexpected argument '%.*s%s'\n", size, word,
                      word[size] ? "..." : "");
        return usage_error();
    }
    return 0;
}

static void print_errors(struct buf *errors)
{
    (void)fputs(buf_str(errors), stderr);
    buf_done(errors);
}

/* Reports that the file in `errors` is awaited, also for `systemctl status`. Returns -EAGAIN, whose
 * exit status makes the service manager repeat the start. */
static int request_service_restart(struct buf *errors)
{
    struct buf status = BUF_INIT;
    struct systemd systemd;

    buf_printf(&status, "waiting for a file: %s", buf_str(errors));
    systemd_init(&systemd);
    systemd_send_status(&systemd, buf_str(&status));
    systemd_done(&systemd);
    buf_done(&status);
    buf_printf(errors,
               "raftd: waiting for that file: exiting with status %d, so that the service manager "
               "starts this member again. If no agent is about to write the file, correct it\n",
               RD_EXIT_IO);
    return -EAGAIN;
}

/* Checks the files that the configuration names, prints the errors, and returns 0 or a negative
 * code. At the start of an existing member, a bad file asks for a restart instead of counting as a
 * configuration error: its files have worked before, and after a boot an agent may still be writing
 * them. This holds for any fault, because the agent may set the content, owner and mode in any
 * order. */
static int check_configured_files(const struct daemon_options *o, const struct config *config)
{
    struct buf errors = BUF_INIT;
    int code = raftd_check_configured_files(config, o->config_source.path, &errors);

    if (code == 0 && o->check_config) {
        code = raftd_check_data_dir(config, o->config_source.path, &errors);
        code = code ? code : raftd_files_check_as_service(config, o->config_source.path, &errors);
    } else if (code && !o->check_config &&
               store_has_run_as_member(config->data_dir, config->node_id)) {
        code = request_service_restart(&errors);
    }
    print_errors(&errors);
    return code;
}

static int load_config(struct daemon_options *o, struct config *config, struct buf *warnings)
{
    struct buf errors = BUF_INIT;
    int code = config_source_open(&o->config_source, o->config_path, &errors);

    code = code ? code : config_source_load(&o->config_source, config, &errors, warnings);
    print_errors(&errors);
    return code;
}

/* Raises the limit of open files to the hard limit, because each client and peer needs a
 * descriptor. */
static void raise_descriptor_limit(void)
{
    struct rlimit limit;

    if (getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_cur < limit.rlim_max) {
        limit.rlim_cur = limit.rlim_max;
        if (setrlimit(RLIMIT_NOFILE, &limit)) {
            log_warning("raftd", "cannot raise the limit of open files");
        }
    }
}

static int run_server(struct server *server)
{
    struct memory_trimmer *memory = memory_thread_open();
    const int code = raftd_run(server);

    memory_thread_close(memory);
    return code;
}

static int open_and_run_server(struct config *config, const struct config_source *source,
                               struct buf *warnings)
{
    struct systemd systemd;
    struct server *server = NULL;

    log_init(config->log_level, config->log_format);
    log_start_writer_thread(server_file_timeout_ms(config));
    evlog_init();
    raftd_log_config_warnings(warnings);
    raise_descriptor_limit();
    memory_configure_allocators();
    systemd_init(&systemd);
    int code = raftd_open(config, source, &systemd, &server);
    code = code ? code : run_server(server);
    code = code == -ECANCELED ? 0 : code;
    raftd_close(server);
    systemd_done(&systemd);
    log_notice("raftd", "stopped", LOG_I64("exit", err_raftd_exit_status(code)));
    log_flush();
    return err_raftd_exit_status(code);
}

static int load_config_and_run(struct daemon_options *o)
{
    static struct config config; /* too large for the stack */
    struct buf warnings = BUF_INIT;

    int code = load_config(o, &config, &warnings);
    if (code || o->check_config || o->dump_config) {
        print_errors(&warnings);
    }
    if (code) {
        return err_raftd_exit_status(code);
    }
    if (o->dump_config) {
        config_dump(&config, o->config_source.path, stdout);
        return flush_stdout();
    }
    code = check_configured_files(o, &config);
    if (code) {
        buf_done(&warnings);
        return err_raftd_exit_status(code);
    }
    const char *name =
        o->config_source.is_default_file_missing ? "environment" : o->config_source.path;
    raftd_certs_put_warnings(&config, name, &warnings);
    raftd_warn_of_user_prefixes(&config, &warnings);
    if (o->check_config) {
        raftd_warn_of_unknown_accounts(&config, name, &warnings);
        raftd_warn_of_hidden_locks(&config, name, &warnings);
        server_warn_if_unreachable(&config, name, &warnings);
        server_cgroups_put_warnings(&config, name, &warnings);
        print_errors(&warnings);
        (void)printf("%s: valid\n", name);
        return flush_stdout();
    }
    o->config_source.node_id = config.node_id;
    return open_and_run_server(&config, &o->config_source, &warnings);
}

int main(int argc, char **argv)
{
    static char name[] = "raftd";
    struct daemon_options o = {0};

    stop_install_handlers();
    if (stdfd_ensure_open()) {
        return RD_EXIT_IO; /* there is no place for an error message */
    }
    modules_disable_if_static();
    config_set_id_readers((struct config_id_readers){store_node_id, tls_read_cert_node_id, false});
    if (argc > 0) {
        argv[0] = name; /* the prefix of getopt's messages */
    }
    o.overrides = mem_alloc((size_t)argc * sizeof *o.overrides); /* at most one per argument */
    o.config_source.overrides = o.overrides;
    int code = options_parse(argc, argv, &o);
    int status = code == 0 ? load_config_and_run(&o) : code > 0 ? 0 : err_raftd_exit_status(code);
    config_source_done(&o.config_source);
    mem_free(o.overrides);
    return status;
}
