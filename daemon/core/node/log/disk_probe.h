/* disk_probe.h - notices a disk that hangs while nothing is written, by an empty batch now and
 * then. */
#ifndef RAFTD_CORE_NODE_LOG_DISK_PROBE_H
#define RAFTD_CORE_NODE_LOG_DISK_PROBE_H

#include "core/node/types.h"

struct node;

void disk_probe_turn(struct node *n); /* before the batch is taken */
mono_ms disk_probe_deadline(const struct node *n);
void disk_probe_tell_stall(struct node *n); /* to the core, when it has to know */

#endif
