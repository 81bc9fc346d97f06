/* facts.h - keeps the cause of this instance's trouble, or of the end of its last run, for raftd.
 * supervisor_instance_facts() returns it. No decision depends on it. */
#ifndef RAFTD_SUPERVISOR_RULES_FACTS_H
#define RAFTD_SUPERVISOR_RULES_FACTS_H

#include "supervisor/rules/step.h"

/* Updates the recorded cause of the instance's failure or end. Call it in each step, after the
 * event was handled and before anything is sent. */
void facts_update_cause(const struct step *x);

#endif
