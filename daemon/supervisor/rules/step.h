/* step.h - what the files of this directory share during one step. */
#ifndef RAFTD_SUPERVISOR_RULES_STEP_H
#define RAFTD_SUPERVISOR_RULES_STEP_H

#include <stddef.h>

#include "supervisor/rules/supervisor.h"

struct step {
    struct supervisor *s;
    struct tenure *t; /* the tenure of `s` */
    mono_ms now;
    const struct supervisor_event *in;
    struct supervisor_effects *out;
};

/* The operations that acquire, renew and release one kind of claim. One request is pending at a
 * time. A stream reports changes, which only trigger the next request. */
struct claim_kind {
    void (*send_request)(
        const struct step *x); /* sends the next request, and opens the stream if needed */
    /* Handles an EVENT_ANSWER. Returns false if the answer is an error that ends the connection. */
    bool (*handle_answer)(const struct step *x, enum deadline_decision *out);
    /* Advances the release, and returns true when it is over. Called when PHASE_RELEASING begins,
     * and after each event in that phase. */
    bool (*release)(const struct step *x);
    bool survives_disconnect;
    int lost_code, moved_code;
    uint64_t retry_ms_max; /* maximum time between two attempts to connect */
    const char *noun, *held_text, *not_held_text, *step_down_text, *no_answer_text,
        *diagnosis;             /* parts of sentences */
    const char *length_setting; /* the setting that makes the claim longer */
};

bool step_is_all_ready(const struct tenure *t);
struct effect *step_add_effect(const struct step *x, enum effect_type type);
void step_send(const struct step *x, struct query query);
void step_connect(const struct step *x);
void step_disconnect(const struct step *x); /* does nothing if there is no connection */
/* Applies raftd's answer that grants or denies the claim to the deadline, and returns what the
 * answer means for the program. */
enum deadline_decision step_apply_claim(const struct step *x);

/* Formats like snprintf(), for a text that may be truncated. */
void step_print(char *text, size_t size, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
#define STEP_PRINT(array, ...) step_print(array, sizeof(array), __VA_ARGS__)
#define STEP_NOTE(x, ...)                                                                          \
    (STEP_PRINT((x)->out->note, __VA_ARGS__), (void)step_add_effect(x, EFFECT_NOTE))
#define STEP_WARN(x, ...)                                                                          \
    (STEP_PRINT((x)->out->warning, __VA_ARGS__), (void)step_add_effect(x, EFFECT_WARNING))

#endif
