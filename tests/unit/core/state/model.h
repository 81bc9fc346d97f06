/* model.h - a plain and slow state: arrays that are searched from the start, a whole copy for each
 * revision, and no undo. It calls no function of the state. */
#ifndef RAFTD_TESTS_UNIT_STATE_MODEL_H
#define RAFTD_TESTS_UNIT_STATE_MODEL_H

#include "base/prng.h"
#include "core/state/answer.h"
#include "core/state/watch.h"

enum {
    KEYS = 24,
    LEASES = 5, /* their ids are 1 to LEASES */
    NODES = 3,
    RESULTS_MAX = 8000,
    STEPS = 10000, /* for each seed */
    TXNS_MAX = 10, /* in one request */
    LIST_MAX = 12,
    RAN_MAX = TXNS_MAX * LIST_MAX,
};

struct key_name {
    uint16_t size;
    uint8_t bytes[STATE_SHORT_KEY_MAX];
};
extern struct key_name names[KEYS]; /* in byte order */

struct model_data { /* a missing key or lease is all zeros */
    struct state_kv keys[KEYS];
    struct state_lease leases[LEASES + 1];
};

struct model_result {
    uint64_t seq;
    struct state_result result;
};

struct model_origin {
    uint64_t incarnation, floor;
    unsigned count;
    struct model_result results[RESULTS_MAX];
};

struct model_request {
    struct request_id id;
    uint64_t index, term, quota;
    bool is_version_2;
    uint32_t count;
    /* The first is the outermost. A STATE_OP_TXN has the number of its transaction in `lease`. */
    struct state_txn txns[TXNS_MAX];
};

struct model {
    unsigned level;
    uint64_t revision;
    struct model_data now, past[STEPS + 2];
    struct model_origin origins[NODES + 1];

    /* Of the last request: */
    uint32_t steps_count, found_count, events_count, leases_count;
    struct answer_step steps[RAN_MAX];
    struct state_kv found[RAN_MAX * KEYS];
    struct watch_event events[2 * RAN_MAX + KEYS];
    uint64_t leases[RAN_MAX];
};

void names_make(struct prng *p);
unsigned model_key_of(const uint8_t *key, size_t size);
bool model_span_has(struct key_span span, const struct state_kv *kv);
uint64_t model_number(const struct state_kv *kv, enum state_compare_type type);
uint64_t model_cost(const struct state_kv *kv);
uint64_t model_bytes(const struct model_data *d);
struct state_result model_apply(struct model *m, const struct model_request *q);
/* Runs it without its id. It may read the revisions from `oldest` on. */
struct state_result model_run(struct model *m, const struct model_request *q, uint64_t oldest);

#endif
