/* words.h - what the supervisor says: its notes, and its outcome. */
#ifndef RAFTD_SUPERVISOR_RULES_WORDS_H
#define RAFTD_SUPERVISOR_RULES_WORDS_H

#include "supervisor/rules/step.h"

enum { WORDS_SLOW_MS = 2000 }; /* after this time without an answer, a note says so */

enum fate { FATE_LOST, FATE_MOVED, FATE_PAUSED, FATE_GIVEN_UP }; /* of the claim */

/* Has raftd said no, and why, with no newer question open? */
bool words_is_refused(const struct supervisor *s);

void words_tell_unfit(const struct step *x);
void words_tell_waiting(const struct step *x); /* what was not told yet */
void words_tell_start(const struct step *x);   /* of the program */

/* These set the outcome. */
void words_fail(const struct step *x, const struct trouble *trouble);
void words_waited_enough(const struct step *x);
/* `why` NULL: raftd has not renewed the claim in time. */
void words_end_claim(const struct step *x, enum fate fate, const char *why);
void words_program_is_down(const struct step *x);

#endif
