/* cause.h - why an instance of a service has failed or ended, as a code with values.
 *
 * raftctl finds the cause, and raftd stores it and passes it on. Text is made only where a cause is
 * shown. No decision about a lock or a claim depends on a cause.
 *
 * Pure. Threads: any. Ownership: plain data. All zeros: there is no cause. */
#ifndef RAFTD_BASE_CAUSE_H
#define RAFTD_BASE_CAUSE_H

#include "base/jw.h"

/* The numbers are stored and are in both protocols, so a new code goes to the end. */
enum cause_code {
    CAUSE_NONE,
    CAUSE_OTHER,          /* a failure without a code of its own, or with an unknown one */
    CAUSE_STOPPED,        /* by an operator, or for a move. This is no failure */
    CAUSE_EXIT,           /* value: the program's exit status, which may be 0 */
    CAUSE_SIGNAL,         /* value: the signal that has killed the program */
    CAUSE_NOT_STARTED,    /* value: the errno of exec(). output: the program's file */
    CAUSE_DAEMONIZED,     /* the program has exited with 0, and left processes behind */
    CAUSE_CHECK_EXIT,     /* value: the check's exit status */
    CAUSE_CHECK_SIGNAL,   /* value: the signal that has killed the check */
    CAUSE_CHECK_TIMEOUT,  /* value: its time limit in ms */
    CAUSE_CHECK_NOT_RUN,  /* the check could not be started */
    CAUSE_UNIT_FAILED,    /* unit and result. value: the exit status or signal that it names */
    CAUSE_UNIT_TIMEOUT,   /* unit. value: --check-start in ms */
    CAUSE_UNIT_STOPPED,   /* unit: it was stopped while this host held the lock */
    CAUSE_ADDRESS_TAKEN,  /* another host answers for the virtual IP */
    CAUSE_ATTACH_TIMEOUT, /* the provider has not moved the address in time */
    CAUSE_CLAIM_LOST,     /* the leadership or the lock was not renewed in time */
    CAUSE_RAFTCTL_DIED,   /* raftctl was killed while its program ran */
    CAUSE_RAFTCTL_HANGS,  /* raftctl has stopped renewing its claim */
    CAUSE_SIDECAR_CLOSED, /* a sidecar has closed its stream, which gives no reason */
    CAUSE_UNREADY,        /* no host can take the lock. output: the reason of one of them */
    CAUSE_CODES,
};

enum { /* bytes, with the NUL */
       CAUSE_UNIT_SIZE = 80,
       CAUSE_RESULT_SIZE = 24,
       CAUSE_OUTPUT_SIZE = 200,
};
enum { CAUSE_ENCODED_MAX = 5 + CAUSE_UNIT_SIZE + CAUSE_RESULT_SIZE + CAUSE_OUTPUT_SIZE };

struct cause { /* it has no padding */
    enum cause_code code;
    uint32_t status_or_timeout;
    char unit_name[CAUSE_UNIT_SIZE];
    char systemd_result
        [CAUSE_RESULT_SIZE]; /* systemd's Result=, such as "exit-code"; "": not known */
    /* The last line that a script has printed, as printable UTF-8. It may contain a secret, so only
     * privileged users may see it. All other fields are public. */
    char last_output_line[CAUSE_OUTPUT_SIZE];
};

static inline bool cause_is_failure(const struct cause *c)
{
    return c->code != CAUSE_NONE && c->code != CAUSE_STOPPED;
}

static inline bool cause_is_check_failure(const struct cause *c)
{
    return c->code >= CAUSE_CHECK_EXIT && c->code <= CAUSE_CHECK_NOT_RUN;
}

/* Copies as many whole characters of `text` as fit into a field of `size` bytes, and fills the rest
 * with zeros. Control characters and invalid bytes become '?'. */
void cause_copy_printable_text(char *field, size_t size, struct cursor text);

/* Appends the cause as a clause about the service: "its check fails on web2: exit 7". `member` is
 * the name for that place; NULL or "": none is named. The text never contains the output. */
void cause_put_text(const struct cause *c, const char *member, struct buf *out);

/* Adds the fields of the cause to an open JSON object. `last_output_line` is added only if
 * `is_privileged`. */
void cause_put_json_fields(struct jw *j, const struct cause *c, const char *member,
                           bool is_privileged);
/* Writes the cause as a JSON object under `key`, or null if `c` is NULL or has no code. */
void cause_put_json(struct jw *j, const char *key, const struct cause *c, const char *member,
                    bool is_privileged);

/* Appends the binary encoding of a cause, at most CAUSE_ENCODED_MAX bytes. The protocols, the log
 * and files all use this encoding. */
void cause_encode(const struct cause *c, struct buf *out);
/* Decodes a cause from untrusted bytes, and returns one that is safe to show. If the bytes end too
 * early, `in->bad` is set and the cause is empty. */
struct cause cause_decode(struct cursor *in);

#endif
