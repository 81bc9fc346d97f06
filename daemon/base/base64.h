/* base64.h - bytes as text (RFC 4648). Output is appended. Threads: any. */
#ifndef RAFTD_BASE_BASE64_H
#define RAFTD_BASE_BASE64_H

#include "base/buf.h"

void base64_encode(const void *data, size_t size, struct buf *out);
/* Decodes base64 and appends the bytes to `out`. Accepts the standard and the URL-safe alphabet,
 * padded or not, and skips line ends. Returns false, and appends nothing, if the text is not
 * base64. */
bool base64_decode(const char *text, size_t size, struct buf *out);
/* Like base64_decode(), but writes to `to`, which must have space for base64_decoded_max()
 * bytes. */
bool base64_decode_to_array(const char *text, size_t size, uint8_t *to, size_t *to_size);
size_t base64_encoded_size(size_t size);
size_t base64_decoded_max(size_t size);

#endif
