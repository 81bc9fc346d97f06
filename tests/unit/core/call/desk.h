/* desk.h - the engine on one node of a rig, with a socket and a port, and clients that record what
 * they get. */
#ifndef RAFTD_TESTS_CALL_DESK_H
#define RAFTD_TESTS_CALL_DESK_H

#include "../node/leasing.h"
#include "core/call/calls.h"
#include "core/native/native.h"

enum { DESK_HELD_MAX = 4, DESK_WATCHES_MAX = 10000 };

struct client {
    struct call *call; /* NULL: it has ended */
    bool is_cut, is_full;
    int code;
    unsigned detail;
    size_t announced; /* size of the answer, for fits() */
    char why[NODE_MESSAGE_SIZE];
    uint32_t messages, order; /* order: of its end among those of all clients, from 1 */
    char text[4096];          /* the answer, or all messages */
};

extern struct desk {
    struct rig *rig;
    raft_id id;
    struct call_engine calls;
    struct frontend *socket, *port;
    uint64_t last_lease; /* ids are drawn in order */
    uint32_t ends;
    void (*take)(void), (*turn)(void); /* of a transport, before and after the calls; may be NULL */
} desk;

#define desk_test(f) cmocka_unit_test_setup_teardown(f, leasing_setup, desk_teardown)
int desk_teardown(void **state);
/* A cluster at level 2, which node 1 leads. */
void desk_open(void **state, uint32_t voters, raft_id id);
void desk_open_engine(void **state, uint32_t voters, raft_id id); /* without entrances */
void desk_run(mono_ms duration);
#define desk_until(condition)                                                                      \
    for (int ms_ = 0; !(condition); ms_++) {                                                       \
        assert_true(ms_ < 6 * PATIENCE_MS);                                                        \
        desk_run(1);                                                                               \
    }

/* A sink whose answers and messages are turned into text by `note`. */
const struct call_transport *desk_sink(void (*note)(struct client *c, const void *message,
                                                    bool is_answer));
void desk_note(struct client *c, const char *text);
void desk_start(struct client *c, struct call *call);
const char *desk_answer(struct client *c); /* waits for it, and expects success */
int desk_failure(struct client *c);        /* waits for the end, and returns its code */

/* A request of native/. `key` and `value` may be NULL. */
void desk_native(struct client *c, struct frontend *e, enum native_op op, const char *key,
                 const char *value, struct admin_request request, uint64_t wait_ms);
void desk_put(const char *key, uint64_t lease); /* and waits */

#define assert_has(text, part) assert_string_equal(strstr(text, part) ? part : text, part)

#endif
