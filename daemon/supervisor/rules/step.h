/* step.h - what the files of this directory share during one step. */
#ifndef RAFTD_SUPERVISOR_RULES_STEP_H
#define RAFTD_SUPERVISOR_RULES_STEP_H

#include <stddef.h>

#include "supervisor/rules/supervisor.h"

struct step {
    struct supervisor *s;
    struct tenure *t; /* that of `s` */
    mono_ms now;
    const struct supervisor_event *in;
    struct supervisor_effects *out;
};

/* How a claim is got, kept and given back. One question is open at a time. A stream reports changes,
 * and only says when to ask again. */
struct claim_kind {
    void (*ask)(const struct step *x); /* opens the stream, too, if none is open */
    /* An EVENT_ANSWER. False: its trouble ends the link. */
    bool (*take)(const struct step *x, enum deadline_verdict *out);
    /* After each event in PHASE_RELEASING, and when that begins. True: it is over. */
    bool (*release)(const struct step *x);
    bool outlasts_link;
    int lost_code, moved_code;
    uint64_t retry_ms_max; /* between two attempts to connect */
    const char *what, *holds, *lacks, *asked, *silence, *diagnosis; /* parts of sentences */
    const char *length; /* the setting that makes the claim longer */
};

bool step_is_all_ready(const struct tenure *t);
struct effect *step_effect(const struct step *x, enum effect_type type);
void step_send(const struct step *x, struct query query);
void step_connect(const struct step *x);
void step_disconnect(const struct step *x); /* if there is a link */
/* Takes an answer that says yes or no. */
enum deadline_verdict step_take_claim(const struct step *x);

/* As snprintf(), for a text that may be cut. */
void step_print(char *text, size_t size, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
#define STEP_PRINT(array, ...) step_print(array, sizeof(array), __VA_ARGS__)
#define STEP_NOTE(x, ...)                                                                          \
    (STEP_PRINT((x)->out->note, __VA_ARGS__), (void)step_effect(x, EFFECT_NOTE))
#define STEP_WARN(x, ...)                                                                          \
    (STEP_PRINT((x)->out->warning, __VA_ARGS__), (void)step_effect(x, EFFECT_WARNING))

#endif
