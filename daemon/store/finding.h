/* finding.h - what a check of the files has found while raftd runs. Threads: any. */
#ifndef RAFTD_STORE_FINDING_H
#define RAFTD_STORE_FINDING_H

enum store_file_status { /* later values are worse */
                         STORE_INTACT,
                         STORE_UNCHECKED,    /* the check itself has failed */
                         STORE_ROWS_DAMAGED, /* the rows do not match their digest */
                         STORE_STATE_DAMAGED, /* a page of state/: LMDB must not write to that file */
                         STORE_LOG_DAMAGED,
                         STORE_LOST, /* the next start would not find a file as raftd has written it */
};

enum { STORE_FINDING_SIZE = 240 };

struct store_finding {
    enum store_file_status status;
    char text[STORE_FINDING_SIZE]; /* names the file; empty if the files are intact */
};

/* Records a new finding in `f`, unless `f` already has one that is at least as bad. The text begins
 * with the path of the file. */
void store_finding_add(struct store_finding *f, enum store_file_status status,
                       const char *directory, const char *name, const char *format, ...)
    __attribute__((format(printf, 5, 6)));
/* Records in `f` that a file could not be checked, because a system call failed with the errno
 * `error`. */
void store_finding_add_error(struct store_finding *f, const char *directory, const char *name,
                             int error);
/* Records in `f` that the rows of the state do not match their digest. */
void store_finding_add_rows(struct store_finding *f, const char *directory);

#endif
