/* field.h - helpers for both codecs: text, ids, error numbers, packing. For the files of this
 * directory only. Threads: any. */
#ifndef RAFTD_CORE_WIRE_FIELD_H
#define RAFTD_CORE_WIRE_FIELD_H

#include <stddef.h>
#include <stdint.h>

#include <protobuf-c/protobuf-c.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/uuid.h"

/* For terms, indexes and the like: sums of two cannot overflow. */
#define FIELD_NUMBER_MAX ((uint64_t)INT64_MAX)

/* Borrowed bytes in protobuf-c's type. The library only reads them. */
ProtobufCBinaryData field_view(const void *data, size_t size);
/* The string in an array of `size` bytes, without its NUL (a missing NUL is asserted). Borrowed. */
ProtobufCBinaryData field_text(const char *text, size_t size);
/* The 16 bytes, or no bytes if it is not set. Borrowed. */
ProtobufCBinaryData field_uuid(const struct uuid *u);

/* Is it UTF-8 without NUL? */
bool field_is_text(const ProtobufCBinaryData *b);
/* Is it UTF-8 without NUL, and does it fit an array of that size with a NUL? */
bool field_text_fits(const ProtobufCBinaryData *b, size_t array_size);
/* Has it no bytes (not set), or 16 that are not all zero? */
bool field_is_uuid(const ProtobufCBinaryData *b);
bool field_is_number(uint64_t v);

/* Copies text that fits (checked before) into an array, and adds the NUL. */
void field_copy_text(const ProtobufCBinaryData *b, char *out);
struct uuid field_copy_uuid(const ProtobufCBinaryData *b);
/* The caller gets one reference. NULL if there are no bytes. */
struct blob *field_copy_blob(const uint8_t *data, size_t size);

/* Repairs text in place, because text that was cut in the middle of a character must not cost
 * the connection. Returns the new size, at most `size_max`. An incomplete character at the end
 * is removed. If the rest is still not UTF-8, each byte above 0x7f becomes '?'. */
size_t field_mend_text(char *text, size_t size, size_t size_max);

/* The text of an array, repaired in place. Borrowed. */
ProtobufCBinaryData field_mended(char *text, size_t array_size);

/* Is it 0, or a number from base/err.h? */
bool field_is_code(uint32_t number);

/* Appends the head and the envelope of a frame, and reserves `payload_size` bytes after them.
 * Returns the position that frame_end() needs. */
size_t field_pack(const ProtobufCMessage *message, size_t payload_size, struct buf *out);

#endif
