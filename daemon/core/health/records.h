/* records.h - a series of records with a checksum each, for the history of problems and orders.
 *
 * A memo is overwritten in place. If the power fails meanwhile, the records before the damage can
 * still be read. A reader ignores further bytes at the end of a record, so fields can be added.
 *
 * Pure. Threads: any. */
#ifndef RAFTD_CORE_HEALTH_RECORDS_H
#define RAFTD_CORE_HEALTH_RECORDS_H

#include "base/buf.h"

size_t records_begin(struct buf *out); /* returns `at` for the end of this record */
void records_end(struct buf *out, size_t at);
void records_close(struct buf *out);                      /* after the last record */
void records_put_text(struct buf *out, const char *text); /* up to 65535 bytes */

/* Gives the next record. False: the series has ended, or else `in->bad` is set. */
bool records_next(struct cursor *in, struct cursor *record);
void records_take_text(struct cursor *record, char *text, size_t size); /* cuts it to fit */

#endif
