/* record.h - what this host has to know about its maintenance after a kill or a boot.
 *
 * Root runs the check in it, so only the user of raftctl may be able to write it.
 *
 * Threads: one. Errors: 0, or a negative code and the error. */
#ifndef RAFTD_RAFTCTL_MAINTAIN_RECORD_H
#define RAFTD_RAFTCTL_MAINTAIN_RECORD_H

#include <jansson.h>
#include <sys/types.h>

#include "client/error.h"

/* Makes its directory, and locks it against a second command. Returns a descriptor. */
int record_lock(struct ctl_error *e);

bool record_exists(void);
int record_read(json_t **out, struct ctl_error *e); /* NULL: there is none */
/* These two are durable. The first adds the id of this boot. */
int record_write(json_t *record, struct ctl_error *e);
int record_remove(struct ctl_error *e);

bool record_is_of_this_boot(const json_t *record);

/* Has the last attempt found that a service works only here? That is only a hint for the next one. */
void record_note_rescue(bool is_so);
bool record_has_rescue(void);

/* Notes the process that does the work, in a file that each user of `undrain` can read. */
int record_note_process(pid_t pid, const char *program, struct ctl_error *e);
/* Fails while that process runs, also if its raftctl was killed. */
int record_check_idle(struct ctl_error *e);

#endif
