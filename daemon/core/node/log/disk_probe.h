/* disk_probe.h - detects a disk that hangs while nothing is written, by writing an empty batch now
 * and then. */
#ifndef RAFTD_CORE_NODE_LOG_DISK_PROBE_H
#define RAFTD_CORE_NODE_LOG_DISK_PROBE_H

#include "core/node/types.h"

struct node;

/* Requests an empty batch if the disk has been idle for long. It runs before the batch is taken. */
void disk_probe_turn(struct node *n);
mono_ms disk_probe_deadline(const struct node *n);
/* Notifies the consensus core when the disk begins or ceases to count as stalled. */
void disk_probe_report_stall(struct node *n);

#endif
