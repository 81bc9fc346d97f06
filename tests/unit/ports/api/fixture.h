/* fixture.h - builds the JSON of requests. The tests write ' for ". */
#ifndef RAFTD_TESTS_API_FIXTURE_H
#define RAFTD_TESTS_API_FIXTURE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <string.h>

#include "base/err.h"
#include "etcd.pb-c.h"
#include "ports/api/json.h"

#define TYPE(name) (&etcd__##name##__descriptor)

static inline int read_json(const char *text, const ProtobufCMessageDescriptor *type,
                            struct parsed_messages *out, struct buf *why)
{
    struct buf json = BUF_INIT;

    for (; *text; text++) {
        buf_put_u8(&json, (uint8_t)(*text == '\'' ? '"' : *text));
    }
    *out = (struct parsed_messages){0};
    int code = transcode_from_json(cursor_over(json.data, json.size), type, 2, out, why);
    buf_done(&json);
    return code;
}

/* Replaces the text of `b` by the pattern, with each part in <> repeated. */
static inline const char *repeated(struct buf *b, const char *pattern, unsigned count)
{
    b->size = 0;
    for (bool repeats = false; *pattern; repeats = !repeats) {
        size_t size = strcspn(pattern, "<>");

        for (unsigned i = 0; i < (repeats ? count : 1); i++) {
            buf_put(b, pattern, size);
        }
        pattern += size + (pattern[size] != 0);
    }
    return buf_str(b);
}

#endif
