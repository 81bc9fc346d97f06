/* gate_text.h - the drop-in that is the gate of a unit (U1, U11, U15). Threads: one. */
#ifndef RAFTD_SUPERVISOR_UNITS_GATE_TEXT_H
#define RAFTD_SUPERVISOR_UNITS_GATE_TEXT_H

#include "base/buf.h"
#include "supervisor/rules/units/unit_group.h"

void gate_text_render(const struct unit_group *t, const struct unit_slot *s, struct buf *out);

#endif
