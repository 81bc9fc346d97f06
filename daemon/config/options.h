/* options.h - the table of options. The parser, the defaults, --dump-config, the manuals and the
 * tests read it. A new key needs a new row. If no `enum config_option_kind` fits its values, it
 * also needs a new kind.
 *
 * For the files of this directory only. Threads: any (the table is constant). */
#ifndef RAFTD_CONFIG_OPTIONS_H
#define RAFTD_CONFIG_OPTIONS_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "config/config.h"

enum config_option_kind {
    OPTION_ID,        /* uint32_t, low..high */
    OPTION_COUNT,     /* uint64_t, low..high */
    OPTION_DURATION,  /* uint64_t milliseconds, low..high */
    OPTION_SIZE,      /* uint64_t bytes, low..high */
    OPTION_MODE,      /* uint32_t permission bits, written in octal */
    OPTION_TEXT,      /* char[size] */
    OPTION_LISTEN,    /* struct host_port */
    OPTION_ADVERTISE, /* char[size], an address that can be dialled */
    OPTION_MEMBER,    /* config.members, repeatable */
    OPTION_HTTP,      /* struct config_list, repeatable */
    OPTION_DNS,       /* the same, without Unix sockets */
    OPTION_CGROUP,    /* the same, with control groups */
    OPTION_NAMES,     /* struct application_list */
    OPTION_WORDS,     /* the same, with the names of locks or accounts */
    OPTION_LEVEL,     /* enum log_level */
    OPTION_FORMAT,    /* enum log_format */
    OPTION_YES_NO,    /* bool */
};

enum {
    OPTION_REPEATABLE = 1,
    OPTION_RELOADABLE = 2, /* may change at run time: a plain value without pointers */
    OPTION_EMPTY_OK = 4,   /* "key =" is allowed: not set, none, or off */
    OPTION_FILE = 8,       /* the path of an existing file, or of one that raftd creates */
    OPTION_SECRET = 16, /* it is published, so a password is refused, and no message repeats it */
    OPTION_ACCESS = 32, /* it restricts who may use a port or socket */
};

struct config_option {
    const char *section, *key;
    const char *default_text;      /* "": not set, or computed as the help says */
    const char *help;              /* whole sentences; --dump-config wraps them */
    uint64_t min_value, max_value; /* limits of numbers, durations and sizes */
    size_t offset, size;           /* of the field in struct config */
    enum config_option_kind kind;
    unsigned flags;
};

enum { OPTIONS = 47 };
extern const struct config_option option_table[OPTIONS];
static_assert((int)OPTIONS <= (int)CONFIG_OPTIONS_MAX, "each option has its origin");

/* Returns the public description of an option, with the name of its environment variable. */
struct config_option_info option_info(const struct config_option *o);

/* Returns true if `typed` is a spelling of `name`. Case does not matter, and '_', '-' and a blank
 * are alike. */
bool option_name_matches(const char *name, const char *typed);

/* Returns the option with this section and key, or NULL. */
const struct config_option *option_find(const char *section, const char *key);
bool option_is_section(const char *section);

/* Appends a hint on an unknown section or key to an error message: the most similar name, or the
 * list of names. */
void option_suggest_section(const char *section, struct buf *out);
void option_suggest_key(const char *section, const char *key, struct buf *out);
void option_suggest_similar_key(const char *section, const char *const *names, const char *key,
                                struct buf *out);

/* Stores a value that typed_extract_value() has read. For a repeatable option it adds one, and ""
 * removes all before it. 0, or -RD_EINVALID with the reason and the remedy appended to `why`; then
 * `c` is unchanged. */
int option_set(const struct config_option *o, const char *value, struct config *c, struct buf *why);

/* option_value_count() returns the number of an option's values (0 only for an empty repeatable
 * option). option_print() appends the `nth` value in the form that option_set() reads. */
uint32_t option_value_count(const struct config_option *o, const struct config *c);
void option_print(const struct config_option *o, const struct config *c, uint32_t nth,
                  struct buf *out);

#endif
