/* ask.h - calls of etcd on the desk, whose requests and answers are JSON. */
#ifndef RAFTD_TESTS_ETCD_ASK_H
#define RAFTD_TESTS_ETCD_ASK_H

#include "../../../lib/transcode.h"
#include "../../ports/api/fixture.h"
#include "../call/desk.h"
#include "core/etcd/etcd.h"

typedef void answer_reader(struct client *c, const void *message, bool is_answer);

static inline void note_json(struct client *c, const void *message, bool is_answer)
{
    struct buf text = BUF_INIT;

    assert_true(!is_answer || protobuf_c_message_get_packed_size(message) <= c->announced);
    transcode_out(message, &text);
    desk_note(c, buf_str(&text));
    buf_done(&text);
}

/* For desk_start(). */
static inline struct call *call_of(struct client *c, const char *path, const char *json,
                                   answer_reader *note)
{
    const struct etcd_method *m = etcd_find_http_method(path);
    struct call *call = call_new(desk.port, &m->handler, desk_sink(note), c);
    struct buf why = BUF_INIT;
    struct parsed_messages in;

    assert_int_equal(read_json(json, m->request_type, &in, &why), 0);
    call_add_request(call, in.items[0], in.pool);
    return call;
}

/* The answer, or the text of the error. Valid until the next one. */
static inline const char *ask(const char *path, const char *json)
{
    static struct client c;

    desk_start(&c, call_of(&c, path, json, note_json));
    const struct call_error error = {desk_failure(&c), c.why, .protocol_error_code = c.detail};
    return error.code ? etcd_error_to_status(&error).text : c.text;
}

#endif
