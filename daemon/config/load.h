/* load.h - the steps of config_load(), for the files of this directory only.
 *
 * config_load() reads the file (file.c), the -o options (load.c) and the variables
 * (environment.c), and then checks the whole (check.c). All steps store values in struct
 * config_loader, and report errors by load_error(). */
#ifndef RAFTD_CONFIG_LOAD_H
#define RAFTD_CONFIG_LOAD_H

#include <stdint.h>

#include "base/buf.h"
#include "config/config.h"
#include "config/options.h"

/* Where a value was written. */
struct value_location {
    int line;                               /* of the file; 0: the whole file */
    const char *override_argument;          /* or the argument of -o; borrowed */
    const struct config_option *env_option; /* or the variable of this option */
};

struct config_loader {
    const char *path;
    const struct config_file_schema *custom_schema; /* NULL: those of raftd.conf */
    bool has_no_file;                               /* the default file does not exist */
    uint32_t running_node_id;                       /* node_id of the source */
    struct buf *errors;
    struct buf *warnings; /* may be NULL */
    uint32_t errors_count;
    uint32_t refused_values_count; /* the errors that concern the value of a known option */
    struct config config;
    struct {
        bool is_set_by_user; /* in the file, by -o or by its variable */
        bool
            was_value_refused; /* a value was refused, so checks of several options skip this one */
        struct value_location place;
    } options[OPTIONS];
    struct value_location member_locations[CONFIG_FOUNDERS_MAX]; /* for each of config.members */
    int node_section_line;                                       /* of "[node]"; 0: it is missing */
};

/* Appends the prefix of a message about a value: "file:line: ", "-o section.key=value: " or
 * "VARIABLE: ". */
void load_put_location_prefix(const char *path, struct value_location place, struct buf *out);
void load_error(struct config_loader *l, struct value_location place, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Adds a warning about an option, with the text in `why`. Does nothing if `why` is empty. */
void load_warning(struct config_loader *l, const struct config_option *o,
                  struct value_location place, const struct buf *why);

char *load_trim(char *text, const char *blanks); /* removes these at both ends */
/* Checks and stores one value, as the user wrote it. */
void load_value(struct config_loader *l, const struct config_option *o, const char *typed,
                struct value_location place);
/* Checks and stores the argument of one -o, which is "section.key=value". */
void load_override(struct config_loader *l, const char *typed);

/* Reads the configuration file. Returns false after reporting that it cannot be read; the caller
 * should then not report missing options. */
bool load_file(struct config_loader *l, const struct config_source *source);
bool load_is_file_missing(const char *path);

/* Reads the variables of the options that are not set yet, and warns of misspelt ones. */
void load_environment(struct config_loader *l);

/* Computes options that depend on others, and checks options that depend on each other. Checks
 * nothing if a line could not be understood, because the missing or wrong value may be on that
 * line. */
void load_fill_defaults_and_check(struct config_loader *l);

#endif
