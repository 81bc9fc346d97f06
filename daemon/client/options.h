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
    OPT_FLOATING,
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
    OPTION_CHOICE,   /* one of `choices`, number: which */
};

/* What a reload does with a change of an option in the file of a lock. */
enum option_key {
    KEY_NONE,  /* the file has no such key */
    KEY_FIXED, /* only a new start applies it */
    KEY_LIVE,  /* context->inv gets it. A resource with a copy needs `reload` (resource.h) */
};

enum option_script {
    SCRIPT_NONE,
    SCRIPT_PLAIN,          /* the value is a line for /bin/sh */
    SCRIPT_WITH_ARGUMENTS, /* the same, with script_put_command() */
};

struct option {
    const char *name; /* without dashes */
    char letter;      /* 0: none */
    enum option_kind kind;
    const char *value; /* placeholder in help; NULL: takes none */
    uint64_t low, high;
    const char *const *choices; /* NULL-terminated */
    const char *help;
    enum option_key key;
    enum option_script script;
};
extern const struct option ctl_options[OPT_COUNT];

struct command;

enum { INVOCATION_ARGS_MAX = 4, OPTION_VALUES_MAX = 64, OPTION_UNITS_MAX = 16 };

/* The values of an option that can be repeated. The invocation's set[] and text[] have the
 * first. */
struct option_values {
    uint32_t count;
    const char *text[OPTION_VALUES_MAX];
    uint32_t line[OPTION_VALUES_MAX];
};

struct invocation {
    const struct command *command; /* NULL: no command word was given */
    uint32_t args_count;
    const char *args[INVOCATION_ARGS_MAX];
    char *const *rest; /* see struct command_args: as it stands, up to a NULL; may be empty */
    bool is_line;      /* of a batch */
    bool set[OPT_COUNT];
    const char *text[OPT_COUNT];
    uint64_t number[OPT_COUNT];
    uint32_t line[OPT_COUNT]; /* in the file of a lock; 0: from the command line */
    struct option_values addresses, units;
    uint32_t warnings_count;
    const char **warnings; /* see lock_file_warn() */
};

/* Parse words for a table of commands (argv without the program's name). The first mistake is the
 * one reported, but all words are looked at, so that --json counts wherever it stands; `out` is
 * filled in either way. 0, or -RD_EUSAGE. --help and --version win over missing arguments.
 * words[count] is NULL. */
int options_parse(const struct command *commands, uint32_t count, char *const *words,
                  struct invocation *out, struct ctl_error *e);

/* Checks and stores a value from a line of a file. Borrows `text`. 0, or -RD_EUSAGE. */
int options_take(struct invocation *inv, enum option_id id, const char *text, uint32_t line,
                 struct ctl_error *e);
/* The number of an option, or `absent` if it is not given. */
uint64_t options_number(const struct invocation *inv, enum option_id id, uint64_t absent);
/* NULL: the option cannot be repeated. */
struct option_values *options_values(struct invocation *inv, enum option_id id);
/* A value as options_take() takes it, counted from 0. NULL: the option has no more. */
const char *options_text(const struct invocation *inv, enum option_id id, uint32_t number);
/* Has the option another value, or other values, in `b`? 2s and 2000ms are the same. */
bool options_differ(const struct invocation *a, const struct invocation *b, enum option_id id);

/* The help of an option, as this command means it. */
const char *options_help(const struct command *command, enum option_id id);

/* Returns --label, or else RAFTCTL_LABEL; NULL: neither is set. */
const char *options_label(const struct invocation *inv);

/* These two overrides can also be set by RAFTCTL_UNSUPERVISED=yes and RAFTCTL_BARRIER=none. */
bool options_allow_unsupervised(const struct invocation *inv);
bool options_waive_barrier(const struct invocation *inv);

/* Returns true if the unit of `duration` is M, which means minutes here and months for systemd. */
bool options_may_mean_months(const char *duration);

#endif
