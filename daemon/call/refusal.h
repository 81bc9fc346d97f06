/* refusal.h - the sentences for refusals that the node or the state reports only with numbers. */
#ifndef RAFTD_CALL_REFUSAL_H
#define RAFTD_CALL_REFUSAL_H

#include "node/node.h"

void refusal_explain(const struct node_answer *answer, char *text, size_t text_size); /* never "" */
void refusal_no_lease(uint64_t id, char *text, size_t text_size);

#endif
