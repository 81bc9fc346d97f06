/* draw.h - random requests for the model test. They use the model, so that many of them succeed. */
#ifndef RAFTD_TESTS_UNIT_STATE_DRAW_H
#define RAFTD_TESTS_UNIT_STATE_DRAW_H

#include "model.h"

struct origin { /* the window as its node sees it */
    uint64_t incarnation, seq, floor;
};

struct draw {
    struct prng *p;
    const struct model *m;
    bool only_reads;
    struct model_request q;
    struct buf bytes[TXNS_MAX]; /* q.txns, encoded */
};

struct request_id draw_id(struct prng *p, struct origin *origins);
struct key_span draw_span(struct prng *p);
uint64_t draw_revision(struct draw *d); /* near the present one, or 0 */
void draw_txns(struct draw *d);         /* in the version that d->q names */

#endif
