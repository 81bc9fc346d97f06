/* record.h - the files that let this host continue its maintenance after a kill or a reboot.
 *
 * The record contains the --check script, which root runs, so only the user of raftctl may be able
 * to write it.
 *
 * Threads: one. Errors: 0, or a negative code and the error. */
#ifndef RAFTD_RAFTCTL_MAINTAIN_RECORD_H
#define RAFTD_RAFTCTL_MAINTAIN_RECORD_H

#include <jansson.h>
#include <sys/types.h>

#include "client/error.h"

/* Creates the record's directory, and locks it against a second command. Returns the descriptor
 * that holds the lock, or a negative code. */
int record_lock(struct ctl_error *e);

bool record_exists(void);
/* Reads the maintenance record. `*out` is NULL if there is none. */
int record_read(json_t **out, struct ctl_error *e);
/* These two write or delete the maintenance record durably. record_write() adds the id of this
 * boot. */
int record_write(json_t *record, struct ctl_error *e);
int record_remove(struct ctl_error *e);

bool record_is_of_this_boot(const json_t *record);

/* Stores whether the last attempt had to take a service back, because it worked only on this host.
 * That is only a hint for the next attempt. */
void record_set_took_back(bool is_so);
bool record_took_service_back(void);

/* Records the process that does the maintenance work, in a file that each user of `undrain` can
 * read. */
int record_store_work_pid(pid_t pid, const char *program, struct ctl_error *e);
/* Fails while the recorded process of a maintenance runs, also if its raftctl was killed. */
int record_check_no_work_runs(struct ctl_error *e);

#endif
