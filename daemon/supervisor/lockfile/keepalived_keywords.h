/* keepalived_keywords.h - advice for keywords that do not exist in a lock file, but that users
 * expect there, mostly from keepalived. Threads: any. */
#ifndef RAFTD_SUPERVISOR_LOCKFILE_KEEPALIVED_KEYWORDS_H
#define RAFTD_SUPERVISOR_LOCKFILE_KEEPALIVED_KEYWORDS_H

/* Returns advice on what to write instead of the keepalived keyword that begins `text`, or NULL if
 * the word is not known. */
const char *keepalived_keyword_advice(const char *text);

#endif
