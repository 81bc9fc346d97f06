/* standing.h - whether this host should be in the line, and where. None of it can make two
 * holders. */
#ifndef RAFTD_SUPERVISOR_RULES_STANDING_H
#define RAFTD_SUPERVISOR_RULES_STANDING_H

#include "supervisor/rules/step.h"

/* Takes what an answer says about a drain and a pause. */
void standing_take_orders(const struct step *x);
bool standing_is_paused_elsewhere(const struct supervisor *s); /* or on no member */
const char *standing_why_drained(const struct supervisor *s);

/* Takes an EVENT_FITNESS. A host is also unfit while it is drained, and in the pause after a
 * failure. */
struct fitness standing_take_fitness(const struct step *x);
/* Takes an answer to `hold-lock`. A preferred contestant may ask for the lock. */
void standing_take_answer(const struct step *x);
/* Has this host to give way to another one, because a check that began at this time has failed? */
bool standing_is_outdone(const struct step *x, mono_ms began);

/* Notes that this host has had its turn as a holder, and that its check has failed. */
void standing_end_trial(const struct step *x);
/* Forgets that turn, because the check passes on a holder. */
void standing_open_trial(const struct step *x);

/* After the release, it is outside for this reason. See struct trouble for `public_why`. */
void standing_step_outside(const struct step *x, const char *why, const char *public_why);
/* The same, and it stays there for a pause. */
void standing_fail(const struct step *x, const char *why, const char *public_why);
/* The release is over, and raftctl goes on. */
void standing_return(const struct step *x);

#endif
