/* records.h - a series of records with a checksum each, for the history of problems and the audit
 * records.
 *
 * A cache file is overwritten in place. If the power fails meanwhile, the records before the damage
 * can still be read. A reader ignores further bytes at the end of a record, so fields can be added.
 *
 * Pure. Threads: any. */
#ifndef RAFTD_CORE_HEALTH_RECORDS_H
#define RAFTD_CORE_HEALTH_RECORDS_H

#include "base/buf.h"

/* Begins a record, and returns the offset to pass to records_end(). */
size_t records_begin(struct buf *out);
void records_end(struct buf *out, size_t at);
/* Appends the empty record that ends a series. Call it after the last record. */
void records_end_series(struct buf *out);
/* Appends a text of up to 65535 bytes to a record, preceded by its length. */
void records_put_text(struct buf *out, const char *text);

/* Gets the next record. Returns false at the end of the series, or with `in->bad` set if the record
 * is damaged. */
bool records_next(struct cursor *in, struct cursor *record);
/* Reads a text from a record into `text`, truncated to fit `size` bytes with its terminator. */
void records_read_text(struct cursor *record, char *text, size_t size);

#endif
