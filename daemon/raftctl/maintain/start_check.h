/* start_check.h - asks the installed programs whether they would start raftd and the services of
 * this host again. After an upgrade, they may refuse what the running programs have accepted.
 * Threads: one. */
#ifndef RAFTD_RAFTCTL_MAINTAIN_START_CHECK_H
#define RAFTD_RAFTCTL_MAINTAIN_START_CHECK_H

#include "raftctl/maintain/drain.h"

enum start_check_result { START_ACCEPTED, START_UNKNOWN, START_REFUSED };

/* Asks the installed programs whether they would start, and sets `why` unless the result is
 * START_ACCEPTED. If `raftd_has_mistake` is set, the running raftd already refuses its
 * configuration, so the same program is not asked again. */
enum start_check_result start_check_all_programs(struct drain *d, bool raftd_has_mistake,
                                                 struct buf *why);

#endif
