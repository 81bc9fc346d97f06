/* transcode.h - a whole message as JSON, for tests. */
#ifndef RAFTD_TESTS_TRANSCODE_H
#define RAFTD_TESTS_TRANSCODE_H

#include "ports/api/json.h"

static inline void transcode_out(const ProtobufCMessage *message, struct buf *out)
{
    struct transcoder t;

    transcoder_begin(&t, message);
    (void)transcoder_write(&t, out, SIZE_MAX);
}

#endif
