/* messages.h - the supervisor's messages: progress notes, and the final outcome. */
#ifndef RAFTD_SUPERVISOR_RULES_MESSAGES_H
#define RAFTD_SUPERVISOR_RULES_MESSAGES_H

#include "supervisor/rules/step.h"

enum { MESSAGES_SLOW_MS = 2000 }; /* after this time without an answer, a message is printed */

enum claim_end {
    CLAIM_END_LOST,
    CLAIM_END_MOVED,
    CLAIM_END_PAUSED,
    CLAIM_END_GIVEN_UP
}; /* how the claim ended */

/* Returns true if raftd has denied the claim and given a reason, and no newer request is
 * pending. */
bool supervisor_is_claim_denied(const struct supervisor *s);

void messages_print_unfit(const struct step *x);
void messages_print_waiting(const struct step *x); /* prints each reason only once */
void messages_print_start(const struct step *x);   /* announces the start of the program */

/* These functions set the supervisor's outcome: its exit status and message. */
void outcome_set_error(const struct step *x, const struct error_details *trouble);
void outcome_set_wait_timeout(const struct step *x);
/* Sets the outcome to say how and why the claim has ended. If `why` is NULL, raftd has not renewed
 * the claim in time. */
void outcome_set_claim_end(const struct step *x, enum claim_end end, const char *why);
void outcome_set_program_end(const struct step *x);

#endif
