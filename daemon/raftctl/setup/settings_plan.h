/* settings_plan.h - the changes that `init` and `join` make to raftd.conf.
 *
 * Threads: one. Errors: 0, or a negative code and the error. Ownership: call plan_done() also after
 * an error. */
#ifndef RAFTD_RAFTCTL_SETUP_SETTINGS_PLAN_H
#define RAFTD_RAFTCTL_SETUP_SETTINGS_PLAN_H

#include "client/error.h"
#include "config/config.h"

enum { PLAN_CHANGES_MAX = 20, PLAN_VALUE_SIZE = 2048 };

struct settings_plan {
    const char *path; /* borrowed */
    bool exists;
    struct buf before, after; /* the text of the file */
    uint32_t changes_count;
    char *changes[PLAN_CHANGES_MAX]; /* "section.key=value" */
    struct buf written; /* the changes that `after` has and `before` lacks, for a message */
    struct buf conflicts;
    struct config config; /* the result, after plan_check() */
};

struct setting {
    bool is_given; /* in the file or in the environment; it may be empty */
    bool is_in_file;
    char value[PLAN_VALUE_SIZE];
    char place[64]; /* "line 7", or the name of the variable */
};

/* A missing file is an empty one. `out` has to be zeroed. */
int plan_open(const char *path, struct settings_plan *out, struct ctl_error *e);
void plan_done(struct settings_plan *p);

/* What the operator has set, without the changes. `how` is for typed_read(). */
struct setting plan_get(const struct settings_plan *p, const char *section, const char *key,
                        unsigned how);

/* At most once for each key. */
void plan_set(struct settings_plan *p, const char *section, const char *key, const char *value);
/* The same for a value that the file will have by default when it is written. */
void plan_assume(struct settings_plan *p, const char *section, const char *key, const char *value);
/* Writes down the value of the key's variable, because a service does not start with the caller's
 * environment. Does nothing if the file or a change has the key. */
void plan_record(struct settings_plan *p, const char *section, const char *key);
/* As plan_set() if the operator has not set it, else as plan_record(). */
void plan_offer(struct settings_plan *p, const char *section, const char *key, const char *value);

/* Notes that a setting contradicts the command. `why` continues the sentence. */
void plan_conflict(struct settings_plan *p, const char *name, const struct setting *s,
                   const char *why, ...) __attribute__((format(printf, 4, 5)));

/* Reports all conflicts, or else loads the result as raftd would. Writes nothing. */
int plan_check(struct settings_plan *p, struct ctl_error *e);

/* Replaces the file, if the new text differs, and loads with the same result. */
int plan_write(struct settings_plan *p, struct ctl_error *e);

#endif
