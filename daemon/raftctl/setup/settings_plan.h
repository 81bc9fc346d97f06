/* settings_plan.h - the changes that `init` and `join` make to raftd.conf.
 *
 * Threads: one. Errors: 0, or a negative code and the error. Ownership: call plan_done() also after
 * an error. */
#ifndef RAFTD_RAFTCTL_SETUP_SETTINGS_PLAN_H
#define RAFTD_RAFTCTL_SETUP_SETTINGS_PLAN_H

#include "client/error.h"
#include "config/config.h"

enum { PLAN_CHANGES_MAX = 24, PLAN_VALUE_SIZE = 2048 };

struct settings_plan {
    const char *path; /* borrowed */
    bool file_exists;
    struct buf old_text, new_text; /* the text of the file */
    uint32_t changes_count;
    char *changes[PLAN_CHANGES_MAX]; /* "section.key=value" */
    struct buf
        changes_text; /* the changes that `new_text` has and `old_text` lacks, for a message */
    struct buf conflicts;
    struct config config; /* the result, after plan_check() */
};

struct setting {
    bool is_given; /* in the file or in the environment; it may be empty */
    bool is_in_file;
    char value[PLAN_VALUE_SIZE];
    char origin[64]; /* where it is set: "line 7", or the name of the variable */
};

/* Reads the configuration file into a new plan. A missing file counts as empty. `out` has to be
 * zeroed. */
int plan_open(const char *path, struct settings_plan *out, struct ctl_error *e);
void plan_done(struct settings_plan *p);

/* Returns a setting as the operator has set it in the file or the environment, without the planned
 * changes. `how` is passed to typed_extract_value(). */
struct setting plan_get_current(const struct settings_plan *p, const char *section, const char *key,
                                unsigned how);

/* Plans to write a setting to the file. Call this at most once for each key. */
void plan_set(struct settings_plan *p, const char *section, const char *key, const char *value);
/* Includes a setting in the planned result without writing it to the file, because it will have
 * that value by default. */
void plan_set_without_writing(struct settings_plan *p, const char *section, const char *key,
                              const char *value);
/* Plans to write the value of the key's environment variable to the file, because a service does
 * not start with the caller's environment. Does nothing if the file or a change has the key. */
void plan_persist_env_variable(struct settings_plan *p, const char *section, const char *key);
/* Plans a default: calls plan_set() if the operator has not set the key, and otherwise
 * plan_persist_env_variable(). */
void plan_set_default(struct settings_plan *p, const char *section, const char *key,
                      const char *value);

/* Records that a setting contradicts the command. `why` continues the sentence of the message. */
void plan_add_conflict(struct settings_plan *p, const char *name, const struct setting *s,
                       const char *why, ...) __attribute__((format(printf, 4, 5)));

/* Fails with all recorded conflicts, or else loads the planned result as raftd would. Writes
 * nothing. */
int plan_check(struct settings_plan *p, struct ctl_error *e);

/* Replaces the configuration file if the plan changes it, after checking that the new text loads
 * with the planned result. */
int plan_write(struct settings_plan *p, struct ctl_error *e);

#endif
