/* site_settings.h - which settings a new node gets, and which of the operator's contradict it.
 * Threads: one. */
#ifndef RAFTD_RAFTCTL_SETUP_SITE_SETTINGS_H
#define RAFTD_RAFTCTL_SETUP_SITE_SETTINGS_H

#include "raftctl/setup/site.h"

/* Adds them to s->plan, and checks it. 0, or a negative code and the error. */
int site_settings_plan(struct site *s, const struct site_node *node, struct ctl_error *e);

#endif
