/* options.h - the command line as data: which options exist, what values they take, what was given.
 *
 * There is one table of options for all commands. Each command lists those it takes. The global
 * options are taken before and after the name of the command. Threads: one. Ownership: an
 * invocation borrows argv, and cuts comments and quotes off its values. */
#ifndef RAFTD_CLIENT_OPTIONS_H
#define RAFTD_CLIENT_OPTIONS_H

#include <stdint.h>

#include "client/error.h"

enum option_id {
    OPT_SOCKET, /* the global ones come first */
    OPT_JSON,
    OPT_TIMEOUT,
    OPT_QUIET,
    OPT_HELP,
    OPT_VERSION,
    OPT_IF_REVISION,
    OPT_FENCE,
    OPT_LOCK,
    OPT_VALUE,
    OPT_WATCH,
    OPT_STALE,
    OPT_LIMIT,
    OPT_KEYS_ONLY,
    OPT_FROM,
    OPT_PREFIX,
    OPT_TTL,
    OPT_LEASE,
    OPT_LEASED,
    OPT_AFTER,
    OPT_FOR,
    OPT_CLIENTS,
    OPT_CONNECTIONS,
    OPT_SIZE,
    OPT_DURATION,
    OPT_OP,
    OPT_KEEP,
    OPT_KEEP_NEWEST,
    OPT_DATA_DIR,
    OPT_LEARNER,
    OPT_NO_WAIT,
    OPT_IF_LEADER,
    OPT_UNLESS_EXEC,
    OPT_FORCE,
    OPT_FEW_VOTERS,
    OPT_STOP_SERVICES,
    OPT_UNSUPERVISED,
    OPT_APPLICATIONS_STOPPED,
    OPT_MEMBERS,
    OPT_REVISION,
    OPT_TERM,
    OPT_ID,
    OPT_ADDRESS,
    OPT_VIP,
    OPT_INTERFACE,
    OPT_UNIT,
    OPT_FORCE_UNMOUNT,
    OPT_BARRIER,
    OPT_RESET_AFTER,
    OPT_ATTACH,
    OPT_ATTACH_INTERVAL,
    OPT_ATTACH_TIMEOUT,
    OPT_READY,
    OPT_NOTIFY,
    OPT_NOTIFY_TIMEOUT,
    OPT_PREFER,
    OPT_LABEL,
    OPT_LOCK_FILE,
    OPT_DRY_RUN,
    OPT_CLEAN_UP,
    OPT_RELOAD,
    OPT_FREE_UNITS,
    OPT_HOOK,
    OPT_HOOK_TIMEOUT,
    OPT_WAIT_TIMEOUT,
    OPT_GRACE,
    OPT_CHECK,
    OPT_CHECK_INTERVAL,
    OPT_CHECK_TIMEOUT,
    OPT_CHECK_FAILURES,
    OPT_CHECK_START,
    OPT_REBOOT,
    OPT_RELEASE,
    OPT_TOLERATES,
    OPT_PLUGIN,
    OPT_EVERY,
    OPT_RETRY,
    OPT_FORGET,
    OPT_STOP,
    OPT_CONFIG,
    OPT_NAME,
    OPT_APPLICATION,
    OPT_ADVERTISE,
    OPT_CA_KEY,
    OPT_DAYS,
    OPT_REPLACE,
    OPT_RENEW,
    OPT_TRUST,
    OPT_TRUST_ONLY,
    OPT_HOST,
    OPT_ALL,
    OPT_SINCE,
    OPT_COUNT,
    OPT_GLOBALS = OPT_VERSION + 1,
    OPT_END = 0, /* ends a command's list, which has no global option */
};

enum option_kind {
    OPTION_FLAG,
    OPTION_TEXT,
    OPTION_NUMBER,   /* low..high, or the only word of `choices`, which is the number 0 */
    OPTION_SIZE,     /* low..high bytes */
    OPTION_DURATION, /* low..high ms */
    OPTION_CHOICE,   /* one of `choices`; the number is its index */
};

/* What a reload does with a change of an option in the file of a lock. */
enum option_reload_mode {
    KEY_NONE,  /* the file has no such key */
    KEY_FIXED, /* a change needs a restart */
    /* a reload updates context->inv; a resource that copies the value needs `reload`
     * (resource.h) */
    KEY_LIVE,
};

enum option_script_kind {
    SCRIPT_NONE,
    SCRIPT_PLAIN,          /* the value is a line for /bin/sh */
    SCRIPT_WITH_ARGUMENTS, /* the same, and script_put_command() adds arguments */
};

struct option {
    const char *name;  /* without dashes */
    char short_letter; /* the short option; 0 if none */
    enum option_kind kind;
    const char *placeholder; /* placeholder in help; NULL if the option takes no value */
    uint64_t min, max;
    const char *const *choices; /* NULL-terminated */
    const char *help;
    enum option_reload_mode reload_mode;
    enum option_script_kind script_kind;
};
extern const struct option ctl_options[OPT_COUNT];

struct command;

enum { INVOCATION_ARGS_MAX = 4, OPTION_VALUES_MAX = 64, OPTION_UNITS_MAX = 16 };

/* The values of an option that can be repeated. The invocation's set[] and text[] have the
 * first. */
struct option_values {
    uint32_t count;
    const char *text[OPTION_VALUES_MAX];
    uint32_t file_line[OPTION_VALUES_MAX];
};

struct invocation {
    const struct command *command; /* NULL: no command word was given */
    uint32_t args_count;
    const char *args[INVOCATION_ARGS_MAX];
    /* the other program's command line (see struct command_arg_limits); ends with NULL, may be
     * empty */
    char *const *program_argv;
    bool is_batch_line; /* the command is a line of a batch */
    bool given[OPT_COUNT];
    const char *text[OPT_COUNT];
    uint64_t number[OPT_COUNT];
    uint32_t file_line[OPT_COUNT]; /* line number in the lock's file; 0 if from the command line */
    struct option_values addresses, units;
    uint32_t warnings_count;
    const char **warnings; /* see lock_file_warn() */
};

/* Parses a command line (argv without the program's name; words[count] is NULL) into `out`. Returns
 * 0, or -RD_EUSAGE for the first mistake. Even then all words are parsed and `out` is filled in, so
 * that --json works in any position. --help and --version take precedence over missing
 * arguments. */
int options_parse(const struct command *commands, uint32_t count, char *const *words,
                  struct invocation *out, struct ctl_error *e);

/* Validates an option's value from this line of a lock's file, and stores it in `inv`, which
 * borrows `text`. Returns 0 or -RD_EUSAGE. */
int options_set_value(struct invocation *inv, enum option_id id, const char *text, uint32_t line,
                      struct ctl_error *e);
/* Returns the numeric value of an option, or `absent` if the option is not given. */
uint64_t options_number(const struct invocation *inv, enum option_id id, uint64_t absent);
/* Returns the list of values of a repeatable option, or NULL if the option cannot be repeated. */
struct option_values *options_value_list(struct invocation *inv, enum option_id id);
/* Returns the option's value with index `number`, in the form that options_set_value() accepts, or
 * NULL if there is no such value. */
const char *options_value_at(const struct invocation *inv, enum option_id id, uint32_t number);
/* Returns true if the option has different values in `a` and `b`. Parsed values are compared, so 2s
 * equals 2000ms. */
bool options_differ(const struct invocation *a, const struct invocation *b, enum option_id id);

/* Returns the help text of an option, in the wording for this command if there is a special one. */
const char *options_help(const struct command *command, enum option_id id);

/* Returns --label, or else RAFTCTL_LABEL, or NULL if neither is set. */
const char *options_instance_label(const struct invocation *inv);

/* Returns true if --unsupervised is given, or is set by RAFTCTL_UNSUPERVISED=yes. */
bool options_allow_unsupervised(const struct invocation *inv);

/* Returns true if the unit of `duration` is M, which means minutes here and months for systemd. */
bool options_unit_may_be_months(const char *duration);

#endif
