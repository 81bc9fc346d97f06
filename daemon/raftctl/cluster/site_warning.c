#include "raftctl/cluster/site_warning.h"

#include "client/answer.h"
#include "client/call.h"
#include "core/health/sites.h"

enum { ASK_MS = 500 };

static struct sites voters_without(const struct cluster_view *v, uint32_t one, uint32_t other)
{
    struct sites sites = {0};

    for (const struct member_view *m = v->members; m < v->members + v->count; m++) {
        if (m->is_voter && m->id != one && m->id != other) {
            sites_add(&sites, m->site);
        }
    }
    return sites;
}

void site_warning_put(const struct cluster_view *v, struct voter_change change, struct buf *out)
{
    const struct member_view *newcomer = cluster_view_find(v, change.joins);
    const struct sites before = voters_without(v, change.joins, 0);
    struct sites after = voters_without(v, change.joins, change.leaves);
    const size_t begin = out->size;

    if (change.joins) {
        sites_add(&after, newcomer ? newcomer->site : NULL);
    }
    for (uint32_t i = 0; i < after.count; i++) {
        if (sites_is_first_of_critical(&after, i) &&
            !sites_is_critical(&before, after.of_voters[i])) {
            buf_put_str(out, out->size == begin ? "after this change, " : "; ");
            sites_describe_critical(&after, after.of_voters[i], out);
        }
    }
    buf_put_str(out, out->size == begin ? "" : ". Keep fewer than half of the voters at each site");
}

void advise_of_sites(struct ctl *ctl, const struct invocation *inv, const json_t *answer)
{
    const struct voter_change change = {.joins = (uint32_t)answer_number(answer, "id", 0)};
    struct cluster_view v = {0};
    struct buf text = BUF_INIT;

    if (inv->set[OPT_LEARNER]) {
        return;
    }
    cluster_view_set(&v, command_query(ctl, "members", (struct admin_request){.timeout_ms = ASK_MS},
                                       &(struct ctl_error){0}));
    site_warning_put(&v, change, &text);
    if (text.size) {
        command_warn(ctl, inv->command, buf_str(&text));
    }
    buf_done(&text);
    cluster_view_set(&v, NULL);
}
