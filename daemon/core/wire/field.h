/* field.h - helpers that the admin and peer codecs share, for text, UUIDs, error numbers and
 * packing. For the files of this directory only. Threads: any. */
#ifndef RAFTD_CORE_WIRE_FIELD_H
#define RAFTD_CORE_WIRE_FIELD_H

#include <stddef.h>
#include <stdint.h>

#include <protobuf-c/protobuf-c.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/uuid.h"

/* The upper limit of terms, indexes and similar numbers, so that the sum of two cannot overflow. */
#define FIELD_NUMBER_MAX ((uint64_t)INT64_MAX)

/* Wraps the bytes in protobuf-c's type without copying them. The library only reads them. */
ProtobufCBinaryData field_wrap_bytes(const void *data, size_t size);
/* Wraps the string in an array of `size` bytes as a protobuf field, without its NUL and without
 * copying it. Asserts that the array has a NUL. */
ProtobufCBinaryData field_wrap_text(const char *text, size_t size);
/* Wraps the 16 bytes of the UUID as a protobuf field without copying them. The field is empty if
 * the UUID is not set. */
ProtobufCBinaryData field_wrap_uuid(const struct uuid *u);

/* Returns true if the bytes are UTF-8 and contain no NUL. */
bool field_is_text(const ProtobufCBinaryData *b);
/* Returns true if the bytes are UTF-8 without NUL, and fit into an array of `array_size` bytes
 * together with a terminating NUL. */
bool field_text_fits(const ProtobufCBinaryData *b, size_t array_size);
/* Returns true if the field is a valid UUID: either empty (not set), or 16 bytes that are not all
 * zero. */
bool field_is_uuid(const ProtobufCBinaryData *b);
/* Returns true if `v` is at most FIELD_NUMBER_MAX. */
bool field_fits_int64(uint64_t v);

/* Copies the text into `out` and adds a NUL. The caller has checked that it fits. */
void field_copy_text(const ProtobufCBinaryData *b, char *out);
struct uuid field_copy_uuid(const ProtobufCBinaryData *b);
/* Copies the bytes into a new blob, of which the caller gets one reference. Returns NULL if `size`
 * is 0. */
struct blob *field_copy_blob(const uint8_t *data, size_t size);

/* Makes the text valid UTF-8 in place, and returns its new size, which is at most `size_max`.
 * Otherwise text that was truncated inside a character would make the receiver close the
 * connection. An incomplete character at the end is removed. If the rest is still not UTF-8, each
 * byte above 0x7f becomes '?'. */
size_t field_repair_utf8(char *text, size_t size, size_t size_max);

/* Repairs the string in the array with field_repair_utf8(), and wraps it as a protobuf field
 * without copying it. */
ProtobufCBinaryData field_repaired_text(char *text, size_t array_size);

/* Returns true if the number is 0 or an error number from base/err.h. */
bool field_is_error_code(uint32_t number);

/* Appends the head and the envelope of a frame, and reserves `payload_size` bytes after them.
 * Returns the position that frame_end() needs. */
size_t field_pack_frame_header(const ProtobufCMessage *message, size_t payload_size,
                               struct buf *out);

#endif
