/* jw.h (JSON writer) - writes JSON into a buf, with commas, escapes and nesting.
 *
 * Each value has a key, which is NULL in arrays. The output is always well-formed: in a string
 * that is not UTF-8, each byte above 0x7f becomes U+FFFD. jw_str_or_base64() keeps such bytes.
 * Threads: any. */
#ifndef RAFTD_BASE_JW_H
#define RAFTD_BASE_JW_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"

struct jw {
    struct buf *out;
    bool needs_comma; /* the next value needs a comma before it */
};

struct jw jw_begin(struct buf *out);
struct jw jw_begin_object(struct buf *out);  /* like jw_begin(), and opens an object */
struct jw jw_reopen_object(struct buf *out); /* reopens the non-empty object at the end of `out` */
void jw_object(struct jw *j, const char *key);
void jw_object_end(struct jw *j);
void jw_array(struct jw *j, const char *key);
void jw_array_end(struct jw *j);
void jw_u64(struct jw *j, const char *key, uint64_t v);
void jw_u64_or_null(struct jw *j, const char *key, bool is_known, uint64_t v);
void jw_i64(struct jw *j, const char *key, int64_t v);
void jw_bool(struct jw *j, const char *key, bool v);
void jw_bool_if_true(struct jw *j, const char *key, bool v); /* false writes nothing */
void jw_null(struct jw *j, const char *key);
void jw_str(struct jw *j, const char *key, const char *v);         /* NULL writes null */
void jw_str_or_null(struct jw *j, const char *key, const char *v); /* NULL or "" writes null */
void jw_strn(struct jw *j, const char *key, const void *v, size_t size);
/* Writes bytes as a string under "key" if they are UTF-8, and otherwise as base64 under
 * "key_base64". */
void jw_str_or_base64(struct jw *j, const char *key, const void *v, size_t size);

#endif
