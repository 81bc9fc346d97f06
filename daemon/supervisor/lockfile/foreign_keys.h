/* foreign_keys.h - words that people expect in the file of a lock, mostly from keepalived.
 * Threads: any. */
#ifndef RAFTD_SUPERVISOR_LOCKFILE_FOREIGN_KEYS_H
#define RAFTD_SUPERVISOR_LOCKFILE_FOREIGN_KEYS_H

/* What to write in place of the first word of `text`. NULL: the word is not known. */
const char *foreign_key_advice(const char *text);

#endif
