#include "client/options.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/instance.h"
#include "base/password.h"
#include "base/shell.h"
#include "base/typed.h"
#include "base/units.h"
#include "client/command.h"
#include "client/ctl.h"
#include "client/error.h"
#include "config/config.h"
#include "core/state/command.h"

static const char *const wait_choices[] = {"has-leader", "leader", "voter", "caught-up", NULL};
static const char *const op_choices[] = {"put", "get", NULL};
static const char *const revision_choices[] = {"short", NULL};

#define DAY_MS CTL_TIMEOUT_MAX_MS

/* Replaces any error message that would repeat an invitation, which is a secret. */
#define INVITATION_REFUSAL                                                                         \
    "an invitation is a secret, and other users can see a command line. Run raftctl join "         \
    "without it, and paste it there, or use a pipe"

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wmissing-field-initializers" /* most are KEY_NONE */
const struct option ctl_options[OPT_COUNT] = {
    [OPT_SOCKET] = {"socket", 's', OPTION_TEXT, "PATH", 0, 0, NULL,
                    "raftd's admin socket (or RAFTCTL_SOCKET; default " CTL_SOCKET_DEFAULT ")",
                    KEY_FIXED},
    [OPT_JSON] = {"json", 0, OPTION_FLAG, NULL, 0, 0, NULL,
                  "print results and errors as JSON on standard output"},
    [OPT_TIMEOUT] = {"timeout", 0, OPTION_DURATION, "DUR", 1, DAY_MS, NULL,
                     "how long to wait for an answer, as in 500ms, 2s, 1m (default 10s)"},
    [OPT_QUIET] = {"quiet", 'q', OPTION_FLAG, NULL, 0, 0, NULL, "print only results and errors"},
    [OPT_HELP] = {"help", 'h', OPTION_FLAG, NULL, 0, 0, NULL, "show help and exit"},
    [OPT_VERSION] = {"version", 'V', OPTION_FLAG, NULL, 0, 0, NULL, "show the version and exit"},
    [OPT_IF_REVISION] = {"if-revision", 0, OPTION_NUMBER, "N", 0, UINT64_MAX, NULL,
                         "only if the key last changed at revision N (0: only if absent)"},
    [OPT_FENCE] = {"fence", 0, OPTION_NUMBER, "N", 1, UINT64_MAX, NULL,
                   "only while the leader's term, or the lock's fencing token, is N"},
    [OPT_LOCK] = {"lock", 0, OPTION_TEXT, "NAME", 0, 0, NULL,
                  "apply the command, or its --fence, to this lock"},
    [OPT_VALUE] =
        {"value", 0, OPTION_TEXT, "V", 0, 0, NULL,
         "the value that raftctl holder shows, such as an address (default: --address, or this "
         "host's name)",
         KEY_LIVE},
    [OPT_WATCH] = {"watch", 0, OPTION_FLAG, NULL, 0, 0, NULL,
                   "also print each change, until interrupted"},
    [OPT_STALE] = {"stale", 0, OPTION_FLAG, NULL, 0, 0, NULL,
                   "answer at once from this node's possibly outdated state"},
    [OPT_LIMIT] = {"limit", 0, OPTION_NUMBER, "N", 1, UINT64_MAX, NULL, "list at most N keys"},
    [OPT_KEYS_ONLY] = {"keys-only", 0, OPTION_FLAG, NULL, 0, 0, NULL,
                       "print each value's size instead of the value"},
    [OPT_FROM] = {"from", 0, OPTION_TEXT, "KEY", 0, 0, NULL,
                  "begin with this key, or the next one"},
    [OPT_PREFIX] = {"prefix", 0, OPTION_FLAG, NULL, 0, 0, NULL,
                    "match all keys that begin with KEY"},
    [OPT_TTL] = {"ttl", 0, OPTION_DURATION, "D", 1, STATE_TTL_MAX_S * 1000, NULL,
                 "create a lease that expires D after its last renewal, as in 30s", KEY_FIXED},
    [OPT_LEASE] = {"lease", 0, OPTION_TEXT, "LEASE", 0, 0, NULL,
                   "delete the key when this lease ends"},
    [OPT_LEASED] = {"leased", 0, OPTION_FLAG, NULL, 0, 0, NULL, "include keys that have a lease"},
    [OPT_AFTER] = {"after", 0, OPTION_NUMBER, "REVISION", 0, INT64_MAX, NULL,
                   "begin with the changes after this revision (default: the current one)"},
    [OPT_FOR] = {"for", 0, OPTION_CHOICE, "has-leader|leader|voter|caught-up", 0, 0, wait_choices,
                 "has-leader: a leader is known; leader: this node leads; voter: this node is a "
                 "voter; caught-up: this node has applied all committed entries"},
    [OPT_CLIENTS] = {"clients", 0, OPTION_NUMBER, "N", 1, 10000, NULL,
                     "number of concurrent clients (default 1)"},
    [OPT_CONNECTIONS] = {"connections", 0, OPTION_NUMBER, "C", 1, 200, NULL,
                         "connections that the clients share (default: one per client, at most 8)"},
    [OPT_SIZE] = {"size", 0, OPTION_SIZE, "B", 0, STATE_VALUE_MAX, NULL,
                  "bytes per value, as in 128 or 4K (default 128)"},
    [OPT_DURATION] = {"duration", 0, OPTION_DURATION, "D", 1, DAY_MS, NULL,
                      "how long the load lasts (default 5s)"},
    [OPT_OP] = {"op", 0, OPTION_CHOICE, "put|get", 0, 0, op_choices,
                "the operation to measure (default put)"},
    [OPT_KEEP] = {"keep", 0, OPTION_FLAG, NULL, 0, 0, NULL, "keep the keys after the run"},
    [OPT_KEEP_NEWEST] = {"keep", 0, OPTION_NUMBER, "N", 1, UINT32_MAX, NULL,
                         "keep the N newest backups in the directory FILE"},
    [OPT_DATA_DIR] = {"data-dir", 0, OPTION_TEXT, "D", 0, 0, NULL,
                      "the data directory (default: data_dir of the configuration)"},
    [OPT_LEARNER] = {"learner", 0, OPTION_FLAG, NULL, 0, 0, NULL,
                     "keep the new node as a learner, with all data but no vote"},
    [OPT_NO_WAIT] = {"no-wait", 0, OPTION_FLAG, NULL, 0, 0, NULL,
                     "return when the change has begun"},
    [OPT_IF_LEADER] = {"if-leader", 0, OPTION_FLAG, NULL, 0, 0, NULL,
                       "do nothing unless this node leads"},
    [OPT_UNLESS_EXEC] = {"unless-exec", 0, OPTION_FLAG, NULL, 0, 0, NULL,
                         "do nothing if a raftctl exec is connected to this node"},
    [OPT_FORCE] = {"force", 0, OPTION_FLAG, NULL, 0, 0, NULL,
                   "continue even if it is unsafe (read the error without --force first)",
                   KEY_FIXED},
    [OPT_FEW_VOTERS] = {"few-voters", 0, OPTION_FLAG, NULL, 0, 0, NULL,
                        "with one or two voters, accept the loss of the quorum"},
    [OPT_STOP_SERVICES] = {"stop-services", 0, OPTION_FLAG, NULL, 0, 0, NULL,
                           "continue even if a running service will have nowhere to run"},
    [OPT_UNSUPERVISED] = {"unsupervised", 0, OPTION_FLAG, NULL, 0, 0, NULL,
                          "allow work that raftctl cannot stop, or a check that cannot fail",
                          KEY_FIXED},
    [OPT_APPLICATIONS_STOPPED] = {"applications-stopped", 0, OPTION_FLAG, NULL, 0, 0, NULL,
                                  "confirm that the applications are stopped on all hosts, so that "
                                  "their old keys can be restored"},
    [OPT_MEMBERS] = {"members", 0, OPTION_TEXT, "ID[@HOST:PORT][,...]", 0, 0, NULL,
                     "the remaining members, which all become voters"},
    [OPT_REVISION] = {"revision", 0, OPTION_NUMBER, "N|short", 1, INT64_MAX, revision_choices,
                      "continue with this revision (default: from the clock); short keeps to 14 "
                      "digits even for data of 0.9.0 or earlier"},
    [OPT_TERM] = {"term", 0, OPTION_NUMBER, "N", 1, INT64_MAX, NULL,
                  "continue with this term (default: hundredths of a second since 1970)"},
    [OPT_ID] = {"id", 0, OPTION_NUMBER, "N", 1, UINT32_MAX, NULL,
                "the node's id (default: from the configuration or the backup)"},
    [OPT_ADDRESS] = {"address", 0, OPTION_TEXT, "HOST:PORT", 0, 0, NULL,
                     "the address that other members connect to (default: from the configuration "
                     "or the backup)"},
    [OPT_VIP] = {"address", 0, OPTION_TEXT, "IP[/BITS][%IF]", 0, 0, NULL,
                 "a virtual IP that moves with the lock, optionally followed by 'dev IF' and "
                 "'label LABEL'; can be repeated",
                 KEY_FIXED},
    [OPT_INTERFACE] = {"interface", 0, OPTION_TEXT, "NAME", 0, 0, NULL,
                       "the interface for --address (default: the one in its subnet)", KEY_FIXED},
    [OPT_UNIT] = {"unit", 0, OPTION_TEXT, "UNIT", 0, 0, NULL,
                  "a systemd unit that runs only on the holder; can be repeated", KEY_FIXED},
    [OPT_FORCE_UNMOUNT] = {"force-unmount", 0, OPTION_FLAG, NULL, 0, 0, NULL,
                           "kill the processes that keep a mount of --unit busy when it stops",
                           KEY_LIVE},
    [OPT_BARRIER] = {"barrier", 0, OPTION_TEXT, "UNIT", 0, 0, NULL,
                     "your own unit that locks other hosts out of a block device, or none to mount "
                     "it without a barrier",
                     KEY_LIVE},
    [OPT_RESET_AFTER] =
        {"reset-after", 0, OPTION_DURATION, "D", 1000, DAY_MS, NULL,
         "reset this host if a --unit has not stopped within D of SIGKILL (default: never)",
         KEY_LIVE},
    [OPT_ATTACH] = {"attach", 0, OPTION_TEXT, "SCRIPT", 0, 0, NULL,
                    "a script for an address that a cloud provider routes. 'SCRIPT where' prints "
                    "here or elsewhere, and 'SCRIPT move' routes the address to this host",
                    KEY_FIXED, SCRIPT_WITH_ARGUMENTS},
    [OPT_ATTACH_INTERVAL] = {"attach-interval", 0, OPTION_DURATION, "D", 100, DAY_MS, NULL,
                             "how often --attach calls 'SCRIPT where' (default 30s)", KEY_LIVE},
    [OPT_ATTACH_TIMEOUT] = {"attach-timeout", 0, OPTION_DURATION, "D", 100, DAY_MS, NULL,
                            "how long the provider may take to route the address here (default "
                            "1m); each --attach call may take a third of that",
                            KEY_LIVE},
    [OPT_READY] = {"ready", 0, OPTION_TEXT, "SCRIPT", 0, 0, NULL,
                   "stay in the queue only while this shell command exits with 0", KEY_LIVE,
                   SCRIPT_PLAIN},
    [OPT_NOTIFY] = {"notify", 0, OPTION_TEXT, "SCRIPT", 0, 0, NULL,
                    "run this script when this host's role changes, with keepalived's arguments: "
                    "the word INSTANCE, the lock's name, and MASTER, BACKUP or FAULT",
                    KEY_LIVE, SCRIPT_WITH_ARGUMENTS},
    [OPT_NOTIFY_TIMEOUT] = {"notify-timeout", 0, OPTION_DURATION, "D", 0, DAY_MS, NULL,
                            "stop the --notify script after D (default 30s; 0s: no limit)",
                            KEY_LIVE},
    [OPT_PREFER] = {"prefer", 0, OPTION_TEXT, "MEMBER", 0, 0, NULL,
                    "move the lock to this member when it is ready", KEY_LIVE},
    [OPT_LABEL] = {"label", 0, OPTION_TEXT, "TEXT", 0, 0, NULL,
                   "a short public text to show beside this instance, such as a version", KEY_LIVE},
    [OPT_LOCK_FILE] = {"config", 'c', OPTION_TEXT, "FILE", 0, 0, NULL,
                       "read options from this file, with lines such as: ttl = 10s"},
    [OPT_DRY_RUN] = {"dry-run", 0, OPTION_FLAG, NULL, 0, 0, NULL,
                     "show what the command would do or refuse, and change nothing"},
    [OPT_CLEAN_UP] = {"clean-up", 0, OPTION_FLAG, NULL, 0, 0, NULL,
                      "clean up after a killed raftctl (for ExecStopPost= of raftd-lock@.service)"},
    [OPT_RELOAD] = {"reload", 0, OPTION_FLAG, NULL, 0, 0, NULL,
                    "apply changes to the lock's file (for ExecReload= of raftd-lock@.service)"},
    [OPT_FREE_UNITS] = {"free-units", 0, OPTION_FLAG, NULL, 0, 0, NULL,
                        "let units that you removed from the lock start on this host again"},
    [OPT_HOOK] = {"hook", 0, OPTION_TEXT, "DIR|CMD", 0, 0, NULL,
                  "an executable, or a directory of executables to run in name order; hooks get no "
                  "arguments"},
    [OPT_HOOK_TIMEOUT] = {"hook-timeout", 0, OPTION_DURATION, "D", 0, DAY_MS, NULL,
                          "send SIGTERM to a hook's process group after D, and SIGKILL 2s later "
                          "(default 30s; 0s: no limit)"},
    [OPT_WAIT_TIMEOUT] = {"wait-timeout", 0, OPTION_DURATION, "D", 0, DAY_MS, NULL,
                          "give up if CMD cannot start within D (default: never; 0: try once)",
                          KEY_FIXED},
    [OPT_GRACE] = {"grace", 0, OPTION_DURATION, "D", 0, DAY_MS, NULL,
                   "time from SIGTERM to SIGKILL (default 90s in a planned move and for units, "
                   "otherwise 2s; in a planned move, a unit's longer TimeoutStopSec, up to 15m); "
                   "shorter if the lease or claim would expire first",
                   KEY_LIVE},
    [OPT_CHECK] = {"check", 0, OPTION_TEXT, "SCRIPT", 0, 0, NULL,
                   "a shell command that exits with 0 while CMD works", KEY_LIVE, SCRIPT_PLAIN},
    [OPT_CHECK_INTERVAL] = {"check-interval", 0, OPTION_DURATION, "D", 1, DAY_MS, NULL,
                            "how often a check starts (default 2s)", KEY_LIVE},
    [OPT_CHECK_TIMEOUT] = {"check-timeout", 0, OPTION_DURATION, "D", 1, DAY_MS, NULL,
                           "kill a check after D and count it as failed (default 2s)", KEY_LIVE},
    [OPT_CHECK_FAILURES] = {"check-failures", 0, OPTION_NUMBER, "N", 1, UINT32_MAX, NULL,
                            "stop CMD after N failed checks in a row (default 3)", KEY_LIVE},
    [OPT_CHECK_START] = {"check-start", 0, OPTION_DURATION, "D", 0, DAY_MS, NULL,
                         "while CMD starts, ignore failed checks until the first success, for at "
                         "most D (default 1m)",
                         KEY_LIVE},
    [OPT_REBOOT] = {"reboot", 0, OPTION_FLAG, NULL, 0, 0, NULL,
                    "run systemctl reboot, after CMD if there is one"},
    [OPT_RELEASE] =
        {"release", 0, OPTION_TEXT, "MEMBER", 0, 0, NULL,
         "take the permit away from a MEMBER that will not return soon, and start no maintenance"},
    [OPT_TOLERATES] = {"tolerates", 0, OPTION_NUMBER, "N", 0, 4, NULL,
                       "exit 0 if the cluster works and tolerates N more failures"},
    [OPT_SINCE] = {"since", 0, OPTION_DURATION, "DUR", 1, 3650ULL * DAY_MS, NULL,
                   "show only the last DUR, as in 30m, 12h or 7d"},
    [OPT_PLUGIN] = {"plugin", 0, OPTION_FLAG, NULL, 0, 0, NULL,
                    "act as a Nagios, Icinga or Checkmk plugin (exit 0 to 3)"},
    [OPT_EVERY] = {"every", 0, OPTION_DURATION, "D", ADMIN_EVERY_MS_MIN, ADMIN_EVERY_MS_MAX, NULL,
                   "the length of a period, as in 15m, 24h, 7d or month"},
    [OPT_RETRY] = {"retry", 0, OPTION_FLAG, NULL, 0, 0, NULL,
                   "let another host run CMD in the same period if a run fails or its host dies"},
    [OPT_FORGET] = {"forget", 0, OPTION_FLAG, NULL, 0, 0, NULL,
                    "delete the record of the last run"},
    [OPT_STOP] = {"stop", 0, OPTION_FLAG, NULL, 0, 0, NULL,
                  "stop the service, and keep it down on all hosts"},
    [OPT_CONFIG] = {"config", 'c', OPTION_TEXT, "FILE", 0, 0, NULL,
                    "this node's configuration file (default " CONFIG_DEFAULT_PATH ")"},
    [OPT_NAME] = {"name", 0, OPTION_TEXT, "CLUSTER", 0, 0, NULL, "the name of the new cluster"},
    [OPT_APPLICATION] = {"name", 0, OPTION_TEXT, "NAME", 0, 0, NULL,
                         "run CMD as the application NAME; use the same name on each host, "
                         "and list it in [cluster] applications"},
    [OPT_ADVERTISE] = {"advertise", 0, OPTION_TEXT, "HOST[:PORT]", 0, 0, NULL,
                       "the address that other members connect to (default port 7400)"},
    [OPT_CA_KEY] = {"ca-key", 0, OPTION_TEXT, "FILE", 0, 0, NULL,
                    "the CA's key (default: tls/ca.key beside the configuration)"},
    [OPT_DAYS] = {"days", 0, OPTION_NUMBER, "N", 1, 7300, NULL,
                  "make the node's certificate valid for N days (default: 10 years)"},
    [OPT_REPLACE] = {"replace", 0, OPTION_TEXT, "OLD", 0, 0, NULL,
                     "replace this member (a name, id or address) with the new host"},
    [OPT_RENEW] = {"renew", 0, OPTION_FLAG, NULL, 0, 0, NULL,
                   "issue a new certificate for member NAME, without changing the cluster"},
    [OPT_TRUST] = {"trust", 0, OPTION_FLAG, NULL, 0, 0, NULL,
                   "make member NAME also trust the CA of --ca-key"},
    [OPT_TRUST_ONLY] = {"trust-only", 0, OPTION_FLAG, NULL, 0, 0, NULL,
                        "make member NAME reject other CAs and nodes without TLS"},
    [OPT_HOST] = {"host", 0, OPTION_TEXT, "NAME[,...]", 0, 0, NULL,
                  "add names or IP addresses to the certificate, for HTTPS clients"},
    [OPT_ALL] = {"all", 0, OPTION_FLAG, NULL, 0, 0, NULL, "include problems and admin commands"},
};
#pragma GCC diagnostic pop

#define DESPITE_CALLS                                                                              \
    "create the cluster even if members of another cluster still try to connect here"

/* Options that mean something else for one command. */
static const struct {
    const char *command;
    enum option_id option;
    const char *help;
} help_overrides[] = {
    {"lock", OPT_DRY_RUN, "show and check the options and the file without taking the lock"},
    {"lock", OPT_FORCE, "take --address even if another host answers for it"},
    {"lock", OPT_CHECK_START,
     "while the service starts, ignore failed checks until the first success, for at most D "
     "(default 1m). If you give this option, the units must also start within D"},
    {"lock", OPT_TTL, "how long a failed host keeps the lock (default 10s)"},
    {"once", OPT_TTL, "how long a failed host keeps the job's lock (default 10s)"},
    {"exec", OPT_GRACE,
     "time from SIGTERM to SIGKILL (default 90s in a planned move, otherwise 2s). If raftd or a "
     "majority of the voters does not answer, CMD gets at most a tenth of the claim's duration "
     "(40ms by default)"},
    {"drain", OPT_FORCE, "also stop the holders that have no standby"},
    {"evict", OPT_FORCE,
     "evict even a holder that cannot stop its units, which then run on two hosts"},
    {"evict", OPT_FENCE, "only while the holder's fencing token is N"},
    {"step-down", OPT_FENCE, "with --lock: only while the holder's fencing token is N"},
    {"transfer", OPT_FENCE, "with --lock: only while the holder's fencing token is N"},
    {"report", OPT_UNIT, "include this unit's whole journal; can be repeated"},
    {"backup", OPT_FORGET,
     "without FILE: clear the backup warning of a member that no longer makes backups"},
    {"import", OPT_FORCE, "import what can be stored, and report the rest"},
    {"init", OPT_FORCE, DESPITE_CALLS},
    {"bootstrap", OPT_FORCE, DESPITE_CALLS},
    {"restore", OPT_FORCE, DESPITE_CALLS},
    {"invite", OPT_FORCE,
     "with --replace: remove OLD after a short silence, and even if too few voters would answer"},
    {"join", OPT_FORCE,
     "continue even if this host lacks the invited address, no member answers, a renewed "
     "certificate has fewer names, or another member has not completed the previous step of a CA "
     "change"},
    {"new-authority", OPT_FORCE, "continue even if an earlier CA change is unfinished"},
    {"new-authority", OPT_NAME, "the name of the cluster, if it has none yet"},
    {"maintain", OPT_CHECK,
     "a shell command that must exit with 0 within --timeout before the maintenance ends"},
    {"maintain", OPT_WAIT_TIMEOUT,
     "give up if the maintenance cannot begin within D (default: never)"},
    {"maintain", OPT_FORCE,
     "turn obstacles into warnings, but still wait for contact with the leader, for the permit "
     "and for jobs of raftctl once, and still refuse if a program could not restart"},
    {"maintain", OPT_CLEAN_UP, "end the maintenance after a boot (for raftd-maintain.service)"},
    {"once", OPT_VALUE, "the name to record with the run (default: this host's name)"},
    {"once", OPT_WAIT_TIMEOUT,
     "how long to wait for another run or holder (default and limit: one period, but at least 30s, "
     "and 28d for month)"},
};

const char *options_help(const struct command *command, enum option_id id)
{
    for (size_t i = 0; i < sizeof help_overrides / sizeof help_overrides[0]; i++) {
        if (help_overrides[i].option == id &&
            strcmp(help_overrides[i].command, command->name) == 0) {
            return help_overrides[i].help;
        }
    }
    return ctl_options[id].help;
}

struct parser {
    const struct command *commands;
    uint32_t word_count, next_word;
    char *const *words;
    uint32_t file_line;      /* line number in a lock's file; 0 for the command line */
    bool is_after_dashes;    /* after -- */
    bool is_unknown_command; /* the command is unknown, so the words after it are ignored */
    struct invocation *inv;
    struct ctl_error *error; /* its code is 0 until the first mistake */
    bool is_from_file;       /* the value comes from a lock's file */
};

static bool option_applies(const struct command *command, enum option_id id)
{
    return id < OPT_GLOBALS || (command && command_takes_option(command, id));
}

/* Records a usage error, unless there is one already, because later mistakes are often caused by
 * the first. */
#define USAGE_ERROR(p, ...)                                                                        \
    do {                                                                                           \
        if ((p)->error->code == 0) {                                                               \
            (void)ctl_fail((p)->error, -RD_EUSAGE, __VA_ARGS__);                                   \
        }                                                                                          \
    } while (0)

/* Returns the prefix of an option's name in a message: "--", or "" for a key in a lock's file. */
static const char *dashes(const struct parser *p)
{
    return p->is_from_file ? "" : "--";
}

static void parse_choice(struct parser *p, const struct option *o, const char *text,
                         uint64_t *number)
{
    char list[128] = "";

    for (uint64_t i = 0; o->choices[i]; i++) {
        if (strcasecmp(o->choices[i], text) == 0) {
            *number = i;
            return;
        }
        size_t used = strlen(list);
        (void)snprintf(list + used, sizeof list - used, "%s%s", i ? ", " : "", o->choices[i]);
    }
    USAGE_ERROR(p, "%s%s: '%s' is not one of: %s", dashes(p), o->name, text, list);
}

static bool is_month(const char *text)
{
    const char *word = typed_skip_blanks(text + (text[0] == '1' || text[0] == '@'));

    return !strcasecmp(word, "month") || !strcasecmp(word, "months") ||
           !strcasecmp(word, "monthly") || !strcasecmp(word, "mo");
}

bool options_unit_may_be_months(const char *duration)
{
    return strcmp(duration + strspn(duration, "0123456789. "), "M") == 0;
}

static void parse_duration(struct parser *p, const struct option *o, const char *text,
                           uint64_t *number)
{
    const bool is_long = o->min >= 1000;
    const bool is_history = o == &ctl_options[OPT_SINCE];
    const char *examples = is_history ? "30m, 12h or 7d"
                           : is_long  ? "15m, 24h, 7d or month"
                                      : "500ms or 2s";
    uint64_t v = 0;

    if (is_history && options_unit_may_be_months(text)) {
        USAGE_ERROR(p,
                    "the unit M of --since could mean minutes, or months as for systemd: write m, "
                    "or days as in 30d");
        return;
    }
    if (units_parse_duration(text, &v) || v < o->min || v > o->max) {
        USAGE_ERROR(p,
                    "%s%s: '%s' is not a duration of %" PRIu64 "%s to %" PRIu64
                    "h with its unit, as in %s",
                    dashes(p), o->name, text, is_long ? o->min / 1000 : o->min,
                    is_long ? "s" : "ms", o->max / 3600000, examples);
        return;
    }
    *number = v;
}

static void parse_number(struct parser *p, const struct option *o, const char *text,
                         uint64_t *number)
{
    uint64_t v = 0;
    int code = o->kind == OPTION_SIZE ? units_parse_size(text, &v)
                                      : units_parse_number(text, 0, UINT64_MAX, &v);

    if (code) {
        USAGE_ERROR(p, "%s%s: '%s' is not a %s", dashes(p), o->name, text,
                    o->kind == OPTION_SIZE ? "size, as in 128 or 4K" : "number");
    } else if (v < o->min) {
        USAGE_ERROR(p, "%s%s: '%s' is below the minimum, %" PRIu64, dashes(p), o->name, text,
                    o->min);
    } else if (v > o->max) {
        USAGE_ERROR(p, "%s%s: '%s' is above the limit, %" PRIu64, dashes(p), o->name, text, o->max);
    } else {
        *number = v;
    }
}

uint64_t options_number(const struct invocation *inv, enum option_id id, uint64_t absent)
{
    return inv->given[id] ? inv->number[id] : absent;
}

struct option_values *options_value_list(struct invocation *inv, enum option_id id)
{
    return id == OPT_VIP ? &inv->addresses : id == OPT_UNIT ? &inv->units : NULL;
}

const char *options_value_at(const struct invocation *inv, enum option_id id, uint32_t number)
{
    if (id == OPT_VIP || id == OPT_UNIT) {
        const struct option_values *values = id == OPT_UNIT ? &inv->units : &inv->addresses;

        return number < values->count ? values->text[number] : NULL;
    }
    if (number || !inv->given[id]) {
        return NULL;
    }
    return ctl_options[id].kind == OPTION_FLAG ? "yes" : inv->text[id];
}

const char *options_instance_label(const struct invocation *inv)
{
    const char *text = getenv("RAFTCTL_LABEL"); /* NOLINT(concurrency-mt-unsafe) */

    return inv->given[OPT_LABEL] ? inv->text[OPT_LABEL] : text;
}

bool options_allow_unsupervised(const struct invocation *inv)
{
    const char *text = getenv("RAFTCTL_UNSUPERVISED"); /* NOLINT(concurrency-mt-unsafe) */
    bool is_allowed = false;

    return inv->given[OPT_UNSUPERVISED] ||
           (text && units_parse_yes_no(text, &is_allowed) == 0 && is_allowed);
}

bool options_differ(const struct invocation *a, const struct invocation *b, enum option_id id)
{
    if (ctl_options[id].kind != OPTION_TEXT) {
        return a->given[id] != b->given[id] || (a->given[id] && a->number[id] != b->number[id]);
    }
    for (uint32_t i = 0;; i++) {
        const char *of_a = options_value_at(a, id, i), *of_b = options_value_at(b, id, i);

        if (!of_a || !of_b || strcmp(of_a, of_b) != 0) {
            return of_a || of_b;
        }
    }
}

static void add_repeated_value(struct parser *p, enum option_id id, struct option_values *values)
{
    const int most = id == OPT_UNIT ? OPTION_UNITS_MAX : OPTION_VALUES_MAX;

    if ((int)values->count == most) {
        USAGE_ERROR(p, "%s%s: '%s' is one too many; a lock can have at most %d", dashes(p),
                    ctl_options[id].name, p->inv->text[id], most);
    } else {
        values->file_line[values->count] = p->file_line;
        values->text[values->count++] = p->inv->text[id];
    }
    p->inv->text[id] = values->text[0];
    p->inv->file_line[id] = values->file_line[0];
}

/* Returns an option's value without quotes and a trailing comment, which are removed in place. A
 * key, lock name, value or script is returned unchanged. */
static const char *unquote_value(enum option_id id, char *typed)
{
    const unsigned how = ctl_options[id].kind == OPTION_TEXT ? TYPED_TEXT | TYPED_PATH : 0;

    return id == OPT_FROM || id == OPT_LOCK || id == OPT_VALUE || ctl_options[id].script_kind
               ? typed
               : typed_extract_value(typed, how | TYPED_ARGUMENT, NULL);
}

/* Validates the value of an option and stores it in the invocation. `given` is NULL for a flag
 * without a value. */
static void parse_value(struct parser *p, enum option_id id, const char *given)
{
    const struct option *o = &ctl_options[id];
    uint64_t *number = &p->inv->number[id];
    const char *text = given ? given : "";

    p->inv->given[id] = true;
    p->inv->text[id] = text;
    p->inv->file_line[id] = p->file_line;
    if (options_value_list(p->inv, id)) {
        add_repeated_value(p, id, options_value_list(p->inv, id));
    }
    switch (o->kind) {
    case OPTION_FLAG: /* --json=no has the same effect as no --json */
        if (given && units_parse_yes_no(given, &p->inv->given[id])) {
            USAGE_ERROR(p, "%s%s: '%s' is neither yes nor no", dashes(p), o->name, given);
        }
        break;
    case OPTION_TEXT:
        if (!text[0] && id != OPT_VALUE) {
            USAGE_ERROR(p, "%s%s: the value is empty", dashes(p), o->name);
        } else if (id == OPT_VALUE && password_is_in(text)) {
            USAGE_ERROR(p, "--value " PASSWORD_REFUSAL);
        } else if (id == OPT_LABEL && strlen(text) >= INSTANCE_LABEL_SIZE) {
            USAGE_ERROR(p, "--label has %zu bytes, and the limit is %d. Shorten it", strlen(text),
                        INSTANCE_LABEL_SIZE - 1);
        }
        break;
    case OPTION_NUMBER:
    case OPTION_SIZE:
        if (!o->choices || strcasecmp(o->choices[0], text) != 0) {
            parse_number(p, o, text, number);
        }
        break;
    case OPTION_DURATION:
        if (id != OPT_EVERY || !is_month(text)) { /* a month is the number 0 */
            parse_duration(p, o, text, number);
        }
        break;
    case OPTION_CHOICE:
        parse_choice(p, o, text, number);
        break;
    }
}

int options_set_value(struct invocation *inv, enum option_id id, const char *text, uint32_t line,
                      struct ctl_error *e)
{
    e->code = 0;
    parse_value(&(struct parser){.inv = inv, .file_line = line, .error = e, .is_from_file = true},
                id, text);
    return e->code;
}

/* Returns the command's option with this name of `size` bytes, or with this letter if `size` is 0.
 * Returns OPT_COUNT if there is none. Options of different commands may have the same name. */
static enum option_id find_option(const struct command *command, const char *name, size_t size)
{
    for (enum option_id id = 0; id < OPT_COUNT; id++) {
        const struct option *o = &ctl_options[id];
        const bool is_named = size ? strlen(o->name) == size && memcmp(o->name, name, size) == 0
                                   : o->short_letter == *name;

        if (is_named && option_applies(command, id)) {
            return id;
        }
    }
    return OPT_COUNT;
}

static void reject_unknown_option(struct parser *p, const char *word)
{
    const struct command *c = p->inv->command;
    const bool is_lock =
        strcmp(word, "--lock") == 0 || strncmp(word, "--lock=", strlen("--lock=")) == 0;

    if (c && is_lock && c->takes_lock_name) {
        USAGE_ERROR(
            p,
            "this command does not take the option '%s': give the name without --lock, as in "
            "raftctl %s NAME",
            word, c->name);
    } else if (c) {
        USAGE_ERROR(
            p,
            "this command does not take the option '%s' (write -- before a value that begins "
            "with -)",
            word);
    } else {
        USAGE_ERROR(
            p, "unknown option '%s' before the command (a command's own options stand after it)",
            word);
    }
}

/* Parses one option and its value. The value is `inside`, a part of the option's word, or the next
 * word if `inside` is NULL. */
static void parse_option(struct parser *p, enum option_id id, const char *word, char *inside)
{
    if (id >= OPT_COUNT) {
        reject_unknown_option(p, word);
        return;
    }
    const struct option *o = &ctl_options[id];
    if (!o->placeholder) {
        parse_value(p, id, inside ? unquote_value(id, inside) : NULL);
        return;
    }
    if (!inside) {
        if (p->next_word == p->word_count) {
            USAGE_ERROR(p, "--%s needs a value: --%s %s", o->name, o->name, o->placeholder);
            return;
        }
        inside = p->words[p->next_word++];
    }
    if (id >= OPT_GLOBALS && p->inv->given[id] && !options_value_list(p->inv, id)) {
        USAGE_ERROR(p, "--%s is given twice", o->name); /* it is not clear which one was meant */
        return;
    }
    parse_value(p, id, unquote_value(id, inside));
}

static void parse_long_option(struct parser *p, char *word)
{
    char *equals = strchr(word, '=');
    size_t size = equals ? (size_t)(equals - word) - 2 : strlen(word) - 2;

    parse_option(p, find_option(p->inv->command, word + 2, size), word, equals ? equals + 1 : NULL);
}

/* Parses a word of short options, as in -q, -s PATH, -sPATH or -qs PATH. */
static void parse_short_options(struct parser *p, char *word)
{
    for (char *c = word + 1; *c; c++) {
        enum option_id id = find_option(p->inv->command, c, 0);
        bool with_value = id < OPT_COUNT && ctl_options[id].placeholder;
        parse_option(p, id, word, with_value && c[1] ? c + 1 : NULL);
        if (id == OPT_COUNT || with_value) {
            return;
        }
    }
}

static void parse_command(struct parser *p, const char *word)
{
    p->inv->command = p->is_unknown_command ? NULL : command_find(p->commands, word);
    if (p->inv->command || p->error->code) {
        return; /* after an unknown option the word may be its value */
    }
    p->is_unknown_command = true;
    const char *near = command_suggest_similar(
        p->commands, word, p->next_word < p->word_count ? p->words[p->next_word] : NULL);
    if (near) {
        USAGE_ERROR(p, "there is no command '%s'; did you mean '%s'?", word, near);
    } else {
        USAGE_ERROR(p, "there is no command '%s'", word);
    }
}

static void reject_extra_argument(struct parser *p, const char *word)
{
    const struct invocation *inv = p->inv;
    const bool is_watch = strcmp(inv->command->name, "watch") == 0;

    if (strcmp(inv->command->name, "join") == 0) {
        USAGE_ERROR(p, INVITATION_REFUSAL);
    } else if (inv->args_count && strcmp(inv->command->name, "transfer") != 0) {
        USAGE_ERROR(p, "unexpected argument '%s' (quote a value that has spaces)", word);
    } else if (option_applies(inv->command, OPT_LOCK) && !inv->given[OPT_LOCK]) {
        USAGE_ERROR(p, "unexpected argument '%s' (for a lock: --lock %s%s)", word,
                    shell_quote_word(word).text, is_watch ? "; for keys: watch-key" : "");
    } else {
        USAGE_ERROR(p, "unexpected argument '%s'%s", word,
                    is_watch ? " (for keys: watch-key)" : "");
    }
}

static void parse_argument(struct parser *p, const char *word)
{
    struct invocation *inv = p->inv;
    const struct command_arg_limits args = command_arg_limits(inv->command);

    if (args.program_usage && inv->args_count + 1 == args.max) {
        inv->args_count++;
        inv->program_argv = p->words + p->next_word - 1;
        p->next_word = p->word_count;
        return;
    }
    if (args.program_usage && p->is_after_dashes) {
        USAGE_ERROR(p, "an argument is missing before --: %s", inv->command->args_usage);
    }
    if (inv->args_count == args.max) {
        reject_extra_argument(p, word);
        return;
    }
    inv->args[inv->args_count++] = word;
}

static void check_required_arguments(struct parser *p)
{
    struct invocation *inv = p->inv;

    if (inv->given[OPT_HELP] || inv->given[OPT_VERSION]) {
        return;
    }
    if (!inv->command) {
        USAGE_ERROR(p, "a command is missing");
        return;
    }
    const bool needs_one_less = inv->given[OPT_VIP] || inv->given[OPT_ATTACH] ||
                                inv->given[OPT_UNIT] || inv->given[OPT_LOCK_FILE] ||
                                inv->given[OPT_CLEAN_UP] || inv->given[OPT_RELOAD] ||
                                inv->given[OPT_FREE_UNITS] || inv->given[OPT_FORGET];
    if (inv->args_count + needs_one_less < command_arg_limits(inv->command).min) {
        USAGE_ERROR(p, "an argument is missing: %s", inv->command->args_usage);
    }
    for (const enum option_id *o = inv->command->required_options; *o != OPT_END; o++) {
        if (!inv->given[*o]) {
            USAGE_ERROR(p, "--%s %s is missing", ctl_options[*o].name, ctl_options[*o].placeholder);
        }
    }
}

/* Returns true if a word that begins with '-' is a negative number and thus an argument, as in "put
 * n -5". No option has a digit as its letter. */
static bool is_negative_number(const struct parser *p, const char *word)
{
    const struct command *c = p->inv->command;

    return c && c->args_usage[0] && !command_arg_limits(c).program_usage &&
           isdigit((unsigned char)word[1 + (word[1] == '.')]);
}

int options_parse(const struct command *commands, uint32_t count, char *const *words,
                  struct invocation *out, struct ctl_error *e)
{
    struct parser p = {
        .commands = commands, .word_count = count, .words = words, .inv = out, .error = e};

    *out = (struct invocation){.program_argv = words + count};
    e->code = 0;
    while (p.next_word < count) {
        char *word = words[p.next_word++];
        bool is_option =
            !p.is_after_dashes && word[0] == '-' && word[1] && !is_negative_number(&p, word);
        if (is_option && strcmp(word, "--") == 0) {
            p.is_after_dashes = true;
        } else if (is_option && word[1] == '-') {
            parse_long_option(&p, word);
        } else if (is_option) {
            parse_short_options(&p, word);
        } else {
            if (out->command) {
                parse_argument(&p, word);
            } else {
                parse_command(&p, word);
            }
        }
    }
    check_required_arguments(&p);
    if (e->code && strstr(e->message, TYPED_INVITATION)) {
        (void)ctl_fail(e, -RD_EUSAGE, INVITATION_REFUSAL);
    }
    if (e->code && out->command) {
        e->exit_status = out->command->usage_exit_status;
    }
    return e->code;
}
