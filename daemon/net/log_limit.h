/* log_limit.h - logs the same line at most once a minute.
 *
 * A peer that is refused comes back every few seconds, and would fill the log. A key names the
 * line: the peer and the reason. The table has a fixed size. If there are more keys than rows,
 * the row that was not used for the longest time is reused. Then a line may be logged too often,
 * but never too rarely.
 *
 * Threads:   loop thread only. */
#ifndef RAFTD_NET_LOG_LIMIT_H
#define RAFTD_NET_LOG_LIMIT_H

#include <stdint.h>

#include "base/mono.h"

enum { LOG_LIMIT_ROWS = 64, LOG_LIMIT_INTERVAL_MS = 60000 };

struct log_limit {
    struct log_limit_row {
        uint64_t key;           /* 0: the row is free */
        mono_ms last_logged_at; /* when this line was logged */
        mono_ms last_used_at;
        uint32_t suppressed; /* lines that were not logged since then */
    } rows[LOG_LIMIT_ROWS];
};

/* Returns the rate-limiting key for a peer (its id, or 0 and its address) and an error code. */
uint64_t log_limit_key(uint32_t id, const char *address, int code);
/* Like log_limit_key(), but with -RD_ETLS each text in `why` gets its own key. */
uint64_t log_limit_key_why(uint32_t id, const char *address, int code, const char *why);

/* Returns true if the line with this key may be logged now. *suppressed is then the number of lines
 * left out since the last one. */
bool log_limit_allows(struct log_limit *h, uint64_t key, mono_ms now, uint32_t *suppressed);

#endif
