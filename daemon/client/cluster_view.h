/* cluster_view.h - an answer to `status`, decoded for the code that decides on it. Only this file
 * knows what an older raftd leaves out. Threads: one. */
#ifndef RAFTD_CLIENT_CLUSTER_VIEW_H
#define RAFTD_CLIENT_CLUSTER_VIEW_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/human.h"

struct json_t; /* only by name, so that pure code can read a view */

enum { CLUSTER_VIEW_MEMBERS_MAX = 31 };

struct member_view {
    uint32_t id;
    const char *name, *store, *address; /* NULL: not known */
    bool is_voter, is_invited;
    bool answers, is_silent; /* neither: not known */
    bool can_write;          /* true if that is not known */
    bool has_low_disk, has_exec;
    bool is_drained;
    bool has_application; /* an exec, or a sidecar that has announced itself */
    bool reports_exec;    /* false before 0.6.0 */
    uint64_t failed_ms;   /* since an application has failed there; UINT64_MAX: none has */
    uint64_t match;
    uint64_t added_at; /* the index of that entry; 0 before 0.7.0 */
    uint32_t lacks;    /* a bit for the row of each member that it cannot reach */
};

struct cluster_view {                      /* all zeros: there is no answer */
    struct json_t *status;                 /* owned, and all texts borrow from it */
    uint32_t self, leader, in_maintenance; /* 0: none is known */
    const char *store;                     /* of the node that has answered, as are the next six */
    bool is_voter, is_learner, is_drained, is_removed;
    bool has_expired; /* its certificate */
    bool can_drain, can_drain_others;
    bool compares_hosts; /* its list of locks names the hosts that differ from a holder */
    bool is_settled;     /* a leader has reported, and no missing link is too new to be shown */
    uint64_t term;
    uint32_t voters, count;
    struct member_view members[CLUSTER_VIEW_MEMBERS_MAX];
};

/* Frees the last answer, and takes over this one, which may be NULL. */
void cluster_view_take(struct cluster_view *v, struct json_t *status);

/* NULL: there is none. */
static inline const struct member_view *cluster_view_find(const struct cluster_view *v, uint64_t id)
{
    for (const struct member_view *m = v->members; m < v->members + v->count; m++) {
        if (m->id == id) {
            return m;
        }
    }
    return NULL;
}

/* "web1 (node 1)", or "node 1". */
struct human_label cluster_view_label(const struct cluster_view *v, uint32_t id);
/* "web1", or "node 1". */
void cluster_view_put_member(const struct cluster_view *v, uint32_t id, struct buf *out);

bool overview_has_leader(const struct json_t *overview); /* in its `status` */

#endif
