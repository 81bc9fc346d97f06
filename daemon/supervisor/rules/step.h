/* step.h - what the files of this directory share during one step. */
#ifndef RAFTD_SUPERVISOR_RULES_STEP_H
#define RAFTD_SUPERVISOR_RULES_STEP_H

#include <stddef.h>

#include "supervisor/rules/supervisor.h"

struct step {
    struct supervisor *supervisor;
    struct tenure *tenure; /* the tenure of `supervisor` */
    mono_ms now;
    const struct supervisor_event *event;
    struct supervisor_effects *effects;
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
    int lost_error_code, moved_error_code;
    uint64_t retry_ms_max; /* maximum time between two attempts to connect */
    const char *noun, *held_text, *not_held_text, *step_down_text, *no_answer_text,
        *no_answer_explanation;        /* parts of sentences */
    const char *duration_setting_name; /* the setting that makes the claim longer */
};

bool step_all_resources_ready(const struct tenure *t);
struct effect *step_add_effect(const struct step *x, enum effect_type type);
void step_send_query(const struct step *x, struct raftd_query query);
void step_connect(const struct step *x);
void step_disconnect(const struct step *x); /* does nothing if there is no connection */
/* Applies raftd's answer that grants or denies the claim to the deadline, and returns what the
 * answer means for the program. */
enum deadline_decision step_apply_claim(const struct step *x);

/* Formats like snprintf(), for a text that may be truncated. */
void step_format_text(char *text, size_t size, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
#define STEP_PRINT(array, ...) step_format_text(array, sizeof(array), __VA_ARGS__)
#define STEP_NOTE(x, ...)                                                                          \
    (STEP_PRINT((x)->effects->note, __VA_ARGS__), (void)step_add_effect(x, EFFECT_NOTE))
#define STEP_WARN(x, ...)                                                                          \
    (STEP_PRINT((x)->effects->warning, __VA_ARGS__), (void)step_add_effect(x, EFFECT_WARNING))

#endif
