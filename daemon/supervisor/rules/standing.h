/* standing.h - decides whether this host should be in the lock's queue, give way to another host,
 * or request the lock. Mutual exclusion does not depend on these decisions. */
#ifndef RAFTD_SUPERVISOR_RULES_STANDING_H
#define RAFTD_SUPERVISOR_RULES_STANDING_H

#include "supervisor/rules/step.h"

/* Records from raftd's answer whether this member is drained and whether the lock is paused. */
void standing_record_drain_and_pause(const struct step *x);
/* also true if paused on no member */
bool standing_is_paused_elsewhere(const struct supervisor *s);
const char *standing_why_drained(const struct supervisor *s);

/* Handles an EVENT_FITNESS, and returns whether this host is fit to hold the lock. A host is also
 * unfit while it is drained, and during the back-off after a failure. */
struct host_fitness standing_handle_fitness(const struct step *x);
/* Updates this host's standing from an answer to `hold-lock`. A preferred candidate may then
 * request the lock. */
void standing_handle_answer(const struct step *x);
/* Returns true if this host has to give way to a better host, given that its check which started at
 * `began` has failed. */
bool standing_must_give_way(const struct step *x, mono_ms began);

/* Records that this host has had its turn as a holder, and that its check has failed. */
void standing_mark_turn_failed(const struct step *x);
/* Forgets this host's failed turn as a holder, so that it may be tried again. */
void standing_allow_new_turn(const struct step *x);

/* Makes this host leave the queue and wait outside it for the reason `why`. `public_why` is as
 * `public_reason` in struct error_details. */
void standing_leave_queue(const struct step *x, const char *why, const char *public_why);
/* Like standing_leave_queue(), but the host also stays outside the queue for a back-off time. */
void standing_leave_with_backoff(const struct step *x, const char *why, const char *public_why);
/* Prepares the next attempt to get the lock after a release, and starts the back-off if the holder
 * has failed. */
void standing_prepare_rejoin(const struct step *x);

#endif
