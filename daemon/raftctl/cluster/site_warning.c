#include "raftctl/cluster/site_warning.h"

#include "client/answer.h"
#include "client/call.h"
#include "core/health/sites.h"

enum { ASK_MS = 500 };

static struct sites voter_sites_without(const struct cluster_view *v, uint32_t one, uint32_t other)
{
    struct sites sites = {0};

    for (const struct member_view *m = v->members; m < v->members + v->member_count; m++) {
        if (m->is_voter && m->id != one && m->id != other) {
            sites_add_voter(&sites, m->site);
        }
    }
    return sites;
}

void site_warning_put(const struct cluster_view *v, struct voter_change change, struct buf *out)
{
    const struct member_view *newcomer = cluster_view_find_member(v, change.joining_member);
    const struct sites before = voter_sites_without(v, change.joining_member, 0);
    struct sites after = voter_sites_without(v, change.joining_member, change.leaving_member);
    const size_t begin = out->size;

    if (change.joining_member) {
        sites_add_voter(&after, newcomer ? newcomer->site : NULL);
    }
    for (uint32_t i = 0; i < after.voter_count; i++) {
        if (sites_is_first_of_critical(&after, i) &&
            !sites_is_critical(&before, after.site_by_voter[i])) {
            buf_put_str(out, out->size == begin ? "after this change, " : "; ");
            sites_describe_critical(&after, after.site_by_voter[i], out);
        }
    }
    buf_put_str(out, out->size == begin ? "" : ". Keep fewer than half of the voters at each site");
}

void warn_if_site_holds_quorum(struct ctl *ctl, const struct invocation *inv, const json_t *answer)
{
    const struct voter_change change = {.joining_member = (uint32_t)answer_number(answer, "id", 0)};
    struct cluster_view v = {0};
    struct buf text = BUF_INIT;

    if (inv->given[OPT_LEARNER]) {
        return;
    }
    cluster_view_set_status(
        &v, command_request_by_name(ctl, "members", (struct admin_request){.timeout_ms = ASK_MS},
                                    &(struct ctl_error){0}));
    site_warning_put(&v, change, &text);
    if (text.size) {
        command_warn_if_new(ctl, inv->command, buf_str(&text));
    }
    buf_done(&text);
    cluster_view_set_status(&v, NULL);
}
