/* shared.h - the settings of base/shared_settings.h in a configuration. Threads: any. */
#ifndef RAFTD_CONFIG_SHARED_H
#define RAFTD_CONFIG_SHARED_H

#include "base/shared_settings.h"
#include "config/config.h"

/* Appends a setting's value without quotes, or nothing if it is the default. */
void config_put_shared(const struct config *c, enum shared_setting setting, struct buf *out);
const char *config_shared_default(enum shared_setting setting);

/* Returns the number that stands for a setting's value (enum shared_kind), or 0 if raftd would
 * refuse `text`. The file of a SHARED_FILE is not read, so each valid path gives SHARED_UNSET. */
uint64_t config_parse_shared(enum shared_setting setting, const char *text);

#endif
